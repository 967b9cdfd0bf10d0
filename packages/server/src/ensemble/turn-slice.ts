import type { Clock, TurnClock } from "@vivarium/core/runtime";
import { LIGHT_WRITE_BYTES } from "../service/index.ts";

/** How long one turn of the event loop works on the packets of other servers before clients are read again. */
const SLICE_MS = 50;
/** The number of small transactions between two reads of the clock. */
const SMALL_PER_CHECK = 16;

/**
 * Tells when a turn of the event loop has spent enough time on other servers' transactions. One read from a peer can
 * bring many large ones. If they were all handled at once, pings would go unanswered until clients gave up.
 */
export class TurnSlice {
  readonly #clock: Clock;
  readonly #turn: TurnClock;
  #turnStartMs = 0;
  #count = 0;

  constructor(clock: Clock, turn: TurnClock) {
    this.#clock = clock;
    this.#turn = turn;
  }

  /** Call this before each transaction: the turn's clock starts when it is first read. */
  begin(): void {
    this.#turnStartMs = this.#turn.monotonicMs;
  }

  /** Call this after a transaction of `sizeBytes`. Returns whether the rest should wait for the next turn. */
  isOverAfter(sizeBytes: number): boolean {
    this.#count = (this.#count + 1) % SMALL_PER_CHECK;
    if (this.#count !== 0 && sizeBytes <= LIGHT_WRITE_BYTES) return false;
    return this.#clock.monotonicMs() - this.#turnStartMs > SLICE_MS;
  }
}
