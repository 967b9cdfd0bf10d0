import type { BufferPool } from "./buffer-pool.ts";
import { copyOf } from "./copy.ts";
import { asciiWrite, utf8Length, utf8Write } from "./utf8.ts";

/**
 * Writes jute values into a growing buffer: big-endian integers and length-prefixed buffers, strings and vectors. The
 * format is that of Apache's `BinaryOutputArchive`.
 *
 * `bytes` and `view` refer to the same memory, whose first `length` bytes are written. A caller may modify only the
 * ranges that it has claimed.
 */
export class Writer {
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;
  readonly #firstGrowth: number;
  readonly #pool: BufferPool | null;

  /**
   * @param firstGrowth the minimum capacity after growing, for callers that know the likely size
   * @param pool supplies larger buffers and receives the outgrown ones
   */
  constructor(initialBytes = 256, firstGrowth = 0, pool: BufferPool | null = null) {
    this.#firstGrowth = firstGrowth;
    this.#pool = pool;
    this.#bytes = new Uint8Array(initialBytes);
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#length;
  }

  /** The underlying buffer, for filling a range returned by {@link claim}. It is replaced when the writer grows. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get view(): DataView {
    return this.#view;
  }

  /** Ensures capacity for `extra` more bytes and returns their starting offset. */
  reserve(extra: number): number {
    const needed = this.#length + extra;
    if (needed > this.#bytes.length) this.#grow(needed);
    return this.#length;
  }

  /** Advances by `size` bytes, which the caller must fill, and returns their starting offset. */
  claim(size: number): number {
    const at = this.reserve(size);
    this.#length = at + size;
    return at;
  }

  /** Discards everything after the first `length` bytes. */
  truncate(length: number): void {
    this.#length = length;
  }

  /** Overwrites an int that was already written or claimed. */
  setInt(at: number, value: number): void {
    this.#view.setInt32(at, value);
  }

  /** Like {@link setInt}, for the 64-bit integers that {@link number} writes. */
  setNumber(at: number, value: number): void {
    this.#view.setInt32(at, Math.floor(value / 0x1_0000_0000));
    this.#view.setUint32(at + 4, value >>> 0);
  }

  /** Fills the claimed int at `at` with the number of bytes written after it. */
  setSize(at: number): void {
    this.#view.setInt32(at, this.#length - at - 4);
  }

  #grow(needed: number): void {
    const size = Math.max(needed, this.#bytes.length * 2, this.#firstGrowth);
    const newBuffer = this.#pool === null ? new Uint8Array(size) : this.#pool.acquire(size);
    newBuffer.set(this.#bytes.subarray(0, this.#length));
    this.#pool?.release(this.#bytes);
    this.#bytes = newBuffer;
    this.#view = new DataView(newBuffer.buffer);
  }

  /** Returns a copy of the written bytes. */
  copy(): Uint8Array {
    return copyOf(this.#bytes, 0, this.#length);
  }

  /** Returns a view of the bytes written from `start` on. It is valid until the next write. */
  written(start = 0): Uint8Array {
    return this.#bytes.subarray(start, this.#length);
  }

  reset(): void {
    this.#length = 0;
  }

  /** Continues writing at the start of another buffer. */
  moveTo(memory: Uint8Array): void {
    this.#bytes = memory;
    this.#view = new DataView(memory.buffer, memory.byteOffset, memory.byteLength);
    this.#length = 0;
  }

  byte(value: number): void {
    const at = this.claim(1);
    this.#bytes[at] = value;
  }

  bool(value: boolean): void {
    this.byte(value ? 1 : 0);
  }

  int(value: number): void {
    this.setInt(this.claim(4), value);
  }

  long(value: bigint): void {
    // Claim first, because growing replaces the view.
    const at = this.claim(8);
    this.#view.setBigInt64(at, value);
  }

  /** A 64-bit integer that a JavaScript number holds exactly: zxids, times in milliseconds, sizes. */
  number(value: number): void {
    this.setNumber(this.claim(8), value);
  }

  raw(bytes: Uint8Array): void {
    const at = this.claim(bytes.length);
    this.#bytes.set(bytes, at);
  }

  /** A length-prefixed buffer; null is length -1 and stays distinct from empty. */
  buffer(value: Uint8Array | null): void {
    if (value === null) {
      this.int(-1);
      return;
    }
    this.int(value.length);
    this.raw(value);
  }

  /** A length-prefixed UTF-8 string; null is length -1. */
  ustring(value: string | null): void {
    if (value === null) {
      this.int(-1);
      return;
    }
    const at = this.reserve(4 + value.length);
    if (asciiWrite(value, this.#bytes, at + 4)) {
      this.#view.setInt32(at, value.length);
      this.#length = at + 4 + value.length;
      return;
    }
    const size = utf8Length(value);
    this.reserve(4 + size);
    this.#view.setInt32(at, size);
    this.#length = utf8Write(value, this.#bytes, at + 4);
  }
}
