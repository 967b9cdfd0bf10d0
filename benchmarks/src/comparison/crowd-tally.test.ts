import assert from "node:assert/strict";
import { test } from "node:test";
import { CrowdTally } from "./crowd-tally.ts";

test("a disconnection counts unless its member is stopped at that time", () => {
  const tally = new CrowdTally(0);
  tally.setStopped(1, 10);
  for (const member of [0, 1, 1, 2]) tally.addDisconnection({ member, openedMs: 0 });
  assert.equal(tally.disconnections, 2);
  tally.setServing(1);
  tally.addDisconnection({ member: 1, openedMs: 20 });
  assert.equal(tally.disconnections, 3);
});

test("a client is a bystander unless it has connected since the latest stop", () => {
  const tally = new CrowdTally(0);
  tally.addDisconnection({ member: 0, openedMs: 5 });
  tally.setStopped(1, 10);
  tally.addDisconnection({ member: 0, openedMs: 15 });
  assert.equal(tally.bystanders, 1);
  tally.setStopped(2, 20);
  tally.addDisconnection({ member: 0, openedMs: 15 });
  assert.deepEqual([tally.disconnections, tally.bystanders], [3, 2]);
});

test("the longest pause excludes the time before the incident", () => {
  const tally = new CrowdTally(1000);
  tally.addPause({ fromMs: 0, toMs: 1300 });
  tally.addPause({ fromMs: 2000, toMs: 2100 });
  assert.equal(tally.longestPauseMs, 300);
});

test("the waits for the load generator are counted apart from the pauses", () => {
  const tally = new CrowdTally(1000);
  tally.addPause({ fromMs: 1000, toMs: 1900 });
  tally.addGeneratorWait({ fromMs: 0, toMs: 1200 });
  tally.addGeneratorWait({ fromMs: 1500, toMs: 1600 });
  assert.deepEqual([tally.longestPauseMs, tally.longestGeneratorWaitMs], [900, 200]);
});
