// Tests of complete runs: determinism, options, and a sample of seeds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { failureReport, replayCommand } from "./failure-report.ts";
import { runSeed, type SeedOptions } from "./run-seed.ts";

async function assertPasses(options: SeedOptions): Promise<void> {
  const report = await runSeed(options);
  assert.equal(report.violation, null, failureReport(report));
}

for (const seed of [1, 2, 3]) {
  test(`seed ${seed} produces the same trace twice`, async () => {
    const lines: string[][] = [[], []];
    const hashes = [];
    for (const printed of lines) hashes.push((await runSeed({ seed, print: (line) => printed.push(line) })).hash);
    assert.deepEqual(lines[0], lines[1]);
    assert.equal(hashes[0], hashes[1]);
  });
}

test("different seeds produce different traces", async () => {
  const hashes = new Set<string>();
  for (let seed = 10; seed < 14; seed++) hashes.add((await runSeed({ seed })).hash);
  assert.equal(hashes.size, 4);
});

test("the fault option injects only that kind of fault, and appears in the replay command", async () => {
  const report = await runSeed({ seed: 2, servers: 3, runSize: "short", fault: "kill" });
  assert.deepEqual(Object.keys(report.faults), ["kill"]);
  assert.match(replayCommand(report), / --fault kill /);
});

test("detects a server that acknowledges writes before they are durable", async () => {
  // Other rules may be violated first: the remaining files may prevent the server from starting.
  const rule = "committed transactions survive";
  const rules = new Set<string>();
  for (let seed = 0; seed < 40 && !rules.has(rule); seed++) {
    const { violation } = await runSeed({ seed, config: ["forceSync=no"] });
    if (violation !== null) rules.add(violation.rule);
  }
  assert.ok(rules.has(rule), [...rules].join(", "));
});

test("seeds 100 to 119 violate no guarantee with 1, 3 or 5 servers", async () => {
  for (let seed = 100; seed < 120; seed++) await assertPasses({ seed, servers: [1, 1, 3, 5][seed % 4] ?? 1 });
});
