import { AbortError, type ZooKeeper } from "@vivarium/client";
import { type Deadline, isSessionReplaced, withDeadline } from "@vivarium/client/internal";
import { Journal } from "../core/journal.ts";
import { ServerClock } from "../core/server-clock.ts";
import { AtomicLong } from "../counters/atomic-long.ts";

/** When a job runs: at a fixed interval, or at times computed by a function, for example from a cron expression. */
export type JobSchedule =
  | {
      /** The interval in milliseconds. Ticks fall on its multiples since the Unix epoch. */
      readonly everyMs: number;
    }
  | {
      /** Returns the first tick after the given time. */
      readonly next: (after: Date) => Date;
    };

/** Options for {@link ClusterJob.run}. */
export interface ClusterJobOptions {
  /** Stops the schedule. A job in progress finishes first. */
  signal?: AbortSignal | undefined;
  /** Receives the job's errors, after which the schedule continues. By default, `run` rejects. */
  onError?: ((error: unknown, tick: Date) => void) | undefined;
}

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
  readonly #zk: ZooKeeper;
  readonly #clock: ServerClock;
  readonly #lastClaimed: AtomicLong;
  readonly #next: (afterMs: number) => number;

  /**
   * Sends no request. All processes must use the same schedule.
   * @throws TypeError if `everyMs` is not a positive integer
   */
  constructor(zk: ZooKeeper, path: string, schedule: JobSchedule) {
    this.#zk = zk;
    this.#clock = new ServerClock(Journal.forRecipe({ zk, recipe: "ClusterJob", path }, {}));
    this.#lastClaimed = new AtomicLong(zk, path, { format: "kazoo" });
    if ("next" in schedule) this.#next = (afterMs) => schedule.next(new Date(afterMs)).getTime();
    else {
      const { everyMs } = schedule;
      if (!(Number.isSafeInteger(everyMs) && everyMs > 0))
        throw new TypeError(`everyMs is ${everyMs}; it must be 1 or more`);
      this.#next = (afterMs) => (Math.floor(afterMs / everyMs) + 1) * everyMs;
    }
  }

  /**
   * Runs `job` at each tick that this process claims, until `signal` is aborted.
   * @throws The error of `job`, unless `onError` is set.
   * @throws SessionExpiredError if the session ends and is not renewed
   */
  async run(job: (tick: Date) => unknown, { signal, onError }: ClusterJobOptions = {}): Promise<void> {
    const operation = { op: "run", path: this.#lastClaimed.path };
    const running = withDeadline(this.#zk, { signal }, operation, async (deadline) => {
      for (let lastMs = 0; signal?.aborted !== true; ) {
        const tickMs = await this.#nextTick(lastMs, deadline);
        lastMs = tickMs;
        if (!(await this.#claim(tickMs, deadline))) continue;
        try {
          await job(new Date(tickMs));
        } catch (error) {
          if (onError === undefined) throw error;
          onError(error, new Date(tickMs));
        }
      }
    });
    await running.catch((error) => {
      if (!(error instanceof AbortError && signal?.aborted === true)) throw error;
    });
  }

  /** Waits for the next tick and returns its time. */
  async #nextTick(lastMs: number, deadline: Deadline): Promise<number> {
    const tickMs = this.#next(Math.max(await deadline.wait(this.#now()), lastMs));
    if (!(tickMs > lastMs))
      throw new TypeError(`the schedule returned ${new Date(tickMs)}; expected a time after ${new Date(lastMs)}`);
    for (;;) {
      const leftMs = tickMs - (await deadline.wait(this.#now()));
      if (leftMs <= 0) return tickMs;
      await deadline.sleep(leftMs);
    }
  }

  #now(): Promise<number> {
    return this.#clock.nowMs();
  }

  /**
   * Tries to claim a tick. If the outcome is unknown, returns false, so the tick may be skipped but never runs twice.
   */
  async #claim(tickMs: number, deadline: Deadline): Promise<boolean> {
    let isClaimed = false;
    try {
      await deadline.wait(
        this.#lastClaimed.update((lastClaimed) => {
          isClaimed = lastClaimed < tickMs;
          return Math.max(lastClaimed, tickMs);
        }),
      );
      return isClaimed;
    } catch (error) {
      if (isSessionReplaced(this.#zk, error)) return false;
      throw error;
    }
  }
}
