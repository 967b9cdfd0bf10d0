/**
 * Runs background tasks that are too long for one event-loop turn, such as removing a million watches of a closed
 * connection. Tasks run one after another, for a few milliseconds per turn.
 */
import { Fifo } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import type { Scheduler } from "../scheduler/index.ts";

export class BackgroundTasks {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #tasks = new Fifo<Iterator<void>>();

  constructor(options: { clock: Clock; scheduler: Scheduler }) {
    this.#clock = options.clock;
    this.#scheduler = options.scheduler;
  }

  /** @param task performs one step of its work on each call to `next` */
  push(task: Iterator<void>): void {
    this.#tasks.push(task);
    if (this.#tasks.length === 1) this.#clock.defer(() => this.#runSlice());
  }

  /** Runs one step now. Returns false if there is no task. */
  step(): boolean {
    const task = this.#tasks.peek();
    if (task?.next().done) this.#tasks.shift();
    return task !== undefined;
  }

  #runSlice(): void {
    this.#scheduler.beginSlice(this.#clock.monotonicMs());
    do {
      this.step();
      if (this.#tasks.length === 0) return;
    } while (!this.#scheduler.isExhausted());
    this.#clock.defer(() => this.#runSlice());
  }
}
