/**
 * Limits the rate of the heartbeats that a server sends during a long synchronous step. The interval is half of the
 * failure detector's default margin.
 */
export class HeartbeatSchedule {
  readonly #intervalMs: number;
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(tickTimeMs: number) {
    this.#intervalMs = tickTimeMs / 8;
  }

  /** Returns whether a heartbeat is due, and if so records it as sent. */
  isDue(nowMs: number): boolean {
    if (nowMs - this.#lastMs < this.#intervalMs) return false;
    this.#lastMs = nowMs;
    return true;
  }
}
