import type { MemoryAccount, MemoryConsumer } from "@vivarium/core/base";
import type { Id } from "@vivarium/core/protocol";
import { type Clock, type Connection, clientKeyOf } from "@vivarium/core/runtime";
import type { MemoryBudget } from "../memory/index.ts";
import type { ConnectionStats } from "../metrics/index.ts";
import type { Watcher } from "../tree/index.ts";
import type { ReceiveBuffer } from "./receive-buffer.ts";
import type { SendBuffer } from "./send-buffer.ts";
import { type OutputHolder, SMALL_OUTPUT_BYTES, type UnsentOutput } from "./unsent-output.ts";

/** The memory used by the objects of an idle connection and its socket. */
export const CONNECTION_BYTES = 4 << 10;
/** OpenSSL's state and record buffers, and the stream between it and the socket. */
export const TLS_BYTES = 44 << 10;
/** TLS encrypts output in parts, and holds up to two copies of one. */
const TLS_OUTPUT_BYTES = 128 << 10;
/** The memory used by the objects of one identity, excluding its text. */
const IDENTITY_BYTES = 128;
/**
 * Unread output or an incomplete request counts as stalled after this time. The time must be longer than a slow turn of
 * the server's event loop.
 */
const STALLED_MS = 1000;
/**
 * The same for an established connection. Under attack, a large reply can take several slow turns to leave, and a single
 * stalled reply can be most of the unprotected memory, so that its client would be shed at once.
 */
const ESTABLISHED_STALLED_MS = 10_000;
/** A new connection whose socket sends nothing for this long has stopped reading. On a congested link, it can pause for seconds. */
const NOT_READING_MS = 5000;
/** The memory needed for one request of the default maximum size, its reply, and output up to the high-water mark. */
const WORKING_BYTES = 4 << 20;
/** A connection counts as established once it has been open for this long. */
const ESTABLISHED_MS = 10_000;
const NOT_WAITING = -1;

/** The parts of a client connection that hold memory. */
interface ChargedConnection extends Watcher {
  readonly socket: Connection;
  readonly receiveBuffer: ReceiveBuffer;
  readonly sendBuffer: SendBuffer;
  readonly stats: ConnectionStats;
  readonly authInfo: readonly Id[];
  readonly identityBytes: number;
  readonly heldEventBytes: number;
  shed(): void;
}

export interface ConnectionMemoryHost {
  readonly memoryBudget: MemoryBudget;
  readonly unsentOutput: UnsentOutput;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** The memory used by this connection's watches, in bytes. */
  watchBytesOf(watcher: Watcher): number;
}

/**
 * Charges the memory that one client connection holds to the memory budget. The account stays open until the socket has
 * closed, because a closed connection keeps its unsent output until then.
 *
 * Each buffer tracks its size, and `update` recomputes the total. A missed call therefore delays a charge but cannot
 * leak memory from the budget.
 */
export class ConnectionMemory implements MemoryConsumer, OutputHolder {
  readonly kind = "clients";
  readonly owner: string;
  /** The memory held by an unfinished SASL exchange. */
  saslBytes = 0;
  readonly #connection: ChargedConnection;
  readonly #host: ConnectionMemoryHost;
  readonly #account: MemoryAccount;
  readonly #isTls: boolean;
  readonly #openedMs: number;
  #watchBytes = 0;
  #inputSinceMs = NOT_WAITING;
  #outputSinceMs = NOT_WAITING;
  /** The connection's count of requests when `#inputSinceMs` was set. */
  #received = 0;
  /** The send buffer's `queuedBytes` when `#outputSinceMs` was set. */
  #queuedBytes = 0;
  /** What was last reported to `UnsentOutput`. */
  #unsentBytes = 0;
  /** The bytes that the socket had sent at the last call of `hasStoppedReading`, and for how long that has not changed. */
  #sentBytes = -1;
  #notReadingMs = 0;

  constructor(connection: ChargedConnection, host: ConnectionMemoryHost) {
    const { remoteAddress, remotePort, isInProcess, security } = connection.socket;
    this.#connection = connection;
    this.#host = host;
    // The gateway's connections belong to different callers.
    this.owner = isInProcess === true ? `gateway connection ${remotePort}` : clientKeyOf(remoteAddress);
    this.#isTls = security !== undefined && isInProcess !== true;
    this.#openedMs = host.clock.monotonicMs();
    this.#account = host.memoryBudget.open(this);
  }

  get protectedBytes(): number {
    return this.isProgressing() ? WORKING_BYTES : 0;
  }

  /** Whether any watches are charged. */
  get hasWatches(): boolean {
    return this.#watchBytes > 0;
  }

