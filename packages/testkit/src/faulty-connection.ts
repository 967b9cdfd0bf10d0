import { FrameBuffer, ProtocolError, Reader } from "@vivarium/core/jute";
import { OpCode, VirtualPath } from "@vivarium/core/protocol";
import { type Clock, type Connection, type StartTls, startTls } from "@vivarium/core/runtime";
import { Gate } from "./gate.ts";

/**
 * The frame size limit for parsing requests. It is larger than any valid request length, and smaller than any
 * four-letter word read as an integer.
 */
const MAX_FRAME_BYTES = 0x4000_0000;
/** Above this many buffered bytes `write` returns false, like a socket under backpressure. */
const HIGH_WATER_BYTES = 64 * 1024;
const noop = (): void => {};

/** The fault settings that a connection reads from its network. */
interface FaultSettings {
  readonly clock: Clock;
  readonly delayMs: number;
  shouldDropRequest(type: number): boolean;
  shouldDropReply(type: number): boolean;
}

/**
 * The server side of one client connection, with the faults configured on its {@link FaultNetwork}.
 *
 * It parses packets only to find those to drop, and forwards the original bytes. Other traffic, such as a four-letter
 * word, is forwarded without parsing.
 */
export class FaultyConnection implements Connection {
  readonly #socket: Connection;
  readonly #faults: FaultSettings;
  readonly #inbound: Gate;
  readonly #outbound: Gate;
  readonly #requests = new FrameBuffer(MAX_FRAME_BYTES);
  /** The opcodes of pending requests, by xid. */
  readonly #types = new Map<number, number>();
  /**
   * The protocol state: "new" until the ConnectRequest, "establishing" until its response, and then "open". "foreign"
   * means that the traffic is not the client protocol.
   */
  #state: "new" | "establishing" | "open" | "foreign" = "new";
  /** True once a request or reply was dropped. The connection is closing and discards all further data. */
  #isDropping = false;
  #pausedByServer = false;
  #isHeld = false;
  /** Bytes written by the server that a fault is still delaying. */
  #waitingBytes = 0;
  #needsDrain = false;
  onRemoved: () => void = noop;

  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = () => this.end();
  onClose: (error: Error | null) => void = noop;

  constructor(socket: Connection, faults: FaultSettings) {
    this.#socket = socket;
    this.#faults = faults;
    this.#inbound = new Gate(faults.clock);
    this.#outbound = new Gate(faults.clock);
    socket.onConnect = () => this.onConnect();
    socket.onData = (chunk) => this.#inbound.enqueue(() => this.#onClientData(chunk));
    socket.onDrain = () => this.#inbound.enqueue(() => this.onDrain());
    socket.onEnd = () => this.#inbound.enqueue(() => this.onEnd());
    socket.onClose = (error) => {
      this.#detach();
      this.onClose(error);
    };
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress;
  }
  get remotePort(): number {
    return this.#socket.remotePort;
  }
  get localAddress(): string {
    return this.#socket.localAddress;
  }
  get localPort(): number {
    return this.#socket.localPort;
  }
  get bufferedBytes(): number {
    return this.#socket.bufferedBytes + this.#waitingBytes;
  }

  // --- called by the network

