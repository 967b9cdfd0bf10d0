const ABSTENTION_TICKS = 10;
/** Elections take about a second whatever the tick, and another unconfirmed member may win the next one. */
const MIN_ABSTENTION_MS = 5000;

/**
 * Decides when a former leader whose tree is unconfirmed abstains from elections. It would win again and still be unable
 * to lead, so it lets the other voters elect a leader without it. If they do not, it votes for twice as long before it
 * abstains again. Members that can only confirm each other would otherwise abstain in turn for ever.
 *
 * All times are monotonic milliseconds.
 */
export class Abstention {
  readonly #durationMs: number;
  #endMs = Number.NEGATIVE_INFINITY;
  #earliestNextMs = Number.NEGATIVE_INFINITY;

  constructor(tickTimeMs: number) {
    this.#durationMs = Math.max(ABSTENTION_TICKS * tickTimeMs, MIN_ABSTENTION_MS);
  }

  /** Starts an abstention, unless the previous one was too recent. */
  begin(nowMs: number): void {
    if (nowMs < this.#earliestNextMs) return;
    this.#endMs = nowMs + this.#durationMs;
    this.#earliestNextMs = this.#endMs + 2 * this.#durationMs;
  }

  /** Ends the abstention early, because this member has synced with an established leader. */
  end(): void {
    this.#endMs = Number.NEGATIVE_INFINITY;
  }

  /** The rest of the abstention in whole milliseconds; 0 if there is none. */
  remainingMs(nowMs: number): number {
    return Math.max(0, Math.ceil(this.#endMs - nowMs));
  }
}
