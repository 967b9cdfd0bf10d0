import type { Clock, Timer } from "@vivarium/core/runtime";

interface QueuedAction {
  readonly atMs: number;
  readonly action: () => void;
}

/**
 * A FIFO queue of delayed actions that can be paused. An action without a delay runs synchronously if the gate is open
 * and the queue is empty.
 */
export class Gate {
  readonly #clock: Clock;
  #waiting: QueuedAction[] = [];
  #isClosed = false;
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a new action would have to wait. */
  get isBusy(): boolean {
    return this.#isClosed || this.#waiting.length > 0;
  }

  enqueue(action: () => void, delayMs = 0): void {
    if (!this.isBusy && delayMs <= 0) return action();
    this.#waiting.push({ atMs: this.#clock.monotonicMs() + delayMs, action });
    this.#arm();
  }

  close(): void {
    this.#isClosed = true;
    this.#disarm();
  }

  open(): void {
    this.#isClosed = false;
    this.#run();
  }

  /** Opens the gate and runs all queued actions now. */
  flush(): void {
    this.#isClosed = false;
    this.#disarm();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { action } of waiting) action();
  }

  /** Discards all queued actions. */
  clear(): void {
    this.#waiting = [];
    this.#disarm();
  }

  #run(): void {
    for (let next = this.#waiting[0]; !this.#isClosed && next !== undefined; next = this.#waiting[0]) {
      if (next.atMs > this.#clock.monotonicMs()) break;
      this.#waiting.shift();
      next.action();
    }
    this.#arm();
  }

  #arm(): void {
    const next = this.#waiting[0];
    if (this.#isClosed || this.#timer !== null || next === undefined) return;
    this.#timer = this.#clock.setTimer(next.atMs - this.#clock.monotonicMs(), () => {
      this.#timer = null;
      this.#run();
    });
  }

  #disarm(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
