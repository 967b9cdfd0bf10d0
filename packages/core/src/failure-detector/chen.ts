import { ExpectedArrival } from "./expected-arrival.ts";
import { type DetectorTuning, elapsedFraction, type FailureDetector } from "./failure-detector.ts";

/**
 * The expected arrival time plus a constant margin: NFD-E of Chen, Toueg and Aguilera, "On the Quality of Service of
 * Failure Detectors", IEEE Transactions on Computers 51(5), 2002, section 6.3. The paper's η is `intervalMs` and its α
 * is `marginMs`.
 */
export class ChenDetector implements FailureDetector {
  readonly #expected: ExpectedArrival;
  readonly #marginMs: number;

  constructor(tuning: DetectorTuning) {
    this.#expected = new ExpectedArrival(tuning);
    this.#marginMs = tuning.marginMs;
  }

  heartbeat(atMs: number, sequence?: number): void {
    this.#expected.recordArrival(atMs, sequence);
  }

  suspicion(nowMs: number): number {
    return elapsedFraction({ lastMs: this.#expected.lastMs, deadlineMs: this.deadline() }, nowMs);
  }

  deadline(): number {
    return this.#expected.nextMs + this.#marginMs;
  }
}
