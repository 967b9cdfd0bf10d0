import { runConfinedHandshake } from "../confined-handshake.ts";
import type { Handshake } from "../handshake.ts";
import type { Connection } from "../network.ts";
import type { BatchChannel } from "./batch-channel.ts";
import {
  CONFIRM_BYTES,
  fieldsOf,
  INPUT_WINDOW_BYTES,
  OUTPUT_WINDOW_BYTES,
  type ToIoThread,
  type ToMainThread,
} from "./messages.ts";

/**
 * The buffer from which this thread's small writes are made. A socket that cannot send at once keeps the buffer that it
 * was given, so it must not be given a part of a batch.
 */
let writeBuffer: Uint8Array | null = null;

/** How often a blocked socket reports its progress, so that a slow client is not taken for one that has stopped reading. */
const PROGRESS_INTERVAL_MS = 1000;

export interface SocketRelayOptions {
  readonly id: number;
  /** A connection that has just been accepted. */
  readonly connection: Connection;
  readonly channel: BatchChannel<ToMainThread, ToIoThread>;
  /** Called when the connection has closed. */
  onGone(): void;
}

/**
 * An I/O thread's side of a connection: relays between the socket and its `ProxyConnection` in the main thread. It
 * reads nothing until the main thread has admitted the connection and chosen its handshake.
 */
export class SocketRelay {
  /** Lets a handshake continue that has started without a slot. */
  grantSlot: (() => void) | undefined;
  readonly #id: number;
  readonly #connection: Connection;
  readonly #channel: SocketRelayOptions["channel"];
  #unconfirmedInputBytes = 0;
  #unconfirmedOutputBytes = 0;
  /** Runs while the socket is blocked. */
  #progressTimer: NodeJS.Timeout | undefined;
  #isEnded = false;

  constructor({ id, connection, channel, onGone }: SocketRelayOptions) {
    this.#id = id;
    this.#connection = connection;
    this.#channel = channel;
    connection.pause();
    connection.onDrain = () => this.#confirmOutput();
    connection.onEnd = () => channel.sendMessage({ type: "ended", id });
    connection.onClose = (error) => {
      clearInterval(this.#progressTimer);
      channel.sendMessage({ type: "closed", id, error: error && fieldsOf(error) });
      onGone();
    };
  }

  /** Whether the main thread has ended the output. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Starts reading. With a handshake, data is relayed only after that has completed. */
  start(handshake: Handshake | null, awaitsSlot: boolean): void {
    const connection = this.#connection;
    const onData = (chunk: Uint8Array): void => this.#relayInput(chunk);
    connection.resume();
    if (handshake === null) {
      connection.onData = onData;
      return;
    }
    connection.onHandshakeState = (state) => this.#channel.sendMessage({ type: "handshakeState", id: this.#id, state });
    const slot = awaitsSlot ? Promise.withResolvers<void>() : undefined;
    this.grantSlot = slot?.resolve;
    runConfinedHandshake(connection, {
      clock: { defer: setImmediate },
      start: (confined, onReady) => handshake.accept(confined, onReady, slot?.promise),
      onReady: () => {
        this.grantSlot = undefined;
        connection.onData = onData;
        this.#channel.sendMessage({ type: "ready", id: this.#id, security: connection.security });
      },
      onException: (error) =>
        this.#channel.sendMessage({
          type: "handshakeException",
          peer: connection.remoteAddress,
          error: fieldsOf(error),
        }),
    });
  }

  /** Writes a copy of `bytes` to the socket. */
  write(bytes: Uint8Array): void {
    const connection = this.#connection;
    this.#unconfirmedOutputBytes += bytes.length;
    let hasSpace: boolean;
    if (connection.bufferedBytes > 0 || bytes.length > OUTPUT_WINDOW_BYTES) {
      hasSpace = connection.write(bytes.slice());
    } else {
      writeBuffer ??= new Uint8Array(OUTPUT_WINDOW_BYTES);
      writeBuffer.set(bytes);
      hasSpace = connection.write(writeBuffer.subarray(0, bytes.length));
      if (connection.bufferedBytes > 0) writeBuffer = null;
    }
    // Below its high-water mark a socket never calls `onDrain`, so such output is confirmed now.
    if (hasSpace || connection.bufferedBytes === 0) return this.#confirmOutput();
    if (this.#progressTimer !== undefined) return;
    const report = () => this.#channel.sendMessage({ type: "blocked", id: this.#id, sentBytes: connection.sentBytes });
    report();
    this.#progressTimer = setInterval(report, PROGRESS_INTERVAL_MS).unref();
  }

  receiveConfirmation(sizeBytes: number): void {
    const wasPaused = this.#unconfirmedInputBytes >= INPUT_WINDOW_BYTES;
    this.#unconfirmedInputBytes -= sizeBytes;
    if (wasPaused && this.#unconfirmedInputBytes < INPUT_WINDOW_BYTES) this.#connection.resume();
  }

  end(): void {
    this.#isEnded = true;
    this.#connection.end();
  }

  destroy(reason?: Error): void {
    this.#connection.destroy(reason);
  }

  #relayInput(chunk: Uint8Array): void {
    this.#channel.sendData(this.#id, chunk);
    this.#unconfirmedInputBytes += chunk.length;
    if (this.#unconfirmedInputBytes >= INPUT_WINDOW_BYTES) this.#connection.pause();
  }

  #confirmOutput(): void {
    clearInterval(this.#progressTimer);
    this.#progressTimer = undefined;
    if (this.#unconfirmedOutputBytes < CONFIRM_BYTES) return;
    this.#channel.sendConfirmation(this.#id, this.#unconfirmedOutputBytes);
    this.#unconfirmedOutputBytes = 0;
  }
}
