import assert from "node:assert/strict";
import { test } from "node:test";
import { withPoll } from "./changes.ts";

const follower = (id: number | null) => ({ id, state: "follower" });
const leader = (id: number) => ({ id, state: "leader" });
const first = withPoll({ changes: [] }, [1, 2, 3].map(follower), 1000);

test("servers that leave, join or change state are reported", () => {
  assert.deepEqual(withPoll(first, [follower(1), leader(2), follower(4)], 3000).changes, [
    { text: "Server 3 has left.", atMs: 3000 },
    { text: "Server 2: follower → leader.", atMs: 3000 },
    { text: "Server 4 has joined.", atMs: 3000 },
  ]);
});

test("the first poll and a loss of quorum are not reported as membership changes", () => {
  assert.deepEqual(first.changes, []);
  assert.deepEqual(withPoll(first, [follower(null)], 3000).changes, []);
});

for (const [cause, log, atMs] of [
  ["a pause", first, 60_000],
  ["an interruption", { ...first, wasInterrupted: true }, 3000],
  ["a poll without members", withPoll(first, [follower(null)], 2000), 3000],
] as const) {
  test(`a change after ${cause} has a time span, and is not reported as a direct transition`, () => {
    const text = "Server 1: follower before, leader after. The console did not see how this happened.";
    assert.deepEqual(withPoll(log, [leader(1), follower(2), follower(3)], atMs).changes, [
      { text, sinceMs: 1000, atMs },
    ]);
  });
}
