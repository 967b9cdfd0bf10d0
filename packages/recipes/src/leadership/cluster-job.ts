import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import {
  checkOptions,
  checkWaitOptions,
  Deadline,
  isClientTerminated,
  isSessionReplaced,
  type OptionNames,
  retry,
  WAIT_OPTIONS,
} from "@vivarium/client/internal";
import { isCancellation, pauseUnlessTerminated } from "../core/abort.ts";
import { checkFunction, checkRecipeArguments, describeValue } from "../core/arguments.ts";
import { reportError } from "../core/background-errors.ts";
import { checkJournalOptions, JOURNAL_OPTIONS, Journal, type JournalOptions } from "../core/journal.ts";
import { runUntilStopped } from "../core/run-until-stopped.ts";
import { ServerClock } from "../core/server-clock.ts";
import { AtomicLong } from "../counters/atomic-long.ts";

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

/** Options for {@link ClusterJob.run}. `signal` and `timeoutMs` stop the schedule. A job in progress finishes first. */
export interface ClusterJobOptions extends WaitOptions {
  /** Receives the job's errors, after which the schedule continues. By default, `run` rejects. */
  onError?: ((error: unknown, tick: Date) => void) | undefined;
}

const RECIPE = "ClusterJob";
const EXAMPLE = 'new ClusterJob(zk, "/jobs/report", { everyMs: 60_000 })';
const RUN_OPTIONS: OptionNames<ClusterJobOptions> = { ...WAIT_OPTIONS, onError: true };
/** The longest wait before the leader's clock is read again, because the local clock drifts. */
const MAX_SLEEP_MS = 3_600_000;

/**
 * A scheduled job (a distributed cron) that runs on at most one process per tick.
 *
 * The node stores the last claimed tick, and the process that advances it runs the job. A tick is claimed before the
 * job starts, so it is not repeated after a crash. Missed ticks are skipped. Times come from the leader's clock.
 *
 * @example
 * const job = new ClusterJob(zk, "/jobs/report", { everyMs: 60_000 });
 * await job.run((tick) => console.log("running for", tick), { onError: console.error });
 */
export class ClusterJob {
  /** The path of the node that stores the last claimed tick. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #clock: ServerClock;
  readonly #lastClaimed: AtomicLong;
  readonly #next: (afterMs: number) => number;

  /**
   * Sends no request. All processes must use the same schedule.
   * @throws TypeError if an argument is invalid, or unless exactly one of `everyMs` and `next` is given
   */
  constructor(zk: ZooKeeper, path: string, options: JobSchedule & JournalOptions) {
    checkRecipeArguments(RECIPE, zk, path);
    checkOptions(RECIPE, options, { everyMs: true, next: true, ...JOURNAL_OPTIONS });
    checkJournalOptions(RECIPE, options);
    const { acl, journalPath } = options;
    this.path = path;
    this.#zk = zk;
    this.#next = nextTickOf(options);
    this.#clock = new ServerClock(Journal.forRecipe({ zk, recipe: RECIPE, path }, options));
    this.#lastClaimed = new AtomicLong(zk, path, { format: "kazoo", acl, journalPath });
  }

  /**
   * Runs `job` at each tick that this process claims. Resolves when `signal` is aborted.
   * @throws The error of `job`, unless `onError` is set or the error was caused by `signal`.
   * @throws SessionExpiredError if the session ends and is not renewed
   * @throws RequestTimeoutError after `timeoutMs`
   * @throws NoAuthError, MissingChrootError, or TypeError if the schedule does not return a later time
   */
  async run(job: (tick: Date) => unknown, options: ClusterJobOptions = {}): Promise<void> {
    const zk = this.#zk;
    const context = { op: "run", path: this.path, optionNames: RUN_OPTIONS };
    checkFunction("run: job", job);
    checkWaitOptions(options, context);
    const { onError } = options;
    if (onError !== undefined) checkFunction("run: onError", onError);
    const runJob = async (tick: Date, stop: AbortSignal): Promise<void> => {
      try {
        await job(tick);
      } catch (error) {
        if (onError === undefined || isCancellation(error, stop, undefined)) throw error;
        const source = { zk, recipe: RECIPE, path: this.path, onError: () => onError(error, tick) };
        reportError(source, "the job failed", error);
      }
    };
    await runUntilStopped(zk, options, context, async (stop) => {
      const deadline = new Deadline(zk, { signal: stop }, context);
      try {
        let tickMs = 0;
        const claimNextTick = async (): Promise<boolean> => {
          tickMs = await this.#nextTick(tickMs, deadline);
          return this.#claim(tickMs, stop);
        };
        for (;;) {
          if (await retry(zk, claimNextTick, { deadline })) await runJob(new Date(tickMs), stop);
        }
      } catch (error) {
        if (!isCancellation(error, stop, undefined)) throw error;
      } finally {
        deadline.stop();
      }
    });
  }

  /** Waits for the next tick and returns its time. Returns early if the client terminates, so that the claim fails. */
  async #nextTick(lastMs: number, deadline: Deadline): Promise<number> {
    const zk = this.#zk;
    const tickMs = this.#next(Math.max(await this.#clock.nowMs(deadline), lastMs));
    while (!isClientTerminated(zk)) {
      const leftMs = tickMs - (await this.#clock.nowMs(deadline));
      if (leftMs <= 0) break;
      await pauseUnlessTerminated(zk, Math.min(leftMs, MAX_SLEEP_MS), deadline.signal);
    }
    return tickMs;
  }

  /**
   * Tries to claim a tick. If the outcome is unknown, returns false, so the tick may be skipped but never runs twice.
   */
  async #claim(tickMs: number, signal: AbortSignal): Promise<boolean> {
    let isClaimed = false;
    const claim = (lastClaimed: number): number => {
      isClaimed = lastClaimed < tickMs;
      return Math.max(lastClaimed, tickMs);
    };
    try {
      await this.#lastClaimed.update(claim, { signal });
      return isClaimed;
    } catch (error) {
      if (isSessionReplaced(this.#zk, error)) return false;
      throw error;
    }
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
