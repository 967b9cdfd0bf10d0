import { setMaxListeners } from "node:events";
import type { ZooKeeper } from "@vivarium/client";
import type { Clock, Random } from "@vivarium/core/runtime";

/** Keeps several clients busy with one recipe. */
export interface Load {
  /** The number of round trips within which each piece of work must complete. */
  readonly roundTrips: number;
  /** Starts the activities, which continue until the run ends. */
  start(run: LoadRun): void | Promise<void>;
}

export interface LoadRunOptions {
  /** The contenders. */
  readonly clients: readonly ZooKeeper[];
  /** A further client, which writes the nodes that the contenders follow. */
  readonly writer: ZooKeeper;
  /** The recipe's path, which does not exist yet. Its parent exists, and is not the root. */
  readonly path: string;
  readonly clock: Clock;
  readonly random: Random;
  /** The longest time from a write to its reply, for the slowest client of an idle system. */
  readonly roundTripMs: number;
}

/** Shorter round trips count as this long, because the recipes' backoff does not shrink with them. */
const MIN_ROUND_TRIP_MS = 10;
/** The duration of a run, as a multiple of its load's limit. */
const LIMITS_PER_RUN = 2;
/** The average pause of a busy client, in round trips. */
const BUSY_PAUSE = 1 / 4;

/**
 * Runs a load in virtual time, and checks its progress while it continues. Each piece of work of each client has the
 * same time limit, so no contender may starve. Where work arrives at a steady rate, the limit also bounds its queue.
 */
export class LoadRun {
  readonly clients: readonly ZooKeeper[];
  readonly writer: ZooKeeper;
  readonly path: string;
  readonly random: Random;
  readonly roundTripMs: number;
  /** The number of pieces of work that have completed. */
  completed = 0;
  /** The longest time that one of them took, in round trips. */
  slowest = 0;
  hasPassed = false;
  readonly #load: Load;
  readonly #clock: Clock;
  readonly #controller = new AbortController();
  readonly #pending = new Set<{ readonly what: string; readonly startMs: number }>();

  constructor(load: Load, options: LoadRunOptions) {
    this.#load = load;
    this.#clock = options.clock;
    this.clients = options.clients;
    this.writer = options.writer;
    this.path = options.path;
    this.random = options.random;
    this.roundTripMs = Math.max(options.roundTripMs, MIN_ROUND_TRIP_MS);
    setMaxListeners(0, this.signal);
  }

  /** Aborted when the run ends. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Runs the load, and rejects as soon as any work fails or is late. The caller advances time and closes the clients. */
  async check(): Promise<void> {
    this.background(this.timed("the setup", async () => this.#load.start(this)));
    for (let elapsed = 0; elapsed < LIMITS_PER_RUN * this.#load.roundTrips; elapsed++) {
      await this.sleep(1);
      const [oldest] = this.#pending;
      if (oldest !== undefined) this.#checkAge(oldest.what, oldest.startMs);
      this.signal.throwIfAborted();
    }
    this.hasPassed = true;
    this.#controller.abort();
  }

  #checkAge(what: string, startMs: number): void {
    const { roundTrips } = this.#load;
    this.slowest = Math.max(this.slowest, (this.#clock.monotonicMs() - startMs) / this.roundTripMs);
    if (this.slowest <= roundTrips) return;
    const limit = `${roundTrips} round trips of ${this.roundTripMs} ms`;
    const counts = `${this.completed} completed, ${this.#pending.size} waiting`;
    this.fail(new Error(`${what} did not complete within ${limit} (${counts})`));
  }

  /** Starts the time limit of a piece of work. Returns the function that marks it as complete. */
  begin(what: string): () => void {
    const work = { what, startMs: this.#clock.monotonicMs() };
    this.#pending.add(work);
    return () => {
      this.#checkAge(what, work.startMs);
      if (this.#pending.delete(work)) this.completed++;
    };
  }

  /** Requires that `work` completes within the limit. */
  async timed(what: string, work: () => Promise<unknown>): Promise<void> {
    const complete = this.begin(what);
    await work();
    complete();
  }

  /** Returns a function that must be called again and again, each time within the limit. */
  heartbeat(what: string): () => void {
    let complete = this.begin(what);
    return () => {
      complete();
      complete = this.begin(what);
    };
  }

  /** Calls `work` again as soon as it has completed. On a fast network, a pause limits the cost of the run. */
  repeat(what: string, work: () => Promise<unknown>): void {
    this.#loop(() => Promise.all([this.timed(what, work), this.sleep(1 / 2)]));
  }

  /** Calls `work` at random times, on average every `roundTrips`, whether or not the earlier calls have completed. */
  stream(what: string, work: () => Promise<unknown>, roundTrips = BUSY_PAUSE): void {
    this.#loop(() => {
      this.background(this.timed(what, work));
      return this.sleep(roundTrips * (0.5 + this.random.int(17) / 16));
    });
  }

  #loop(step: () => Promise<unknown>): void {
    const loop = async (): Promise<void> => {
      while (!this.signal.aborted) await step();
    };
    this.background(loop());
  }

  /** Fails the run if `activity` rejects before the run ends. */
  background(activity: Promise<unknown>): void {
    activity.catch((error) => this.fail(error));
  }

  /** Fails the run, unless it has ended. */
  fail(error: unknown): void {
    this.#controller.abort(error);
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition() && !this.signal.aborted) await this.sleep(BUSY_PAUSE);
  }

  sleep(roundTrips: number): Promise<void> {
    return new Promise((resolve) => this.#clock.setTimer(roundTrips * this.roundTripMs, resolve));
  }
}
