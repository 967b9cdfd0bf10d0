import { performance } from "node:perf_hooks";
import { nextTurn } from "./system-timers.ts";

/** The longest time for which deferred work is delayed while a burst of connections is accepted. */
const MAX_DELAY_MS = 50;

/** The parts of the event loop that {@link AcceptPriority} needs. */
export interface EventLoop {
  monotonicMs(): number;
  /** Calls back after the next poll for I/O, in the order of the calls, as `setImmediate` does. */
  nextTurn(callback: () => void): void;
}

/**
 * Gives accepting connections priority over deferred work, so that a busy process can empty its listen backlogs.
 * Node.js accepts one connection per listener in each event-loop turn. If deferred work makes each turn take 50 ms, a
 * health check behind 400 other connections would wait for 20 seconds.
 *
 * As long as every turn accepts a connection, deferred work is therefore delayed, which keeps the turns short. Each
 * such delay lasts at most as long as the time since the previous delay ended, so a flood of connections gets no more
 * than half of the time.
 */
export class AcceptPriority {
  readonly #loop: EventLoop;
  /** The work that is delayed; null if there is no delay. */
  #delayedCallbacks: (() => void)[] | null = null;
  #hasAccepted = false;
  #releasedMs = Number.NEGATIVE_INFINITY;

  constructor(loop: EventLoop) {
    this.#loop = loop;
  }

  /** Runs the callback in a later turn. Callbacks run in the order of the calls. */
  defer(callback: () => void): void {
    if (this.#delayedCallbacks === null) this.#loop.nextTurn(callback);
    else this.#delayedCallbacks.push(callback);
  }

  /** Records that a listener has accepted a connection, so more may be waiting. */
  recordAccept(): void {
    this.#hasAccepted = true;
    if (this.#delayedCallbacks !== null) return;
    const delayedCallbacks: (() => void)[] = [];
    this.#delayedCallbacks = delayedCallbacks;
    // Time the delay from the end of this turn, because this turn still runs the work that was deferred earlier.
    this.#loop.nextTurn(() => {
      const nowMs = this.#loop.monotonicMs();
      this.#delayUntil(nowMs + Math.min(nowMs - this.#releasedMs, MAX_DELAY_MS), delayedCallbacks);
    });
  }

  #delayUntil(deadlineMs: number, delayedCallbacks: readonly (() => void)[]): void {
    const nowMs = this.#loop.monotonicMs();
    if (this.#hasAccepted && nowMs < deadlineMs) {
      this.#hasAccepted = false;
      this.#loop.nextTurn(() => this.#delayUntil(deadlineMs, delayedCallbacks));
      return;
    }
    this.#delayedCallbacks = null;
    this.#releasedMs = nowMs;
    for (const callback of delayedCallbacks) this.#loop.nextTurn(callback);
  }
}

/**
 * The process-wide instance. There is only one, because all listeners and servers in the process share the event loop.
 */
export const acceptPriority = new AcceptPriority({
  monotonicMs: () => performance.now(),
  nextTurn,
});

/**
 * Waits for a later event-loop turn, for long work in code that has no Clock. Like `Clock.defer`, it lets waiting
 * connections be accepted first. With `setImmediate`, each of them would wait for one step of the work.
 */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => acceptPriority.defer(resolve));
}