  /** Pauses or resumes the connection. While it is paused, data in both directions is queued in order. */
  hold(held: boolean): void {
    this.#isHeld = held;
    if (held) {
      this.#socket.pause();
      this.#inbound.close();
      this.#outbound.close();
      return;
    }
    if (!this.#pausedByServer) this.#socket.resume();
    this.#outbound.open();
    this.#inbound.open();
  }

  /** Delivers all queued data immediately. */
  flush(): void {
    if (this.#isHeld) this.hold(false);
    this.#outbound.flush();
    this.#inbound.flush();
  }

  /** Closes the connection without notifying the server, which has crashed or stopped. */
  closeSilently(): void {
    this.onData = noop;
    this.onDrain = noop;
    this.onEnd = noop;
    this.onClose = noop;
    this.#detach();
    this.#socket.destroy();
  }

  #detach(): void {
    this.#inbound.clear();
    this.#outbound.clear();
    this.onRemoved();
  }

  // --- from the client

  #onClientData(chunk: Uint8Array): void {
    if (this.#isDropping) return;
    const forwardBytes = this.#state === "foreign" ? chunk.length : this.#scanRequests(chunk);
    if (forwardBytes > 0) this.onData(chunk.subarray(0, forwardBytes));
    if (this.#isDropping) this.#socket.destroy();
  }

  /** Returns how many bytes of the chunk to forward: all of them, or those before a request that must be dropped. */
  #scanRequests(chunk: Uint8Array): number {
    let frameOffset = -this.#requests.pending;
    this.#requests.append(chunk);
    try {
      while (this.#requests.next()) {
        if (this.#faults.shouldDropRequest(this.#noteRequest())) {
          this.#isDropping = true;
          return frameOffset;
        }
        frameOffset += this.#requests.end - this.#requests.start + 4;
      }
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      // Let the server handle malformed input.
      this.#state = "foreign";
    }
    return chunk.length;
  }

  /** Records the request that was just framed, and returns its opcode. */
  #noteRequest(): number {
    const { bytes, start, end } = this.#requests;
    if (this.#state === "new") {
      this.#state = "establishing";
      return OpCode.createSession;
    }
    if (end - start < 8) return OpCode.error;
    const view = new DataView(bytes.buffer, bytes.byteOffset + start, 8);
    const type = view.getInt32(4);
    // A fault for getData is meant for the test's own call, not for the client's discovery of protocol extensions.
    if (type === OpCode.getData && new Reader(bytes.subarray(start + 8, end)).ustring() === VirtualPath.extensions) {
      return OpCode.error;
    }
    this.#types.set(view.getInt32(0), type);
    return type;
  }

  // --- from the server

  write(bytes: Uint8Array): boolean {
    const { delayMs } = this.#faults;
    if (delayMs <= 0 && !this.#outbound.isBusy) return this.#send(bytes);
    // Copy the bytes, because the server may reuse its buffer after this call returns.
    const copy = bytes.slice();
    this.#waitingBytes += copy.length;
    this.#outbound.enqueue(() => this.#sendDelayed(copy), delayMs);
    if (this.bufferedBytes < HIGH_WATER_BYTES) return true;
    this.#needsDrain = true;
    return false;
  }

  #sendDelayed(bytes: Uint8Array): void {
    this.#waitingBytes -= bytes.length;
    const socketIsFree = this.#send(bytes);
    if (!this.#needsDrain || this.#waitingBytes > 0) return;
    this.#needsDrain = false;
    // If the socket is still full, it emits its own drain event later.
    if (socketIsFree) this.onDrain();
  }

  #send(bytes: Uint8Array): boolean {
    if (this.#isDropping) return true;
    const forwardBytes = this.#bytesBeforeDroppedReply(bytes);
    if (forwardBytes === bytes.length) return this.#socket.write(bytes);
    this.#isDropping = true;
    if (forwardBytes > 0) this.#socket.write(bytes.slice(0, forwardBytes));
    this.#socket.end();
    return true;
  }

  /** Returns how many bytes precede a reply that must be dropped. The server always writes complete packets. */
  #bytesBeforeDroppedReply(bytes: Uint8Array): number {
    if (this.#state === "new" || this.#state === "foreign") return bytes.length;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let at = 0; at + 8 <= bytes.length; at += 4 + view.getInt32(at)) {
      const type = this.#requestTypeOf(view.getInt32(at + 4));
      if (type !== undefined && this.#faults.shouldDropReply(type)) return at;
    }
    return bytes.length;
  }

  /**
   * Returns the opcode of the request that this reply belongs to. The first reply is the ConnectResponse, with no xid.
   */
  #requestTypeOf(xid: number): number | undefined {
    if (this.#state === "establishing") {
      this.#state = "open";
      return OpCode.createSession;
    }
    const type = this.#types.get(xid);
    this.#types.delete(xid);
    return type;
  }

  // --- other Connection methods

  pause(): void {
    this.#pausedByServer = true;
    this.#socket.pause();
  }

  resume(): void {
    this.#pausedByServer = false;
    if (!this.#isHeld) this.#socket.resume();
  }

  startTls(start: StartTls): void {
    this.#state = "new";
    this.#requests.clear();
    startTls(this.#socket, start);
  }

  end(): void {
    this.#outbound.enqueue(() => this.#socket.end(), this.#faults.delayMs);
  }

  destroy(reason?: Error): void {
    // A frozen process cannot close a socket.
    if (this.#isHeld) this.#outbound.enqueue(() => this.#socket.destroy(reason));
    else this.#socket.destroy(reason);
  }
}
