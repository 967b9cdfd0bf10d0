import assert from "node:assert/strict";
import { test } from "node:test";
import { SessionIds } from "./session-ids.ts";

test("IDs increase by one and skip those in use", () => {
  const ids = new SessionIds({ first: 0x1000n, isTaken: (id) => id === 0x1002n });
  assert.deepEqual([ids.next(), ids.next(), ids.next()], [0x1000n, 0x1001n, 0x1003n]);
});
