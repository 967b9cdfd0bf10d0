import { type BorrowedReader, encode, ustring } from "@vivarium/core/jute";
import { OpCode } from "@vivarium/core/protocol";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import type { DataTree } from "../tree/index.ts";

/**
 * The size up to which a write is "light" and is only counted. Larger writes are "heavy", and `Admission` also limits
 * their bytes. With the default settings, globalOutstandingLimit writes of this size take about as much memory as
 * heavyWriteWindowBytes allows for heavy writes.
 */
export const LIGHT_WRITE_BYTES = 16 << 10;
/** The lower bound of `lightWriteBytes`, which applies even if very little memory is available. */
const MIN_LIGHT_WRITE_BYTES = 1 << 10;
/** The encoded scheme of ACL entries that expand to all of the client's identities. */
const AUTH_SCHEME = encode(ustring, "auth");

export interface WriteLimits {
  /** Further heavy writes wait once this many bytes of them are in flight. */
  readonly heavyWriteWindowBytes: number;
  /** Writes up to this size are light. */
  readonly lightWriteBytes: number;
}

/** Lowers the limits on writes in flight so that light and heavy ones each fit into about `windowBytes`. */
export function writeLimits(
  limits: { readonly heavyWriteWindowBytes: number; readonly globalOutstandingLimit: number },
  windowBytes: number,
): WriteLimits {
  const perWriteBytes = Math.floor(windowBytes / Math.max(1, limits.globalOutstandingLimit));
  return {
    heavyWriteWindowBytes: Math.min(limits.heavyWriteWindowBytes, windowBytes),
    lightWriteBytes: Math.min(LIGHT_WRITE_BYTES, Math.max(MIN_LIGHT_WRITE_BYTES, perWriteBytes)),
  };
}

/** An upper bound on the memory that a write takes while it is in flight. `record` is at the start of its body. */
export function inFlightBytes(
  { tree, limits }: { readonly tree: DataTree; readonly limits: { readonly maxBufferBytes: number } },
  connection: ClientConnection,
  { type, size, plan }: PendingRequest,
  record: BorrowedReader,
): number {
  const { identityBytes } = connection;
  // The client's identities are forwarded to the leader with the write. Only the leader knows the size of a subtree.
  const bytes = size + identityBytes + (plan?.deletesSubtree ? limits.maxBufferBytes : 0);
  if (type === OpCode.setData || type === OpCode.delete || type === OpCode.sync) return bytes;
  if (type === OpCode.closeSession) return bytes + tree.owned.ephemeralPathBytes(connection.sessionId);
  // In the transaction, each `auth` ACL entry is replaced by the client's identities.
  const maxAclBytes = Math.floor(record.remaining / AUTH_SCHEME.length) * identityBytes;
  if (maxAclBytes < LIGHT_WRITE_BYTES / 2) return bytes + maxAclBytes;
  return bytes + Math.min(authEntries(record) * identityBytes, limits.maxBufferBytes);
}

/** An upper bound on the number of `auth` ACL entries: node data that looks like an entry is counted too. */
function authEntries({ bytes, offset, remaining }: BorrowedReader): number {
  // The native search needs a Buffer, which does not leave this function.
  const { buffer, byteOffset } = bytes as Uint8Array;
  const record = Buffer.from(buffer, byteOffset + offset, remaining);
  let count = 0;
  for (let at = record.indexOf(AUTH_SCHEME); at !== -1; at = record.indexOf(AUTH_SCHEME, at + 1)) count++;
  return count;
}
