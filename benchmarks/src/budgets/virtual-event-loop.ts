import type { Clock, Timer } from "@vivarium/core/runtime";

/**
 * The virtual time that one event-loop turn takes. It is fractional like real timestamps, because V8 stores integers
 * more compactly, which would skew the heap results.
 */
const TURN_MS = 0.27;
const WALL_START_MS = 1_720_000_000_000;
/** The maximum number of event-loop turns in one `run`. Only a stuck workload reaches it. */
const MAX_TURNS = 1_000_000;

interface PendingTimer extends Timer {
  readonly dueMs: number;
  callback: (() => void) | null;
}

/**
 * A deterministic virtual event loop that counts its turns. Each turn runs the deferred callbacks and due timers, lets
 * promises settle, and advances the clock by a fixed amount.
 *
 * Time advances only with turns. With the `waits` option, it jumps to the next timer when the loop is idle.
 */
export class VirtualEventLoop implements Clock {
  #nowMs = TURN_MS;
  #deferred: (() => void)[] = [];
  #running: (() => void)[] = [];
  #timers: PendingTimer[] = [];

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return Math.floor(WALL_START_MS + this.#nowMs);
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer: PendingTimer = {
      dueMs: this.#nowMs + Math.max(0, delayMs),
      callback,
      cancel() {
        timer.callback = null;
      },
    };
    this.#timers.push(timer);
    return timer;
  }

  defer(callback: () => void): void {
    this.#deferred.push(callback);
  }

  /**
   * Runs turns until `done` returns true. It is checked before each turn.
   *
   * @param waits Whether the clock may jump to the next timer when the loop is idle.
   * @returns The number of turns.
   */
  run(done: () => boolean, { waits = false } = {}): Promise<number> {
    return new Promise((resolve, reject) => {
      let turns = 0;
      const step = (): void => {
        try {
          if (done()) return resolve(turns);
          if (++turns > MAX_TURNS) throw new Error(`not done after ${MAX_TURNS} turns`);
          if (waits && this.#deferred.length === 0) this.#jump();
          this.#turn();
          setImmediate(step);
        } catch (error) {
          reject(error);
        }
      };
      step();
    });
  }

  /** Runs turns until the promise settles. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let settled = false;
    const settle = (): void => {
      settled = true;
    };
    promise.then(settle, settle);
    await this.run(() => settled, { waits: true });
    return promise;
  }

  #turn(): void {
    this.#nowMs += TURN_MS;
    const running = this.#deferred;
    this.#deferred = this.#running;
    this.#running = running;
    for (let i = 0; i < running.length; i++) (running[i] as () => void)();
    running.length = 0;
    if (this.#nextDueMs() <= this.#nowMs) this.#runTimers();
  }

  #jump(): void {
    const dueMs = this.#nextDueMs();
    if (dueMs > this.#nowMs && dueMs !== Number.POSITIVE_INFINITY) this.#nowMs = dueMs;
  }

  #nextDueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (let i = 0; i < this.#timers.length; i++) {
      const timer = this.#timers[i] as PendingTimer;
      if (timer.callback !== null && timer.dueMs < dueMs) dueMs = timer.dueMs;
    }
    return dueMs;
  }

  #runTimers(): void {
    const due = this.#timers.filter(({ callback, dueMs }) => callback !== null && dueMs <= this.#nowMs);
    this.#timers = this.#timers.filter((timer) => timer.callback !== null && !due.includes(timer));
    for (const timer of due.sort((a, b) => a.dueMs - b.dueMs)) timer.callback?.();
  }
}
