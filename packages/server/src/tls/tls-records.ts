/**
 * The first byte of a TLS handshake record. No ZooKeeper request, HTTP request, election message or four-letter word
 * starts with it.
 */
export const HANDSHAKE_RECORD = 0x16;
/** With TLS 1.3, all encrypted records have this type. */
export const DATA_RECORD = 0x17;

/** A record's header has its type, two bytes for the version, and two for the length (RFC 8446, section 5.1). */
export const RECORD_HEADER_BYTES = 5;
const LENGTH_OFFSET = 3;

/** Follows the record boundaries in a TLS stream that arrives in arbitrary chunks. OpenSSL validates the records. */
export class RecordScanner {
  /** The type of the record to which the last scanned byte belongs. */
  type = 0;
  #headerBytes = 0;
  #remainingBytes = 0;

  /** Scans `bytes` from `start` to the end of the current record, or of `bytes`. Returns the offset that it has reached. */
  scan(bytes: Uint8Array, start: number): number {
    let offset = start;
    for (; this.#headerBytes < RECORD_HEADER_BYTES; this.#headerBytes++) {
      const byte = bytes[offset];
      if (byte === undefined) return offset;
      offset++;
      if (this.#headerBytes === 0) this.type = byte;
      if (this.#headerBytes >= LENGTH_OFFSET) this.#remainingBytes = (this.#remainingBytes << 8) | byte;
    }
    const length = Math.min(this.#remainingBytes, bytes.length - offset);
    this.#remainingBytes -= length;
    if (this.#remainingBytes === 0) this.#headerBytes = 0;
    return offset + length;
  }
}
