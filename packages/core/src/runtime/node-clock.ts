import { acceptPriority } from "./accept-priority.ts";
import type { Clock, Timer, TimerOptions } from "./clock.ts";
import { everyTurn, systemMonotonicMs, systemNow, systemTimers } from "./system-timers.ts";

/** The operating system's clock and Node.js timers. Fake timers do not affect them. */
export class NodeClock implements Clock {
  monotonicMs(): number {
    return systemMonotonicMs();
  }

  wallMs(): number {
    return systemNow();
  }

  setTimer(delayMs: number, callback: () => void, options?: TimerOptions): Timer {
    return new NodeTimer(delayMs, callback, options?.background === true);
  }

  defer(callback: () => void): void {
    acceptPriority.defer(callback);
  }

  everyTurn(callback: () => void): Timer {
    return { cancel: everyTurn(callback) };
  }
}

/**
 * The longest delay that `setTimeout` supports. Node.js fires a timer with a longer delay immediately, so longer delays
 * are split into several timers.
 */
const MAX_DELAY_MS = 2 ** 31 - 1;

class NodeTimer implements Timer {
  readonly #callback: () => void;
  readonly #background: boolean;
  readonly #timers = systemTimers();
  #timeout: NodeJS.Timeout | undefined;

  constructor(delayMs: number, callback: () => void, background: boolean) {
    this.#callback = callback;
    this.#background = background;
    this.#start(delayMs);
  }

  #start(delayMs: number): void {
    const { setTimeout } = this.#timers;
    this.#timeout =
      delayMs > MAX_DELAY_MS
        ? setTimeout(() => this.#start(delayMs - MAX_DELAY_MS), MAX_DELAY_MS)
        : setTimeout(this.#callback, Math.max(0, Math.ceil(delayMs)));
    if (this.#background) this.#timeout.unref();
  }

  cancel(): void {
    this.#timers.clearTimeout(this.#timeout);
  }
}
