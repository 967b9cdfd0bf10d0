import assert from "node:assert/strict";
import { test } from "node:test";
import { CrowdTally } from "./crowd-tally.ts";

test("a disconnection counts unless its member is stopped at that time", () => {
  const tally = new CrowdTally(0);
  tally.setStopped(1, true);
  for (const member of [0, 1, 1, 2]) tally.addDisconnection(member);
  assert.equal(tally.disconnections, 2);
  tally.setStopped(1, false);
  tally.addDisconnection(1);
  assert.equal(tally.disconnections, 3);
});

test("the longest pause excludes the time before the incident", () => {
  const tally = new CrowdTally(1000);
  tally.addPause({ fromMs: 0, toMs: 1300 });
  tally.addPause({ fromMs: 2000, toMs: 2100 });
  assert.equal(tally.longestPauseMs, 300);
});
