import { broken } from "../base/index.ts";
import type { Clock, Timer } from "./clock.ts";

/**
 * The clock of one run of a process, for servers that tests kill. Once `isKilled` is set its timers no longer fire,
 * while the underlying clock keeps running.
 */
export class LifeClock implements Clock {
  isOver = false;
  /** How far each call of `monotonicMs` advances this clock, to simulate the time that computation takes. */
  lookMs = 0;
  /** Simulates a bug: the call of `monotonicMs` that counts this down to 0 throws an InvariantError. */
  looksToFault = Number.POSITIVE_INFINITY;
  #aheadMs = 0;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  monotonicMs(): number {
    if (--this.looksToFault === 0) broken("a planted fault");
    this.#aheadMs += this.lookMs;
    return this.#clock.monotonicMs() + this.#aheadMs;
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.#clock.setTimer(delayMs, () => {
      if (!this.isOver) callback();
    });
  }

  defer(callback: () => void): void {
    this.setTimer(0, callback);
  }
}
