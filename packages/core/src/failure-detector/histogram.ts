import { type DetectorTuning, type FailureDetector, NEVER } from "./failure-detector.ts";
import { SlidingWindow } from "./sliding-window.ts";

/**
 * An accrual detector that assumes no distribution. It estimates the probability of failure as the fraction of recent
 * gaps between heartbeats that are shorter than the current silence. `suspicion` is that fraction divided by
 * `quantile`.
 *
 * See Satzger, Pietzowski, Trumler and Ungerer, "A New Adaptive Accrual Failure Detector for Dependable Distributed
 * Systems", SAC 2007.
 */
export class HistogramDetector implements FailureDetector {
  readonly #tuning: DetectorTuning;
  readonly #gaps: SlidingWindow;
  /** The samples of `#gaps` in ascending order. */
  readonly #sorted: number[] = [];
  #lastMs = NEVER;

  constructor(tuning: DetectorTuning) {
    this.#tuning = tuning;
    this.#gaps = new SlidingWindow(tuning.window);
  }

  heartbeat(atMs: number): void {
    // The first heartbeat has no predecessor, so use the nominal interval.
    const gapMs = this.#lastMs === NEVER ? this.#tuning.intervalMs : atMs - this.#lastMs;
    this.#lastMs = atMs;
    const evicted = this.#gaps.add(gapMs);
    if (evicted !== undefined) this.#sorted.splice(this.#countUpTo(evicted) - 1, 1);
    this.#sorted.splice(this.#countUpTo(gapMs), 0, gapMs);
  }

  suspicion(nowMs: number): number {
    return this.#countUpTo(nowMs - this.#lastMs - this.#tuning.marginMs) / this.#rank;
  }

  deadline(): number {
    return this.#lastMs + (this.#sorted[this.#rank - 1] ?? NEVER) + this.#tuning.marginMs;
  }

  /**
   * The position of the configured quantile among the sorted samples. The peer is suspected when its silence is at
   * least as long as this many samples.
   */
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
