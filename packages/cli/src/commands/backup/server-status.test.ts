import assert from "node:assert/strict";
import { test } from "node:test";
import { statusFrom } from "./server-status.ts";

const follower = (zxid: number) => ({ mode: "follower", zxid });
const leader = (zxid: number) => ({ mode: "leader", zxid });

for (const [name, local, others, expected] of [
  ["a stopped member", null, [leader(9), follower(9)], null],
  ["a standalone server", { mode: "standalone", zxid: 7 }, [], { committed: 7, latest: 7 }],
  ["a lagging follower", follower(5), [leader(9), null], { committed: 5, latest: 9 }],
  ["a follower whose leader does not respond", follower(5), [null, follower(5)], { committed: 5, latest: null }],
  ["a leader in a minority", leader(5), [null, null], { committed: 5, latest: null }],
  [
    "an observer, which is not a voter",
    { mode: "observer", zxid: 5 },
    [leader(5), null, null],
    { committed: 5, latest: null },
  ],
  ["a new epoch without a transaction", follower(5), [leader(2 ** 32), null], { committed: 5, latest: 5 }],
] as const) {
  test(`backup source status from srvr: ${name}`, () => assert.deepEqual(statusFrom(local, others), expected));
}
