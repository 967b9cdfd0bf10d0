import assert from "node:assert/strict";
import { test } from "node:test";
import { HistorySearch } from "./history-search.ts";

const lines = ["ls /", "get /app", "get /app", "get /web", "set /app x"];

test("the search finds the newest match first, moves to older ones, and skips duplicates", () => {
  const search = new HistorySearch(lines);
  search.type("get");
  assert.equal(search.match, "get /app");
  search.older();
  assert.equal(search.match, "get /web");
  search.older();
  assert.equal(search.match, "get /web");
  search.newer();
  assert.equal(search.match, "get /app");
});

test("a failed search keeps the last match until the query is shortened", () => {
  const search = new HistorySearch(lines);
  search.type("set");
  search.type("q");
  assert.deepEqual([search.match, search.hasFailed], ["set /app x", true]);
  search.erase();
  assert.deepEqual([search.match, search.hasFailed], ["set /app x", false]);
  for (const _ of "set") search.erase();
  assert.deepEqual([search.match, search.hasFailed], ["", false]);
});
