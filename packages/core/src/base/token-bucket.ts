export interface TokenBucketLimits {
  /** The most tokens that the bucket holds, which is the largest burst. */
  readonly capacity: number;
  /** The tokens that are added per second. */
  readonly perSecond: number;
}

/** A token bucket that starts full and refills continuously. The caller decides whether there are enough tokens. */
export class TokenBucket {
  readonly #limits: TokenBucketLimits;
  #tokens: number;
  #refilledMs: number;

  constructor(limits: TokenBucketLimits, nowMs: number) {
    this.#limits = limits;
    this.#tokens = limits.capacity;
    this.#refilledMs = nowMs;
  }

  /** The tokens that are left since the last refill. Negative if more were taken than the bucket held. */
  get tokens(): number {
    return this.#tokens;
  }

  /** Adds the tokens for the time since the last refill. */
  refill(nowMs: number): void {
    const { capacity, perSecond } = this.#limits;
    this.#tokens = Math.min(capacity, this.#tokens + ((nowMs - this.#refilledMs) * perSecond) / 1000);
    this.#refilledMs = nowMs;
  }

  /** Removes tokens, even if the bucket holds fewer. Later refills repay the difference first. */
  take(tokens: number): void {
    this.#tokens -= tokens;
  }
}
