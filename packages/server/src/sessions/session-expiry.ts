/**
 * Looks at each tick for sessions that this server has to end because their clients are silent: all of them where it is in
 * charge, else those that it alone knows.
 */
import type { Clock, Timer } from "@vivarium/runtime";
import type { SessionEnds } from "./session-ends.ts";

export interface SessionExpiryHost {
  readonly clock: Clock;
  readonly config: { readonly tickTimeMs: number };
  readonly sessionEnds: SessionEnds;
}

export class SessionExpiry {
  readonly #host: SessionExpiryHost;
  #timer: Timer | null = null;

  constructor(host: SessionExpiryHost) {
    this.#host = host;
  }

  start(): void {
    const { clock, config } = this.#host;
    this.#after(config.tickTimeMs - (clock.monotonicMs() % config.tickTimeMs));
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #after(delayMs: number): void {
    this.#timer = this.#host.clock.setTimer(delayMs, () => {
      if (this.#host.sessionEnds.expireDue()) this.#after(0);
      else this.start();
    });
  }
}
