import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import {
  clientKeyOf,
  freeMemory,
  type HandshakeState,
  type InputQueue,
  type InputReader,
  PacedInput,
  yieldToEventLoop,
} from "@vivarium/core/runtime";
import type { HandshakeLimit } from "./chain-cost.ts";
import type { HandshakeMemory, UnfinishedHandshake } from "./handshake-memory.ts";
import { LARGE_PART_BUFFER_BYTES, LARGE_PART_BYTES, type LargeParts, SMALL_PART_BYTES } from "./large-parts.ts";
import { limitWrites } from "./limit-writes.ts";
import type { TlsFiles } from "./tls-context.ts";
import { HANDSHAKE_RECORD, RecordScanner } from "./tls-records.ts";

/** A handshake that is larger than this continues in the queue for large ones. Most have less than 5 KiB. */
export const LARGE_HANDSHAKE_BYTES = 8 << 10;
/** A TLS socket in Node.js starts with an input buffer of 1 KiB. If a part fills it, the socket adds 16 KiB and keeps them. */
const HANDSHAKE_PART_BYTES = (1 << 10) - 1;
/** This much of a ClientHello waits for only one turn. One with a post-quantum key has about half as many bytes. */
const MAX_HELLO_BYTES = 4 << 10;
/** The most records in one step after the handshake. A record costs about as much with one byte as with a thousand. */
const RECORDS_PER_STEP = 16;
/** Smaller output is left to the garbage collector, which costs less than freeing it. */
const FREED_OUTPUT_BYTES = 4 << 10;

const tooLarge = ({ bytes, setting }: HandshakeLimit) =>
  `it sent more than ${bytes} bytes in its TLS handshake: give it a shorter certificate chain, or raise ${setting}`;
const EVICTED = "it did not finish its large TLS handshake, while many others were waiting";
const RENEGOTIATES = "it keeps trying to renegotiate TLS, which this server does not allow";

type Callback = (error?: Error | null) => void;

/** The queues in which the input of a port's connections waits. */
export interface TlsQueues {
  /** Handshakes that the server has not answered yet. */
  readonly hellos: InputQueue;
  /** Later messages. They do not wait behind new handshakes, because the server has already spent a signature on them. */
  readonly handshakes: InputQueue;
  readonly largeHandshakes: InputQueue;
  readonly records: InputQueue;
}

export function handshakeLimitOf({ settings, prefix }: TlsFiles): HandshakeLimit {
  return { bytes: settings.maxHandshakeBytes, setting: `${prefix}maxHandshakeBytes` };
}

/** What the transport calls during the handshake. */
interface HandshakeHooks {
  /** Creates the TLS socket on this transport. Called when the handshake's turn has come. */
  onStart(): void;
  /** Called when the unfinished handshake begins to wait for this server, or for the peer. */
  readonly onState?: ((state: HandshakeState) => void) | undefined;
  /** Sees each part of the handshake before OpenSSL does. Returns the reason to close the connection instead, or null. */
  problemOf(part: Uint8Array): string | null;
  /** Whether the peer's certificate chain is complete, so that OpenSSL has decoded it. */
  hasChain(): boolean;
}

export interface TlsTransportOptions extends HandshakeHooks {
  /** A TCP socket that allows half-open connections. The transport takes over its input. */
  readonly socket: Socket;
  readonly queues: TlsQueues;
  readonly handshakeLimit: HandshakeLimit;
  readonly memory: HandshakeMemory;
  readonly largeParts: LargeParts;
  /** The most output that is encrypted at once, and sent in one event-loop turn. By default, `largeParts` decides. */
  readonly maxWriteBytes?: number | undefined;
}

/**
 * The stream of ciphertext between an accepted TCP socket and its TLS socket. It passes the peer's records to OpenSSL a few
 * at a time, as the port's queues have time for them.
 *
 *   TCP socket ─► PacedInput ─► this stream ─► TLS socket
 *
 * On a TCP socket, Node.js would run OpenSSL on all input as it arrives. That cannot be interrupted, and some of the work,
 * such as verifying a chain or updating keys, emits no event.
 */
export class TlsTransport extends Duplex implements InputReader, UnfinishedHandshake {
  readonly address: string;
  readonly #options: Omit<TlsTransportOptions, keyof HandshakeHooks>;
  /** Null after the handshake, because the hooks keep all of its objects alive. */
  #hooks: HandshakeHooks | null;
  readonly #input: PacedInput;
  readonly #records = new RecordScanner();
  readonly #restartSocket: Socket["_read"];
  #handshakeBytes = 0;
  #hasAnswered = false;
  #state: HandshakeState = "unanswered";
  /**
   * The queue in which OpenSSL has decoded the peer's chain. The rest of the handshake goes first there, so that this queue
   * decodes no other chain meanwhile. In another queue it would go first without having waited for a turn.
   */
  #chainQueue: InputQueue | null = null;
  #awaitsMicrotasks = false;
  /** The TLS socket, once its handshake is complete. */
  #secured: Socket | null = null;
  /** Whether the TLS socket has stopped reading. */
  #isStopped = false;
  /** The writes of split output after which the TLS socket has not yet had its turn to encrypt the next part. */
  #unfinishedWrites = 0;
  /** The total size of the writes that did not fit into a small part. */
  #largeOutputBytes = 0;
  #hasLargeParts = false;

