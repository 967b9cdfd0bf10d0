import { type FailureDetector, NEVER, type Tuning } from "./failure-detector.ts";
import { deviationsOf, phiOf } from "./normal-tail.ts";
import { SlidingWindow } from "./sliding-window.ts";

/** No timer is more exact, however regular its heartbeats have been. */
const LEAST_DEVIATION_MS = 1;

/**
 * Takes the times between heartbeats for normally distributed; φ is −log₁₀ of the chance that one is as long as this silence.
 * Hayashibara, Défago, Yared and Katayama, "The φ Accrual Failure Detector", SRDS 2004. `suspicion` is φ over its threshold.
 */
export class PhiDetector implements FailureDetector {
  readonly #tuning: Tuning;
  readonly #gaps: SlidingWindow;
  readonly #deviations: number;
  #lastMs = NEVER;

  constructor(tuning: Tuning) {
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
    return Math.max(LEAST_DEVIATION_MS, this.#gaps.deviation);
  }
}
