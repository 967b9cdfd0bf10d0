import type { Random } from "@vivarium/core/runtime";

/**
 * Configures the exponential backoff, with jitter, between rounds of connection attempts. A round is one attempt at
 * each server.
 */
export interface BackoffOptions {
  /** Maximum delay before the second round, in milliseconds. Default: 100. */
  firstMs?: number;
  /**
   * Maximum delay in milliseconds. Default: 10,000. While a session can be resumed, the delay is at most about 1,000.
   */
  maxMs?: number;
}

/** Exponential backoff between rounds of connection attempts. Jitter keeps clients from reconnecting all at once. */
export class Backoff {
  readonly #random: Random;
  readonly #firstMs: number;
  readonly #maxMs: number;
  #rounds = 0;

  constructor(random: Random, { firstMs = 100, maxMs = 10_000 }: BackoffOptions = {}) {
    this.#random = random;
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
  }

  /**
   * Returns a delay between half and all of the current limit, capped by `longestMs`. It is never zero, to avoid a busy
   * loop.
   */
  nextMs(longestMs = this.#maxMs): number {
    const limit = Math.min(longestMs, this.#maxMs, this.#firstMs * 2 ** Math.min(this.#rounds, 30));
    this.#rounds++;
    return limit / 2 + this.#random.int(Math.ceil(limit / 2) + 1);
  }

  reset(): void {
    this.#rounds = 0;
  }
}
