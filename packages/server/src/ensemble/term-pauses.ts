/** How long a member waits after a term before it looks for a leader again. */
import { Role } from "@vivarium/core/protocol";
import type { Clock, Random } from "@vivarium/core/runtime";
import type { Membership } from "../zab/index.ts";

/** Between a term that came to nothing and the next election, from the second such term on. */
const MIN_PAUSE_MS = 10;
const MAX_PAUSE_MS = 1000;

export interface TermPausesOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly membership: Membership;
  /** The voters elect undisturbed by observers, of which there may be hundreds: each waits up to so long. */
  readonly observerElectionDelayMs: number;
}

export class TermPauses {
  readonly #options: TermPausesOptions;
  /** Terms in a row that came to nothing. */
  #failures = 0;

  constructor(options: TermPausesOptions) {
    this.#options = options;
  }

  /** A term has come to something. */
  served(): void {
    this.#failures = 0;
  }

  /** Whoever is turned away again and again must not keep everyone busy with elections. */
  async next(): Promise<void> {
    const pauseMs = this.#failures === 0 ? 0 : Math.min(MAX_PAUSE_MS, MIN_PAUSE_MS * 2 ** this.#failures);
    this.#failures++;
    const delayMs = pauseMs + this.#observerDelayMs;
    if (delayMs === 0) return;
    await new Promise<void>((resolve) => this.#options.clock.setTimer(delayMs, resolve, { background: true }));
  }

  get #observerDelayMs(): number {
    const { membership, random, observerElectionDelayMs: limitMs } = this.#options;
    return membership.role === Role.observer && limitMs > 0 ? random.int(limitMs) : 0;
  }
}
