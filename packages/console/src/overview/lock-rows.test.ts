import assert from "node:assert/strict";
import { test } from "node:test";
import { foldLocks } from "./lock-rows.ts";

/** Each name of `holders` holds one lock below /l. */
const locksOf = (holders: string, waitingAt = -1) =>
  holders.split(" ").map((holder, at) => ({ path: `/l/${at}`, holders: 1, holder, waiting: Number(at === waitingAt) }));

for (const [title, locks, expected] of [
  ["a few locks keep their rows", locksOf("a b a"), ["/l/0 1 a1", "/l/1 1 b1", "/l/2 1 a1"]],
  ["many locks share a row", locksOf("c b a c b a c b a c b a"), ["/l 12 a4,b4,c4"]],
  ["a contended lock keeps its row", locksOf("a a b b b", 1), ["/l 4 b3,a1", "/l/1 1 a1"]],
  ["a row names only the holders with the most locks", locksOf("a b c d e f g g"), ["/l 8 g2,a1,b1,c1,d1…"]],
] as const) {
  test(`in the overview, ${title}`, () => {
    const rows = foldLocks(locks).map(
      ({ path, count, holders, hasMoreHolders }) =>
        `${path} ${count} ${holders.map(({ name, held }) => name + held)}${hasMoreHolders ? "…" : ""}`,
    );
    assert.deepEqual(rows, expected);
  });
}
