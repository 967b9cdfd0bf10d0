/**
 * The clock of one life of a process on a machine whose clock goes on: nothing that was due later happens once the life
 * is over. For servers that are killed in tests.
 */
import { broken } from "../base/index.ts";
import type { Clock, Timer } from "./clock.ts";

export class LifeClock implements Clock {
  isOver = false;
  /** How much later it is at each look, as if what happens between two looks took time. */
  lookMs = 0;
  /** A mistake in the program, which shows when it has looked so many times. */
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
