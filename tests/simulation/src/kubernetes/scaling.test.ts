// Runs the Helm chart's scaling Jobs against simulated pods. SCALING_SEEDS=FIRST,COUNT runs more seeds, and
// SCENARIO_TRACE=1 prints their traces.

import assert from "node:assert/strict";
import { test } from "node:test";
import { runScaling, type ScalingOptions } from "./testing/scaling-run.ts";

const SIZES = [1, 3, 5, 3, 4, 3, 1];
const [firstSeed = 1, seedCount = 1] = process.env["SCALING_SEEDS"]?.split(",").map(Number) ?? [];
const trace = process.env["SCENARIO_TRACE"] === "1" ? { print: console.log } : {};

for (let seed = firstSeed; seed < firstSeed + seedCount; seed++) {
  test(`planned scaling loses no write and pauses none for a tick (seed ${seed})`, async () => {
    assert.equal(await runScaling({ seed, sizes: [...SIZES, 2, 1], hasFaults: false, ...trace }), null);
  });

  test(`scaling is safe with failing pods, lost volumes and interrupted Jobs (seed ${seed})`, async () => {
    assert.equal(await runScaling({ seed, sizes: SIZES, hasFaults: true, ...trace }), null);
  });
}

const SEARCH_LIMIT = 100;

const defects: readonly { title: string; options: ScalingOptions; fails: RegExp }[] = [
  {
    title: "scaling with static server lists",
    options: { seed: 2, sizes: [3, 5], hasFaults: false, defect: "staticList" },
    fails: /one leader per epoch|committed prefixes agree|acknowledged writes survive/,
  },
  {
    title: "a Job that keeps adding voters after a rollback",
    options: { seed: 8, sizes: [1, 3], hasFaults: true, defect: "ignoresOtherJobs" },
    fails: /every voter has a pod/,
  },
  {
    title: "a Job that ends before the membership is on disk",
    options: { seed: 127, sizes: [2, 1], hasFaults: true, defect: "ignoresUnstoredMembership" },
    fails: /the system makes progress/,
  },
];

for (const { title, options, fails } of defects) {
  test(`the simulator catches ${title}`, async (t) => {
    for (let seed = options.seed; seed < options.seed + SEARCH_LIMIT; seed++) {
      if (!fails.test((await runScaling({ ...options, seed }))?.rule ?? "")) continue;
      if (seed !== options.seed) t.diagnostic(`to make this test fast again, change its seed to ${seed}`);
      return;
    }
    assert.fail(`no violation in ${SEARCH_LIMIT} seeds`);
  });
}
