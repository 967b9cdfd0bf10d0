import assert from "node:assert/strict";
import { test } from "node:test";
import { testScenarios } from "../testing/test-scenarios.ts";
import { beginFailover, type Failover, FSYNC_MS, LOG_DIRECTORY, SECRET } from "./failover-fsyncs.ts";

await testScenarios(import.meta.url);

const cases: readonly (Failover & { name: string; fsyncs: number })[] = [
  { name: "with the default settings", fsyncs: 13 },
  { name: "with a follower that is behind", isBehind: true, fsyncs: 14 },
  { name: "with a session secret", settings: [SECRET], fsyncs: 13 },
  { name: "with dataLogDir", settings: [LOG_DIRECTORY], fsyncs: 17 },
  { name: "with reconfigEnabled", settings: ["reconfigEnabled=true"], fsyncs: 13 },
  {
    name: "with a secret, dataLogDir and a follower that is behind",
    settings: [SECRET, LOG_DIRECTORY],
    isBehind: true,
    fsyncs: 18,
  },
];

for (const { name, fsyncs, ...failover } of cases) {
  test(`a failover ${name} takes ${fsyncs} fsyncs in sequence`, async () => {
    const cluster = await beginFailover(failover);
    const [s1] = cluster.firstThree;
    const startMs = cluster.sim.loop.nowMs;
    await cluster.until("S1 serves again", () => s1.countEvents("serving") > 1);
    await cluster.rawSession(s1);
    // In virtual time, everything else together takes less than one fsync.
    assert.equal(Math.floor((cluster.sim.loop.nowMs - startMs) / FSYNC_MS), fsyncs);
    await cluster.assertConverges();
  });
}
