/**
 * How much the server takes on at a time, and which connections are not read meanwhile. Nothing is dropped or reordered:
 * what their clients send waits in the sockets.
 *
 *   read ─┬─► much of its output waits ──────────────────► its socket has taken it ──────────────┬─► read
 *         └─► too many requests of all are unanswered ───► there is room, or all its own are ────┘
 *
 * Who waits is not looked at before its reason may have gone, so that a turn costs the same however many there are.
 * Source: client protocol facts, section 13. @see RequestThrottler, ZooKeeperServer.shouldThrottle
 */
import { invariant } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/intake.ts";
import { type Reading, Reason } from "../connections/reading.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import type { RequestLimits } from "../service/server-limits.ts";

/** The objects of a request that is not answered, besides its record. */
const REQUEST_BYTES = 256;

export class RequestThrottle {
  readonly #limits: RequestLimits;
  readonly #stats: ServerStats;
  /** Wait until their sockets have taken their output. */
  readonly #unsent = new Set<ClientConnection>();
  /** Wait for room, the first to come first. */
  readonly #queue = new Set<ClientConnection>();
  /** The reason for which they waited has gone. */
  readonly #ready = new Set<ClientConnection>();
  /** Requests with an xid above 0 that are not yet answered. */
  outstanding = 0;
  /** Requests taken up and not yet answered, whatever their xid. */
  #inProcess = 0;
  /** Writes under way whose connections are gone. */
  #orphans = 0;
  /** Above so many bytes a request is a large one. */
  readonly #largeAbove: number;
  /** Bytes of large requests that are not yet answered. */
  #largeBytes = 0;

  constructor(limits: RequestLimits, stats: ServerStats) {
    this.#limits = limits;
    this.#stats = stats;
    const threshold = limits.largeRequestThresholdBytes;
    this.#largeAbove = threshold === -1 ? Number.MAX_SAFE_INTEGER : threshold;
  }

  /** Counts a request that is taken up. @throws ProtocolError if the large ones would be too many bytes */
  admit(connection: ClientConnection, request: PendingRequest): void {
    if (request.size > this.#largeAbove) this.#admitLarge(request.size);
    this.#inProcess++;
    connection.intake.load.memoryBytes += request.size + REQUEST_BYTES;
    if (request.xid > 0) {
      connection.intake.outstanding++;
      this.outstanding++;
    }
  }

  #admitLarge(sizeBytes: number): void {
    const { largeRequestMaxBytes } = this.#limits;
    if (this.#largeBytes + sizeBytes > largeRequestMaxBytes) {
      this.#stats.largeRequestsRejected++;
      throw new ProtocolError(
        `a request of ${sizeBytes} bytes while ${this.#largeBytes} bytes of large requests are on the way: ` +
          `largeRequestMaxBytes is ${largeRequestMaxBytes}`,
      );
    }
    this.#largeBytes += sizeBytes;
  }

  /** The reverse, when a request is answered or its connection has gone. */
  release(connection: ClientConnection, request: PendingRequest): void {
    if (request.size > this.#largeAbove) this.#largeBytes -= request.size;
    this.#inProcess--;
    connection.intake.load.memoryBytes -= request.size + REQUEST_BYTES;
    invariant(this.#inProcess >= 0, "a request is answered once");
    if (request.xid > 0) {
      connection.intake.outstanding--;
      this.outstanding--;
    }
    if (this.#queue.size > 0) this.#reconsider(connection);
  }

  /** A write is released, but goes on: to hang up must not make room for a thousand more. */
  orphaned(): void {
    this.#orphans++;
  }

  /** It is applied, or will never be. */
  orphanEnded(): void {
    this.#orphans--;
  }

  #reconsider(connection: ClientConnection): void {
    if (connection.intake.pending.length === 0 && this.#queue.delete(connection)) this.#ready.add(connection);
  }

  /** Stops reading a connection that has a reason to wait; returns whether it has. */
  holdsBack(connection: ClientConnection): boolean {
    if (connection.outlet.staysHigh()) this.#unsent.add(connection);
    else if (this.#isFullFor(connection)) this.#queue.add(connection);
    else return false;
    this.#stop(connection.intake.reading);
    return true;
  }

  #stop(reading: Reading): void {
    if (reading.isStoppedBy(Reason.limits)) return;
    this.#stats.throttleWaits++;
    reading.stop(Reason.limits);
  }

  /** Who has nothing outstanding may always ask for one thing, unless there is a limit on all that is under way. */
  #isFullFor(connection: ClientConnection): boolean {
    const { globalOutstandingLimit, requestThrottleMaxRequests } = this.#limits;
    if (requestThrottleMaxRequests > 0 && this.#inProcess >= requestThrottleMaxRequests) return true;
    if (globalOutstandingLimit <= 0) return false;
    // By all that is in process: a client chooses its xids.
    return this.#inProcess + this.#orphans > globalOutstandingLimit && connection.intake.pending.length > 0;
  }

  /** Whether the connection is held back because its client does not read its replies. */
  waitsForClient(connection: ClientConnection): boolean {
    return this.#unsent.has(connection);
  }

  /** The connection's socket has taken all it was given. */
  sent(connection: ClientConnection): void {
    if (this.#unsent.delete(connection)) this.#ready.add(connection);
  }

  /** The next connection that can be read again, if there is one. */
  next(): ClientConnection | undefined {
    // Nearly always.
    if (this.#ready.size === 0 && this.#queue.size === 0) return undefined;
    return this.#nextOf(this.#ready) ?? this.#nextOf(this.#queue);
  }

  #nextOf(waiting: Set<ClientConnection>): ClientConnection | undefined {
    for (const connection of waiting) {
      if (waiting === this.#queue && this.#isFullFor(connection)) return undefined;
      waiting.delete(connection);
      if (this.holdsBack(connection)) continue;
      connection.intake.reading.lift(Reason.limits);
      return connection;
    }
    return undefined;
  }

  /** The connection is over. */
  forget(connection: ClientConnection): void {
    this.#unsent.delete(connection);
    this.#queue.delete(connection);
    this.#ready.delete(connection);
  }
}
