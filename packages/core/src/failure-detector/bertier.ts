import { ExpectedArrival } from "./expected-arrival.ts";
import { type FailureDetector, type Tuning, timeUsed } from "./failure-detector.ts";

/** γ: how much the newest error counts. */
const GAIN = 0.1;
/** φ: how many mean deviations are waited for. β, the weight of the delay, is 1. */
const DEVIATIONS = 4;

/**
 * Chen's expected arrival, and a margin that follows its errors as TCP's timer follows round trips: Bertier, Marin and Sens,
 * "Implementation and Performance Evaluation of an Adaptable Failure Detector", DSN 2002. Where they add a time that grows with
 * each mistake, `marginMs` stays what it is: here a mistake ends the connection, and the detector with it.
 */
export class BertierDetector implements FailureDetector {
  readonly #expected: ExpectedArrival;
  readonly #marginMs: number;
  #delayMs = 0;
  #variationMs = 0;

  constructor(tuning: Tuning) {
    this.#expected = new ExpectedArrival(tuning);
    this.#marginMs = tuning.marginMs;
  }

  heartbeat(atMs: number, sequence?: number): void {
    const lateMs = this.#expected.arrived(atMs, sequence);
    if (lateMs === null) return;
    const errorMs = lateMs - this.#delayMs;
    this.#delayMs += GAIN * errorMs;
    this.#variationMs += GAIN * (Math.abs(errorMs) - this.#variationMs);
  }

  suspicion(nowMs: number): number {
    return timeUsed({ lastMs: this.#expected.lastMs, deadlineMs: this.deadline() }, nowMs);
  }

  deadline(): number {
    return this.#expected.nextMs + this.#delayMs + DEVIATIONS * this.#variationMs + this.#marginMs;
  }
}
