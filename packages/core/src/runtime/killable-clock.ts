import { unreachable } from "../base/index.ts";
import type { Clock, Timer } from "./clock.ts";

/**
 * The clock of one run of a process, for servers that tests kill. Once `isKilled` is set its timers no longer fire,
 * while the underlying clock keeps running.
 */
export class KillableClock implements Clock {
  isKilled = false;
  /** How far each call of `monotonicMs` advances this clock, to simulate the time that computation takes. */
  advancePerReadMs = 0;
  /**
   * A countdown for simulating a bug. Each call of `monotonicMs` decrements it, and the call that reaches 0 throws an
   * InvariantError.
   */
  readsUntilFault = Number.POSITIVE_INFINITY;
  #aheadMs = 0;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  monotonicMs(): number {
    if (--this.readsUntilFault === 0) unreachable("an injected fault");
    this.#aheadMs += this.advancePerReadMs;
    return this.#clock.monotonicMs() + this.#aheadMs;
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.#clock.setTimer(delayMs, () => {
      if (!this.isKilled) callback();
    });
  }

  defer(callback: () => void): void {
    this.setTimer(0, callback);
  }
}
