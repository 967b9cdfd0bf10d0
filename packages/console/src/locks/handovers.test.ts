import assert from "node:assert/strict";
import { test } from "node:test";
import { Handovers } from "./handovers.ts";

/** Each letter is a contender, and the first one holds the lock. A capital letter is a second node of the same client. */
function lockOf(names: string) {
  const all = [...names].map((name) => ({
    path: `/l/${name}`,
    kind: "exclusive",
    holder: name.toLowerCase(),
    session: "0x1",
    since: 0,
  }));
  return { path: "/l", holders: all.slice(0, 1), waiting: all.slice(1) };
}

for (const [title, reports, expected] of [
  ["is unknown for a holder that was never seen waiting", { 0: "a", 2000: "b" }, undefined],
  ["is that of the first report after the handover", { 0: "ab", 2000: "b", 60000: "b" }, 2000],
  ["is unknown after a long gap between the reports", { 0: "ab", 60000: "b", 62000: "b" }, undefined],
  ["stays unknown for a holder that also waits", { 0: "aA", 2000: "aA" }, undefined],
] as const) {
  test(`the time of an acquisition ${title}`, () => {
    const handovers = new Handovers();
    const seen = Object.entries(reports).map(([ms, names]) => handovers.observe([lockOf(names)], Number(ms)));
    assert.equal(seen.at(-1)?.[0]?.holders[0]?.acquiredMs, expected);
  });
}
