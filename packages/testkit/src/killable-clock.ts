import type { Clock, Timer, TimerOptions } from "@vivarium/core/runtime";

/** The clock for one run of a server. Killing the server cancels its timers, so that none fires later or stays open. */
export class KillableClock implements Clock {
  readonly #clock: Clock;
  readonly #timers = new Set<Timer>();
  #isKilled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The number of pending timers. */
  get openTimers(): number {
    return this.#timers.size;
  }

  kill(): void {
    this.#isKilled = true;
    for (const timer of [...this.#timers]) timer.cancel();
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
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
