import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { Simulation } from "../environment/simulation.ts";
import { drawSwarm, type SwarmOptions } from "../faults/swarm.ts";
import type { SeedOptions, SeedReport } from "../run-seed.ts";

export interface Search {
  /** The seed that found the bug when the test was last updated. */
  readonly from: number;
  /** How many suitable seeds are tried. */
  readonly limit: number;
  readonly optionsOf: (seed: number) => SeedOptions;
  /** Returns false for seeds to skip, because they lack the faults that trigger the bug. */
  readonly isSuitable?: ((swarm: SwarmOptions) => boolean) | undefined;
  readonly run: (options: SeedOptions) => Promise<SeedReport>;
  /** The violation to look for, as "rule: description". Default: any. */
  readonly fails?: RegExp;
}

/**
 * Finds a seed that exposes an injected bug. Any change to the server or the simulator changes what a seed does, so the
 * search continues past the recorded seed and prints the new one to record.
 */
export async function findSeed(t: TestContext, search: Search): Promise<SeedOptions> {
  const { from, limit, optionsOf, isSuitable = () => true, run, fails = /./ } = search;
  for (let seed = from, tried = 0; tried < limit; seed++) {
    const options = optionsOf(seed);
    if (!isSuitable(drawSwarm(new Simulation(seed), { servers: 1, runSize: "mixed", ...options }))) continue;
    tried++;
    const { violation } = await run(options);
    if (violation === null || !fails.test(`${violation.rule}: ${violation.description}`)) continue;
    if (seed !== from)
      t.diagnostic(`found after ${tried} seeds; to make this test fast again, change ${from} to ${seed}`);
    return options;
  }
  assert.fail(`no violation in ${limit} seeds from ${from} on`);
}