  constructor(options: TlsTransportOptions) {
    // The TLS socket closes with this stream, so this must not close by itself while the TLS socket has unread input.
    super({ allowHalfOpen: true, autoDestroy: false });
    const { socket, queues, handshakeLimit, memory, largeParts, maxWriteBytes } = options;
    this.#options = { socket, queues, handshakeLimit, memory, largeParts, maxWriteBytes };
    this.#hooks = options;
    this.address = clientKeyOf(socket.remoteAddress ?? "");
    this.#input = new PacedInput(this.address, this);
    // The socket's own buffer is bypassed, because it would keep each of a client's one-byte segments as an object.
    this.#restartSocket = socket._read;
    socket._read = () => {};
    socket.push = (chunk: Uint8Array | null) => this.receive(chunk);
    socket.on("close", () => this.destroy());
  }

  /** The memory held by input that waits, by the copy of the output that the TCP socket has not sent yet, and for large parts. */
  get heldBytes(): number {
    const keptBytes = this.#hasLargeParts ? LARGE_PART_BUFFER_BYTES : 0;
    return this.#input.heldBytes + this.#options.socket.writableLength + keptBytes;
  }

  /**
   * Whether split output is leaving as fast as it is encrypted. An empty TCP queue alone does not show that, because a peer
   * can stop the encryption with an incomplete handshake message.
   */
  get isOutputInTransit(): boolean {
    return this.#unfinishedWrites > 0 && this.#options.socket.writableLength === 0;
  }

  /** It never shrinks, so a write that fits now is not split later. */
  get maxWriteBytes(): number {
    return this.#options.maxWriteBytes ?? (this.#hasLargeParts ? LARGE_PART_BYTES : SMALL_PART_BYTES);
  }

