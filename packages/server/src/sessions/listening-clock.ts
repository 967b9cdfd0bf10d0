/**
 * Listening time is monotonic time minus the periods in which the server was stalled and could not read from its
 * clients.
 */
/** The read-only side of a {@link ListeningClock}. */
export type ListeningTime = Pick<ListeningClock, "at" | "stalledMs">;

/** The listening time of a server that never stalls: the monotonic time itself. */
export const NEVER_STALLED: ListeningTime = { at: (monotonicMs) => monotonicMs, stalledMs: () => 0 };

/**
 * The lower bound of `maxGapMs`. Timers are not precise to the millisecond, so with a very small `tickTime` normal
 * timer delays would otherwise count as stalls and lengthen every timeout.
 */
const MIN_GAP_MS = 10;

/**
 * A clock that stops while a server is stalled and cannot read from its clients. Session and connection timeouts are
 * measured with it, so that a long transaction, a garbage collection or a suspended process is not mistaken for client
 * inactivity.
 *
 * The owner calls {@link heartbeat} regularly. The clock runs for at most `maxGapMs` after each heartbeat and then
 * waits for the next one:
 *
 *   heartbeats       |    |    |                        |    |
 *   listening time   ─────────────────╴    stalled      ╶─────────
 *                              └──────┘ maxGapMs
 *
 * Every heartbeat lets the clock advance, however late it comes. A dead session therefore expires after a bounded
 * number of heartbeats even on a server that stalls all the time.
 */
export class ListeningClock {
  readonly #maxGapMs: number;
  #heartbeatMs: number;
  #lastStallEndMs = Number.NEGATIVE_INFINITY;
  /** The total length of the stalls that have ended. */
  #stalledMs = 0;

  /** @param options.maxGapMs the longest time between two heartbeats that is not a stall; at least 10 ms are used */
  constructor({ maxGapMs, nowMs }: { maxGapMs: number; nowMs: number }) {
    this.#maxGapMs = Math.max(maxGapMs, MIN_GAP_MS);
    this.#heartbeatMs = nowMs;
  }

  /** Records that the server is listening at the monotonic time `nowMs`. */
  heartbeat(nowMs: number): void {
    const stalledMs = this.stalledMs(nowMs);
    if (stalledMs > this.#stalledMs) this.#lastStallEndMs = nowMs;
    this.#stalledMs = stalledMs;
    this.#heartbeatMs = nowMs;
  }

  /**
   * Converts a monotonic time to listening time. A time before the last stall is taken as the end of that stall, which
   * errs in the client's favour. The result is an integer, so that the request path allocates no number for it.
   */
  at(monotonicMs: number): number {
    const listenedMs = Math.min(Math.max(monotonicMs, this.#lastStallEndMs), this.#heartbeatMs + this.#maxGapMs);
    return Math.floor(listenedMs - this.#stalledMs);
  }

  /** The total length of all stalls up to `nowMs`, including one that has not ended. */
  stalledMs(nowMs: number): number {
    return this.#stalledMs + Math.max(0, nowMs - this.#heartbeatMs - this.#maxGapMs);
  }
}
