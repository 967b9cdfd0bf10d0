/**
 * Work that nobody waits for and that is too much for one turn of the event loop, such as forgetting the million watches
 * of a connection that has closed. Each piece goes on when the one before it is done, for a few milliseconds a turn.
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

  /** @param piece does some of its work each time it is asked for more */
  push(piece: Iterator<void>): void {
    this.#pieces.push(piece);
    if (this.#pieces.length === 1) this.#clock.defer(() => this.#goOn());
  }

  /** Does some of the work now; false if there is none. */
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
