import type { Clock, TurnClock } from "@vivarium/core/runtime";
import { LIGHT_WRITE_BYTES } from "../../service/index.ts";

/** The time that one event-loop turn may spend on packets from other servers before clients are read again. */
const SLICE_MS = 50;
/** The number of small transactions between two reads of the clock. */
const SMALL_TXNS_PER_CLOCK_READ = 16;

/**
 * Detects when an event-loop turn has used up its time slice for transactions from other servers. One read from a peer
 * can deliver many large transactions. Handling them all at once would delay ping responses until clients time out.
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
  isExhaustedAfter(sizeBytes: number): boolean {
    this.#count = (this.#count + 1) % SMALL_TXNS_PER_CLOCK_READ;
    if (this.#count !== 0 && sizeBytes <= LIGHT_WRITE_BYTES) return false;
    return this.#clock.monotonicMs() - this.#turnStartMs > SLICE_MS;
  }
}
