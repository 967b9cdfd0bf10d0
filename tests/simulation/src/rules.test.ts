// Each protocol rule is necessary: with the rule switched off, the simulator finds a seed that violates a guarantee.
// Rules that matter only in rarer interleavings are tested directly on the state machines, in the zab module.
import { test } from "node:test";
import type { SwarmOptions } from "./faults/swarm.ts";
import { runSeed, type SeedOptions } from "./run-seed.ts";
import { findSeed } from "./testing/find-seed.ts";

type Rule = keyof NonNullable<SeedOptions["rules"]>;

const SEEDS = 300;

interface Case {
  readonly disabledRules: readonly Rule[];
  /** The seed that caused a violation when this test was last updated. */
  readonly from: number;
  readonly options?: Partial<SeedOptions>;
  /** Skips seeds that lack the necessary faults. */
  readonly isSuitable?: (swarm: SwarmOptions) => boolean;
}

const cases: readonly Case[] = [
  { disabledRules: ["ackAfterFlush"], from: 30 },
  {
    disabledRules: ["newLeaderAckAfterFlush"],
    from: 652,
    options: { runSize: "short", config: ["flushDelay=150"] },
    isSuitable: ({ faults, chaosMs, pace }) =>
      faults.powerFailure === 500 && (faults.isolation ?? chaosMs) <= 1000 && chaosMs > 3000 && pace === 0.1,
  },
  {
    disabledRules: ["noAckBeforeNewLeader"],
    from: 22,
    options: { runSize: "short", members: "fixed" },
    isSuitable: ({ thinkMs }) => thinkMs === 10,
  },
  { disabledRules: ["keepUncommittedAtNewLeader"], from: 8 },
  {
    disabledRules: ["syncJoinsCommittedLog"],
    from: 7777,
    options: { servers: 5, runSize: "short", members: "fixed" },
    // The bug needs a learner that catches up and then becomes leader without a restart, while another learner is still
    // behind.
    isSuitable: ({ knobs, faults, chaosMs, pace, thinkMs, tickTimeMs }) =>
      knobs.commitLogCount === undefined &&
      faults.isolation === 500 &&
      chaosMs > 3000 &&
      pace === 0.3 &&
      thinkMs <= 30 &&
      tickTimeMs === 100,
  },
  { disabledRules: ["forwardFromDecision", "continuity"], from: 102 },
  {
    disabledRules: ["foreignHistoryStaysOut"],
    from: 9,
    options: { runSize: "short" },
    isSuitable: ({ ending }) => ending === "mistake",
  },
];

for (const { disabledRules, from, options, isSuitable } of cases) {
  test(`without ${disabledRules.join(" and ")} a guarantee is violated within ${SEEDS} seeds`, async (t) => {
    const rules = Object.fromEntries(disabledRules.map((rule) => [rule, false]));
    const optionsOf = (seed: number): SeedOptions => ({ seed, servers: 3, runSize: "long", rules, ...options });
    await findSeed(t, { from, limit: SEEDS, optionsOf, isSuitable, run: runSeed });
  });
}
