/** A pending callback, returned by {@link Clock.setTimer}. */
export interface Timer {
  /** Prevents the callback from being called. Has no effect if the timer has already fired or been cancelled. */
  cancel(): void;
}

/** Options for {@link Clock.setTimer}. */
export interface TimerOptions {
  /** If true, the timer does not keep the process alive. Default false. */
  background?: boolean;
}

/**
 * A source of time and timers. State machines take the time as an input and only their drivers hold a Clock, so tests
 * and the simulator can replace it.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
export interface Clock {
  /**
   * Returns fractional milliseconds since an arbitrary origin. It never decreases, so use it for durations and
   * deadlines.
   */
  monotonicMs(): number;
  /**
   * Returns integer milliseconds since 1970. It may jump, so use it only for timestamps such as ctime, mtime and log
   * lines.
   */
  wallMs(): number;
  /** Calls `callback` once, after at least `delayMs`, and never synchronously. */
  setTimer(delayMs: number, callback: () => void, options?: TimerOptions): Timer;
  /** Calls `callback` soon, after pending I/O. Use it to split long work into slices. */
  defer(callback: () => void): void;
  /**
   * Calls `callback` after the I/O of every event-loop turn, without causing a turn or keeping the process alive. A clock that
   * has no event loop omits it.
   */
  everyTurn?(callback: () => void): Timer;
}
