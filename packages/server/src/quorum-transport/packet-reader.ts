import { ProtocolError, type Reader } from "@vivarium/core/jute";
import { MAX_IDENTITIES, QuorumPacket, QuorumPacketType } from "@vivarium/core/protocol";
import { ByteQueue } from "./byte-queue.ts";

const DATA_OFFSET = 4 + 8 + 4;
const LAST_TYPE = QuorumPacketType.INFORMANDACTIVATE;
const EXTENSION_TYPES: readonly number[] = [
  QuorumPacketType.DIGEST,
  QuorumPacketType.CLUSTERID,
  QuorumPacketType.HANDOVER,
];
/** The first four bytes of a quorum SASL packet. */
const SASL_MAGIC_HIGH = 0x5f243501;
const TLS_HANDSHAKE = 0x16;

/**
 * Parses QuorumPackets from a byte stream. Packets have no length prefix, so the size is computed from the length
 * fields as they arrive. Each length is validated before memory is allocated for it.
 *
 *   int type | long zxid | buffer data | vector<Id> authinfo
 */
export class PacketReader {
  readonly #queue = new ByteQueue();
  /** The size limit for the next packet, in bytes. */
  maxPacketBytes: number;
  /** The minimum number of bytes needed to complete the next packet. */
  #neededBytes = 0;

  /** @param maxPacketBytes the largest packet, in bytes. */
  constructor(maxPacketBytes: number) {
    this.maxPacketBytes = maxPacketBytes;
  }

  /** The unread bytes, for reading data that is not a packet, such as a snapshot. */
  get reader(): Reader {
    return this.#queue.reader;
  }

  get heldBytes(): number {
    return this.#queue.heldBytes;
  }

  append(chunk: Uint8Array): void {
    this.#queue.append(chunk);
  }

  /** Copies any unread bytes out of the appended chunk, so that its memory can be reused. */
  keep(): void {
    this.#queue.keep();
  }

  clear(): void {
    this.#queue.clear();
  }

  /** The next packet, or undefined until all of it has arrived. @throws ProtocolError */
  next(): QuorumPacket | undefined {
    const { reader } = this.#queue;
    if (reader.remaining < this.#neededBytes) return undefined;
    this.#neededBytes = this.#sizeAt(reader);
    if (reader.remaining < this.#neededBytes) return undefined;
    this.#neededBytes = 0;
    return QuorumPacket.read(reader);
  }

  /** Like `next`, but returns undefined if the next packet has another type. @throws ProtocolError */
  nextOfType(type: number): QuorumPacket | undefined {
    const { view, offset, remaining } = this.#queue.reader;
    return remaining >= 4 && view.getInt32(offset) === type ? this.next() : undefined;
  }

  /** The size of the next packet, or a lower bound if its length fields have not all arrived. */
  #sizeAt(reader: Reader): number {
    const { view, offset, remaining } = reader;
    if (remaining < 4) return 4;
    const type = view.getInt32(offset);
    const isKnown = (type >= QuorumPacketType.REQUEST && type <= LAST_TYPE) || EXTENSION_TYPES.includes(type);
    if (!isKnown) throw new ProtocolError(unknownType(type));
    if (remaining < DATA_OFFSET) return DATA_OFFSET;
    let size = DATA_OFFSET + this.#length(view.getInt32(offset + DATA_OFFSET - 4)) + 4;
    if (remaining < size) return size;
    const count = view.getInt32(offset + size - 4);
    if (count < -1 || count > MAX_IDENTITIES) throw new ProtocolError(`a packet with ${count} identities`);
    // Each identity has two strings: a scheme and an ID.
    for (let strings = 2 * count; strings > 0; strings--) {
      size += 4;
      if (remaining < size) return size;
      size += this.#length(view.getInt32(offset + size - 4));
      if (size > this.maxPacketBytes) throw this.#tooLarge(size);
    }
    return size;
  }

  #length(length: number): number {
    if (length < -1) throw new ProtocolError(`a packet has the invalid length field ${length}`);
    if (length > this.maxPacketBytes) throw this.#tooLarge(length);
    return Math.max(length, 0);
  }

  #tooLarge(size: number): ProtocolError {
    return new ProtocolError(`a packet of ${size} bytes exceeds the limit of ${this.maxPacketBytes} (jute.maxbuffer)`);
  }
}

function unknownType(type: number): string {
  const problem = `unknown packet type ${type}`;
  if (type === SASL_MAGIC_HIGH)
    return `${problem}: the peer appears to use quorum SASL, which is not enabled on this server`;
  if (type >>> 24 === TLS_HANDSHAKE)
    return `${problem}: the peer appears to use TLS, which is not enabled on this server`;
  return problem;
}
