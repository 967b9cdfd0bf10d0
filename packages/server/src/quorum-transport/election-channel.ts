import { FrameBuffer, ProtocolError } from "@vivarium/core/jute";
import { MAX_NOTIFICATION_BYTES } from "@vivarium/core/protocol";
import type { Connection } from "@vivarium/core/runtime";
import { remoteEnd } from "./dial.ts";

/**
 * An election connection is idle while a leader serves. TCP keep-alive after this time stops a firewall or NAT from
 * forgetting it, and closes it if that has happened. The operating system's default of two hours would be too late.
 */
const KEEP_ALIVE_IDLE_MS = 10_000;

export interface ElectionChannelOptions {
  connection: Connection;
  /** The largest message accepted, in bytes. Default: the protocol's limit. */
  maxMessageBytes?: number;
  /** `payload` is a view of a reused buffer and is valid only during the call. */
  onMessage: (payload: Uint8Array) => void;
  /** Called when backpressure ends and the next message can be written. */
  onReady: () => void;
  /** Called when the connection ends, except through `close`. `isMalformed` is true if the peer sent invalid data. */
  onClose: (end: { problem: string; isMalformed: boolean }) => void;
}

/**
 * The election connection between two servers. It carries length-prefixed notifications in both directions. It has no
 * send queue: only the latest notification matters, so the owner holds it until the channel is ready.
 */
export class ElectionChannel {
  readonly remoteAddress: string;
  /** The remote address, for log messages. */
  readonly remoteEnd: string;
  readonly #options: ElectionChannelOptions;
  readonly #connection: Connection;
  readonly #maxMessageBytes: number;
  readonly #frames: FrameBuffer;
  #isBlocked = false;
  #isClosed = false;

  constructor(options: ElectionChannelOptions) {
    const { connection } = options;
    this.#options = options;
    this.#connection = connection;
    this.#maxMessageBytes = options.maxMessageBytes ?? MAX_NOTIFICATION_BYTES;
    this.#frames = new FrameBuffer(this.#maxMessageBytes);
    this.remoteAddress = connection.remoteAddress;
    this.remoteEnd = remoteEnd(connection);
    connection.setKeepAlive?.(KEEP_ALIVE_IDLE_MS);
    connection.onData = (chunk) => this.received(chunk);
    connection.onDrain = () => {
      this.#isBlocked = false;
      options.onReady();
    };
    connection.onEnd = () => this.#terminate("the peer closed the connection");
    connection.onClose = (error) => this.#terminate(error?.message ?? "the peer closed the connection");
  }

  get isReady(): boolean {
    return !this.#isBlocked && !this.#isClosed;
  }

  /** Sends a message. Call only while `isReady` is true. */
  write(payload: Uint8Array): void {
    const frame = new Uint8Array(4 + payload.length);
    new DataView(frame.buffer).setInt32(0, payload.length);
    frame.set(payload, 4);
    this.#isBlocked = !this.#connection.write(frame);
  }

  /** Processes received bytes, including those that arrived together with the greeting. */
  received(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#frames.append(chunk);
    try {
      while (!this.#isClosed && this.#nextFrame()) {
        const { bytes, start, end } = this.#frames;
        this.#options.onMessage(bytes.subarray(start, end));
      }
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#terminate(error.message, true);
    }
  }

  #nextFrame(): boolean {
    const size = this.#frames.peekInt();
    if (size !== undefined && (size < 1 || size > this.#maxMessageBytes)) {
      throw new ProtocolError(`received a message of ${size} bytes, expected 1 to ${this.#maxMessageBytes}`);
    }
    return this.#frames.next();
  }

  #terminate(problem: string, isMalformed = false): void {
    if (this.#isClosed) return;
    this.close();
    this.#options.onClose({ problem, isMalformed });
  }

  /** Closes the connection and discards unsent data. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const connection = this.#connection;
    connection.onData = connection.onDrain = connection.onEnd = connection.onClose = () => {};
    connection.destroy();
  }
}