  #partBytesFor(length: number): number {
    if (length > this.maxWriteBytes && !this.#hasLargeParts && !this.destroyed) {
      this.#largeOutputBytes += length;
      this.#hasLargeParts = this.#options.largeParts.tryAcquire(this.#largeOutputBytes);
    }
    return this.maxWriteBytes;
  }

  /** Accepts a borrowed chunk from the TCP socket, or null at its end. Returns whether the socket may read more. */
  receive(chunk: Uint8Array | null): boolean {
    if (chunk !== null) {
      const mayRead = this.#input.receive(chunk);
      this.#reportState();
      return mayRead;
    }
    // No signature is spent on a client that has given up while it waited, as many do in a reconnection storm.
    if (this.#handshakeBytes === 0) this.destroy();
    else this.#input.receiveEnd();
    return false;
  }

  /** Call this when the handshake is complete. */
  onSecure(secured: Socket): void {
    this.#secured = secured;
    this.#hooks = null;
    this.#options.memory.delete(this);
    const wake = () => this.#input.wake();
    secured.on("resume", wake).on("finish", wake);
    limitWrites(secured, (length) => this.#partBytesFor(length));
  }

  evict(): void {
    this.#refuse(EVICTED);
  }

  get queue(): InputQueue {
    const { hellos, handshakes, largeHandshakes, records } = this.#options.queues;
    if (this.#secured !== null) return records;
    if (this.#chainQueue !== null) return this.#chainQueue;
    if (this.#handshakeBytes >= LARGE_HANDSHAKE_BYTES) return largeHandshakes;
    return this.#hasAnswered ? handshakes : hellos;
  }

  get readsAtOnce(): boolean {
    return this.#secured !== null || (this.#hasAnswered && this.queue.length === 0);
  }

  get isReady(): boolean {
    const secured = this.#secured;
    if (this.#isStopped || this.#awaitsMicrotasks) return false;
    if (secured === null) return true;
    // Input can make OpenSSL write an alert, and Node.js fails an assertion if that happens while it ends the stream.
    if (secured.writableEnded && secured.writableLength === 0 && !secured.writableFinished) return false;
    // A paused TLS socket would buffer up to 64 KiB, with an object for each record.
    return secured.readableFlowing === true || secured.readableLength === 0;
  }

  readPart(bytes: Uint8Array): number {
    return this.#hooks === null ? this.#readRecords(bytes) : this.#readHandshake(bytes, this.#hooks);
  }

  /**
   * Two quirks of Node.js decide how a handshake is split:
   *
   * - It closes a failed handshake only in a microtask, and throws if it decrypts data before that. Each part therefore
   *   waits for the microtasks of the previous one, and is so small that Node.js does not split it again.
   * - It fails a handshake that has to wait for input after OpenSSL has tried the wrong one of two CAs with the same name. The
   *   parts are therefore counted from the end, which keeps the end of the chain together with the last messages,
   *   unless much data follows them.
   */
  #readHandshake(bytes: Uint8Array, { onStart, problemOf, hasChain }: HandshakeHooks): number {
    const earlierBytes = this.#handshakeBytes;
    const { handshakeLimit } = this.#options;
    if (earlierBytes >= handshakeLimit.bytes) return this.#refuse(tooLarge(handshakeLimit));
    if (earlierBytes === 0) onStart();
    const length = bytes.length % HANDSHAKE_PART_BYTES || HANDSHAKE_PART_BYTES;
    const part = bytes.subarray(0, length);
    const problem = problemOf(part);
    if (problem !== null) return this.#refuse(problem);
    if (hasChain()) this.#chainQueue ??= this.queue;
    for (let offset = 0; offset < length;) offset = this.#records.scan(part, offset);
    this.#handshakeBytes += length;
    this.emit("data", part);
    this.#awaitsMicrotasks = true;
    if (hasChain() && length === bytes.length) this.#reportDecoded();
    void Promise.resolve().then(() => {
      this.#awaitsMicrotasks = false;
      this.#reportState();
      const isInHello = !this.#hasAnswered && this.#handshakeBytes < MAX_HELLO_BYTES;
      this.#input.wake(isInHello || (hasChain() && this.#secured === null));
    });
    return length;
  }

  #reportState(): void {
    if (this.#secured !== null) return;
    const state = this.#input.heldBytes > 0 ? "queued" : this.#hasAnswered ? "answered" : "unanswered";
    if (state === this.#state) return;
    this.#state = state;
    this.#hooks?.onState?.(state);
  }

  #reportDecoded(): void {
    const { memory, socket } = this.#options;
    if (this.#secured === null && !socket.destroyed) memory.set(this, this.#handshakeBytes);
  }

  #readRecords(bytes: Uint8Array): number {
    let end = 0;
    for (let count = 0; count < RECORDS_PER_STEP && end < bytes.length; count++) {
      const start = end;
      end = this.#records.scan(bytes, start);
      // OpenSSL refuses each attempt to renegotiate with an alert, and Node.js queues those without a limit.
      if (this.#records.type !== HANDSHAKE_RECORD) continue;
      this.#handshakeBytes += end - start;
      if (this.#handshakeBytes > this.#options.handshakeLimit.bytes) return this.#refuse(RENEGOTIATES);
    }
    // Unlike `push`, this is always synchronous, so the chunk may be borrowed and its cost is charged to this step.
    this.emit("data", end === bytes.length ? bytes : bytes.subarray(0, end));
    return end;
  }

  #refuse(problem: string): number {
    this.#input.close();
    this.#options.socket.destroy(new Error(problem));
    return 0;
  }

  readEnd(): void {
    if (this.#secured === null) this.destroy();
    else this.emit("end");
  }

  unpauseSource(): void {
    const { socket } = this.#options;
    if (!socket.destroyed) this.#restartSocket.call(socket, 0);
  }

  override pause(): this {
    this.#isStopped = true;
    return this;
  }

  override resume(): this {
    this.#isStopped = false;
    this.#input.wake();
    return this;
  }

  override _read(): void {}

  // Output goes straight to the TCP socket, which has a queue of its own.

  override write(chunk: Buffer, encoding?: BufferEncoding | Callback, callback?: Callback): boolean {
    this.#hasAnswered = true;
    // During a handshake, this answers a ClientHello.
    if (this.#secured === null) this.#reportDecoded();
    const { socket } = this.#options;
    const onSent = typeof encoding === "function" ? encoding : callback;
    const isSplit = this.#secured !== null && this.#secured.writableLength > this.maxWriteBytes;
    if (chunk.length < FREED_OUTPUT_BYTES && !isSplit) return socket.write(chunk, onSent);
    if (isSplit) this.#unfinishedWrites++;
    return socket.write(chunk, (error) => {
      // Node.js makes a copy for each write. Once it is freed, the next copy reuses memory that is still in the CPU's cache.
      if (!error) freeMemory(chunk);
      onSent?.(error);
      // Node.js continues in an immediate, which runs first.
      if (isSplit) void yieldToEventLoop().then(() => this.#unfinishedWrites--);
    });
  }

  override cork(): void {
    this.#options.socket.cork();
  }

  override uncork(): void {
    this.#options.socket.uncork();
  }

  override _final(callback: Callback): void {
    this.#options.socket.end(callback);
  }

  override _destroy(error: Error | null, callback: Callback): void {
    this.#input.close();
    this.#options.memory.delete(this);
    if (this.#hasLargeParts) this.#options.largeParts.release();
    this.#options.socket.destroy();
    callback(error);
  }
}
