import { type DetectorTuning, type FailureDetector, NEVER } from "./failure-detector.ts";
import { deviationsOf, phiOf } from "./normal-tail.ts";
import { SlidingWindow } from "./sliding-window.ts";

/**
 * A lower bound on the standard deviation. Timers are no more precise than this, however regular the heartbeats have
 * been.
 */
const MIN_DEVIATION_MS = 1;

/**
 * An accrual detector that assumes normally distributed gaps between heartbeats. φ is −log₁₀ of the probability of a
 * gap as long as the current silence, and `suspicion` is φ divided by the threshold.
 *
 * See Hayashibara, Défago, Yared and Katayama, "The φ Accrual Failure Detector", SRDS 2004.
 */
export class PhiDetector implements FailureDetector {
  readonly #tuning: DetectorTuning;
  readonly #gaps: SlidingWindow;
  readonly #deviations: number;
  #lastMs = NEVER;

  constructor(tuning: DetectorTuning) {
    this.#tuning = tuning;
    this.#gaps = new SlidingWindow(tuning.window);
    this.#deviations = deviationsOf(tuning.threshold);
  }

  heartbeat(atMs: number): void {
    if (this.#lastMs !== NEVER) this.#gaps.add(atMs - this.#lastMs);
    this.#lastMs = atMs;
  }

  suspicion(nowMs: number): number {
    return phiOf((nowMs - this.#expectedMs) / this.#deviationMs) / this.#tuning.threshold;
  }

  deadline(): number {
    return this.#expectedMs + this.#deviations * this.#deviationMs;
  }

  get #expectedMs(): number {
    const { intervalMs, marginMs } = this.#tuning;
    return this.#lastMs + (this.#gaps.size === 0 ? intervalMs : this.#gaps.mean) + marginMs;
  }

  get #deviationMs(): number {
    return Math.max(MIN_DEVIATION_MS, this.#gaps.deviation);
  }
}
