import assert from "node:assert/strict";
import { test } from "node:test";
import { runSeed } from "../run-seed.ts";
import { runBatch } from "./run-batch.ts";
import { addTally, describeTally, emptyTally, tallyOf } from "./tally.ts";

test("seeds give the same results in worker processes as in this process", async () => {
  const local = emptyTally();
  for (const [at, servers] of [1, 3, 1, 3, 1].entries())
    addTally(local, tallyOf(await runSeed({ seed: 40 + at, servers })));
  const fromWorkers = await runBatch({ firstSeed: 40, count: 5, servers: [1, 3], workers: 2 });
  assert.deepEqual(
    { ...fromWorkers, faults: Object.entries(fromWorkers.faults).sort() },
    { ...local, faults: Object.entries(local.faults).sort() },
  );
  assert.match(describeTally(fromWorkers, 2), /^seeds +5 in 2\.0 s, 2\.5 per second\n/);
});

test("no more seeds are started after the time limit", async () => {
  const tally = await runBatch({ firstSeed: 1, count: 1000, servers: [1], workers: 1, limitSeconds: 0 });
  assert.equal(tally.seeds < 1000, true);
});
