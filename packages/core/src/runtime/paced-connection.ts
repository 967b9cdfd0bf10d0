import { ConnectionWrapper } from "./connection-wrapper.ts";
import type { InputQueue } from "./input-queue.ts";
import type { Connection } from "./network.ts";
import { PacedInput } from "./paced-input.ts";

/** A connection whose chunks are delivered as its port's queue has time for them; see `ListenOptions.pacesInput`. */
export class PacedConnection extends ConnectionWrapper {
  readonly #input: PacedInput;
  readonly #reader: { isReady: boolean };
  /** Whether the wrapped connection is paused because a chunk waits. */
  #isFull = false;

  constructor(connection: Connection, queue: InputQueue) {
    super(connection);
    const reader = {
      queue,
      readsAtOnce: true,
      isReady: true,
      readPart: (bytes: Uint8Array) => {
        this.onData(bytes);
        return bytes.length;
      },
      readEnd: () => this.onEnd(),
      resumeSource: () => {
        this.#isFull = false;
        if (reader.isReady) connection.resume();
      },
    };
    this.#reader = reader;
    this.#input = new PacedInput(connection.remoteAddress, reader);
    connection.onConnect = () => this.onConnect();
    connection.onData = (chunk) => {
      if (this.#input.receive(chunk)) return;
      this.#isFull = true;
      connection.pause();
    };
    connection.onDrain = () => this.onDrain();
    connection.onEnd = () => this.#input.receiveEnd();
    connection.onClose = (error) => {
      this.#input.close();
      this.onClose(error);
    };
  }

  override pause(): void {
    this.#reader.isReady = false;
    super.pause();
  }

  override resume(): void {
    this.#reader.isReady = true;
    this.#input.wake();
    if (!this.#isFull) super.resume();
  }

  override destroy(reason?: Error): void {
    this.#input.close();
    super.destroy(reason);
  }
}
