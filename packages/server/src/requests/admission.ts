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
  type WaitReason,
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
  readonly rates: { readonly isInUse: boolean };
  readonly unsentOutput: UnsentOutput;
  /** Processes the connection's requests in a later turn. */
  postpone(connection: ClientConnection): void;
}

const newQueue = () => new Set<ClientConnection>();

/**
 * Counts the requests in flight, and pauses a connection whose next request must wait (backpressure). Requests wait in
 * the sockets and are not dropped or reordered.
 *
 *   reason    paused because                              unpaused when
 *   socket    too much of its output is unsent            its socket has drained
 *   capacity  too many requests are in flight             capacity is free, or it has no pending request
 *   ready     one of those two waits has ended            `next` returns it
 *   memory    its reply is large and memory is short      other clients have read theirs, or the wait has lasted too long
 *   heavy     too many heavy bytes are in flight          capacity is reserved for its write
 *   backlog   it has queued too much work (`Backlog`)     it has no pending request
 *   auth      it authenticates too often                  `AuthThrottle` allows its packet
 *   drain     it writes or syncs after `stopWrites`       the next term starts, or the leadership transfer is given up
 *   gate      it writes or syncs at a closed `WriteGate`  the gate opens, or the next term starts
 *
 * A limit on the number of writes is not enough: a thousand one-megabyte writes exceed what a leader buffers for a
 * follower, and the leader would lose its quorum.
 *
 * A connection waits for one reason at a time, its `waitsFor`. It is checked only when that reason may have cleared, so
 * the cost of a turn does not depend on how many are paused.
 *
 * @see RequestThrottler, ZooKeeperServer.shouldThrottle
 */
