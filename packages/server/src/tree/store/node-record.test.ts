import assert from "node:assert/strict";
import { test } from "node:test";
import { addToLong, RecordPool } from "./node-record.ts";

test("addToLong carries into and borrows from the high half of a 64-bit field", () => {
  const pool = new RecordPool(2);
  const id = pool.allocate();
  for (const value of [0, 5, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 40 + 3]) {
    for (const delta of [0, 1, -1, -5, 2 ** 31 - 1, -(2 ** 31)]) {
      pool.setNumber(id, 0, value);
      addToLong(pool.chunk(id), pool.start(id), delta);
      assert.equal(pool.number(id, 0), value + delta, `${value} + ${delta}`);
    }
  }
});
