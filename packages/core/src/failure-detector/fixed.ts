import { type DetectorTuning, elapsedFraction, type FailureDetector, NEVER } from "./failure-detector.ts";

/**
 * A fixed timeout that restarts with each heartbeat, as in ZooKeeper. This is the "simple algorithm" of Chen, Toueg and
 * Aguilera, "On the Quality of Service of Failure Detectors", IEEE Transactions on Computers 51(5), 2002, section
 * 1.2.1.
 */
export class FixedTimeout implements FailureDetector {
  readonly #timeoutMs: number;
  #lastMs = NEVER;

  constructor({ intervalMs, marginMs }: DetectorTuning) {
    this.#timeoutMs = intervalMs + marginMs;
  }

  heartbeat(atMs: number): void {
    this.#lastMs = atMs;
  }

  suspicion(nowMs: number): number {
    return elapsedFraction({ lastMs: this.#lastMs, deadlineMs: this.deadline() }, nowMs);
  }

  deadline(): number {
    return this.#lastMs + this.#timeoutMs;
  }
}
