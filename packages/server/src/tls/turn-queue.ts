/**
 * Handshakes wait for their turn here: each begins with a signature that takes a millisecond, and when hundreds of clients come
 * back at once, those who are connected must be served in between.
 */
import { Fifo } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";

/** What handshakes may take of one turn of the event loop. */
const TURN_MS = 4;

export class TurnQueue {
  readonly #clock: Clock;
  readonly #waiting = new Fifo<() => void>();
  #isDue = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `act` in a later turn, in the order in which they were given. */
  push(act: () => void): void {
    this.#waiting.push(act);
    this.#workSoon();
  }

  #workSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#clock.defer(() => this.#workUntil(this.#clock.monotonicMs() + TURN_MS));
  }

  #workUntil(endMs: number): void {
    this.#waiting.shift()?.();
    // A new TLS socket does its work in the next tick: before that, the clock would tell nothing of it.
    process.nextTick(() => {
      if (this.#waiting.length > 0 && this.#clock.monotonicMs() < endMs) return this.#workUntil(endMs);
      this.#isDue = false;
      if (this.#waiting.length > 0) this.#workSoon();
    });
  }
}
