import type { Clock } from "@vivarium/core/runtime";

/** Milliseconds per event-loop turn for newly arrived work. */
const BUDGET_MS = 4;
/** Milliseconds per turn for each kind of deferred work. */
const SLICE_MS = 3;
/** After this many milliseconds of work, a callback is scheduled to detect the end of the turn. */
const TURN_TRACKING_THRESHOLD_MS = 1;

/**
 * Limits the time that one event-loop turn spends on client work. Work beyond the budget is deferred, so that timers
 * and other clients are not starved.
 *
 *   new work:        begin ─► work, checking isExhausted ─► end      BUDGET_MS in total per turn
 *   deferred work:   beginSlice ─► work, checking isExhausted        SLICE_MS for each kind of work
 *
 * Node.js does not signal the end of a turn. Once a turn has done significant work, a deferred callback marks its end.
 * Until then all elapsed time counts, including socket reads. Quiet turns schedule nothing.
 */
export class TurnBudget {
  readonly #clock: Clock;
  #startMs = 0;
  #endMs = 0;
  /** The time used since the last detected end of a turn. */
  #usedMs = 0;
  #isEndAwaited = false;
  readonly #turnEnded = (): void => {
    this.#isEndAwaited = false;
    this.#usedMs = 0;
  };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Starts newly arrived work. Returns false if this turn has no time left for it. */
  begin(nowMs: number): boolean {
    this.#startMs = nowMs;
    if (!this.#isEndAwaited) this.#endMs = nowMs + BUDGET_MS - this.#usedMs;
    return nowMs < this.#endMs;
  }

  /** Starts a time slice for deferred work. */
  beginSlice(nowMs: number): void {
    this.#endMs = nowMs + SLICE_MS;
  }

  /** Whether the current work has used up its time. */
  isExhausted(): boolean {
    return this.#clock.monotonicMs() >= this.#endMs;
  }

  /** Ends the work started by `begin`. */
  end(): void {
    if (this.#isEndAwaited) return;
    const nowMs = this.#clock.monotonicMs();
    this.#usedMs += nowMs - this.#startMs;
    if (this.#usedMs < TURN_TRACKING_THRESHOLD_MS) return;
    this.#isEndAwaited = true;
    this.#endMs = nowMs + BUDGET_MS - this.#usedMs;
    this.#clock.defer(this.#turnEnded);
  }
}
