import assert from "node:assert/strict";
import { test } from "node:test";
import { Ensemble } from "../testing/ensemble.ts";

test("a shutdown does not wait for the delay before the next election, and that election does not begin", async () => {
  const ensemble = new Ensemble({ observers: 1, settings: { "observer.election.DelayMs": 600_000 } });
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  const observer = ensemble.member(4);
  for (const member of ensemble.members) if (member !== observer) await member.stop();
  await ensemble.run(100);
  const { stats } = observer.peer.status();
  const { lookingCount } = stats;
  let isStopped = false;
  void observer.peer.stop().then(() => {
    isStopped = true;
  });
  await ensemble.run(100);
  assert.equal(isStopped, true);
  await ensemble.run(600_000);
  assert.equal(stats.lookingCount, lookingCount);
});
