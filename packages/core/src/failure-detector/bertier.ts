import { ExpectedArrival } from "./expected-arrival.ts";
import { type DetectorTuning, elapsedFraction, type FailureDetector } from "./failure-detector.ts";

/** γ: the weight of the latest estimation error. */
const GAIN = 0.1;
/** φ: the number of mean deviations in the margin. β, the weight of the delay, is 1. */
const DEVIATIONS = 4;

/**
 * Chen's expected arrival time plus a margin that adapts to the estimation error, like TCP's retransmission timer. See
 * Bertier, Marin and Sens, "Implementation and Performance Evaluation of an Adaptable Failure Detector", DSN 2002.
 *
 * The paper adds a term that grows with each false suspicion. Here `marginMs` is constant, because a suspicion closes
 * the connection and discards the detector.
 */
export class BertierDetector implements FailureDetector {
  readonly #expected: ExpectedArrival;
  readonly #marginMs: number;
  #delayMs = 0;
  #variationMs = 0;

  constructor(tuning: DetectorTuning) {
    this.#expected = new ExpectedArrival(tuning);
    this.#marginMs = tuning.marginMs;
  }

  heartbeat(atMs: number, sequence?: number): void {
    const lateMs = this.#expected.recordArrival(atMs, sequence);
    if (lateMs === null) return;
    const errorMs = lateMs - this.#delayMs;
    this.#delayMs += GAIN * errorMs;
    this.#variationMs += GAIN * (Math.abs(errorMs) - this.#variationMs);
  }

  suspicion(nowMs: number): number {
    return elapsedFraction({ lastMs: this.#expected.lastMs, deadlineMs: this.deadline() }, nowMs);
  }

  deadline(): number {
    return this.#expected.nextMs + this.#delayMs + DEVIATIONS * this.#variationMs + this.#marginMs;
  }
}
