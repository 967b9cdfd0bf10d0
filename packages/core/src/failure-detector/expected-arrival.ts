import { type DetectorTuning, NEVER } from "./failure-detector.ts";
import { SlidingWindow } from "./sliding-window.ts";

/**
 * Estimates the arrival time of the next heartbeat (Chen's EA): its scheduled time plus the mean lateness of recent
 * heartbeats.
 */
export class ExpectedArrival {
  readonly #intervalMs: number;
  readonly #lateness: SlidingWindow;
  #dueMs = NEVER;
  #lastMs = NEVER;

  constructor({ intervalMs, window }: DetectorTuning) {
    this.#intervalMs = intervalMs;
    this.#lateness = new SlidingWindow(window);
  }

  get lastMs(): number {
    return this.#lastMs;
  }

  get nextMs(): number {
    return this.#dueMs + this.#lateness.mean;
  }

  /**
   * Records a heartbeat and returns how much later than expected it arrived. Returns null for the first heartbeat and
   * for one that arrives out of order.
   */
  recordArrival(atMs: number, sequence?: number): number | null {
    const isFirst = this.#dueMs === NEVER;
    const dueMs = sequence === undefined ? this.#dueMs : sequence * this.#intervalMs;
    if (!isFirst && dueMs < this.#dueMs) return null;
    const errorMs = isFirst ? null : atMs - dueMs - this.#lateness.mean;
    if (dueMs !== NEVER) this.#lateness.add(atMs - dueMs);
    this.#dueMs = sequence === undefined ? atMs + this.#intervalMs : (sequence + 1) * this.#intervalMs;
    this.#lastMs = atMs;
    return errorMs;
  }
}
