import type { Clock } from "./clock.ts";

/**
 * Caches the time for one event-loop turn. The clock is read on first use and cached until `endTurn`, because one turn
 * may serve hundreds of requests that need the time only for statistics.
 */
export class TurnClock {
  readonly #clock: Clock;
  #monotonicMs = -1;
  #wallMs = -1;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get monotonicMs(): number {
    if (this.#monotonicMs < 0) this.#monotonicMs = this.#clock.monotonicMs();
    return this.#monotonicMs;
  }

  get wallMs(): number {
    if (this.#wallMs < 0) this.#wallMs = this.#clock.wallMs();
    return this.#wallMs;
  }

  endTurn(): void {
    this.#monotonicMs = -1;
    this.#wallMs = -1;
  }
}
