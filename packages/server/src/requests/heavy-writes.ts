/**
 * Bounds the bytes of the writes that are under way from this server. Their number alone will not do: a thousand of a megabyte
 * are more than a leader keeps for a follower, and it would lose its quorum. Light writes are not counted and never wait here.
 *
 *   heavy write ─┬─► there is room ────────────────────────────────┬─► under way ─► applied: room for the next
 *                └─► its connection is not read, and stands in line ┘
 *
 * Invariants: first come, first served; a write is counted until it is applied, even if its client has gone.
 */
import { encode, type Reader, ustring } from "@vivarium/core/jute";
import { OpCode } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/intake.ts";
import type { DataTree } from "../tree/index.ts";

/** Up to here a write is light: globalOutstandingLimit of them are about as much as the heavy ones may be. */
export const LIGHT_WRITE_BYTES = 16 << 10;
/** A write of this size is light however little memory there is. */
const MIN_LIGHT_WRITE_BYTES = 1 << 10;
/** The scheme of those entries of an ACL that stand for all of its client's ids. */
const AUTH_SCHEME = encode(ustring, "auth");

export interface WriteLimits {
  /** Heavy writes in flight, in bytes, from which on the next ones wait. */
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
  /** It is this connection's turn: it asks `hasRoom` again. */
  wake(connection: ClientConnection): void;
}

export class HeavyWrites {
  readonly #options: HeavyWritesOptions;
  /** With the bytes of their next writes. For those who are woken, room is kept. */
  readonly #line = new Map<ClientConnection, number>();
  readonly #woken = new Map<ClientConnection, number>();
  #bytes = 0;

  constructor(options: HeavyWritesOptions) {
    this.#options = options;
  }

  /** If not, the connection is in line from now on. */
  hasRoom(connection: ClientConnection, request: PendingRequest, record: Reader): boolean {
    const { type, size } = request;
    // Its client's ids go to the leader with it.
    const bytes = size + connection.provenBytes + this.#growth(connection, type, record);
    if (bytes <= this.#options.limits.lightWriteBytes) return true;
    request.heavyBytes = bytes;
    if (!this.#isFull || this.isTurnOf(connection)) return true;
    this.#line.set(connection, bytes);
    return false;
  }

  isTurnOf(connection: ClientConnection): boolean {
    return this.#woken.has(connection);
  }

  /** By how much its transaction can be larger than a request. */
  #growth(connection: ClientConnection, type: number, record: Reader): number {
    if (type === OpCode.setData || type === OpCode.delete || type === OpCode.sync) return 0;
    if (type === OpCode.closeSession) return this.#options.tree.owned.ephemeralPathBytes(connection.sessionId);
    const { provenBytes } = connection;
    const atMost = Math.floor(record.remaining / AUTH_SCHEME.length) * provenBytes;
    if (atMost < LIGHT_WRITE_BYTES / 2) return atMost;
    return Math.min(authEntries(record) * provenBytes, this.#options.limits.maxBufferBytes);
  }

  /** A request for which there was room is taken up. */
  begin(connection: ClientConnection, { heavyBytes }: PendingRequest): void {
    this.#bytes += heavyBytes;
    if (this.#woken.size > 0) this.forget(connection);
  }

  /** The write is applied, or will never be. */
  release(request: PendingRequest): void {
    const { heavyBytes } = request;
    if (heavyBytes === 0) return;
    request.heavyBytes = 0;
    this.#free(heavyBytes);
  }

  /** The connection wants no room any more. */
  forget(connection: ClientConnection): void {
    const keptBytes = this.#woken.get(connection) ?? 0;
    this.#line.delete(connection);
    this.#woken.delete(connection);
    this.#free(keptBytes);
  }

  get #isFull(): boolean {
    return this.#bytes >= this.#options.limits.globalOutstandingBytes;
  }

  /** After this there is no room, or nobody in line. */
  #free(freedBytes: number): void {
    this.#bytes -= freedBytes;
    for (const [connection, bytes] of this.#line) {
      if (this.#isFull) return;
      this.#line.delete(connection);
      this.#woken.set(connection, bytes);
      this.#bytes += bytes;
      this.#options.wake(connection);
    }
  }
}

/** No fewer than there are: data that looks like one is counted too. */
function authEntries({ bytes, offset, remaining }: Reader): number {
  const record = Buffer.from(bytes.buffer, bytes.byteOffset + offset, remaining);
  let count = 0;
  for (let at = record.indexOf(AUTH_SCHEME); at !== -1; at = record.indexOf(AUTH_SCHEME, at + 1)) count++;
  return count;
}
