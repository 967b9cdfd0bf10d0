/** Finds the longest gap between consecutive acknowledgements of a client that sends one write at a time. */
export class OutageMeter {
  #lastAckMs: number | null = null;
  #longestGapMs = 0;

  /** Whether a write has been acknowledged. The time before the first one is not an outage. */
  get hasStarted(): boolean {
    return this.#lastAckMs !== null;
  }

  /** The longest gap that has ended since the last reset. */
  get longestGapMs(): number {
    return this.#longestGapMs;
  }

  reset(): void {
    this.#longestGapMs = 0;
  }

  onAck(nowMs: number): void {
    this.#longestGapMs = Math.max(this.#longestGapMs, nowMs - (this.#lastAckMs ?? nowMs));
    this.#lastAckMs = nowMs;
  }
}
