/**
 * What two servers say while one logs in to the other by SASL, before anything else on a quorum port, and behind the
 * greeting on an election port: magic number | status | token, without a length in front. @see QuorumAuthPacket, QuorumAuth
 */
import { ProtocolError, type Reader, Writer } from "../jute/index.ts";

export const QuorumAuthStatus = { inProgress: 0, success: 1, error: -1 } as const;

export interface QuorumAuthPacket {
  status: number;
  token: Uint8Array | null;
}

/** No other packet of theirs begins like this. */
const MAGIC = [0x5f24_3501, 0x3501_edcc] as const;
const MAGIC_BYTES = 8;
const HEADER_BYTES = MAGIC_BYTES + 8;

export function encodeQuorumAuth({ status, token }: QuorumAuthPacket): Uint8Array {
  const writer = new Writer(HEADER_BYTES + (token?.length ?? 0));
  for (const half of MAGIC) writer.int(half);
  writer.int(status);
  writer.buffer(token);
  return writer.copy();
}

/** Whether this is the beginning of a login; undefined: more has to arrive. */
export function isQuorumAuth({ view, offset, remaining }: Reader): boolean | undefined {
  if (remaining < MAGIC_BYTES) return undefined;
  return view.getInt32(offset) === MAGIC[0] && view.getInt32(offset + 4) === MAGIC[1];
}

/**
 * Reads one from a window that may hold less or more than it. @returns undefined as long as bytes are missing; the
 * reader then stands where it stood. @throws ProtocolError: close the connection.
 */
export function readQuorumAuth(reader: Reader, maxTokenBytes: number): QuorumAuthPacket | undefined {
  if (isQuorumAuth(reader) === false) throw new ProtocolError("another packet in the middle of a login");
  if (reader.remaining < HEADER_BYTES) return undefined;
  const size = reader.view.getInt32(reader.offset + HEADER_BYTES - 4);
  if (size > maxTokenBytes) throw new ProtocolError(`a token of ${size} bytes in a login`);
  if (reader.remaining < HEADER_BYTES + Math.max(size, 0)) return undefined;
  reader.skip(MAGIC_BYTES);
  return { status: reader.int(), token: reader.buffer() };
}