export class Admission {
  readonly #host: AdmissionHost;
  readonly backlog: Backlog;
  readonly #authThrottle: AuthThrottle;
  /** The waiting connections in FIFO order, for the reasons that no event of the connection itself ends. */
  readonly #queues = {
    capacity: newQueue(),
    ready: newQueue(),
    memory: newQueue(),
    heavy: newQueue(),
    drain: newQueue(),
  };
  #areWritesStopped = false;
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
    this.#areWritesStopped = true;
  }

  unpauseWrites(): void {
    this.#areWritesStopped = false;
    for (const connection of this.#queues.drain) this.wake(connection);
  }

  /**
   * Checks a request that cannot be answered at once. If it must wait, pauses the connection and returns true. The
   * connection is processed again when the request may proceed.
   */
  delays(connection: ClientConnection, request: PendingRequest, route: Route, body: BorrowedReader): boolean {
    const reason = this.#reasonToWait(connection, request, route, body);
    if (reason === null) return false;
    this.#pause(connection, reason);
    if (reason === "gate") this.#wakeAtOpenGate(connection);
    return true;
  }

  /** In `delays`, this closure would cost each request an allocation. */
  #wakeAtOpenGate(connection: ClientConnection): void {
    this.#host.writeGate.whenOpen(() => this.wake(connection));
  }

  #pause(connection: ClientConnection, reason: WaitReason): void {
    this.#setWait(connection, reason);
    connection.receiveBuffer.readControl.pause(PauseReason.admission);
  }

  /** Changes the reason for which a connection waits. No other code changes it or the queues. */
  #setWait(connection: ClientConnection, reason: WaitReason | null): void {
    const queues: Partial<Record<WaitReason, Set<ClientConnection>>> = this.#queues;
    const { receiveBuffer } = connection;
    if (receiveBuffer.waitsFor !== null) queues[receiveBuffer.waitsFor]?.delete(connection);
    if (reason !== null) queues[reason]?.add(connection);
    receiveBuffer.waitsFor = reason;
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
    this.#pause(connection, connection.sendBuffer.needsBackpressure(true) ? "socket" : "memory");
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
    if (this.#queues.memory.size === 0) return;
    unsentOutput.shedStalled(MEMORY_CHECK_INTERVAL_MS);
    const nowMs = clock.monotonicMs();
    for (const connection of this.#queues.memory) {
      const { receiveBuffer, memory } = connection;
      const mayWait = unsentOutput.isShort && nowMs < receiveBuffer.memoryWaitEndMs;
      if (!mayWait || unsentOutput.hasSmallShare(memory.owner, limits.maxBufferBytes)) this.wake(connection);
    }
    this.#checkMemoryLater();
  }

  #reasonToWait(
    connection: ClientConnection,
    request: PendingRequest,
    route: Route,
    body: BorrowedReader,
  ): WaitReason | null {
    if (route === "write" || request.type === OpCode.sync) {
      if (this.#areWritesStopped) return "drain";
      if (!this.#host.writeGate.isOpen()) return "gate";
      if (!this.backlog.admitsWrite(connection, request)) return "backlog";
      return this.#hasBytesFor(connection, request, body) ? null : "heavy";
    }
    if (route === "read") return this.backlog.admitsRead(connection, request, body) ? null : "backlog";
    // Auth packets wait for writes that await a sync, because those writes must run with the identities that
    // the client had when it sent them.
    const { writesAwaitingSync, pending } = connection.receiveBuffer;
    if (writesAwaitingSync > 0) return "backlog";
    if (route !== "auth" && route !== "sasl") return null;
    // Rate limits charge a read to the identities at its arrival. A queued read must not run with others.
    if (pending.length > 0 && this.#host.rates.isInUse) return "backlog";
    return this.#authThrottle.admits(connection, request.size) ? null : "auth";
  }

  #hasBytesFor(connection: ClientConnection, request: PendingRequest, body: BorrowedReader): boolean {
    const { limits } = this.#host;
    const { receiveBuffer } = connection;
    const bytes = inFlightBytes(this.#host, connection, request, body);
    if (bytes <= limits.lightWriteBytes) return true;
    request.heavyBytes = bytes;
    if (this.#heavyBytes < limits.heavyWriteWindowBytes || receiveBuffer.reservedBytes > 0) return true;
    receiveBuffer.wantedBytes = bytes;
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
    this.#endReservation(connection);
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
    const { pending, load, waitsFor } = connection.receiveBuffer;
    if (pending.length > 0) return;
    load.clear();
    if (waitsFor === "backlog") this.wake(connection);
    else if (waitsFor === "capacity") this.#setWait(connection, "ready");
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
    for (const connection of this.#queues.heavy) {
      if (this.#heavyBytes >= this.#host.limits.heavyWriteWindowBytes) return;
      const { receiveBuffer } = connection;
      receiveBuffer.reservedBytes = receiveBuffer.wantedBytes;
      this.#heavyBytes += receiveBuffer.reservedBytes;
      this.wake(connection);
    }
  }

  #endReservation({ receiveBuffer }: ClientConnection): void {
    const { reservedBytes } = receiveBuffer;
    receiveBuffer.reservedBytes = 0;
    if (reservedBytes > 0) this.#freeHeavy(reservedBytes);
  }

  /** Lets a connection that is paused for admission try its next request again, in a later turn. */
  wake(connection: ClientConnection): void {
    this.#setWait(connection, null);
    connection.receiveBuffer.readControl.clear(PauseReason.admission);
    this.#host.postpone(connection);
    connection.receiveBuffer.readControl.unpauseIfClear();
  }

  /** Checks a connection between two requests. If it must wait, pauses it and returns true. See `next`. */
  pauseIfNeeded(connection: ClientConnection): boolean {
    const isUnread = connection.sendBuffer.needsBackpressure(this.#host.unsentOutput.isShort);
    if (!isUnread && !this.#isFullFor(connection)) return false;
    if (!connection.receiveBuffer.readControl.isPausedBy(PauseReason.admission)) this.#host.stats.throttleWaits++;
    this.#pause(connection, isUnread ? "socket" : "capacity");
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

  /** Called when the connection's socket has drained. */
  sent(connection: ClientConnection): void {
    if (connection.receiveBuffer.waitsFor === "socket") this.#setWait(connection, "ready");
  }

  /** The next connection that can be read again, if there is one. */
  next(): ClientConnection | undefined {
    const { memory, ready, capacity } = this.#queues;
    // Fast path: usually no connection is waiting.
    if (ready.size === 0 && capacity.size === 0 && memory.size === 0) return undefined;
    return this.#nextOf(memory) ?? this.#nextOf(ready) ?? this.#nextOf(capacity);
  }

  #nextOf(waiting: Set<ClientConnection>): ClientConnection | undefined {
    for (const connection of waiting) {
      if (waiting === this.#queues.capacity && this.#isFullFor(connection)) return undefined;
      if (waiting === this.#queues.memory && this.#host.unsentOutput.isShort) return undefined;
      this.#setWait(connection, null);
      if (this.pauseIfNeeded(connection)) continue;
      connection.receiveBuffer.readControl.clear(PauseReason.admission);
      return connection;
    }
    return undefined;
  }

  /** Ends the wait and the reservation of a closed or held connection. */
  forget(connection: ClientConnection): void {
    this.#setWait(connection, null);
    connection.receiveBuffer.load.clear();
    this.#endReservation(connection);
    this.#authThrottle.forget(connection);
  }
}
