/** The weight of the latest gap in the moving average of gaps between inputs. */
const GAP_WEIGHT = 1 / 8;
/**
 * The threshold for detecting preemption. An event-loop turn without input that takes longer than this was preempted by
 * another process, or ran other work.
 */
const INTERRUPTED_MS = 0.5;
/** How long polling pauses after a preemption. */
const YIELD_MS = 1000;
/**
 * The threshold for detecting CPU throttling, as when a container has used up its quota: an interruption at least this
 * long.
 */
const THROTTLED_MS = 10;
/** The longest pause in polling. Each further throttling doubles the pause, up to this limit. */
const MAX_YIELD_MS = 60_000;

let totalIdleMs = 0;

/** The total time that this thread has polled without finding input. The event loop counts it as active time. */
export function idlePollingMs(): number {
  return totalIdleMs;
}

export interface BusyPollOptions {
  /**
   * How long to poll after input, in milliseconds. Polling starts only if the average gap between inputs is at most
   * this long.
   */
  readonly forMs: number;
  now(): number;
  /** Calls back in the next turn of the event loop, which does not sleep until then. */
  defer(callback: () => void): void;
}

/**
 * Keeps the event loop polling for a short time after input, instead of letting it sleep. A sleeping CPU takes tens of
 * microseconds to wake up, which is longer than serving a read. A client that sends requests one at a time would pay
 * that for each request.
 *
 * Polling starts only while input arrives in quick succession, and pauses when another process needs the CPU.
 */
export class BusyPoll {
  readonly #options: BusyPollOptions;
  #lastInputMs = Number.NEGATIVE_INFINITY;
  #averageGapMs: number;
  #isPolling = false;
  #lastPollMs = 0;
  #yieldUntilMs = Number.NEGATIVE_INFINITY;
  #throttledYieldMs = YIELD_MS;

  constructor(options: BusyPollOptions) {
    this.#options = options;
    this.#averageGapMs = 2 * options.forMs;
  }

  /** Records that input has arrived. */
  recordInput(): void {
    const { forMs, now } = this.#options;
    const nowMs = now();
    // Cap the gap so that the average recovers quickly after a long pause.
    const gapMs = Math.min(nowMs - this.#lastInputMs, 4 * forMs);
    this.#averageGapMs += (gapMs - this.#averageGapMs) * GAP_WEIGHT;
    this.#lastInputMs = nowMs;
    if (this.#isPolling || this.#averageGapMs > forMs || nowMs < this.#yieldUntilMs) return;
    this.#isPolling = true;
    this.#schedulePoll(nowMs);
  }

  #schedulePoll(nowMs: number): void {
    this.#lastPollMs = nowMs;
    this.#options.defer(this.#onPoll);
  }

  readonly #onPoll = (): void => {
    const { forMs, now } = this.#options;
    const nowMs = now();
    const wasIdle = this.#lastInputMs < this.#lastPollMs;
    if (wasIdle && nowMs - this.#lastPollMs > INTERRUPTED_MS) this.#backOff(nowMs - this.#lastPollMs, nowMs);
    else if (wasIdle) totalIdleMs += nowMs - this.#lastPollMs;
    if (nowMs - this.#lastInputMs <= forMs && nowMs >= this.#yieldUntilMs) this.#schedulePoll(nowMs);
    else this.#isPolling = false;
  };

  #backOff(forMs: number, nowMs: number): void {
    if (forMs < THROTTLED_MS) {
      this.#yieldUntilMs = nowMs + YIELD_MS;
      return;
    }
    const isLongAgo = nowMs - this.#yieldUntilMs > 10 * this.#throttledYieldMs;
    this.#throttledYieldMs = isLongAgo ? YIELD_MS : Math.min(2 * this.#throttledYieldMs, MAX_YIELD_MS);
    this.#yieldUntilMs = nowMs + this.#throttledYieldMs;
  }
}
