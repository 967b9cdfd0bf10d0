import { copyOf } from "./copy.ts";
import { ProtocolError } from "./protocol-error.ts";
import { utf8Read } from "./utf8.ts";

const TWO_POW_32 = 0x1_0000_0000;

/**
 * Reads jute values in place from a range of a buffer. A value that extends beyond the range throws
 * {@link ProtocolError}, so a forged length or count cannot make the reader allocate more than was received.
 */
export class Reader {
  bytes: Uint8Array;
  view: DataView;
  /** Offset in `bytes` of the next byte to read. */
  offset: number;
  /** The offset just after the last readable byte. */
  end: number;

  constructor(bytes: Uint8Array, start = 0, end: number = bytes.length) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.offset = start;
    this.end = end;
  }

  /** Points this reader at another range, so that a hot path can reuse one reader. */
  reset(bytes: Uint8Array, start: number, end: number): void {
    if (this.bytes !== bytes) {
      this.bytes = bytes;
      this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    }
    this.offset = start;
    this.end = end;
  }

  /**
   * Points this reader at all of `bytes`. This allocates nothing if `bytes` shares its ArrayBuffer with the previous
   * input.
   */
  resetTo(bytes: Uint8Array): void {
    const { buffer, byteOffset } = bytes;
    if (this.view.buffer !== buffer || this.view.byteOffset !== 0) this.reset(new Uint8Array(buffer), 0, 0);
    this.offset = byteOffset;
    this.end = byteOffset + bytes.length;
  }

  get remaining(): number {
    return this.end - this.offset;
  }

  /** Skips `size` bytes and returns their starting offset. */
  skip(size: number): number {
    const at = this.offset;
    if (size < 0 || size > this.end - at) {
      throw new ProtocolError(`${size} bytes expected at offset ${at}, but only ${this.end - at} remain`);
    }
    this.offset = at + size;
    return at;
  }

  byte(): number {
    return this.bytes[this.skip(1)] as number;
  }

  bool(): boolean {
    return this.byte() !== 0;
  }

  int(): number {
    return this.view.getInt32(this.skip(4));
  }

  long(): bigint {
    return this.view.getBigInt64(this.skip(8));
  }

  /** Reads a 64-bit integer that must be exactly representable as a JavaScript number. */
  number(): number {
    const at = this.skip(8);
    const value = this.view.getInt32(at) * TWO_POW_32 + this.view.getUint32(at + 4);
    if (!Number.isSafeInteger(value)) {
      throw new ProtocolError(`the 64-bit value ${this.view.getBigInt64(at)} at offset ${at} is beyond 2^53`);
    }
    return value;
  }

  /** Reads the length prefix of a buffer or string, and checks that the data fits. Returns -1 for null. */
  size(): number {
    const size = this.int();
    if (size < -1 || size > this.end - this.offset) {
      throw new ProtocolError(`unreasonable length ${size} with ${this.end - this.offset} bytes left`);
    }
    return size;
  }

  /** Reads a buffer as a zero-copy view of the input. Copy it before keeping it. */
  bufferView(): Uint8Array | null {
    const size = this.size();
    if (size === -1) return null;
    const at = this.skip(size);
    return this.bytes.subarray(at, at + size);
  }

  /** Reads a buffer and returns a copy. */
  buffer(): Uint8Array | null {
    const size = this.size();
    if (size === -1) return null;
    const at = this.skip(size);
    return copyOf(this.bytes, at, at + size);
  }

  nullableUstring(): string | null {
    const size = this.size();
    if (size === -1) return null;
    const at = this.skip(size);
    return utf8Read(this.bytes, at, at + size);
  }

  ustring(): string {
    const text = this.nullableUstring();
    if (text === null) throw new ProtocolError(`a null string where one is required, before offset ${this.offset}`);
    return text;
  }

  /**
   * Reads the number of items in a vector. -1 means null, and callers treat other negative counts as empty, as Java
   * does. Each item takes at least one byte, so a count above the remaining bytes is rejected.
   */
  count(): number {
    const count = this.int();
    if (count > this.end - this.offset) {
      throw new ProtocolError(`unreasonable item count ${count} with ${this.end - this.offset} bytes left`);
    }
    return count;
  }
}
