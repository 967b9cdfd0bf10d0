import { invariant } from "../../base/index.ts";
import type { Connection, Security } from "../network.ts";
import type { BatchChannel } from "./batch-channel.ts";
import { type Addresses, CONFIRM_BYTES, OUTPUT_WINDOW_BYTES, type ToIoThread, type ToMainThread } from "./messages.ts";

const noop = (): void => {};
const NO_BYTES = new Uint8Array(0);

export interface ProxyConnectionOptions {
  readonly id: number;
  readonly addresses: Addresses;
  readonly zeroCopyReads: boolean;
  readonly channel: BatchChannel<ToIoThread, ToMainThread>;
  /** Called just before `onClose`. */
  onGone(): void;
}

/**
 * The main thread's side of a connection whose socket is in an I/O thread. `SocketRelay` is the other side.
 *
 * Output is copied at once. Up to `OUTPUT_WINDOW_BYTES` of unconfirmed output count as sent, like the bytes in the
 * kernel's send buffer. Beyond that, all of it counts as buffered until the I/O thread has caught up.
 *
 * Input is confirmed when it is passed to `onData`. A paused connection holds its input and confirms nothing, so the
 * I/O thread stops reading when the input window is full.
 */
export class ProxyConnection implements Connection {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  declare security?: Security;
  /** The I/O thread reports it only while its socket is blocked. */
  sentBytes: number | undefined = 0;
  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = () => this.end();
  onClose: (error: Error | null) => void = noop;
  onHandshakeState: Connection["onHandshakeState"];

  readonly #id: number;
  readonly #channel: ProxyConnectionOptions["channel"];
  readonly #zeroCopyReads: boolean;
  readonly #onGone: () => void;
  #state: "open" | "ended" | "destroyed" | "closed" = "open";
  #destroyReason: Error | null = null;
  #isStarted = false;
  #isPaused = false;
  #unconfirmedOutputBytes = 0;
  #needsDrain = false;
  #isBlocked = false;
  #unconfirmedInputBytes = 0;
  /** Input that waits for `resume`, in one buffer, because many tiny chunks would take far more memory. */
  #heldInput = NO_BYTES;
  #heldLength = 0;
  /** Whether the peer's end of stream waits behind the held input. */
  #isEndHeld = false;
  /** Whether the socket has closed cleanly, and `onClose` waits behind the held end of stream. */
  #isCloseHeld = false;

  constructor({ id, addresses, zeroCopyReads, channel, onGone }: ProxyConnectionOptions) {
    this.remoteAddress = addresses.remoteAddress;
    this.remotePort = addresses.remotePort;
    this.localAddress = addresses.localAddress;
    this.localPort = addresses.localPort;
    this.#id = id;
    this.#channel = channel;
    this.#zeroCopyReads = zeroCopyReads;
    this.#onGone = onGone;
  }

  get isClosed(): boolean {
    return !this.#isReceiving;
  }

  get bufferedBytes(): number {
    return this.#needsDrain ? this.#unconfirmedOutputBytes : 0;
  }

  get heldBytes(): number {
    return this.#heldInput.length + this.bufferedBytes;
  }

  get isOutputInTransit(): boolean {
    return this.#needsDrain && !this.#isBlocked;
  }

