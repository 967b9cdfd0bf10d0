export interface ConnectionThrottleOptions {
  /** Size of the bucket in connections; 0 turns the throttle off. */
  tokens: number;
  /** Milliseconds between refills. */
  fillTimeMs: number;
  /** Tokens per refill. */
  fillCount: number;
  /** Milliseconds between changes of the drop probability; -1 disables random dropping. */
  freezeTimeMs: number;
  dropIncrease: number;
  dropDecrease: number;
  /** The drop probability falls while at most this fraction of the bucket is used. */
  decreaseRatio: number;
  /**
   * Whether the cost depends on the kind of session. If so, `tokens` and `fillCount` are in units of new global
   * sessions.
   */
  weightEnabled: boolean;
  globalSessionWeight: number;
  renewSessionWeight: number;
  localSessionWeight: number;
}

export type ConnectionKind = "global" | "renew" | "local";

/**
 * Limits the rate of new connections with a token bucket. A refused client is disconnected and tries another server.
 * Disabled by default.
 *
 * With freezeTimeMs ≥ 0, connections are also dropped at random, so that late arrivals are not always the ones refused.
 * The drop probability rises while the bucket is empty and falls when it is nearly full.
 *
 * @see BlueThrottle, and the paper "BLUE: A New Class of Active Queue Management Algorithms"
 */
export class ConnectionThrottle {
  readonly #options: ConnectionThrottleOptions;
  readonly #capacity: number;
  readonly #fillCount: number;
  readonly #random: () => number;
  #tokens: number;
  #filledMs: number;
  #adjustedMs: number;
  /** The probability that a connection is refused before tokens are checked. */
  dropProbability = 0;

  /** @param random returns a random number in [0, 1) */
  constructor(options: ConnectionThrottleOptions, nowMs: number, random: () => number) {
    const unit = options.weightEnabled ? options.globalSessionWeight : 1;
    this.#options = options;
    this.#capacity = options.tokens * unit;
    this.#fillCount = options.fillCount * unit;
    this.#tokens = this.#capacity;
    this.#filledMs = nowMs;
    this.#adjustedMs = nowMs;
    this.#random = random;
  }

  get deficit(): number {
    return this.#capacity - this.#tokens;
  }

  /** Whether a connection of this kind is admitted now. Consumes its tokens if so. */
  admit(kind: ConnectionKind, nowMs: number): boolean {
    if (this.#capacity === 0) return true;
    this.#refill(nowMs);
    if (this.#options.freezeTimeMs !== -1) {
      this.#adjustDrop(nowMs);
      if (this.#random() < this.dropProbability) return false;
    }
    const cost = this.#cost(kind);
    if (this.#tokens < cost) return false;
    this.#tokens -= cost;
    return true;
  }

  #cost(kind: ConnectionKind): number {
    const options = this.#options;
    if (!options.weightEnabled) return 1;
    return {
      global: options.globalSessionWeight,
      renew: options.renewSessionWeight,
      local: options.localSessionWeight,
    }[kind];
  }

  #refill(nowMs: number): void {
    const elapsedMs = nowMs - this.#filledMs;
    if (elapsedMs <= this.#options.fillTimeMs) return;
    const newTokens = Math.floor((elapsedMs * this.#fillCount) / this.#options.fillTimeMs);
    this.#tokens = Math.min(this.#tokens + newTokens, this.#capacity);
    this.#filledMs = nowMs;
  }

  #adjustDrop(nowMs: number): void {
    const { freezeTimeMs, dropIncrease, dropDecrease, decreaseRatio } = this.#options;
    if (nowMs - this.#adjustedMs <= freezeTimeMs) return;
    if (this.#tokens === 0) this.dropProbability = Math.min(this.dropProbability + dropIncrease, 1);
    else if (this.deficit <= Math.round(this.#capacity * decreaseRatio)) {
      this.dropProbability = Math.max(this.dropProbability - dropDecrease, 0);
    }
    this.#adjustedMs = nowMs;
  }
}
