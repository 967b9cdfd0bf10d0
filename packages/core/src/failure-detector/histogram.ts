/**
 * Assumes no distribution: the chance that the peer is gone is the share of the remembered times between heartbeats that this
 * silence has outlasted. Satzger, Pietzowski, Trumler and Ungerer, "A New Adaptive Accrual Failure Detector for Dependable
 * Distributed Systems", SAC 2007. `suspicion` is that share over `quantile`.
 */
import { type FailureDetector, NEVER, type Tuning } from "./failure-detector.ts";
import { SlidingWindow } from "./sliding-window.ts";

export class HistogramDetector implements FailureDetector {
  readonly #tuning: Tuning;
  readonly #gaps: SlidingWindow;
  /** The same, shortest first. */
  readonly #sorted: number[] = [];
  #lastMs = NEVER;

  constructor(tuning: Tuning) {
    this.#tuning = tuning;
    this.#gaps = new SlidingWindow(tuning.window);
  }

  heartbeat(atMs: number): void {
    // The first has none before it: what the peer has promised stands in.
    const gapMs = this.#lastMs === NEVER ? this.#tuning.intervalMs : atMs - this.#lastMs;
    this.#lastMs = atMs;
    const forgotten = this.#gaps.add(gapMs);
    if (forgotten !== undefined) this.#sorted.splice(this.#countUpTo(forgotten) - 1, 1);
    this.#sorted.splice(this.#countUpTo(gapMs), 0, gapMs);
  }

  suspicion(nowMs: number): number {
    return this.#countUpTo(nowMs - this.#lastMs - this.#tuning.marginMs) / this.#rank;
  }

  deadline(): number {
    return this.#lastMs + (this.#sorted[this.#rank - 1] ?? NEVER) + this.#tuning.marginMs;
  }

  /** A silence that has outlasted so many is suspect. */
  get #rank(): number {
    return Math.max(1, Math.ceil(this.#tuning.quantile * this.#sorted.length));
  }

  #countUpTo(gapMs: number): number {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#sorted[middle] as number) <= gapMs) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
