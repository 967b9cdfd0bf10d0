import { QuotaExceededError, RequestError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import {
  bindToCaller,
  checkOptions,
  checkWaitOptions,
  copyAcl,
  Deadline,
  isClientTerminated,
  isTransient,
  type OptionNames,
  parentOf,
  retry,
  WAIT_OPTIONS,
} from "@vivarium/client/internal";
import { isCancellation, linkedAbortController, pauseUnlessTerminated } from "../core/abort.ts";
import { checkFunction, checkRecipeArguments, describeValue } from "../core/arguments.ts";
import { type ErrorSource, reportCallbackError } from "../core/background-errors.ts";
import { RecipeError } from "../core/errors.ts";
import { checkJournalOptions, JOURNAL_OPTIONS, Journal, type JournalOptions } from "../core/journal.ts";
import { withParent } from "../core/parents.ts";
import { runUntilStopped } from "../core/run-until-stopped.ts";
import { ServerClock } from "../core/server-clock.ts";
import { runTask } from "../core/task-runner.ts";
import { Contention } from "../transactions/contention.ts";
import type { OptimisticTransaction } from "../transactions/optimistic-transaction.ts";
import { TransactionAttempt } from "../transactions/transaction-attempt.ts";
import { claimedTick } from "./claimed-tick.ts";

/** When a job runs: at a fixed interval, or at times computed by a function, for example from a cron expression. */
export type JobSchedule =
  | {
      /** The interval in milliseconds, an integer of 1 or more. Ticks fall on its multiples since the Unix epoch. */
      readonly everyMs: number;
    }
  | {
      /** Returns the first tick after the given time. */
      readonly next: (after: Date) => Date;
    };

/** Options for a {@link ClusterJob}, in addition to its {@link JobSchedule}. */
export interface ClusterJobOptions extends JournalOptions {
  /**
   * How long after its tick a job may start, in milliseconds: more than 0, or Infinity. A tick that is later, for example
   * after an outage, is skipped. Default: the time until the next tick, but at least 1,000 and at most 60,000.
   */
  maxLatenessMs?: number | undefined;
  /**
   * Receives each error of the job or of `claim` with its tick, and other background errors without one. The schedule
   * continues. Default: a warning on the client's `logger`, or a Node.js process warning if the client has none.
   */
  onError?: ((error: unknown, tick?: Date) => void) | undefined;
}

/** Options for {@link ClusterJob.run}. `signal` and `timeoutMs` stop the schedule, and `run` waits for a job in progress. */
export interface ClusterJobRunOptions extends WaitOptions {
  /**
   * Adds writes to the transaction that claims a tick, so that they are applied exactly once for each claimed tick. Like
   * the callback of `transact`, it may be asynchronous and may read through `tx`. It may be called repeatedly and in
   * several processes, so it must have no other side effects. If it throws or one of its writes fails, this process does
   * not claim the tick, and the error is passed to `onError`.
   */
  claim?: ((tx: OptimisticTransaction, tick: Date) => unknown) | undefined;
}

/** A tick that has become due. */
interface DueTick {
  readonly atMs: number;
  /** Receives the errors of the user's functions. */
  readonly source: ErrorSource;
}

const RECIPE = "ClusterJob";
const EXAMPLE = 'new ClusterJob(zk, "/jobs/report", { everyMs: 60_000 })';
const RUN_OPTIONS: OptionNames<ClusterJobRunOptions> = { ...WAIT_OPTIONS, claim: true };
/** The largest difference between two readings of the leader's clock that counts as inaccuracy, and not as a step. */
const CLOCK_TOLERANCE_MS = 1000;
/** The furthest that the leader's clock can go back without a tick running twice. Beyond it, the schedule restarts. */
const MAX_SKEW_MS = 300_000;
/** The bounds of the default `maxLatenessMs`. The lower one leaves time for the claim if the interval is very short. */
const DEFAULT_LATENESS_MS = { min: 1000, max: 60_000 } as const;
/** The longest wait after a claim has conflicted with another write. */
const MAX_BACKOFF_MS = 50;

/**
 * A scheduled job (a distributed cron) that runs on at most one process per tick.
 *
 * The node stores the last claimed tick, and the process that advances it runs the job. A tick is claimed before the
 * job starts, so it is not repeated after a crash. A tick whose job cannot start within `maxLatenessMs` is skipped. Times
 * come from the leader's clock. If that clock goes back, `onError` is told, and the job waits for the last claimed tick.
 * If that tick is more than five minutes away, the schedule restarts at the current time, and ticks can run again.
 *
 * @example
 * const job = new ClusterJob(zk, "/jobs/report", { everyMs: 60_000, onError: console.error });
 * await job.run((tick) => console.log("running for", tick));
 */
export class ClusterJob {
  /** The path of the node that stores the last claimed tick. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #clock: ServerClock;
  readonly #journal: Journal;
  readonly #options: ClusterJobOptions;
  readonly #next: (afterMs: number) => number;
  /** The last claimed tick that was reported to be in the future. */
  #reportedMs = 0;

  /**
   * Sends no request. While processes have different schedules, the ticks of all of them run, each at most once.
   * @throws TypeError if an argument is invalid, or unless exactly one of `everyMs` and `next` is given
   */
  constructor(zk: ZooKeeper, path: string, options: JobSchedule & ClusterJobOptions) {
    checkRecipeArguments(RECIPE, zk, path);
    checkOptions(RECIPE, options, {
      everyMs: true,
      next: true,
      maxLatenessMs: true,
      onError: true,
      ...JOURNAL_OPTIONS,
    });
    checkJournalOptions(RECIPE, options);
    const { acl, journalPath, maxLatenessMs } = options;
    const onError = bindToCaller(options.onError);
    if (onError !== undefined) checkFunction(`${RECIPE}: onError`, onError);
    if (maxLatenessMs !== undefined && !(typeof maxLatenessMs === "number" && maxLatenessMs > 0)) {
      const expected = "more than 0 milliseconds, as in { maxLatenessMs: 60_000 }";
      throw new TypeError(`${RECIPE}: maxLatenessMs is ${describeValue(maxLatenessMs)}; expected ${expected}`);
    }
    this.path = path;
    this.#zk = zk;
    this.#next = nextTickOf(options);
    this.#options = { acl: copyAcl(acl), journalPath, maxLatenessMs, onError };
    this.#journal = Journal.forRecipe({ zk, recipe: RECIPE, path, onError }, options);
    this.#clock = new ServerClock(this.#journal);
  }

  /**
   * Runs `job` at each tick that this process claims. Resolves when `signal` is aborted and a job in progress has finished.
   * @param job Its `stop` is aborted when `run` is aborted or times out, or the client terminates. An error of `job` is
   *   passed to `onError`, unless it was caused by `stop`, and the schedule continues.
   * @throws SessionExpiredError if the session ends and is not renewed
   * @throws RequestTimeoutError after `timeoutMs`
   * @throws NoAuthError, MissingChrootError, or TypeError if the schedule does not return a later time
   */
  async run(job: (tick: Date, stop: AbortSignal) => unknown, options: ClusterJobRunOptions = {}): Promise<void> {
    const zk = this.#zk;
    const context = { op: "run", path: this.path, optionNames: RUN_OPTIONS };
    checkFunction("run: job", job);
    checkWaitOptions(options, context);
    const { claim } = options;
    if (claim !== undefined) checkFunction("run: claim", claim);
    await runUntilStopped(zk, options, context, async (stop) => {
      const deadline = new Deadline(zk, { signal: stop }, context);
      const jobStop = linkedAbortController([stop]);
      const unsubscribe = zk.onSessionEvent(() => {
        if (isClientTerminated(zk)) jobStop.abort();
      });
      const isStop = (error: unknown): boolean => isCancellation(error, jobStop.signal, undefined);
      try {
        for (let lastMs = 0; ;) {
          const tick = await this.#nextTick(lastMs, deadline);
          lastMs = tick.atMs;
          // The response to the claim can arrive long after the claim was applied.
          if (!(await this.#claim(tick, claim, deadline)) || (await this.#isMissed(tick, deadline))) continue;
          await runTask(tick.source, "the job failed", () => job(new Date(tick.atMs), jobStop.signal), isStop);
        }
      } catch (error) {
        if (!isCancellation(error, stop, undefined)) throw error;
      } finally {
        unsubscribe();
        jobStop.abort();
        deadline.stop();
      }
    });
  }

  /** Waits for the next tick. Returns early if the client terminates, so that the claim fails. */
  async #nextTick(lastMs: number, deadline: Deadline): Promise<DueTick> {
    const zk = this.#zk;
    let afterMs = Number.POSITIVE_INFINITY;
    let atMs = 0;
    for (;;) {
      const nowMs = await this.#nowMs(deadline);
      // The tick is chosen in the first iteration, and again if the clock has gone back.
      if (afterMs > nowMs + CLOCK_TOLERANCE_MS) {
        afterMs = lastMs > nowMs + CLOCK_TOLERANCE_MS ? nowMs : Math.max(nowMs, lastMs);
        atMs = this.#next(afterMs);
      }
      if (nowMs >= atMs || isClientTerminated(zk)) break;
      await pauseUnlessTerminated(zk, atMs - nowMs, deadline.signal, this.#clock);
    }
    const { onError } = this.#options;
    const source = {
      ...this.#journal.source,
      onError: onError && ((error: unknown) => onError(error, new Date(atMs))),
    };
    return { atMs, source };
  }

  #nowMs(deadline: Deadline): Promise<number> {
    return retry(this.#zk, () => this.#clock.nowMs(deadline), { deadline });
  }

  /** Whether it is too late by now to start the job. */
  async #isMissed({ atMs: tickMs }: DueTick, deadline: Deadline): Promise<boolean> {
    const { maxLatenessMs } = this.#options;
    const nowMs = await this.#nowMs(deadline);
    const lateMs = nowMs - tickMs;
    if (maxLatenessMs !== undefined) return lateMs > maxLatenessMs;
    return lateMs > DEFAULT_LATENESS_MS.max || (lateMs > DEFAULT_LATENESS_MS.min && nowMs > this.#next(tickMs));
  }

  /**
   * Tries to claim a tick until it is claimed or missed. After an attempt with an unknown outcome, the tick may look as
   * if another process had claimed it, so it may be skipped but never runs twice.
   */
  async #claim(tick: DueTick, addWrites: ClusterJobRunOptions["claim"], deadline: Deadline): Promise<boolean> {
    const zk = this.#zk;
    let quotaError: QuotaExceededError | undefined;
    const contention = new Contention(zk, this.#options);
    const attempt = () =>
      withParent(zk, parentOf(this.path), { deadline }, () =>
        this.#tryClaim(tick, addWrites, deadline, contention),
      ).catch((error) => {
        quotaError = error instanceof QuotaExceededError ? error : undefined;
        throw error;
      });
    try {
      for (let conflicts = 1; ; conflicts++) {
        const isClaimed = await retry(zk, attempt, { deadline });
        // Unlike an outage, a quota can last for good without any other sign.
        if (isClaimed === false && quotaError !== undefined && (await this.#isMissed(tick, deadline))) {
          reportCallbackError(tick.source, "the tick is skipped", quotaError);
        }
        if (isClaimed !== undefined) return isClaimed;
        // The first conflict usually means that another process has claimed the tick, which the next read shows.
        if (conflicts > 1) await contention.waitToRetry(deadline, conflicts, MAX_BACKOFF_MS);
      }
    } finally {
      contention.finish();
    }
  }

  /** Returns whether this process has claimed the tick, or undefined if nothing was written and it must try again. */
  async #tryClaim(
    tick: DueTick,
    addWrites: ClusterJobRunOptions["claim"],
    deadline: Deadline,
    contention: Contention,
  ): Promise<boolean | undefined> {
    const { path } = this;
    await deadline.untilConnected();
    const tx = new TransactionAttempt(this.#journal.source, this.#options, deadline, contention);
    try {
      tx.reserveMarker(this.#journal);
      const node = await tx.get(path);
      const lastClaimedMs = node?.data?.length ? await claimedTick.decode(node.data, path) : 0;
      const nowMs = await this.#confirmedNowMs(lastClaimedMs, deadline);
      const isRestart = lastClaimedMs > nowMs + MAX_SKEW_MS;
      if (lastClaimedMs > nowMs + CLOCK_TOLERANCE_MS) this.#reportFutureTick(tick, lastClaimedMs, nowMs, isRestart);
      if (tick.atMs > nowMs + CLOCK_TOLERANCE_MS) return false;
      if (isRestart && nowMs > tick.atMs + CLOCK_TOLERANCE_MS) {
        // This tick is old enough to have run before the clock went ahead, so the schedule restarts after it.
        tx.setData(path, nowMs, { codec: claimedTick });
        return (await tx.prepare()) && (await tx.commit()) ? false : undefined;
      }
      if ((lastClaimedMs >= tick.atMs && !isRestart) || (await this.#isMissed(tick, deadline))) return false;
      if (node === null) tx.create(path, tick.atMs, { codec: claimedTick });
      else tx.setData(path, tick.atMs, { codec: claimedTick });
      try {
        if (addWrites !== undefined) await deadline.wait(Promise.resolve(addWrites(tx, new Date(tick.atMs))));
        if (!(await tx.prepare())) return undefined;
        if (await this.#isMissed(tick, deadline)) return false;
        return (await tx.commit()) || undefined;
      } catch (error) {
        deadline.check();
        const isOwnError = addWrites === undefined || (error instanceof RequestError && error.path === path);
        if (isOwnError || isTransient(this.#zk, error)) throw error;
        // The error may only be the result of reads that were inconsistent.
        if (!(await tx.isConsistent())) return undefined;
        reportCallbackError(tick.source, "the writes of the claim failed", error);
        return false;
      }
    } finally {
      tx.end();
    }
  }

  /**
   * Returns the leader's time, measured again if the last claimed tick casts doubt on it. A process with an outdated
   * measurement therefore neither restarts the schedule, nor undoes a restart by claiming a tick in the future.
   */
  async #confirmedNowMs(lastClaimedMs: number, deadline: Deadline): Promise<number> {
    const nowMs = await this.#nowMs(deadline);
    const aheadMs = lastClaimedMs - nowMs;
    const isDistant = lastClaimedMs > 0 && Math.abs(aheadMs) > MAX_SKEW_MS - CLOCK_TOLERANCE_MS;
    if (!isDistant && (aheadMs <= CLOCK_TOLERANCE_MS || lastClaimedMs === this.#reportedMs)) return nowMs;
    this.#clock.invalidate();
    return this.#nowMs(deadline);
  }

  #reportFutureTick(tick: DueTick, lastClaimedMs: number, nowMs: number, isRestart: boolean): void {
    if (lastClaimedMs === this.#reportedMs) return;
    this.#reportedMs = lastClaimedMs;
    const problem = `the last claimed tick is ${lastClaimedMs - nowMs} ms ahead of the leader's clock`;
    const effect = isRestart
      ? "the schedule restarts at the current time, and ticks up to that one can run again"
      : "no tick runs until then";
    const error = new RecipeError(this.path, `${problem}, so ${effect}; synchronize the clocks of the servers`);
    reportCallbackError(tick.source, "a clock has gone back", error);
  }
}

/** Validates a schedule, and returns a function that computes the first tick after a time. */
function nextTickOf(schedule: { everyMs?: number; next?: (after: Date) => Date }): (afterMs: number) => number {
  const { everyMs, next } = schedule;
  if (next === undefined) {
    if (everyMs !== undefined && Number.isSafeInteger(everyMs) && everyMs > 0) {
      return (afterMs) => (Math.floor(afterMs / everyMs) + 1) * everyMs;
    }
    const expected = `an integer of 1 or more, as in ${EXAMPLE}`;
    throw new TypeError(`${RECIPE}: everyMs is ${describeValue(everyMs)}; expected ${expected}`);
  }
  if (everyMs !== undefined) throw new TypeError(`${RECIPE}: pass either everyMs or next, as in ${EXAMPLE}`);
  checkFunction(`${RECIPE}: next`, next);
  return (afterMs) => {
    const after = new Date(afterMs);
    const tick = next.call(schedule, after);
    if (typeof tick?.getTime === "function" && tick.getTime() > afterMs) return tick.getTime();
    throw new TypeError(`the schedule returned ${describeValue(tick)}; expected a Date after ${describeValue(after)}`);
  };
}
