import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SeededRandom } from "@vivarium/core/runtime";
import { BrokenPromise } from "../crash/reconcile.ts";
import { EnsembleLoad } from "./ensemble-load.ts";
import { EnsembleProcesses, type Member } from "./ensemble-processes.ts";

export interface EnsembleCrashOptions {
  readonly rounds: number;
  readonly seed: number;
  /** The maximum time under load before a kill. */
  readonly secondsPerRound: number;
  /** Called after each round. */
  readonly onRound?: (report: EnsembleCrashReport) => void;
}

export interface EnsembleCrashReport {
  rounds: number;
  acknowledged: number;
  /** Number of operations without a reply when a connection was lost. */
  inDoubt: number;
  carriedOut: number;
  /** Number of znodes in the final tree, which is identical on all members. */
  znodes: number;
  /** From the last write acknowledged before a kill to the first one after it, in milliseconds. */
  readonly gapsMs: Record<Role, number[]>;
  /** From the start of a killed member to its first session, in milliseconds. */
  readonly rejoinMs: number[];
}

type Role = "leader" | "follower";

const delay = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * The ensemble crash test. Three real servers run under load. In each round, one is killed with SIGKILL (the leader in
 * half of the rounds) and restarted on the same directory. Each writer moves to another server, whose tree must include
 * all its acknowledged operations. At the end, all servers must have the same tree, and each server's files must
 * recover it in standalone mode.
 *
 * @throws InvariantViolation with the seed, the round and the data directory, which is kept.
 */
export async function ensembleCrashTrial(options: EnsembleCrashOptions): Promise<EnsembleCrashReport> {
  const home = mkdtempSync(join(tmpdir(), "vivarium-ensemble-crash-"));
  const trial = new EnsembleTrial(options, await EnsembleProcesses.create(home));
  try {
    await trial.run();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const where = `seed ${options.seed}, round ${trial.report.rounds + 1}, data in ${home}`;
    throw new BrokenPromise(`${error.message}\n${where}\nlast words\n${trial.lastWords}`, { cause: error });
  } finally {
    await trial.end();
  }
  rmSync(home, { recursive: true, force: true });
  return trial.report;
}

class EnsembleTrial {
  readonly #options: EnsembleCrashOptions;
  readonly #ensemble: EnsembleProcesses;
  readonly #random: SeededRandom;
  readonly #load: EnsembleLoad;
  readonly report: EnsembleCrashReport = {
    rounds: 0,
    acknowledged: 0,
    inDoubt: 0,
    carriedOut: 0,
    znodes: 0,
    gapsMs: { leader: [], follower: [] },
    rejoinMs: [],
  };

  constructor(options: EnsembleCrashOptions, ensemble: EnsembleProcesses) {
    this.#options = options;
    this.#ensemble = ensemble;
    this.#random = new SeededRandom(options.seed);
    this.#load = new EnsembleLoad(() => ensemble.running.map(({ port }) => port));
  }

  get lastWords(): string {
    return this.#ensemble.lastWords;
  }

  async run(): Promise<void> {
    for (const member of this.#ensemble.members) this.#ensemble.start(member, this.#settings());
    await Promise.all(this.#ensemble.members.map(({ process }) => process?.serving()));
    await this.#load.prepare(this.#random);
    // A violation in the workload fails the test immediately, even in the middle of a round.
    await Promise.all([this.#rounds(), this.#load.run()]);
    this.report.znodes = await this.#load.finish(this.#ensemble.members);
  }

  async end(): Promise<void> {
    this.#load.end();
    await Promise.all(this.#ensemble.members.map((member) => this.#ensemble.kill(member)));
  }

  async #rounds(): Promise<void> {
    while (this.report.rounds < this.#options.rounds) {
      await this.#round();
      this.report.rounds++;
      Object.assign(this.report, this.#load.counts);
      this.#options.onRound?.(this.report);
    }
    await this.#load.rest();
  }

  async #round(): Promise<void> {
    await delay(this.#random.int(this.#options.secondsPerRound * 1000));
    const leader = await this.#ensemble.leader();
    const others = this.#ensemble.running.filter((member) => member !== leader);
    const role: Role = this.#random.int(2) === 0 ? "leader" : "follower";
    const victim = role === "leader" ? leader : (others[this.#random.int(others.length)] as Member);
    await this.#ensemble.kill(victim);
    const beforeMs = this.#load.lastMs;
    this.report.gapsMs[role].push((await this.#load.next(`the ${role} was killed`)) - beforeMs);
    await delay(this.#random.int(200));
    this.#ensemble.start(victim, this.#settings());
    this.report.rejoinMs.push((await victim.process?.serving()) ?? 0);
    for (const { process, id } of this.#ensemble.members) {
      if (process?.ended === true) throw new BrokenPromise(`server ${id} exited unexpectedly`);
      const complaint = / ERROR .*/.exec(process?.output ?? "");
      if (complaint !== null) throw new BrokenPromise(`server ${id} logged an error: ${complaint[0]}`);
    }
  }

  /** Small values cause frequent log rolls and snapshots, and make the leader sync followers from disk too. */
  #settings(): Record<string, string | number> {
    const pick = <T>(...values: T[]) => values[this.#random.int(values.length)] as T;
    return { snapCount: pick(60, 200, 1000, 100_000), preAllocSize: pick(64, 1024) };
  }
}
