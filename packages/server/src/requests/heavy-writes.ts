import { encode, type Reader, ustring } from "@vivarium/core/jute";
import { OpCode } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/receive-buffer.ts";
import type { DataTree } from "../tree/index.ts";

/**
 * The size up to which a write is "light" and bypasses {@link HeavyWrites}. Larger writes are "heavy". With the default
 * settings, globalOutstandingLimit writes of this size take about as much memory as globalOutstandingBytes allows for
 * heavy writes.
 */
export const LIGHT_WRITE_BYTES = 16 << 10;
/** The lower bound of `lightWriteBytes`, which applies even if very little memory is available. */
const MIN_LIGHT_WRITE_BYTES = 1 << 10;
/** The encoded scheme of ACL entries that expand to all of the client's identities. */
const AUTH_SCHEME = encode(ustring, "auth");

export interface WriteLimits {
  /** Further heavy writes wait once this many bytes of them are in flight. */
  readonly globalOutstandingBytes: number;
  /** Writes up to this size are light. */
  readonly lightWriteBytes: number;
}

/** Lowers the limits on writes in flight so that light and heavy ones each fit into about `windowBytes`. */
export function writeLimits(
  limits: { readonly globalOutstandingBytes: number; readonly globalOutstandingLimit: number },
  windowBytes: number,
): WriteLimits {
  const perWriteBytes = Math.floor(windowBytes / Math.max(1, limits.globalOutstandingLimit));
  return {
    globalOutstandingBytes: Math.min(limits.globalOutstandingBytes, windowBytes),
    lightWriteBytes: Math.min(LIGHT_WRITE_BYTES, Math.max(MIN_LIGHT_WRITE_BYTES, perWriteBytes)),
  };
}

export interface HeavyWritesOptions {
  readonly limits: WriteLimits & { readonly maxBufferBytes: number };
  readonly tree: DataTree;
  /** Called when a queued connection may proceed. It must call `hasCapacity` again. */
  wake(connection: ClientConnection): void;
}

/**
 * Limits the bytes of large ("heavy") writes in flight from this server. A limit on their number is not enough: a
 * thousand one-megabyte writes exceed what a leader buffers for a follower, and the leader would lose its quorum. Light
 * writes are not counted and never wait here.
 *
 *   heavy write ─┬─► capacity available ──────────────────┬─► in flight ─► applied: capacity is freed
 *                └─► its connection is paused and queued ─┘
 *
 * Invariants: the queue is FIFO, and a write counts until it is applied, even if its client has disconnected.
 */
export class HeavyWrites {
  readonly #options: HeavyWritesOptions;
  /**
   * The waiting connections, with the size of their next writes. A connection moves to `#woken` when capacity is
   * reserved for its write.
   */
  readonly #queue = new Map<ClientConnection, number>();
  readonly #woken = new Map<ClientConnection, number>();
  #bytes = 0;

  constructor(options: HeavyWritesOptions) {
    this.#options = options;
  }

  /** Whether the write may proceed now. If not, the connection is queued. */
  hasCapacity(connection: ClientConnection, request: PendingRequest, record: Reader): boolean {
    const { type, size, plan } = request;
    // The size of a subtree is known only to the leader.
    const deletedBytes = plan?.deletesSubtree ? this.#options.limits.maxBufferBytes : 0;
    // The client's identities are forwarded to the leader with the write.
    const bytes = size + deletedBytes + connection.identityBytes + this.#growth(connection, type, record);
    if (bytes <= this.#options.limits.lightWriteBytes) return true;
    request.heavyBytes = bytes;
    if (!this.#isFull || this.hasReservation(connection)) return true;
    this.#queue.set(connection, bytes);
    return false;
  }

  hasReservation(connection: ClientConnection): boolean {
    return this.#woken.has(connection);
  }

  /** An upper bound on how much larger the transaction can be than its request. */
  #growth(connection: ClientConnection, type: number, record: Reader): number {
    if (type === OpCode.setData || type === OpCode.delete || type === OpCode.sync) return 0;
    if (type === OpCode.closeSession) return this.#options.tree.owned.ephemeralPathBytes(connection.sessionId);
    const { identityBytes } = connection;
    const upperBound = Math.floor(record.remaining / AUTH_SCHEME.length) * identityBytes;
    if (upperBound < LIGHT_WRITE_BYTES / 2) return upperBound;
    return Math.min(authEntries(record) * identityBytes, this.#options.limits.maxBufferBytes);
  }

  /** Charges a request that `hasCapacity` has admitted. */
  begin(connection: ClientConnection, { heavyBytes }: PendingRequest): void {
    this.#bytes += heavyBytes;
    if (this.#woken.size > 0) this.forget(connection);
  }

  /** Frees the capacity of a write that was applied or abandoned. */
  release(request: PendingRequest): void {
    const { heavyBytes } = request;
    if (heavyBytes === 0) return;
    request.heavyBytes = 0;
    this.#free(heavyBytes);
  }

  /** Removes the connection from the queue and frees its reservation. */
  forget(connection: ClientConnection): void {
    const reservedBytes = this.#woken.get(connection) ?? 0;
    this.#queue.delete(connection);
    this.#woken.delete(connection);
    this.#free(reservedBytes);
  }

  get #isFull(): boolean {
    return this.#bytes >= this.#options.limits.globalOutstandingBytes;
  }

  /** Frees capacity and wakes queued connections until it is used up or the queue is empty. */
  #free(freedBytes: number): void {
    this.#bytes -= freedBytes;
    for (const [connection, bytes] of this.#queue) {
      if (this.#isFull) return;
      this.#queue.delete(connection);
      this.#woken.set(connection, bytes);
      this.#bytes += bytes;
      this.#options.wake(connection);
    }
  }
}

/** An upper bound on the number of `auth` ACL entries: node data that looks like an entry is counted too. */
function authEntries({ bytes, offset, remaining }: Reader): number {
  const record = Buffer.from(bytes.buffer, bytes.byteOffset + offset, remaining);
  let count = 0;
  for (let at = record.indexOf(AUTH_SCHEME); at !== -1; at = record.indexOf(AUTH_SCHEME, at + 1)) count++;
  return count;
}
