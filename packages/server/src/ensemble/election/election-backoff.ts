import { Role } from "@vivarium/core/protocol";
import type { Clock, Random } from "@vivarium/core/runtime";
import type { Membership } from "../../zab/index.ts";

/** The bounds of the delay before an election. There is no delay after the first term that ends following a reset. */
const MIN_PAUSE_MS = 10;
const MAX_PAUSE_MS = 1000;

export interface ElectionBackoffOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly membership: Membership;
  /**
   * The upper bound of an observer's additional random delay. It keeps hundreds of observers from slowing down the
   * voters' election.
   */
  readonly observerElectionDelayMs: number;
}

/** Exponential backoff between the end of a term and the next election. */
export class ElectionBackoff {
  readonly #options: ElectionBackoffOptions;
  /** The number of terms that have ended since this member last served. */
  #failures = 0;

  constructor(options: ElectionBackoffOptions) {
    this.#options = options;
  }

  /** Resets the backoff when a term starts serving. */
  reset(): void {
    this.#failures = 0;
  }

  /** Delays the next election, so that a repeatedly refused member does not flood the others with elections. */
  schedule(beginElection: () => void): void {
    const pauseMs = this.#failures === 0 ? 0 : Math.min(MAX_PAUSE_MS, MIN_PAUSE_MS * 2 ** this.#failures);
    this.#failures++;
    const delayMs = pauseMs + this.#observerDelayMs;
    if (delayMs === 0) beginElection();
    else this.#options.clock.setTimer(delayMs, beginElection, { background: true });
  }

  get #observerDelayMs(): number {
    const { membership, random, observerElectionDelayMs: limitMs } = this.#options;
    return membership.role === Role.observer && limitMs > 0 ? random.int(limitMs) : 0;
  }
}
