import { Fifo } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import type { ClientConnection } from "./client-connection.ts";
import { type Reading, Reason } from "./reading.ts";
import type { TurnBudget } from "./turn-budget.ts";

/** A waiting connection is paused once it has this much unprocessed input. */
const READ_AHEAD_BYTES = 64 << 10;

export interface LateQueueOptions {
  clock: Clock;
  budget: TurnBudget;
  /** Processes the connection's input. The connection may be queued again. */
  attend(connection: ClientConnection, nowMs: number): void;
  /** Called after the last connection that this turn had time for. */
  attended(): void;
}

/**
 * A FIFO queue of connections whose input did not fit into the time budget of an event-loop turn. While the queue is
 * not empty, new input also joins it. A connection with much unprocessed input is paused until it is processed.
 */
export class LateQueue {
  readonly #options: LateQueueOptions;
  readonly #connections = new Fifo<ClientConnection>();
  #isDue = false;

  constructor(options: LateQueueOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#connections.length === 0;
  }

  push(connection: ClientConnection): void {
    const { intake } = connection;
    if (!intake.isLate) {
      intake.isLate = true;
      this.#connections.push(connection);
      this.#attendSoon();
    }
    if (intake.frames.pending >= READ_AHEAD_BYTES) intake.reading.stop(Reason.turn);
  }

  #attendSoon(): void {
    if (this.#isDue || this.isEmpty) return;
    this.#isDue = true;
    this.#options.clock.defer(() => {
      this.#isDue = false;
      this.#attend();
      this.#attendSoon();
    });
  }

  #attend(): void {
    const { clock, budget, attend, attended } = this.#options;
    budget.beginShare(clock.monotonicMs());
    do {
      const connection = this.#connections.shift();
      if (connection === undefined) break;
      connection.intake.isLate = false;
      attend(connection, clock.monotonicMs());
      if (!connection.intake.isLate) readOn(connection.intake.reading);
    } while (!budget.isOver());
    attended();
  }
}

function readOn(reading: Reading): void {
  if (!reading.isStoppedBy(Reason.turn)) return;
  reading.lift(Reason.turn);
  reading.goOn();
}
