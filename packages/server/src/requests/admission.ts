import { invariant } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import type { ClientConnection } from "../connections/client-connection.ts";
import { PauseReason, type ReadControl } from "../connections/read-control.ts";
import type { PendingRequest } from "../connections/receive-buffer.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import type { RequestLimits } from "../service/server-limits.ts";

/** The memory overhead of a pending request, in addition to its body. */
const REQUEST_BYTES = 256;

/**
 * Limits outstanding requests by pausing connections (backpressure). Requests wait in the sockets and are not dropped
 * or reordered.
 *
 *   paused because                      resumed when
 *   too much of its output is unsent    its socket has drained
 *   too many requests are outstanding   capacity is free, or it has no pending request
 *
 * A paused connection is checked only when its reason may have cleared, so the cost of a turn does not depend on how
 * many are paused.
 *
 * @see RequestThrottler, ZooKeeperServer.shouldThrottle
 */
export class Admission {
  readonly #limits: RequestLimits;
  readonly #stats: ServerStats;
  /** Connections that wait for their sockets to drain. */
  readonly #waitingForDrain = new Set<ClientConnection>();
  /** Connections that wait for capacity, in FIFO order. */
  readonly #queue = new Set<ClientConnection>();
  /** Connections that can be resumed. */
  readonly #ready = new Set<ClientConnection>();
  /** Requests with an xid above 0 that are not yet answered. */
  outstanding = 0;
  /** Requests admitted and not yet answered, regardless of xid. */
  #inProcess = 0;
  /** Writes in flight whose connections have closed. */
  #orphans = 0;
  /** A request above this many bytes counts as large. */
  readonly #largeThresholdBytes: number;
  /** Bytes of large requests that are not yet answered. */
  #largeBytes = 0;

  constructor(limits: RequestLimits, stats: ServerStats) {
    this.#limits = limits;
    this.#stats = stats;
    const threshold = limits.largeRequestThresholdBytes;
    this.#largeThresholdBytes = threshold === -1 ? Number.MAX_SAFE_INTEGER : threshold;
  }

  /**
   * Counts an admitted request.
   * @throws ProtocolError if it would exceed `largeRequestMaxBytes`
   */
  admit(connection: ClientConnection, request: PendingRequest): void {
    if (request.size > this.#largeThresholdBytes) this.#admitLarge(request.size);
    this.#inProcess++;
    connection.receiveBuffer.load.memoryBytes += request.size + REQUEST_BYTES;
    if (request.xid > 0) {
      connection.receiveBuffer.outstanding++;
      this.outstanding++;
    }
  }

  #admitLarge(sizeBytes: number): void {
    const { largeRequestMaxBytes } = this.#limits;
    if (this.#largeBytes + sizeBytes > largeRequestMaxBytes) {
      this.#stats.largeRequestsRejected++;
      throw new ProtocolError(
        `refused a request of ${sizeBytes} bytes while ${this.#largeBytes} bytes of large requests are in flight: ` +
          `largeRequestMaxBytes is ${largeRequestMaxBytes}`,
      );
    }
    this.#largeBytes += sizeBytes;
  }

  /** Reverses `admit` when a request is answered or its connection has closed. */
  release(connection: ClientConnection, request: PendingRequest): void {
    if (request.size > this.#largeThresholdBytes) this.#largeBytes -= request.size;
    this.#inProcess--;
    connection.receiveBuffer.load.memoryBytes -= request.size + REQUEST_BYTES;
    invariant(this.#inProcess >= 0, "a request is answered once");
    if (request.xid > 0) {
      connection.receiveBuffer.outstanding--;
      this.outstanding--;
    }
    if (this.#queue.size > 0) this.#reconsider(connection);
  }

  /**
   * Keeps counting a released write that is still in flight, so that a client cannot bypass the limit by disconnecting.
   */
  orphaned(): void {
    this.#orphans++;
  }

  /** Called when a write whose connection has closed is applied or abandoned. See {@link orphaned}. */
  orphanEnded(): void {
    this.#orphans--;
  }

  #reconsider(connection: ClientConnection): void {
    if (connection.receiveBuffer.pending.length === 0 && this.#queue.delete(connection)) this.#ready.add(connection);
  }

  /** Pauses the connection if it has to wait, and returns whether it does. */
  holdsBack(connection: ClientConnection): boolean {
    if (connection.sendBuffer.needsBackpressure()) this.#waitingForDrain.add(connection);
    else if (this.#isFullFor(connection)) this.#queue.add(connection);
    else return false;
    this.#pause(connection.receiveBuffer.readControl);
    return true;
  }

  #pause(readControl: ReadControl): void {
    if (readControl.isPausedBy(PauseReason.limits)) return;
    this.#stats.throttleWaits++;
    readControl.pause(PauseReason.limits);
  }

  /**
   * Whether the limits on outstanding requests require this connection to wait. A connection with nothing pending may
   * always send one request, unless `requestThrottleMaxRequests` is reached.
   */
  #isFullFor(connection: ClientConnection): boolean {
    const { globalOutstandingLimit, requestThrottleMaxRequests } = this.#limits;
    if (requestThrottleMaxRequests > 0 && this.#inProcess >= requestThrottleMaxRequests) return true;
    if (globalOutstandingLimit <= 0) return false;
    // Uses `#inProcess` rather than `outstanding`, because a client could evade the latter by its choice of xids.
    return this.#inProcess + this.#orphans > globalOutstandingLimit && connection.receiveBuffer.pending.length > 0;
  }

  /** Whether the connection is held back because its client does not read its replies. */
  waitsForClient(connection: ClientConnection): boolean {
    return this.#waitingForDrain.has(connection);
  }

  /** Called when the connection's socket has drained. */
  sent(connection: ClientConnection): void {
    if (this.#waitingForDrain.delete(connection)) this.#ready.add(connection);
  }

  /** The next connection that can be read again, if there is one. */
  next(): ClientConnection | undefined {
    // Fast path: usually no connection is waiting.
    if (this.#ready.size === 0 && this.#queue.size === 0) return undefined;
    return this.#nextOf(this.#ready) ?? this.#nextOf(this.#queue);
  }

  #nextOf(waiting: Set<ClientConnection>): ClientConnection | undefined {
    for (const connection of waiting) {
      if (waiting === this.#queue && this.#isFullFor(connection)) return undefined;
      waiting.delete(connection);
      if (this.holdsBack(connection)) continue;
      connection.receiveBuffer.readControl.clear(PauseReason.limits);
      return connection;
    }
    return undefined;
  }

  /** Removes a closed connection from all queues. */
  forget(connection: ClientConnection): void {
    this.#waitingForDrain.delete(connection);
    this.#queue.delete(connection);
    this.#ready.delete(connection);
  }
}
