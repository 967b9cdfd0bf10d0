import { unreachable } from "../base/index.ts";
import type { Clock, Timer, TimerOptions } from "./clock.ts";

/**
 * The clock of one run of a process, for servers that tests kill. After `kill`, none of its callbacks runs and none of
 * its timers stays open, while the underlying clock keeps running.
 */
export class KillableClock implements Clock {
  /** How far each call of `monotonicMs` advances this clock, to simulate the time that computation takes. */
  advancePerReadMs = 0;
  /**
   * A countdown for simulating a bug. Each call of `monotonicMs` decrements it, and the call that reaches 0 throws an
   * InvariantError.
   */
  readsUntilFault = Number.POSITIVE_INFINITY;
  #aheadMs = 0;
  #isKilled = false;
  readonly #clock: Clock;
  readonly #timers = new Set<Timer>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  kill(): void {
    this.#isKilled = true;
    for (const timer of [...this.#timers]) timer.cancel();
  }

  monotonicMs(): number {
    if (--this.readsUntilFault === 0) unreachable("an injected fault");
    this.#aheadMs += this.advancePerReadMs;
    return this.#clock.monotonicMs() + this.#aheadMs;
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  setTimer(delayMs: number, callback: () => void, options?: TimerOptions): Timer {
    if (this.#isKilled) return { cancel: () => {} };
    const inner = this.#clock.setTimer(
      delayMs,
      () => {
        this.#timers.delete(timer);
        callback();
      },
      options,
    );
    const timer: Timer = {
      cancel: () => {
        this.#timers.delete(timer);
        inner.cancel();
      },
    };
    this.#timers.add(timer);
    return timer;
  }

  defer(callback: () => void): void {
    this.#clock.defer(() => {
      if (!this.#isKilled) callback();
    });
  }
}
