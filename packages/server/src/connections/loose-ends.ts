/**
 * Runs background tasks that are too long for one event-loop turn, such as removing a million watches of a closed
 * connection. Tasks run one after another, for a few milliseconds per turn.
 */
import { Fifo } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import type { TurnBudget } from "./turn-budget.ts";

export class LooseEnds {
  readonly #clock: Clock;
  readonly #budget: TurnBudget;
  readonly #pieces = new Fifo<Iterator<void>>();

  constructor(options: { clock: Clock; budget: TurnBudget }) {
    this.#clock = options.clock;
    this.#budget = options.budget;
  }

  /** @param task performs one step of its work on each call to `next` */
  push(piece: Iterator<void>): void {
    this.#pieces.push(piece);
    if (this.#pieces.length === 1) this.#clock.defer(() => this.#goOn());
  }

  /** Runs one step now. Returns false if there is no task. */
  step(): boolean {
    const piece = this.#pieces.peek();
    if (piece?.next().done) this.#pieces.shift();
    return piece !== undefined;
  }

  #goOn(): void {
    this.#budget.beginShare(this.#clock.monotonicMs());
    do {
      this.step();
      if (this.#pieces.length === 0) return;
    } while (!this.#budget.isOver());
    this.#clock.defer(() => this.#goOn());
  }
}
