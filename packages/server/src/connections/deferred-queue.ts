import { Fifo } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import type { Scheduler } from "../scheduler/index.ts";
import type { ClientConnection } from "./client-connection.ts";
import { PauseReason, type ReadControl } from "./read-control.ts";

/** A waiting connection is paused once it has this much unprocessed input. */
const READ_AHEAD_BYTES = 64 << 10;

export interface DeferredQueueOptions {
  clock: Clock;
  scheduler: Scheduler;
  /** Processes the connection's input. The connection may be queued again. */
  processInput(connection: ClientConnection, nowMs: number): void;
  /** Called after the last connection that this turn had time for. */
  onBatchEnd(): void;
}

/**
 * A FIFO queue of connections whose input did not fit into the time budget of an event-loop turn. While the queue is
 * not empty, new input also joins it. A connection with much unprocessed input is paused until it is processed.
 */
export class DeferredQueue {
  readonly #options: DeferredQueueOptions;
  readonly #connections = new Fifo<ClientConnection>();
  #isScheduled = false;

  constructor(options: DeferredQueueOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#connections.length === 0;
  }

  push(connection: ClientConnection): void {
    const { receiveBuffer } = connection;
    if (!receiveBuffer.isDeferred) {
      receiveBuffer.isDeferred = true;
      this.#connections.push(connection);
      this.#schedule();
    }
    if (receiveBuffer.frames.pending >= READ_AHEAD_BYTES) receiveBuffer.readControl.pause(PauseReason.turn);
  }

  #schedule(): void {
    if (this.#isScheduled || this.isEmpty) return;
    this.#isScheduled = true;
    this.#options.clock.defer(() => {
      this.#isScheduled = false;
      this.#processBatch();
      this.#schedule();
    });
  }

  #processBatch(): void {
    const { clock, scheduler, processInput, onBatchEnd } = this.#options;
    scheduler.beginSlice(clock.monotonicMs());
    do {
      const connection = this.#connections.shift();
      if (connection === undefined) break;
      connection.receiveBuffer.isDeferred = false;
      processInput(connection, clock.monotonicMs());
      if (!connection.receiveBuffer.isDeferred) resumeReading(connection.receiveBuffer.readControl);
    } while (!scheduler.isExhausted());
    onBatchEnd();
  }
}

function resumeReading(readControl: ReadControl): void {
  if (!readControl.isPausedBy(PauseReason.turn)) return;
  readControl.clear(PauseReason.turn);
  readControl.resumeIfClear();
}
