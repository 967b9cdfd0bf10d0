import assert from "node:assert/strict";
import { test } from "node:test";
import { HistorySearch } from "./history-search.ts";

const lines = ["ls /", "get /app", "get /app", "get /web", "set /app x"];

test("what is typed finds the newest line, Ctrl-R an older one, and the same line only once", () => {
  const search = new HistorySearch(lines);
  search.type("get");
  assert.equal(search.found, "get /app");
  search.older();
  assert.equal(search.found, "get /web");
  search.older();
  assert.equal(search.found, "get /web");
  search.newer();
  assert.equal(search.found, "get /app");
});

test("a query that nothing has keeps the last line and says so, until it is taken back", () => {
  const search = new HistorySearch(lines);
  search.type("set");
  search.type("q");
  assert.deepEqual([search.found, search.hasFailed], ["set /app x", true]);
  search.erase();
  assert.deepEqual([search.found, search.hasFailed], ["set /app x", false]);
  for (const _ of "set") search.erase();
  assert.deepEqual([search.found, search.hasFailed], ["", false]);
});
