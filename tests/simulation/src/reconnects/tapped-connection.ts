import { ProtocolError } from "@vivarium/core/jute";
import type { Clock, Connection } from "@vivarium/core/runtime";

/** Receives the frames of a connection, without their length prefix and without the two handshake frames. */
export interface FrameListener {
  sent(frame: Buffer): void;
  received(frame: Buffer): void;
}

const noop = (): void => {};

/**
 * A client's connection that shows its frames to a listener, and that can fail at points which the simulated network
 * cannot choose. The checkers learn from it what was sent and answered, without using the client's own bookkeeping.
 */
export class TappedConnection implements Connection {
  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = noop;
  onClose: (error: Error | null) => void = noop;
  readonly #socket: Connection;
  readonly #clock: Clock;
  readonly #outgoing: FrameSplitter;
  readonly #incoming: FrameSplitter;
  #isClosed = false;
  /** Returns how many bytes of an incoming chunk the client still gets. Any fewer than all end the connection. */
  #inputLimit: ((length: number) => number) | null = null;
  #dropsInput = false;
  /** Requests that reach the server only after the client has given up the connection. */
  #lateOutput: Uint8Array[] | null = null;

  constructor(socket: Connection, clock: Clock, listener: FrameListener) {
    this.#socket = socket;
    this.#clock = clock;
    this.#outgoing = new FrameSplitter((frame) => listener.sent(frame));
    this.#incoming = new FrameSplitter((frame) => listener.received(frame));
    socket.onConnect = () => this.onConnect();
    socket.onData = (chunk) => this.#receive(chunk);
    socket.onDrain = () => this.onDrain();
    socket.onEnd = () => this.onEnd();
    socket.onClose = (error) => this.#reportClose(error);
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
    return this.#socket.bufferedBytes;
  }

  write(bytes: Uint8Array): boolean {
    this.#outgoing.append(bytes);
    if (this.#lateOutput === null) return this.#socket.write(bytes);
    this.#lateOutput.push(Buffer.from(bytes));
    return true;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    this.#socket.end();
  }

  destroy(reason?: Error): void {
    if (this.#lateOutput === null) this.#socket.destroy(reason);
  }

  // --- Faults

  /** Ends the connection now. Requests that are on their way may still arrive. */
  reset(): void {
    this.#socket.destroy(new Error("the simulator reset the connection"));
  }

  /** Discards everything that the server sends, and ends the connection after `afterMs`. */
  loseReplies(afterMs: number): void {
    this.#dropsInput = true;
    this.#clock.setTimer(afterMs, () => this.reset());
  }

  /** Ends the connection within an incoming chunk, for example between two events of one transaction. */
  truncateInput(limit: (length: number) => number): void {
    this.#inputLimit = limit;
  }

  /** Holds the requests back. The client loses the connection after `lostMs`, and they arrive `lateMs` after that. */
  delayRequests({ lostMs, lateMs }: { lostMs: number; lateMs: number }): void {
    if (this.#lateOutput !== null) return;
    const lateOutput: Uint8Array[] = [];
    this.#lateOutput = lateOutput;
    this.#clock.setTimer(lostMs, () => this.#reportClose(new Error("the simulator delayed the requests")));
    this.#clock.setTimer(lostMs + lateMs, () => {
      for (const bytes of lateOutput) this.#socket.write(bytes);
      this.#socket.end();
    });
  }

  #receive(chunk: Uint8Array): void {
    if (this.#isClosed || this.#dropsInput) return;
    const part = chunk.subarray(0, this.#inputLimit?.(chunk.length));
    this.#incoming.append(part);
    if (part.length > 0) this.onData(part);
    if (part.length < chunk.length) this.reset();
  }

  #reportClose(error: Error | null): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.onClose(error);
  }
}

/** Splits one direction of a connection into frames, and skips the first. */
class FrameSplitter {
  readonly #onFrame: (frame: Buffer) => void;
  #rest = Buffer.alloc(0);
  #isHandshake = true;

  constructor(onFrame: (frame: Buffer) => void) {
    this.#onFrame = onFrame;
  }

  append(chunk: Uint8Array): void {
    let bytes = Buffer.concat([this.#rest, chunk]);
    while (bytes.length >= 4) {
      const end = 4 + bytes.readInt32BE(0);
      if (end < 4) throw new ProtocolError(`a frame has the negative length ${end - 4}`);
      if (bytes.length < end) break;
      if (!this.#isHandshake) this.#onFrame(bytes.subarray(4, end));
      this.#isHandshake = false;
      bytes = bytes.subarray(end);
    }
    this.#rest = bytes;
  }
}
