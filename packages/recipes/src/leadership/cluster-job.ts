/**
 * A job that runs once per tick in the whole cluster, whichever process has time. The node has the last tick that somebody has
 * taken; who moves it on runs the job.
 *
 * All by the servers' clock. A tick is taken before its job runs: if that process crashes, the job runs again at the next tick, not
 * twice at this one. Ticks while nobody was there are not made up for.
 */
import { AbortError, type ZooKeeper } from "@vivarium/client";
import { isReplaced, type Patience, patiently } from "@vivarium/client/internal";
import { serverClockOf } from "../core/server-clock.ts";
import { AtomicLong } from "../counters/atomic-long.ts";

/** When: every so many milliseconds, or whatever a library for cron expressions says comes after a given moment. */
export type Schedule = { readonly everyMs: number } | { readonly next: (after: Date) => Date };

export interface ClusterJobOptions {
  /** Ends it; a job that is running is finished first. */
  signal?: AbortSignal | undefined;
  /** Told of what the job throws; then it goes on. Default: `run` rejects. */
  onError?: ((error: unknown, tick: Date) => void) | undefined;
}

export class ClusterJob {
  readonly #zk: ZooKeeper;
  readonly #taken: AtomicLong;
  readonly #next: (afterMs: number) => number;

  /** The schedule must be the same for all. */
  constructor(zk: ZooKeeper, path: string, schedule: Schedule) {
    this.#zk = zk;
    this.#taken = new AtomicLong(zk, path, { format: "kazoo" });
    if ("next" in schedule) this.#next = (afterMs) => schedule.next(new Date(afterMs)).getTime();
    else {
      const { everyMs } = schedule;
      if (!(Number.isSafeInteger(everyMs) && everyMs > 0))
        throw new TypeError(`everyMs is ${everyMs}; it must be 1 or more`);
      this.#next = (afterMs) => (Math.floor(afterMs / everyMs) + 1) * everyMs;
    }
  }

  /**
   * Runs `job` at each tick that no other process has taken, until `signal` fires.
   * @throws what `job` throws, unless there is an `onError`; SessionExpiredError when the client has no session any more
   */
  async run(job: (tick: Date) => unknown, { signal, onError }: ClusterJobOptions = {}): Promise<void> {
    const wanted = { op: "run", path: this.#taken.path };
    const running = patiently(this.#zk, { signal }, wanted, async (patience) => {
      for (let lastMs = 0; signal?.aborted !== true; ) {
        const tickMs = await this.#nextTick(lastMs, patience);
        lastMs = tickMs;
        if (!(await this.#take(tickMs, patience))) continue;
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

  /** Resolves when it has come. */
  async #nextTick(lastMs: number, patience: Patience): Promise<number> {
    const tickMs = this.#next(Math.max(await patience.wait(this.#now()), lastMs));
    if (!(tickMs > lastMs))
      throw new TypeError(`the schedule gives ${new Date(tickMs)} as next after ${new Date(lastMs)}`);
    for (;;) {
      const leftMs = tickMs - (await patience.wait(this.#now()));
      if (leftMs <= 0) return tickMs;
      await patience.sleep(leftMs);
    }
  }

  #now(): Promise<number> {
    return serverClockOf(this.#zk).nowMs();
  }

  /** If nobody can say whether we have taken it, nobody runs it. */
  async #take(tickMs: number, patience: Patience): Promise<boolean> {
    let isOurs = false;
    try {
      await patience.wait(
        this.#taken.update((lastTaken) => {
          isOurs = lastTaken < tickMs;
          return Math.max(lastTaken, tickMs);
        }),
      );
      return isOurs;
    } catch (error) {
      if (isReplaced(this.#zk, error)) return false;
      throw error;
    }
  }
}