  isProgressing(): boolean {
    const { receiveBuffer, socket } = this.#connection;
    const stalledIfBeforeMs =
      this.#host.clock.monotonicMs() - (this.isEstablished() ? ESTABLISHED_STALLED_MS : STALLED_MS);
    const isOld = (sinceMs: number) => sinceMs !== NOT_WAITING && sinceMs < stalledIfBeforeMs;
    if (isOld(this.#outputSinceMs) && socket.bufferedBytes > 0 && socket.isOutputInTransit !== true) return false;
    // Input that the server has throttled is not the client's fault.
    return !isOld(this.#inputSinceMs) || receiveBuffer.isDeferred || receiveBuffer.readControl.isThrottled;
  }

  isEstablished(): boolean {
    return this.#host.clock.monotonicMs() - this.#openedMs >= ESTABLISHED_MS;
  }

  inTransitBytes(): number {
    const { socket, sendBuffer } = this.#connection;
    if (socket.isOutputInTransit !== true) return 0;
    return this.#withTlsCopies(sendBuffer.socketBytes) + socket.bufferedBytes;
  }

  /** A new reply waits for the end of the turn, so its client has had no chance to read it. */
  newBytes(): number {
    const { socket, sendBuffer } = this.#connection;
    return sendBuffer.out.length > 0 && socket.bufferedBytes === 0
      ? Math.min(sendBuffer.out.bytes.length, WORKING_BYTES)
      : 0;
  }

  #withTlsCopies(socketBytes: number): number {
    return this.#isTls ? socketBytes + Math.min(socketBytes, TLS_OUTPUT_BYTES) : socketBytes;
  }

  hasStoppedReading(elapsedMs: number): boolean {
    const { socket, sendBuffer } = this.#connection;
    const sentBytes = socket.sentBytes ?? sendBuffer.queuedBytes - socket.bufferedBytes;
    const waitsForClient = socket.bufferedBytes > 0 && socket.isOutputInTransit !== true;
    this.#notReadingMs = waitsForClient && sentBytes === this.#sentBytes ? this.#notReadingMs + elapsedMs : 0;
    this.#sentBytes = sentBytes;
    return this.#notReadingMs >= (this.isEstablished() ? ESTABLISHED_STALLED_MS : NOT_READING_MS);
  }

  shedNow(reason: string): void {
    this.#account.shed(reason);
  }

  shed(): void {
    this.#reportUnsent(0);
    this.#connection.shed();
  }

  /**
   * Charges the connection's current memory use. If that exhausts the budget, this or another connection is shed
   * (disconnected).
   */
  update(): void {
    const { receiveBuffer, sendBuffer, authInfo, identityBytes, heldEventBytes, stats } = this.#connection;
    const inputBytes = receiveBuffer.frames.heldBytes;
    const { socketBytes } = sendBuffer;
    if (inputBytes === 0) this.#inputSinceMs = NOT_WAITING;
    else if (this.#inputSinceMs === NOT_WAITING || this.#received !== stats.received) {
      this.#inputSinceMs = this.#host.clock.monotonicMs();
      this.#received = stats.received;
    }
    if (socketBytes === 0) this.#outputSinceMs = NOT_WAITING;
    else if (this.#outputSinceMs === NOT_WAITING || sendBuffer.releasedBytes >= this.#queuedBytes) {
      this.#outputSinceMs = this.#host.clock.monotonicMs();
      this.#queuedBytes = sendBuffer.queuedBytes;
    }

    const tlsBytes = this.#isTls ? TLS_BYTES : 0;
    const authBytes = IDENTITY_BYTES * authInfo.length + 2 * identityBytes + this.saslBytes;
    const writerBytes = sendBuffer.out.bytes.length;
    const { replyBytes } = receiveBuffer.load;
    const outputBytes = replyBytes + writerBytes + this.#withTlsCopies(socketBytes);
    const isLarge = Math.max(replyBytes, writerBytes, socketBytes) > SMALL_OUTPUT_BYTES;
    this.#reportUnsent(isLarge && this.#account.isOpen ? outputBytes : 0);
    const bufferBytes = inputBytes + receiveBuffer.load.memoryBytes + heldEventBytes + outputBytes;
    const transportBytes = this.#connection.socket.heldBytes ?? 0;
    this.#account.set(CONNECTION_BYTES + transportBytes + tlsBytes + authBytes + bufferBytes + this.#watchBytes);
  }

  #reportUnsent(bytes: number): void {
    if (bytes === this.#unsentBytes) return;
    this.#unsentBytes = bytes;
    this.#host.unsentOutput.set(this, bytes);
  }

  /** Like `update`, but also recounts the connection's watches. */
  updateWatches(): void {
    this.#watchBytes = this.#host.watchBytesOf(this.#connection);
    this.update();
  }

  /** Releases the charge once the socket has closed. */
  close(): void {
    this.#reportUnsent(0);
    this.#account.close();
  }
}
