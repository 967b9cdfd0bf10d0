/**
 * The limits on writes that Apache servers forward. A Vivarium server enforces them on its own clients before it
 * forwards anything. An Apache server does not, so its excess writes are refused with error transactions. These keep
 * their place among the other answers, on which that server relies. See docs/internals/apache-peers.md.
 */
import { Writer } from "@vivarium/core/jute";
import { type BorrowedPacket, DeleteRequest, ForwardedRequestHeader, OpCode } from "@vivarium/core/protocol";
import { LIGHT_WRITE_BYTES } from "../../requests/index.ts";

/**
 * The zxid of a REQUEST that an observer master passes on for an Apache observer. Other REQUEST packets have -1. Apache
 * leaders ignore the field.
 */
export const RELAYED_FOR_APACHE = 0;

/** Above this multiple of the limit on writes in flight, the leader refuses all writes from Apache servers. */
const HARD_LIMIT_FACTOR = 1.5;

/** The approximate size of an identity's scheme and length fields. */
const IDENTITY_OVERHEAD_BYTES = 16;

export const TOO_MANY_IDENTITIES =
  "refused a write that an Apache server forwarded: its client has too many identities";

/** Whether a forwarded request of this type may be refused. Sessions must be able to begin and end at any time. */
export function canRefuse(type: number): boolean {
  return type !== OpCode.createSession && type !== OpCode.closeSession && type !== OpCode.sync;
}

/** The approximate size of a forwarded request, including its client's identities. */
export function requestBytes({ data, authinfo }: BorrowedPacket): number {
  let bytes = data?.length ?? 0;
  if (authinfo !== null) for (const { id } of authinfo) bytes += IDENTITY_OVERHEAD_BYTES + (id?.length ?? 0);
  return bytes;
}

/**
 * Whether the leader has too many writes in flight to accept this one from an Apache server. Large writes from a voter
 * are refused first, so that its other clients can still write. A higher limit applies to small writes, whose
 * transactions can be large, and to non-voters, which the leader slows down by not reading from them.
 *
 * @param load `inFlightBytes` is the size of the transactions that are proposed and not yet applied
 */
export function exceedsWriteLimit(
  packet: BorrowedPacket,
  load: { readonly inFlightBytes: number; readonly limitBytes: number; readonly isFromVoter: boolean },
): boolean {
  const { inFlightBytes, limitBytes, isFromVoter } = load;
  if (inFlightBytes <= limitBytes) return false;
  return inFlightBytes > HARD_LIMIT_FACTOR * limitBytes || (isFromVoter && requestBytes(packet) > LIGHT_WRITE_BYTES);
}

/**
 * Encodes a request that any leader answers with BADARGUMENTS, because its path is empty. An observer master cannot
 * propose an error transaction, so it refuses a write by forwarding this in its place.
 */
export function failingRequest({ sessionId, cxid }: { sessionId: bigint; cxid: number }): Uint8Array {
  const writer = new Writer();
  ForwardedRequestHeader.write(writer, { sessionId, cxid, type: OpCode.delete });
  DeleteRequest.write(writer, { path: "", version: -1 });
  return writer.copy();
}
