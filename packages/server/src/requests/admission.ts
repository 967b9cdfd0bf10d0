import { invariant } from "@vivarium/core/base";
import { type BorrowedReader, ProtocolError } from "@vivarium/core/jute";
import { ExtendedOp, OpCode } from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import {
  type ClientConnection,
  PauseReason,
  type PendingRequest,
  releaseFrame,
  SMALL_OUTPUT_BYTES,
  type UnsentOutput,
} from "../connections/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import { type DataTree, PARSED_BYTE_WEIGHT, readWeight } from "../tree/index.ts";
import { AuthThrottle } from "./auth-throttle.ts";
import { Backlog } from "./backlog.ts";
import { inFlightBytes, type WriteLimits } from "./heavy-writes.ts";
import type { Route } from "./routes.ts";
import type { WriteGate } from "./write-path.ts";

/** The memory overhead of a pending request, in addition to its body. */
const REQUEST_BYTES = 256;
/** The share of the session timeout for which a read may wait for memory. Apache's client is idle for a third, and gives up after two. */
const MEMORY_WAIT_SHARE = 1 / 3;
const MEMORY_CHECK_INTERVAL_MS = 250;
/** What a child adds to a list, besides its name. */
const NAME_LENGTH_BYTES = 4;

export interface RequestLimits extends WriteLimits {
  /** Above this many unanswered requests in total, connections with pending requests are paused. 0 means no limit. */
  globalOutstandingLimit: number;
  /** The rate at which auth and SASL packets are processed. 0: no limit. */
  authBytesPerSecond: number;
  /** The maximum request size. */
  maxBufferBytes: number;
  /** Requests above this many bytes count as large; -1 disables the check. */
  largeRequestThresholdBytes: number;
  /** The maximum total bytes of large requests in flight. A request that would exceed it closes its connection. */
  largeRequestMaxBytes: number;
  /** The maximum number of requests in progress; 0 or less means no limit. */
  requestThrottleMaxRequests: number;
  /** A request that had to wait longer than this is answered THROTTLEDOP; 0: never. */
  throttledOpWaitTimeMs: number;
  /** Whether a request that waited longer than its session's timeout is dropped, with its connection. */
  dropStaleRequests: boolean;
}

export interface AdmissionHost {
  readonly tree: DataTree;
  readonly clock: Clock;
  readonly limits: RequestLimits;
  readonly stats: ServerStats;
  readonly writeGate: WriteGate;
  readonly unsentOutput: UnsentOutput;
  /** Processes the connection's requests in a later turn. */
  postpone(connection: ClientConnection): void;
}

/**
 * Counts the requests in flight, and pauses a connection whose next request must wait (backpressure). Requests wait in
 * the sockets and are not dropped or reordered.
 *
 *   paused because                              unpaused when
 *   too much of its output is unsent            its socket has drained
 *   too many requests are in flight             capacity is free, or it has no pending request
 *   its reply is large and memory is short      other clients have read theirs, or the wait has lasted too long
 *   too many heavy bytes are in flight          capacity is reserved for its write, in FIFO order
 *   it has queued too much work (`Backlog`)     it has no pending request
 *   it authenticates too often                  `AuthThrottle` allows its packet
 *   it writes or syncs during a drain           the next term starts, or the leadership transfer is given up
 *   it writes or syncs at a closed `WriteGate`  the gate opens, or the next term starts
 *
 * A limit on the number of writes is not enough: a thousand one-megabyte writes exceed what a leader buffers for a
 * follower, and the leader would lose its quorum.
 *
 * A connection waits for one reason at a time. It is checked only when that reason may have cleared, so the cost of a
 * turn does not depend on how many are paused.
 *
 * @see RequestThrottler, ZooKeeperServer.shouldThrottle
 */
export class Admission {
  readonly #host: AdmissionHost;
  readonly backlog: Backlog;
  readonly #authThrottle: AuthThrottle;
  /** Connections that wait for their sockets to drain. */
  readonly #waitingForSocket = new Set<ClientConnection>();
  /** Connections whose next read waits for other sockets to drain, in FIFO order. */
  readonly #waitingForMemory = new Set<ClientConnection>();
  /** Connections that wait for fewer requests to be in flight, in FIFO order. */
  readonly #queue = new Set<ClientConnection>();
  /** Connections that `next` can unpause. */
  readonly #ready = new Set<ClientConnection>();
  /** Connections that wait with a heavy write, and its size. They move to `#reserved` when capacity is free. */
  readonly #heavyQueue = new Map<ClientConnection, number>();
  readonly #reserved = new Map<ClientConnection, number>();
  /** Connections that wait because of `stopWrites`; null while writes are taken. */
  #stoppedWriters: Set<ClientConnection> | null = null;
  /** Bytes of the heavy writes that are in flight or reserved. */
  #heavyBytes = 0;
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
  #isMemoryCheckDue = false;

