import type { Watch, WatchEvent, ZooKeeper } from "@vivarium/client";
import type { Deadline } from "@vivarium/client/internal";

/** Reports that all changes up to `zxid` have been delivered. */
export interface CaughtUp {
  /** Always undefined. Declared so that `path` can be read on any {@link ChangeEvent}. */
  readonly path?: undefined;
  /** Identifies the event as a checkpoint. */
  readonly type: "caughtUp";
  /** Pass this as {@link ChangesOptions.since} to resume from here. */
  readonly zxid: number;
}

/** The least time between two live checkpoints. A consumer may write each one to storage. */
const INTERVAL_MS = 1000;
/**
 * How long a feed must be without events before it reports a checkpoint by itself. That can cost a request, whereas a
 * checkpoint before the next event is free.
 */
const IDLE_MS = 5000;

/**
 * Decides when a change feed reports its position. A checkpoint never lies inside a transaction. A transaction is complete
 * once the server has sent anything newer: the event of a later transaction, or a response.
 */
export class Checkpoints {
  readonly #zk: ZooKeeper;
  readonly #watch: Watch;
  readonly #deadline: Deadline;
  /** The zxids of the last checkpoint and of the last event. */
  #zxid = 0;
  #eventZxid = 0;
  #dueAtMs: number;
  #wake: () => void = () => undefined;

  constructor(zk: ZooKeeper, watch: Watch, deadline: Deadline) {
    this.#zk = zk;
    this.#watch = watch;
    this.#deadline = deadline;
    this.#dueAtMs = this.#nowMs + INTERVAL_MS;
  }

  get isDue(): boolean {
    return this.#nowMs >= this.#dueAtMs;
  }

  get #nowMs(): number {
    return this.#zk.environment.clock.monotonicMs();
  }

  /** Yields a checkpoint. The interval starts when the consumer has handled it. */
  *report(zxid: number): Generator<CaughtUp, void, undefined> {
    this.#zxid = zxid;
    yield { type: "caughtUp", zxid };
    this.#dueAtMs = this.#nowMs + INTERVAL_MS;
  }

  /**
   * Yields the checkpoints that are due before the watch's next event, and returns that event. The caller must have
   * reported all earlier events.
   */
  async *until(
    next: Promise<IteratorResult<WatchEvent, undefined>>,
  ): AsyncGenerator<CaughtUp, IteratorResult<WatchEvent, undefined>, undefined> {
    let hasArrived = false;
    const onArrival = (): void => {
      hasArrived = true;
      this.#wake();
    };
    next.then(onArrival, onArrival);
    const idleAtMs = this.#nowMs + IDLE_MS;
    for (;;) {
      // The watch's position includes `next` once that has arrived, so read it before checking.
      const { zxid } = this.#watch;
      await undefined;
      if (hasArrived) break;
      const isComplete = zxid >= this.#eventZxid;
      if (this.#nowMs < idleAtMs) await this.#wait(idleAtMs - this.#nowMs);
      else if (!isComplete) await this.#waitForResponse();
      else if (this.isDue && zxid > this.#zxid) yield* this.report(zxid);
      else await this.#wait(IDLE_MS);
    }
    const result = await next;
    const event = result.value;
    if (event === undefined || event.type === "gap" || event.zxid === null) return result;
    const isBoundary = event.zxid > this.#eventZxid && event.zxid - 1 > this.#zxid;
    this.#eventZxid = event.zxid;
    if (isBoundary && this.isDue) yield* this.report(event.zxid - 1);
    return result;
  }

  /** Waits for a response, which completes the last transaction. Without one, the next call sends another request. */
  #waitForResponse(): Promise<void> {
    // A failure does not end the wait, so that a refused request is not repeated at once.
    if (this.#zk.state === "connected")
      this.#zk.exists(this.#watch.path).then(
        () => this.#wake(),
        () => undefined,
      );
    return this.#wait(IDLE_MS);
  }

  /** Waits for an event, or at most `ms` milliseconds. */
  async #wait(ms: number): Promise<void> {
    const woken = new Promise<void>((resolve) => (this.#wake = resolve));
    const timer = this.#zk.environment.clock.setTimer(Math.ceil(ms), this.#wake, { background: true });
    try {
      await this.#deadline.wait(woken);
    } finally {
      timer.cancel();
    }
  }
}
