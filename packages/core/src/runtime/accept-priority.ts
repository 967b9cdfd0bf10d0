import { performance } from "node:perf_hooks";
import { nextTurn } from "./system-timers.ts";

/** The longest time for which deferred work is held back while a burst of connections is accepted. */
const MAX_HOLD_MS = 50;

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
 * As long as every turn accepts a connection, deferred work is therefore held back, which keeps the turns short. Each
 * such hold lasts at most as long as the time since the previous hold ended, so a flood of connections gets no more
 * than half of the time.
 */
export class AcceptPriority {
  readonly #loop: EventLoop;
  /** The work that is held back; null if there is no hold. */
  #heldCallbacks: (() => void)[] | null = null;
  #hasAccepted = false;
  #releasedMs = Number.NEGATIVE_INFINITY;

  constructor(loop: EventLoop) {
    this.#loop = loop;
  }

  /** Runs the callback in a later turn. Callbacks run in the order of the calls. */
  defer(callback: () => void): void {
    if (this.#heldCallbacks === null) this.#loop.nextTurn(callback);
    else this.#heldCallbacks.push(callback);
  }

  /** Records that a listener has accepted a connection, so more may be waiting. */
  recordAccept(): void {
    this.#hasAccepted = true;
    if (this.#heldCallbacks !== null) return;
    const heldCallbacks: (() => void)[] = [];
    this.#heldCallbacks = heldCallbacks;
    // Time the hold from the end of this turn, because this turn still runs the work that was deferred earlier.
    this.#loop.nextTurn(() => {
      const nowMs = this.#loop.monotonicMs();
      this.#holdUntil(nowMs + Math.min(nowMs - this.#releasedMs, MAX_HOLD_MS), heldCallbacks);
    });
  }

  #holdUntil(deadlineMs: number, heldCallbacks: readonly (() => void)[]): void {
    const nowMs = this.#loop.monotonicMs();
    if (this.#hasAccepted && nowMs < deadlineMs) {
      this.#hasAccepted = false;
      this.#loop.nextTurn(() => this.#holdUntil(deadlineMs, heldCallbacks));
      return;
    }
    this.#heldCallbacks = null;
    this.#releasedMs = nowMs;
    for (const callback of heldCallbacks) this.#loop.nextTurn(callback);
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
