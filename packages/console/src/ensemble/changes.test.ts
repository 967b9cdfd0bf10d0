import assert from "node:assert/strict";
import { test } from "node:test";
import { changesBetween } from "./changes.ts";

const follower = (id: number | null) => ({ id, state: "follower" });

test("servers that leave, join or change state are reported", () => {
  assert.deepEqual(changesBetween([1, 2, 3].map(follower), [follower(1), { id: 2, state: "leader" }, follower(4)]), [
    "Server 3 has left.",
    "Server 2: follower → leader.",
    "Server 4 has joined.",
  ]);
});

test("the first poll and a loss of quorum are not reported as membership changes", () => {
  assert.deepEqual(changesBetween([], [follower(1)]), []);
  assert.deepEqual(changesBetween([follower(1)], [follower(null)]), []);
});
