/**
 * Scenarios in which the servers behave correctly, but the simulator once reported a violation. Their mutants edit the
 * simulator. In the complete runs, `setupEdits` force the situation, so that it does not depend on the seed.
 */
import assert from "node:assert/strict";
import { QuorumPacketType } from "@vivarium/core/protocol";
import { failureReport } from "../failure-report.ts";
import { runSeed, type SeedOptions } from "../run-seed.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const RUN_SEED = "simulation/run-seed.ts";
const SWARM = "simulation/faults/swarm.ts";

export const scenarios: readonly Scenario[] = [
  {
    about: [],
    title: "a leader receives the acknowledgements of NEWLEADER after the next epoch has started",
    async run() {
      const cluster = new SimulatedCluster({ config: (id) => (id === 3 ? ["initLimit=300", "syncLimit=300"] : []) });
      const [s1, s2, s3] = cluster.firstThree;
      const acks = [s1, s2].map((from) =>
        cluster.startHoldingBefore(from, s3, ({ type }) => type === QuorumPacketType.ACK),
      );
      cluster.start(s1, s2, s3);
      await cluster.until("both followers acknowledge", () => acks.every((ack) => ack() !== null));
      cluster.isolate(s3);
      // A power failure sends no reset, which would discard the acknowledgements.
      cluster.powerOff(s1, s2);
      cluster.start(s1, s2);
      await cluster.advanceEpochWithout(s3);
      await cluster.until("the old leader serves", () => s3.role === "leader");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the checker requires a leader to have the transactions of later epochs",
        file: "simulation/checkers/server-view.ts",
        from: "committedHistory.last(requiredUpTo)",
        to: "requiredUpTo === 0 ? 0 : committedHistory.lastZxid",
        fails: /committed transactions survive/,
      },
    ],
  },
  {
    about: [],
    title: "a slow sync delays the expiry of the last sessions",
    setupEdits: [
      {
        file: RUN_SEED,
        from: "await this.#stopClients();",
        // The slowDisk fault delays a sync of the log by up to 4 seconds, which can outlast the fault phase.
        to: `const { loop } = this.#sim;
          const endMs = loop.nowMs + 4000;
          this.#servers[0].machine.disk.stallMs = () => Math.max(0, endMs - loop.nowMs);
          await this.#stopClients();`,
      },
    ],
    run: () => assertRunPasses({ servers: 1, fault: "wallJump" }),
    mutants: [
      {
        bug: "the checker allows only one second for the sync",
        file: RUN_SEED,
        from: "return SLOWEST_MS * this.#swarm.pace;",
        to: "return 1000;",
        fails: /dead sessions expire/,
      },
    ],
  },
  {
    about: [],
    title: "the data directories are emptied after duplicate sessions have created nodes",
    setupEdits: [
      { file: SWARM, from: "[fault]: swarm.chaosMs", to: "[fault]: swarm.chaosMs / 20" },
      { file: SWARM, from: 'ending: "plain"', to: 'ending: "mistake", localSessions: false' },
    ],
    run: () => assertRunPasses({ servers: 3, fault: "duplicateSession" }),
    mutants: [
      {
        bug: "the checker compares their replies with the new history",
        file: RUN_SEED,
        from: "this.#nemesis.duplicates.splice(0)",
        to: "this.#nemesis.duplicates",
        fails: /a reply matches its request/,
      },
    ],
  },
];

async function assertRunPasses(options: Omit<SeedOptions, "seed">): Promise<void> {
  const report = await runSeed({ seed: 1, runSize: "short", ...options });
  assert.equal(report.violation, null, failureReport(report));
}
