import assert from "node:assert/strict";
import { test } from "node:test";
import { NETWORKS } from "../environment/network-choice.ts";
import { failureReport, replayCommand } from "../failure-report.ts";
import { runSeed } from "../run-seed.ts";

for (const network of NETWORKS) {
  test(`a load on the network "${network}" completes work, and can be replayed`, async () => {
    const options = { seed: 1, servers: 3, workload: "load:Mutex", network } as const;
    const report = await runSeed(options);
    assert.equal(report.violation, null, failureReport(report));
    assert.ok(report.acknowledged > 0);
    assert.ok(replayCommand(report).includes(`--workload load:Mutex --network ${network} `));
    assert.equal((await runSeed(options)).hash, report.hash);
  });
}

const DEFECTS = [
  ["flushDelay=1000", "recipes make progress under load"],
  ["syncLimit=1", "a connected member keeps serving"],
] as const;

for (const [setting, rule] of DEFECTS) {
  test(`${setting} on a narrow link violates the rule "${rule}"`, async () => {
    const options = { servers: 3, workload: "load:Mutex", network: "narrow", config: [setting] } as const;
    // Whether a run is overloaded for long enough depends on its timing. About half of them are.
    let violated: string | undefined;
    for (let seed = 1; seed <= 20 && violated === undefined; seed++)
      violated = (await runSeed({ ...options, seed })).violation?.rule;
    assert.equal(violated, rule);
  });
}
