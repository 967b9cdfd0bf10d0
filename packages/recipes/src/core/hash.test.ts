import assert from "node:assert/strict";
import { test } from "node:test";
import { mapKeyOf } from "./hash.ts";

/** V8 hashes a longer string only by its length, so that all such keys of one length collide. */
const MAX_HASHED_LENGTH = 16_383;

test("long texts that differ only at their end get different keys, which V8 hashes", () => {
  const keys = ["a", "b"].map((end) => mapKeyOf("x".repeat(MAX_HASHED_LENGTH) + end));
  assert.notEqual(keys[0], keys[1]);
  assert.ok(keys.every(({ length }) => length <= MAX_HASHED_LENGTH));
});
