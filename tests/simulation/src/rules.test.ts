// Each protocol rule is necessary: with the rule switched off, the simulator finds a seed that violates a guarantee.
// Rules that matter only in rarer interleavings are tested directly on the state machines, in the zab module.
import { test } from "node:test";
import type { SwarmOptions } from "./faults/swarm.ts";
import { runSeed, type SeedOptions } from "./run-seed.ts";
import { findSeed } from "./testing/find-seed.ts";

type Rule = keyof NonNullable<SeedOptions["rules"]>;

const SEEDS = 300;

interface Case {
  readonly off: readonly Rule[];
  /** The seed that caused a violation when this test was last updated. */
  readonly from: number;
  readonly options?: Partial<SeedOptions>;
  /** Skips seeds that lack the necessary faults. */
  readonly suits?: (swarm: SwarmOptions) => boolean;
}

const cases: readonly Case[] = [
  { off: ["ackAfterFlush"], from: 29 },
  {
    off: ["newLeaderAckAfterFlush"],
    from: 652,
    options: { runSize: "short", config: ["flushDelay=150"] },
    suits: ({ faults, chaosMs, pace }) =>
      faults.powerFailure === 500 && (faults.isolation ?? chaosMs) <= 1000 && chaosMs > 3000 && pace === 0.1,
  },
  {
    off: ["noAckBeforeNewLeader"],
    from: 3,
    options: { runSize: "short", members: "fixed" },
    suits: ({ thinkMs }) => thinkMs === 10,
  },
  { off: ["keepUncommittedAtNewLeader"], from: 2 },
  {
    off: ["syncJoinsCommittedLog"],
    from: 7777,
    options: { servers: 5, runSize: "short", members: "fixed" },
    // A learner that has caught up must become leader without a restart, while another one is still behind.
    suits: ({ knobs, faults, chaosMs, pace, thinkMs, tickTimeMs }) =>
      knobs.commitLogCount === undefined &&
      faults.isolation === 500 &&
      chaosMs > 3000 &&
      pace === 0.3 &&
      thinkMs <= 30 &&
      tickTimeMs === 100,
  },
  { off: ["forwardFromDecision", "continuity"], from: 102 },
  {
    off: ["foreignHistoryStaysOut"],
    from: 9,
    options: { runSize: "short" },
    suits: ({ ending }) => ending === "mistake",
  },
];

for (const { off, from, options, suits } of cases) {
  test(`without ${off.join(" and ")} a guarantee is violated within ${SEEDS} seeds`, async (t) => {
    const rules = Object.fromEntries(off.map((rule) => [rule, false]));
    const optionsOf = (seed: number): SeedOptions => ({ seed, servers: 3, runSize: "long", rules, ...options });
    await findSeed(t, { from, limit: SEEDS, optionsOf, suits, run: runSeed });
  });
}
