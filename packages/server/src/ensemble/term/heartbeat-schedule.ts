/**
 * Limits the rate of the heartbeats that a server sends while a long synchronous operation blocks its event loop. The
 * interval is an eighth of a tick, which is half of the extra delay that the failure detector tolerates by default.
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
