import { setTimeout as delay } from "node:timers/promises";
import { SeededRandom } from "@vivarium/core/runtime";
import type { EnsembleMember, ProcessEnsemble } from "@vivarium/test-support/processes";
import { type BaseReport, type CrashOptions, type CrashTest, pickOne, runInTempDirectory } from "../crash/harness.ts";
import { InvariantViolation } from "../crash/reconcile.ts";
import { createEnsemble } from "../support/create-ensemble.ts";
import { EnsembleLoad } from "./ensemble-load.ts";

export interface EnsembleCrashReport extends BaseReport {
  /** Number of znodes in the final tree, which is identical on all members. */
  znodes: number;
  /** For each kill, the longest gap between two acknowledged writes, in milliseconds. */
  readonly gapsMs: Record<Role, number[]>;
  /** For each restart of a killed member, the time until its first session, in milliseconds. */
  readonly rejoinMs: number[];
}

type Role = "leader" | "follower";

/**
 * The ensemble crash test. Three real servers run under load. In each round, one is killed with SIGKILL (the leader in
 * half of the rounds) and restarted on the same directory. Each writer moves to another server, whose tree must include
 * all its acknowledged operations. At the end, all servers must have the same tree, and a standalone server started on
 * each data directory must have that tree too.
 *
 * @throws InvariantViolation with the seed, the round and the data directory, which is kept.
 */
export function runEnsembleCrashTest(options: CrashOptions<EnsembleCrashReport>): Promise<EnsembleCrashReport> {
  return runInTempDirectory(
    { name: "ensemble-crash", seed: options.seed },
    async (directory) => new EnsembleCrashTest(options, await createEnsemble(directory)),
  );
}

class EnsembleCrashTest implements CrashTest<EnsembleCrashReport> {
  readonly #options: CrashOptions<EnsembleCrashReport>;
  readonly #ensemble: ProcessEnsemble;
  readonly #random: SeededRandom;
  readonly #load: EnsembleLoad;
  readonly report: EnsembleCrashReport = {
    rounds: 0,
    acknowledged: 0,
    inDoubt: 0,
    applied: 0,
    znodes: 0,
    gapsMs: { leader: [], follower: [] },
    rejoinMs: [],
  };

  constructor(options: CrashOptions<EnsembleCrashReport>, ensemble: ProcessEnsemble) {
    this.#options = options;
    this.#ensemble = ensemble;
    this.#random = new SeededRandom(options.seed);
    this.#load = new EnsembleLoad(() => ensemble.running.map(({ port }) => port));
  }

  get diagnostics(): string {
    return this.#ensemble.logTail;
  }

  async run(): Promise<void> {
    for (const member of this.#ensemble.members) this.#ensemble.start(member.id, { settings: this.#settings() });
    await Promise.all(this.#ensemble.members.map(({ process }) => process?.waitUntilServing()));
    await this.#load.prepare(this.#random);
    // A violation in the workload fails the test immediately, even in the middle of a round.
    await Promise.all([this.#rounds(), this.#load.run()]);
    this.report.znodes = await this.#load.finish(this.#ensemble.members);
  }

  async end(): Promise<void> {
    this.#load.end();
    await this.#ensemble.killAll();
  }

  async #rounds(): Promise<void> {
    while (this.report.rounds < this.#options.rounds) {
      await this.#round();
      this.report.rounds++;
      Object.assign(this.report, this.#load.counts);
      this.#options.onRound?.(this.report);
    }
    await this.#load.drain();
  }

  async #round(): Promise<void> {
    await delay(this.#random.int(this.#options.secondsPerRound * 1000));
    const leader = await this.#ensemble.leader();
    const others = this.#ensemble.running.filter((member) => member !== leader);
    const role: Role = this.#random.int(2) === 0 ? "leader" : "follower";
    const victim = role === "leader" ? leader : (others[this.#random.int(others.length)] as EnsembleMember);
    const gapMs = await this.#load.measureOutage(`the ${role} was killed`, () => this.#ensemble.kill(victim.id));
    this.report.gapsMs[role].push(gapMs);
    await delay(this.#random.int(200));
    this.#ensemble.start(victim.id, { settings: this.#settings() });
    this.report.rejoinMs.push((await victim.process?.waitUntilServing()) ?? 0);
    for (const { process, id } of this.#ensemble.members) {
      if (process?.ended === true) throw new InvariantViolation(`server ${id} exited unexpectedly`);
      const errorLine = / ERROR .*/.exec(process?.output ?? "");
      if (errorLine !== null) throw new InvariantViolation(`server ${id} logged an error: ${errorLine[0]}`);
    }
  }

  /**
   * Picks random server settings. Small values cause frequent log rolls and snapshots, and make the leader sync
   * followers from disk too.
   */
  #settings(): Record<string, string | number> {
    return { snapCount: pickOne(this.#random, 60, 200, 1000, 100_000), preAllocSize: pickOne(this.#random, 64, 1024) };
  }
}
