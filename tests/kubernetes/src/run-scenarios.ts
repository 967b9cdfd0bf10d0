import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { type Environment, Namespace } from "./namespace.ts";
import type { LeaderChoice, ScenarioResult } from "./results.ts";
import { backupToS3, backupToVolume } from "./scenarios/backup.ts";
import { bitnami } from "./scenarios/bitnami.ts";
import { certificates } from "./scenarios/certificates.ts";
import { consoleWithoutTls, consoleWithTls } from "./scenarios/console.ts";
import { dnsCache } from "./scenarios/dns-cache.ts";
import {
  allVolumesLost,
  interruptedUpgrade,
  maintenance,
  noPodReady,
  oldVolume,
  quorumLost,
  rollback,
  scaledByHand,
} from "./scenarios/fail-safe.ts";
import { memory } from "./scenarios/memory.ts";
import { logVolume, restarts } from "./scenarios/restarts.ts";
import { killedWhileScaling, observers, scaling } from "./scenarios/scaling.ts";
import { type Scenario, Testbed } from "./testbed.ts";

/** The longest scenarios come first, so that concurrent ones end at about the same time. */
export const SCENARIOS: readonly Scenario[] = [
  scaling,
  restarts,
  certificates,
  killedWhileScaling,
  memory,
  bitnami,
  noPodReady,
  oldVolume,
  quorumLost,
  logVolume,
  maintenance,
  interruptedUpgrade,
  scaledByHand,
  backupToS3,
  backupToVolume,
  consoleWithTls,
  consoleWithoutTls,
  rollback,
  observers,
  allVolumesLost,
  dnsCache,
];

export interface RunOptions {
  readonly environment: Environment;
  readonly scenarios: readonly Scenario[];
  readonly leaders: readonly LeaderChoice[];
  /** How many scenarios that measure pauses run at a time. One more of the others does. */
  readonly jobs: number;
  readonly logFolder: string;
  /** Whether to keep the namespace of a scenario that failed. */
  readonly keep: boolean;
  /** Fails the running scenarios, deletes their namespaces and starts no more. */
  readonly signal: AbortSignal;
}

/** Runs each scenario in its own namespace: first those that measure pauses, and then the others. */
export async function runScenarios(options: RunOptions): Promise<ScenarioResult[]> {
  const { scenarios, leaders, jobs, signal } = options;
  const measured = scenarios.filter(({ isMeasured }) => isMeasured);
  const phases = [
    measured.flatMap((scenario) => leaders.map((leader) => ({ scenario, leader }))),
    scenarios.filter(({ isMeasured }) => !isMeasured).map((scenario) => ({ scenario, leader: undefined })),
  ];
  const startMs = performance.now();
  const results: Promise<ScenarioResult>[] = [];
  for (const queue of phases) {
    const work = async () => {
      for (let next = queue.shift(); next !== undefined && !signal.aborted; next = queue.shift()) {
        const result = runScenario(next.scenario, next.leader, options, startMs);
        results.push(result);
        await result;
      }
    };
    await Promise.all(Array.from({ length: queue === phases[0] ? jobs : jobs + 1 }, work));
  }
  return Promise.all(results);
}

async function runScenario(
  scenario: Scenario,
  leader: LeaderChoice | undefined,
  { environment, logFolder, keep, signal }: RunOptions,
  startMs: number,
): Promise<ScenarioResult> {
  const name = leader === undefined ? scenario.name : `${scenario.name}-${leader}`;
  const result: ScenarioResult = { name, measurements: [], findings: [], problems: [] };
  const folder = join(logFolder, name);
  const namespace = new Namespace(environment, `vivarium-test-${randomBytes(3).toString("hex")}`, folder);
  const progress = (message: string) => {
    console.log(`${new Date(performance.now() - startMs).toISOString().slice(11, 19)} ${name}: ${message}`);
    namespace.log("commands", `${new Date().toISOString()} # ${message}`);
  };
  const run = async () => {
    await namespace.create();
    const agent = await namespace.startAgent("client");
    await scenario.run(new Testbed({ namespace, agent, leader, result, progress }));
  };
  let interrupt = () => {};
  try {
    await new Promise((resolve, reject) => {
      interrupt = () => reject(new Error("interrupted"));
      signal.addEventListener("abort", interrupt);
      run().then(resolve, reject);
    });
  } catch (error) {
    result.problems.push(error instanceof Error ? error.message : String(error));
  }
  signal.removeEventListener("abort", interrupt);

  const hasFailed = result.problems.length > 0;
  progress(hasFailed ? `FAILED; the logs are in ${folder}\n${result.problems.join("\n")}` : "passed");
  if (hasFailed && !signal.aborted) await namespace.saveDiagnostics();
  if (hasFailed && keep) {
    namespace.disconnect();
    progress(`Kept the namespace ${namespace.name}`);
  } else {
    await namespace.delete().catch((error) => result.problems.push(`cannot delete ${namespace.name}: ${error}`));
  }
  return result;
}
