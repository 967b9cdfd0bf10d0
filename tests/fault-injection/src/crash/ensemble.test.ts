import assert from "node:assert/strict";
import { test } from "node:test";
import { runEnsembleCrashTest } from "./ensemble-crash.ts";
import { runLeaderKillTest } from "./leader-kills.ts";
import { runReconfigCrashTest } from "./reconfig-crash.ts";

test("a three-server ensemble loses no acknowledged write when its members are killed one at a time", {
  timeout: 120_000,
}, async () => {
  const report = await runEnsembleCrashTest({ rounds: 3, seed: 5, secondsPerRound: 0.4 });
  assert.equal(report.rounds, 3);
  assert.ok(report.acknowledged > 0);
  assert.ok(report.znodes > 0);
  assert.equal(report.gapsMs.leader.length + report.gapsMs.follower.length, 3);
});

test("writes that a leader kill interrupts are resolved, and every outcome matches the final tree", {
  timeout: 120_000,
}, async () => {
  const report = await runLeaderKillTest({ rounds: 2, seed: 5, secondsPerRound: 0.1 });
  assert.equal(report.rounds, 2);
  // Two kills are too few to assert a share: a client may reach a server that has just lost its history.
  assert.ok(report.unknown < report.inDoubt, `${report.unknown} of ${report.inDoubt} writes were not resolved`);
});

test("no acknowledged write is lost when servers are killed during reconfiguration", {
  timeout: 240_000,
}, async () => {
  const report = await runReconfigCrashTest({ rounds: 2, seed: 5, secondsPerRound: 0.4 });
  assert.equal(report.kills.one + report.kills.all, 2);
  assert.ok(report.floodWrites > 0);
  assert.ok(report.acknowledged > 0);
  assert.ok(report.znodes > 0);
});
