import { unreachable } from "@vivarium/core/base";
import { type BorrowedReader, copyOf, ProtocolError } from "@vivarium/core/jute";
import { type BorrowedPacket, type Id, MAX_IDENTITIES, QuorumPacket, QuorumPacketType } from "@vivarium/core/protocol";
import { ByteQueue } from "./byte-queue.ts";

const DATA_OFFSET = 4 + 8 + 4;
const LAST_TYPE = QuorumPacketType.INFORMANDACTIVATE;
const EXTENSION_TYPES: readonly number[] = [
  QuorumPacketType.CLUSTERID,
  QuorumPacketType.HANDOVER,
  QuorumPacketType.HEARTBEAT,
  QuorumPacketType.DRAIN,
  QuorumPacketType.DURABLE,
];
/** The first four bytes of a quorum SASL packet. */
const SASL_MAGIC_HIGH = 0x5f243501;
const TLS_HANDSHAKE = 0x16;
/** The limit on the encoded identities of one packet. It is far above the limit for a Vivarium server's clients. */
const MAX_AUTHINFO_BYTES = 1 << 20;
/** The result of `#sizeAt` for a REQUEST whose identities exceed a limit. */
const EXCESSIVE = -1;

/**
 * The `authinfo` of a REQUEST whose identities were too many or too large, and were skipped. Compare with `===`. An Apache
 * server does not limit its clients' identities, so such a packet is not a reason to disconnect it.
 */
export const SKIPPED_IDENTITIES: readonly Id[] = Object.freeze([]);

/**
 * Parses QuorumPackets from a byte stream. Packets have no length prefix, so the size is computed from the length
 * fields as they arrive. Each length is validated before memory is allocated for it.
 *
 *   int type | long zxid | buffer data | vector<Id> authinfo
 */
export class PacketReader extends ByteQueue {
  /** The size limit for the next packet, in bytes. */
  maxPacketBytes: number;
  /** The minimum number of bytes needed to complete the next packet. */
  #neededBytes = 0;
  /** The REQUEST whose identities are being skipped, with the rest of the current string and the number of later ones. */
  #skipping: { readonly packet: QuorumPacket; bytes: number; strings: number } | null = null;

  /** @param maxPacketBytes the largest packet, in bytes. */
  constructor(maxPacketBytes: number) {
    super();
    this.maxPacketBytes = maxPacketBytes;
  }

  /** The next packet, or undefined until all of it has arrived. @throws ProtocolError */
  next(): BorrowedPacket | undefined {
    const reader: BorrowedReader = this.reader;
    if (this.#skipping !== null) return this.#skipIdentities(reader);
    if (reader.remaining < this.#neededBytes) return undefined;
    const size = this.#sizeAt(reader);
    this.#neededBytes = reader.remaining < size ? size : 0;
    if (size === EXCESSIVE) return this.#beginSkipping(reader);
    return reader.remaining < size ? undefined : QuorumPacket.read(reader);
  }

  /** Reads a REQUEST up to its count of identities, which has arrived. */
  #beginSkipping(reader: BorrowedReader): BorrowedPacket | undefined {
    const type = reader.int();
    const zxid = reader.number();
    const borrowed = reader.bufferView();
    const data = borrowed && copyOf(borrowed, 0, borrowed.length);
    const packet = { type, zxid, data, authinfo: SKIPPED_IDENTITIES };
    this.#skipping = { packet, bytes: 0, strings: 2 * reader.int() };
    return this.#skipIdentities(reader);
  }

  /** Discards the identities that have arrived, and returns their packet after the last one. */
  #skipIdentities(reader: BorrowedReader): BorrowedPacket | undefined {
    const skipping = this.#skipping ?? unreachable("identities are skipped only within a packet");
    for (;;) {
      const bytes = Math.min(skipping.bytes, reader.remaining);
      reader.offset += bytes;
      skipping.bytes -= bytes;
      if (skipping.bytes === 0 && skipping.strings === 0) break;
      if (reader.remaining < 4) return undefined;
      skipping.bytes = lengthOf(reader.int());
      skipping.strings--;
    }
    this.#skipping = null;
    return skipping.packet;
  }

  /** Like `next`, but returns undefined if the next packet has another type. Call it only after a packet. @throws ProtocolError */
  nextOfType(type: number): BorrowedPacket | undefined {
    const { view, offset, remaining } = this.reader;
    return remaining >= 4 && view.getInt32(offset) === type ? this.next() : undefined;
  }

  /** The size of the next packet, or a lower bound if its length fields have not all arrived, or `EXCESSIVE`. */
  #sizeAt(reader: BorrowedReader): number {
    const { view, offset, remaining } = reader;
    if (remaining < 4) return 4;
    const type = view.getInt32(offset);
    const isKnown = (type >= QuorumPacketType.REQUEST && type <= LAST_TYPE) || EXTENSION_TYPES.includes(type);
    if (!isKnown) throw new ProtocolError(unknownType(type));
    if (remaining < DATA_OFFSET) return DATA_OFFSET;
    let size = DATA_OFFSET + this.#length(view.getInt32(offset + DATA_OFFSET - 4)) + 4;
    if (remaining < size) return size;
    const count = view.getInt32(offset + size - 4);
    const isRequest = type === QuorumPacketType.REQUEST;
    if (count > MAX_IDENTITIES && isRequest) return EXCESSIVE;
    if (count < -1 || count > MAX_IDENTITIES) throw new ProtocolError(`a packet with ${count} identities`);
    const limit = Math.min(this.maxPacketBytes, size + MAX_AUTHINFO_BYTES);
    // Each identity has two strings: a scheme and an ID.
    for (let strings = 2 * count; strings > 0; strings--) {
      size += 4;
      if (remaining < size) return size;
      size += lengthOf(view.getInt32(offset + size - 4));
      if (size > limit && isRequest) return EXCESSIVE;
      if (size > this.maxPacketBytes) throw this.#tooLarge(size);
    }
    return size;
  }

  #length(length: number): number {
    if (length > this.maxPacketBytes) throw this.#tooLarge(length);
    return lengthOf(length);
  }

  #tooLarge(size: number): ProtocolError {
    return new ProtocolError(`a packet of ${size} bytes exceeds the limit of ${this.maxPacketBytes} (jute.maxbuffer)`);
  }
}

/** The number of bytes that follow a length field. */
function lengthOf(field: number): number {
  if (field < -1) throw new ProtocolError(`a packet has the invalid length field ${field}`);
  return Math.max(field, 0);
}

function unknownType(type: number): string {
  const problem = `unknown packet type ${type}`;
  if (type === SASL_MAGIC_HIGH)
    return `${problem}: the peer appears to use quorum SASL, which is not enabled on this server`;
  if (type >>> 24 === TLS_HANDSHAKE)
    return `${problem}: the peer appears to use TLS, which is not enabled on this server`;
  return problem;
}
