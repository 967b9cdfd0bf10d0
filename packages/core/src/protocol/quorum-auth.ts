/**
 * The packets of SASL authentication between servers: magic number | status | token, with no length prefix. They come
 * first on a quorum connection, and after the greeting on an election connection.
 *
 * @see QuorumAuthPacket, QuorumAuth
 */
import { ProtocolError, type Reader, Writer } from "../jute/index.ts";

export const QuorumAuthStatus = { inProgress: 0, success: 1, error: -1 } as const;

export interface QuorumAuthPacket {
  status: number;
  token: Uint8Array | null;
}

/** The magic number that starts an authentication packet. No other packet between servers starts with these bytes. */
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

/**
 * Whether the input starts with an authentication packet. Returns undefined if too few bytes have arrived to decide.
 */
export function isQuorumAuth({ view, offset, remaining }: Reader): boolean | undefined {
  if (remaining < MAGIC_BYTES) return undefined;
  return view.getInt32(offset) === MAGIC[0] && view.getInt32(offset + 4) === MAGIC[1];
}

/**
 * Reads a packet from input that may be incomplete or have more data after it.
 *
 * @returns undefined if the packet is incomplete; the reader's offset is then unchanged
 * @throws ProtocolError if it is malformed; the caller must close the connection
 */
export function readQuorumAuth(reader: Reader, maxTokenBytes: number): QuorumAuthPacket | undefined {
  if (isQuorumAuth(reader) === false) throw new ProtocolError("received a non-SASL packet during SASL authentication");
  if (reader.remaining < HEADER_BYTES) return undefined;
  const size = reader.view.getInt32(reader.offset + HEADER_BYTES - 4);
  if (size > maxTokenBytes)
    throw new ProtocolError(`a SASL token of ${size} bytes exceeds the limit of ${maxTokenBytes}`);
  if (reader.remaining < HEADER_BYTES + Math.max(size, 0)) return undefined;
  reader.skip(MAGIC_BYTES);
  return { status: reader.int(), token: reader.buffer() };
}
