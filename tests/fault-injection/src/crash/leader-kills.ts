import { setTimeout as delay } from "node:timers/promises";
import { SeededRandom } from "@vivarium/core/runtime";
import type { ProcessEnsemble } from "@vivarium/test-support/processes";
import { createEnsemble } from "../support/create-ensemble.ts";
import { type BaseReport, type CrashOptions, type CrashTest, runInTempDirectory } from "./harness.ts";
import { InvariantViolation } from "./reconcile.ts";
import { ResolvingWriter } from "./resolving-writer.ts";

/** `inDoubt` counts the writes that were in flight when their connection was lost. */
export interface LeaderKillReport extends BaseReport {
  /** The interrupted writes that ended with `mayHaveHappened`. All others were resolved. */
  unknown: number;
  /** The interrupted writes that failed, and are known not to be applied. */
  notApplied: number;
}

const WRITERS = 4;
const POLL_MS = 5;
/** The longest time that a writer may go without a successful write. */
const PROGRESS_DEADLINE_MS = 60_000;

/**
 * Tests write resolution with real processes. Four clients pipeline non-idempotent writes to three servers. In each
 * round the leader is killed with SIGKILL and restarted. At the end, every outcome is compared with the tree.
 *
 * @throws InvariantViolation with the seed, the round and the data directory, which is kept.
 */
export function runLeaderKillTest(options: CrashOptions<LeaderKillReport>): Promise<LeaderKillReport> {
  return runInTempDirectory(
    { name: "leader-kills", seed: options.seed },
    async (directory) => new LeaderKillTest(options, await createEnsemble(directory)),
  );
}

class LeaderKillTest implements CrashTest<LeaderKillReport> {
  readonly report: LeaderKillReport = { rounds: 0, acknowledged: 0, inDoubt: 0, applied: 0, unknown: 0, notApplied: 0 };
  readonly #options: CrashOptions<LeaderKillReport>;
  readonly #ensemble: ProcessEnsemble;
  readonly #random: SeededRandom;
  readonly #writers: ResolvingWriter[] = [];
  #hasEnded = false;

  constructor(options: CrashOptions<LeaderKillReport>, ensemble: ProcessEnsemble) {
    this.#options = options;
    this.#ensemble = ensemble;
    this.#random = new SeededRandom(options.seed);
  }

  get diagnostics(): string {
    return this.#ensemble.logTail;
  }

  async run(): Promise<void> {
    const { members } = this.#ensemble;
    for (const member of members) this.#ensemble.start(member.id);
    await Promise.all(members.map(({ process }) => process?.waitUntilServing()));
    const connectString = members.map(({ port }) => `127.0.0.1:${port}`).join(",");
    for (let index = 0; index < WRITERS; index++)
      this.#writers.push(await ResolvingWriter.create(connectString, `/w${index}`, this.#random.fork(`${index}`)));
    await Promise.all([this.#rounds(), ...this.#writers.map((writer) => writer.run())]);
    for (const writer of this.#writers) this.report.applied += await writer.check();
    const interrupted = this.#writers.flatMap(({ records }) => records.filter(({ isInterrupted }) => isInterrupted));
    this.report.inDoubt = interrupted.length;
    this.report.unknown = interrupted.filter(({ outcome }) => outcome === "unknown").length;
    this.report.notApplied = interrupted.filter(({ outcome }) => outcome === "notApplied").length;
    this.#countAcknowledged();
  }

  async end(): Promise<void> {
    this.#hasEnded = true;
    await Promise.all(this.#writers.map((writer) => writer.close()));
    await this.#ensemble.killAll();
  }

  async #rounds(): Promise<void> {
    while (this.report.rounds < this.#options.rounds && !this.#hasEnded) {
      await this.#round();
      this.report.rounds++;
      this.#countAcknowledged();
      this.#options.onRound?.(this.report);
    }
    for (const writer of this.#writers) writer.stop();
  }

  async #round(): Promise<void> {
    const leader = await this.#ensemble.leader();
    for (const writer of this.#writers) writer.isAtFullSpeed = true;
    // All writers must be under load at the kill.
    await this.#waitForWrites();
    await delay(this.#random.int(this.#options.secondsPerRound * 1000));
    await this.#ensemble.kill(leader.id);
    for (const writer of this.#writers) writer.isAtFullSpeed = false;
    // A restarted server has no outcome history, so a writer that resumed there would rightly be told "unknown".
    await this.#waitForWrites();
    // A failed test has already killed the servers, and must not leave a new one behind.
    if (this.#hasEnded) return;
    this.#ensemble.start(leader.id);
    await leader.process?.waitUntilServing();
    for (const { process, id } of this.#ensemble.members) {
      if (process?.ended === true) throw new InvariantViolation(`server ${id} exited unexpectedly`);
      const errorLine = / ERROR .*/.exec(process?.output ?? "");
      if (errorLine !== null) throw new InvariantViolation(`server ${id} logged an error: ${errorLine[0]}`);
    }
  }

  /** Waits until every writer has had a new write acknowledged. A late reply to an earlier write does not count. */
  async #waitForWrites(): Promise<void> {
    const deadlineMs = performance.now() + PROGRESS_DEADLINE_MS;
    const sentBefore = this.#writers.map(({ records }) => records.length);
    const hasWritten = ({ records }: ResolvingWriter, index: number) =>
      records.slice(sentBefore[index]).some(({ outcome }) => outcome === "applied");
    while (!this.#hasEnded && !this.#writers.every(hasWritten)) {
      if (performance.now() > deadlineMs)
        throw new InvariantViolation(`a writer had no successful write for ${PROGRESS_DEADLINE_MS} ms`);
      await delay(POLL_MS);
    }
  }

  #countAcknowledged(): void {
    this.report.acknowledged = this.#writers.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
  }
}
