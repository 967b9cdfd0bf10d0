import type { Clock, Timer } from "./clock.ts";
import { nextTurn } from "./system-timers.ts";

/** The initial wall-clock time: a date in 2024, so that tests see realistic timestamps. */
const DEFAULT_START_MS = 1_720_000_000_000;

class VirtualTimer implements Timer {
  readonly dueMs: number;
  readonly sequence: number;
  callback: (() => void) | null;

  constructor(dueMs: number, sequence: number, callback: () => void) {
    this.dueMs = dueMs;
    this.sequence = sequence;
    this.callback = callback;
  }

  cancel(): void {
    this.callback = null;
  }
}

/**
 * A clock that advances only on request. Callbacks run in order of their due time and then of their creation, so runs
 * are deterministic.
 */
export class VirtualClock implements Clock {
  #nowMs = 0;
  #wallOffsetMs: number;
  #sequence = 0;
  /** A binary min-heap ordered by due time. */
  readonly #heap: VirtualTimer[] = [];

  constructor(options: { wallMs?: number } = {}) {
    this.#wallOffsetMs = options.wallMs ?? DEFAULT_START_MS;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return Math.floor(this.#wallOffsetMs + this.#nowMs);
  }

  /** Moves the wall clock forward or back, as an operator or NTP might. Timers are not affected. */
  jumpWall(byMs: number): void {
    this.#wallOffsetMs += byMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer = new VirtualTimer(this.#nowMs + Math.max(0, delayMs), this.#sequence++, callback);
    push(this.#heap, timer);
    return timer;
  }

  defer(callback: () => void): void {
    this.setTimer(0, callback);
  }

  /** Returns the milliseconds until the next callback is due, or null if none is scheduled. */
  nextDueMs(): number | null {
    this.#dropCancelled();
    const next = this.#heap[0];
    return next === undefined ? null : next.dueMs - this.#nowMs;
  }

  /** Advances the time by `ms` and runs the callbacks that become due, including any that they schedule. */
  advance(ms: number): void {
    const untilMs = this.#nowMs + ms;
    while (this.#runNext(untilMs)) {}
    this.#nowMs = untilMs;
  }

  /** Like {@link advance}, but lets promises settle after each callback. Use it for asynchronous code. */
  run(ms: number): Promise<void> {
    const untilMs = this.#nowMs + ms;
    return repeatEachTurn(() => {
      if (this.#runNext(untilMs)) return true;
      this.#nowMs = untilMs;
      return false;
    });
  }

  /**
   * Advances the time until `promise` settles.
   *
   * @throws if no timers remain and the promise is still pending
   */
  async runUntil<T>(promise: Promise<T>): Promise<T> {
    let done = false;
    const finish = (): void => {
      done = true;
    };
    promise.then(finish, finish);
    await repeatEachTurn(() => !done && this.#runNext(Number.POSITIVE_INFINITY));
    if (!done) throw new Error("nothing left to do, and the promise is not settled");
    return promise;
  }

  #runNext(untilMs: number): boolean {
    this.#dropCancelled();
    const next = this.#heap[0];
    if (next === undefined || next.dueMs > untilMs) return false;
    pop(this.#heap);
    this.#nowMs = next.dueMs;
    next.callback?.();
    return true;
  }

  #dropCancelled(): void {
    while (this.#heap[0]?.callback === null) pop(this.#heap);
  }
}

/**
 * Calls `step` once per event-loop turn, after all pending microtasks, until it returns false or throws. A loop with
 * `await` would create two promises per step, and promises are slow under `node:test`, which tracks each one.
 */
function repeatEachTurn(step: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    const onTurn = (): void => {
      try {
        if (step()) nextTurn(onTurn);
        else resolve();
      } catch (error) {
        reject(error);
      }
    };
    nextTurn(onTurn);
  });
}

function isBefore(a: VirtualTimer, b: VirtualTimer): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.sequence < b.sequence);
}

function push(heap: VirtualTimer[], timer: VirtualTimer): void {
  let at = heap.length;
  heap.push(timer);
  while (at > 0) {
    const parentAt = (at - 1) >> 1;
    const parent = heap[parentAt] as VirtualTimer;
    if (!isBefore(timer, parent)) break;
    heap[at] = parent;
    at = parentAt;
  }
  heap[at] = timer;
}

/** Removes the earliest timer. */
function pop(heap: VirtualTimer[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  let at = 0;
  for (;;) {
    let childAt = 2 * at + 1;
    if (childAt >= heap.length) break;
    const right = heap[childAt + 1];
    if (right !== undefined && isBefore(right, heap[childAt] as VirtualTimer)) childAt++;
    const child = heap[childAt] as VirtualTimer;
    if (!isBefore(child, last)) break;
    heap[at] = child;
    at = childAt;
  }
  heap[at] = last;
}