  write(bytes: Uint8Array): boolean {
    if (this.#state !== "open") return false;
    this.#channel.sendData(this.#id, bytes);
    this.#unconfirmedOutputBytes += bytes.length;
    if (this.#unconfirmedOutputBytes > OUTPUT_WINDOW_BYTES) this.#needsDrain = true;
    return !this.#needsDrain;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    // As with a socket, the callbacks do not run inside `resume`.
    if (this.#heldLength > 0 || this.#isEndHeld) setImmediate(() => this.#releaseHeld());
  }

  startHandshake(name: string, slot?: Promise<void>): void {
    invariant(!this.#isStarted, "a handshake in an I/O thread must start in onConnection");
    this.#start(name, slot !== undefined);
    void slot?.then(() => {
      if (this.#isReceiving) this.#channel.sendMessage({ type: "slot", id: this.#id });
    });
  }

  end(): void {
    if (this.#state !== "open") return;
    this.#state = "ended";
    this.#channel.sendMessage({ type: "end", id: this.#id });
  }

  destroy(reason?: Error): void {
    if (!this.#isReceiving) return;
    this.#state = "destroyed";
    this.#destroyReason = reason ?? null;
    this.#discardHeld();
    if (this.#isCloseHeld) setImmediate(() => this.close(null));
    else this.#channel.sendMessage({ type: "destroy", id: this.#id });
  }

  /** Lets the I/O thread read the socket, unless `onConnection` has started a handshake. */
  startUnlessStarted(): void {
    if (!this.#isStarted) this.#start(null);
  }

  receiveReady(security: Security | undefined): void {
    if (!this.#isReceiving) return;
    if (security !== undefined) this.security = security;
    this.onConnect();
  }

  receiveData(bytes: Uint8Array): void {
    if (!this.#isReceiving) return;
    if (this.#isPaused || this.#heldLength > 0) this.#hold(bytes);
    else this.#deliver(this.#zeroCopyReads ? bytes : bytes.slice());
  }

  receiveBlocked(sentBytes: number | undefined): void {
    this.#isBlocked = true;
    this.sentBytes = sentBytes;
  }

  receiveConfirmation(sizeBytes: number): void {
    this.#isBlocked = false;
    this.#unconfirmedOutputBytes -= sizeBytes;
    // The I/O thread does not confirm a remainder below CONFIRM_BYTES.
    if (!this.#needsDrain || this.#unconfirmedOutputBytes >= CONFIRM_BYTES) return;
    this.#needsDrain = false;
    if (this.#state === "open") this.onDrain();
  }

  receiveEnd(): void {
    if (!this.#isReceiving) return;
    if (this.#isPaused || this.#heldLength > 0) this.#isEndHeld = true;
    else this.onEnd();
  }

  receiveClose(error: Error | null): void {
    if (error === null && this.#isEndHeld) this.#isCloseHeld = true;
    else this.close(error);
  }

  /** Discards held input and calls `onClose`. The socket is already closed. */
  close(error: Error | null): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#needsDrain = false;
    this.#discardHeld();
    this.#onGone();
    this.onClose(this.#destroyReason ?? error);
  }

  get #isReceiving(): boolean {
    return this.#state === "open" || this.#state === "ended";
  }

  #start(handshake: string | null, awaitsSlot = false): void {
    this.#isStarted = true;
    if (this.#isReceiving) this.#channel.sendMessage({ type: "start", id: this.#id, handshake, awaitsSlot });
  }

  #deliver(bytes: Uint8Array): void {
    this.#unconfirmedInputBytes += bytes.length;
    if (this.#unconfirmedInputBytes >= CONFIRM_BYTES) {
      this.#channel.sendConfirmation(this.#id, this.#unconfirmedInputBytes);
      this.#unconfirmedInputBytes = 0;
    }
    this.onData(bytes);
  }

  #hold(bytes: Uint8Array): void {
    const length = this.#heldLength + bytes.length;
    if (length > this.#heldInput.length) {
      const grown = new Uint8Array(Math.max(length, 2 * this.#heldLength));
      grown.set(this.#heldInput);
      this.#heldInput = grown;
    }
    this.#heldInput.set(bytes, this.#heldLength);
    this.#heldLength = length;
  }

  /** Delivers what arrived during a pause. Each callback may pause or destroy the connection. */
  #releaseHeld(): void {
    if (!this.#isPaused && this.#heldLength > 0) {
      const bytes = this.#heldInput.subarray(0, this.#heldLength);
      this.#heldInput = NO_BYTES;
      this.#heldLength = 0;
      this.#deliver(bytes);
    }
    if (this.#isPaused || !this.#isEndHeld) return;
    this.#isEndHeld = false;
    this.onEnd();
    if (this.#isCloseHeld) this.close(null);
  }

  #discardHeld(): void {
    this.#heldInput = NO_BYTES;
    this.#heldLength = 0;
    this.#isEndHeld = false;
  }
}
