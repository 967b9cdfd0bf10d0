import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ListeningTime } from "./listening-clock.ts";
import type { SessionCloser } from "./session-closer.ts";

export interface SessionExpiryHost {
  readonly clock: Clock;
  readonly config: { readonly tickTimeMs: number };
  readonly listener: { readonly listening: ListeningTime };
  readonly sessionCloser: SessionCloser;
}

/**
 * The timer that expires timed-out sessions once per tick. A leader or standalone server expires global sessions, and
 * every server expires its local sessions. `SessionTracker` keeps the deadlines, and `SessionCloser` proposes the
 * transactions.
 */
export class SessionExpiry {
  readonly #host: SessionExpiryHost;
  readonly #beforeExpiry: () => void;
  #timer: Timer | null = null;

  /** @param beforeExpiry called at each tick before any session is expired: the last chance to keep one alive */
  constructor(host: SessionExpiryHost, beforeExpiry: () => void = () => {}) {
    this.#host = host;
    this.#beforeExpiry = beforeExpiry;
  }

  start(): void {
    const { clock, config, listener } = this.#host;
    const delayMs = config.tickTimeMs - (listener.listening.at(clock.monotonicMs()) % config.tickTimeMs);
    this.#timer = clock.setTimer(delayMs, () => {
      this.#beforeExpiry();
      this.#expire();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #expire(): void {
    if (this.#host.sessionCloser.expireDue()) this.#timer = this.#host.clock.setTimer(0, () => this.#expire());
    else this.start();
  }
}