  constructor(host: AdmissionHost) {
    const { tree, clock, limits, stats } = host;
    this.#host = host;
    this.backlog = new Backlog(tree, limits);
    this.#authThrottle = new AuthThrottle({
      bytesPerSecond: limits.authBytesPerSecond,
      clock,
      wake: (connection) => this.wake(connection),
      onDelayed: () => stats.authDelayed++,
    });
    const threshold = limits.largeRequestThresholdBytes;
    this.#largeThresholdBytes = threshold === -1 ? Number.MAX_SAFE_INTEGER : threshold;
  }

  /** Whether every admitted request has been answered. */
  get isIdle(): boolean {
    return this.#inProcess === 0;
  }

  /** Makes writes and syncs wait in their connections, until `unpauseWrites`. */
  stopWrites(): void {
    this.#stoppedWriters ??= new Set();
  }

  unpauseWrites(): void {
    const stopped = this.#stoppedWriters ?? [];
    this.#stoppedWriters = null;
    for (const connection of stopped) this.wake(connection);
  }

  /**
   * Checks a request that cannot be answered at once. If it must wait, pauses the connection and returns true. The
   * connection is processed again when the request may proceed.
   */
  delays(connection: ClientConnection, request: PendingRequest, route: Route, body: BorrowedReader): boolean {
    if (this.#hasCapacity(connection, request, route, body)) return false;
    connection.receiveBuffer.readControl.pause(PauseReason.admission);
    return true;
  }

  /** Like `delays`, for any read: makes it wait if memory is short and its reply would be large. */
  delaysForMemory(connection: ClientConnection, request: PendingRequest, body: BorrowedReader): boolean {
    const { receiveBuffer } = connection;
    const { isShort } = this.#host.unsentOutput;
    // After a leader change, the reads of all resumed connections are answered at once.
    const isQueued = connection.awaitsResumption || receiveBuffer.syncs > 0;
    const replyBytes = isShort || isQueued ? this.#largeReplyBytes(connection, request.type, body) : 0;
    if (isShort && replyBytes > 0 && this.#waitForMemory(connection, replyBytes)) return true;
    request.replyBytes = isQueued ? replyBytes : 0;
    return false;
  }

  /** Estimates the size of a reply. Returns 0 if it is small. */
  #largeReplyBytes(caller: ClientConnection, type: number, reader: BorrowedReader): number {
    const { tree, limits } = this.#host;
    // The replay of watch events is a part of a resumption, and is usually empty.
    if (type === ExtendedOp.getEvents) return 0;
    const weight = readWeight(tree, { type, caller, reader, growthBytes: 0, childWeight: NAME_LENGTH_BYTES });
    const bytes = weight - reader.remaining * PARSED_BYTE_WEIGHT;
    return bytes > SMALL_OUTPUT_BYTES ? Math.min(bytes, limits.maxBufferBytes) : 0;
  }

  /** Pauses the connection and returns true, unless its read may go ahead. */
  #waitForMemory(connection: ClientConnection, replyBytes: number): boolean {
    const { receiveBuffer, session, socket, memory } = connection;
    const { clock, stats, unsentOutput } = this.#host;
    // A session of the gateway serves many callers, and the gateway limits their responses itself.
    if (socket.isInProcess === true) return false;
    if (unsentOutput.hasSmallShare(memory.owner, replyBytes)) return false;
    const nowMs = clock.monotonicMs();
    receiveBuffer.memoryWaitEndMs ||= Math.ceil(nowMs + MEMORY_WAIT_SHARE * (session?.timeoutMs ?? 0));
    if (nowMs >= receiveBuffer.memoryWaitEndMs) return false;
    stats.throttleWaits++;
    receiveBuffer.readControl.pause(PauseReason.admission);
    if (connection.sendBuffer.needsBackpressure(true)) this.#waitingForSocket.add(connection);
    else this.#waitingForMemory.add(connection);
    this.#checkMemoryLater();
    return true;
  }

  #checkMemoryLater(): void {
    if (this.#isMemoryCheckDue) return;
    this.#isMemoryCheckDue = true;
    this.#host.clock.setTimer(MEMORY_CHECK_INTERVAL_MS, () => this.#checkMemory(), { background: true });
  }

  /** No drain event reports that a wait has lasted too long, or that a closed connection has freed memory. */
  #checkMemory(): void {
    const { unsentOutput, clock, limits } = this.#host;
    this.#isMemoryCheckDue = false;
    if (this.#waitingForMemory.size === 0) return;
    unsentOutput.shedStalled(MEMORY_CHECK_INTERVAL_MS);
    const nowMs = clock.monotonicMs();
    for (const connection of this.#waitingForMemory) {
      const { receiveBuffer, memory } = connection;
      const mayWait = unsentOutput.isShort && nowMs < receiveBuffer.memoryWaitEndMs;
      if (mayWait && !unsentOutput.hasSmallShare(memory.owner, limits.maxBufferBytes)) continue;
      this.#waitingForMemory.delete(connection);
      this.wake(connection);
    }
    this.#checkMemoryLater();
  }

  #hasCapacity(connection: ClientConnection, request: PendingRequest, route: Route, body: BorrowedReader): boolean {
    const { load, writesAwaitingSync } = connection.receiveBuffer;
    if (route === "write" || request.type === OpCode.sync) {
      if (this.#stoppedWriters !== null) {
        this.#stoppedWriters.add(connection);
        return false;
      }
      if (!this.#host.writeGate.isOpen()) return this.#waitForGate(connection);
      load.isBlocked = !this.backlog.admitsWrite(connection, request);
      return !load.isBlocked && this.#hasBytesFor(connection, request, body);
    }
    // Auth packets wait for writes that await a sync, because those writes must run with the identities that
    // the client had when it sent them.
    load.isBlocked = route === "read" ? !this.backlog.admitsRead(connection, request, body) : writesAwaitingSync > 0;
    if (load.isBlocked) return false;
    return (route !== "auth" && route !== "sasl") || this.#authThrottle.admits(connection, request.size);
  }

  #waitForGate(connection: ClientConnection): false {
    this.#host.writeGate.whenOpen(() => this.wake(connection));
    return false;
  }

  #hasBytesFor(connection: ClientConnection, request: PendingRequest, body: BorrowedReader): boolean {
    const { limits } = this.#host;
    const bytes = inFlightBytes(this.#host, connection, request, body);
    if (bytes <= limits.lightWriteBytes) return true;
    request.heavyBytes = bytes;
    if (this.#heavyBytes < limits.heavyWriteWindowBytes || this.hasReservation(connection)) return true;
    this.#heavyQueue.set(connection, bytes);
    return false;
  }

  /**
   * Counts an admitted request.
   * @throws ProtocolError if it would exceed `largeRequestMaxBytes`
   */
  admit(connection: ClientConnection, request: PendingRequest): void {
    if (request.size > this.#largeThresholdBytes) this.#admitLarge(request.size);
    const { receiveBuffer } = connection;
    // Pipelined reads share one wait for memory. Otherwise they could keep the session of a dead client alive for long.
    if (receiveBuffer.memoryWaitEndMs !== 0 && receiveBuffer.frames.pending === 0) receiveBuffer.memoryWaitEndMs = 0;
    this.#inProcess++;
    this.#heavyBytes += request.heavyBytes;
    if (this.#reserved.size > 0) this.#endReservation(connection);
    receiveBuffer.load.memoryBytes += request.size + REQUEST_BYTES;
    receiveBuffer.load.replyBytes += request.replyBytes;
    if (request.xid > 0) {
      receiveBuffer.outstanding++;
      this.outstanding++;
    }
  }

  #admitLarge(sizeBytes: number): void {
    const { largeRequestMaxBytes } = this.#host.limits;
    if (this.#largeBytes + sizeBytes > largeRequestMaxBytes) {
      this.#host.stats.largeRequestsRejected++;
      throw new ProtocolError(
        `refused a request of ${sizeBytes} bytes while ${this.#largeBytes} bytes of large requests are in flight: ` +
          `largeRequestMaxBytes is ${largeRequestMaxBytes}`,
      );
    }
    this.#largeBytes += sizeBytes;
  }

  /** Reverses `admit` when a request has been answered. */
  release(connection: ClientConnection, request: PendingRequest): void {
    this.#uncount(connection, request);
    releaseFrame(request);
    if (request.heavyBytes > 0) this.#freeHeavy(request.heavyBytes);
    const { pending, load } = connection.receiveBuffer;
    if (pending.length > 0) return;
    if (load.clear()) this.wake(connection);
    else if (this.#queue.size > 0 && this.#queue.delete(connection)) this.#ready.add(connection);
  }

  /**
   * Reverses `admit` for a request that is dropped. A submitted write counts until `orphanEnded`, so that a
   * client cannot bypass the limits by disconnecting.
   */
  abandon(connection: ClientConnection, request: PendingRequest): void {
    this.#uncount(connection, request);
    if (request.state === "submitted") this.#orphans++;
    else if (request.heavyBytes > 0) this.#freeHeavy(request.heavyBytes);
  }

  /** Called when a write whose connection has closed is applied, or will never be. */
  orphanEnded(request: PendingRequest): void {
    this.#orphans--;
    if (request.heavyBytes > 0) this.#freeHeavy(request.heavyBytes);
  }

  #uncount(connection: ClientConnection, request: PendingRequest): void {
    if (request.size > this.#largeThresholdBytes) this.#largeBytes -= request.size;
    this.#inProcess--;
    connection.receiveBuffer.load.memoryBytes -= request.size + REQUEST_BYTES;
    connection.receiveBuffer.load.replyBytes -= request.replyBytes;
    invariant(this.#inProcess >= 0, "a request is answered once");
    if (request.xid > 0) {
      connection.receiveBuffer.outstanding--;
      this.outstanding--;
    }
  }

  /** Frees capacity, and reserves it for the queued heavy writes until it is used up. */
  #freeHeavy(freedBytes: number): void {
    this.#heavyBytes -= freedBytes;
    for (const [connection, bytes] of this.#heavyQueue) {
      if (this.#heavyBytes >= this.#host.limits.heavyWriteWindowBytes) return;
      this.#heavyQueue.delete(connection);
      this.#reserved.set(connection, bytes);
      this.#heavyBytes += bytes;
      this.wake(connection);
    }
  }

  /** Whether the connection has waited with a heavy write, which may now proceed. */
  hasReservation(connection: ClientConnection): boolean {
    return this.#reserved.has(connection);
  }

  #endReservation(connection: ClientConnection): void {
    const bytes = this.#reserved.get(connection);
    this.#reserved.delete(connection);
    if (bytes !== undefined) this.#freeHeavy(bytes);
  }

  /** Lets a connection that is paused for admission try its next request again, in a later turn. */
  wake(connection: ClientConnection): void {
    connection.receiveBuffer.readControl.clear(PauseReason.admission);
    this.#host.postpone(connection);
    connection.receiveBuffer.readControl.unpauseIfClear();
  }

  /** Checks a connection between two requests. If it must wait, pauses it and returns true. See `next`. */
  pauseIfNeeded(connection: ClientConnection): boolean {
    if (connection.sendBuffer.needsBackpressure(this.#host.unsentOutput.isShort))
      this.#waitingForSocket.add(connection);
    else if (this.#isFullFor(connection)) this.#queue.add(connection);
    else return false;
    const { readControl } = connection.receiveBuffer;
    if (!readControl.isPausedBy(PauseReason.admission)) this.#host.stats.throttleWaits++;
    readControl.pause(PauseReason.admission);
    return true;
  }

  /**
   * Whether the limits on outstanding requests require this connection to wait. A connection with nothing pending may
   * always send one request, unless `requestThrottleMaxRequests` is reached.
   */
  #isFullFor(connection: ClientConnection): boolean {
    const { globalOutstandingLimit, requestThrottleMaxRequests } = this.#host.limits;
    if (requestThrottleMaxRequests > 0 && this.#inProcess >= requestThrottleMaxRequests) return true;
    if (globalOutstandingLimit <= 0) return false;
    // Uses `#inProcess` rather than `outstanding`, because a client could evade the latter by its choice of xids.
    return this.#inProcess + this.#orphans > globalOutstandingLimit && connection.receiveBuffer.pending.length > 0;
  }

  /** Whether the connection is paused because its client does not read its replies. */
  waitsForClient(connection: ClientConnection): boolean {
    return this.#waitingForSocket.has(connection);
  }

  /** Called when the connection's socket has drained. */
  sent(connection: ClientConnection): void {
    if (this.#waitingForSocket.delete(connection)) this.#ready.add(connection);
  }

  /** The next connection that can be read again, if there is one. */
  next(): ClientConnection | undefined {
    // Fast path: usually no connection is waiting.
    if (this.#ready.size === 0 && this.#queue.size === 0 && this.#waitingForMemory.size === 0) return undefined;
    return this.#nextOf(this.#waitingForMemory) ?? this.#nextOf(this.#ready) ?? this.#nextOf(this.#queue);
  }

  #nextOf(waiting: Set<ClientConnection>): ClientConnection | undefined {
    for (const connection of waiting) {
      if (waiting === this.#queue && this.#isFullFor(connection)) return undefined;
      if (waiting === this.#waitingForMemory && this.#host.unsentOutput.isShort) return undefined;
      waiting.delete(connection);
      if (this.pauseIfNeeded(connection)) continue;
      connection.receiveBuffer.readControl.clear(PauseReason.admission);
      return connection;
    }
    return undefined;
  }

  /** Removes a closed or held connection from all queues. */
  forget(connection: ClientConnection): void {
    this.#stoppedWriters?.delete(connection);
    this.#waitingForSocket.delete(connection);
    this.#waitingForMemory.delete(connection);
    this.#queue.delete(connection);
    this.#ready.delete(connection);
    connection.receiveBuffer.load.clear();
    this.#heavyQueue.delete(connection);
    this.#endReservation(connection);
    this.#authThrottle.forget(connection);
  }
}
