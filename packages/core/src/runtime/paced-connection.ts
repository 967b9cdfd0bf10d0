import type { Socket } from "node:net";
import { ConnectionWrapper } from "./connection-wrapper.ts";
import type { InputQueue } from "./input-queue.ts";
import type { Connection, StartTls } from "./network.ts";
import { PacedInput } from "./paced-input.ts";

/** A connection whose chunks are delivered as its port's queue has time for them; see `ListenOptions.pacedChunkBytes`. */
export class PacedConnection extends ConnectionWrapper {
  readonly #input: PacedInput;
  readonly #reader: { isReady: boolean };
  /** Whether the wrapped connection is paused because a chunk waits. */
  #isFull = false;
  /** The socket under TLS, from `startTls` until the chunk that caused that call has been delivered. */
  #upgraded: Socket | null = null;

  constructor(connection: Connection, { queue, maxChunkBytes }: { queue: InputQueue; maxChunkBytes: number }) {
    super(connection);
    const reader = {
      queue,
      readsAtOnce: true,
      isReady: true,
      readPart: (bytes: Uint8Array) => {
        const chunk = bytes.length > maxChunkBytes ? bytes.subarray(0, maxChunkBytes) : bytes;
        this.onData(chunk);
        const socket = this.#upgraded;
        if (socket === null) return chunk.length;
        // The rest is ciphertext, and so is what the socket has buffered while it was paused.
        if (chunk !== bytes) socket.push(bytes.subarray(chunk.length));
        if (socket.readableLength > 0) socket.push(socket.read(socket.readableLength));
        this.#upgraded = null;
        return bytes.length;
      },
      readEnd: () => this.onEnd(),
      unpauseSource: () => {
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

  /** Call this only from `onData`. */
  override startTls({ wrap }: StartTls): void {
    super.startTls({
      wrap: (socket, onSecure, attach) => {
        this.#upgraded = socket;
        return wrap(socket, onSecure, attach);
      },
    });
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
