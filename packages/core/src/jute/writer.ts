/**
 * Writes jute values into one growing buffer: big-endian integers, length-prefixed buffers and strings, counted
 * vectors. `bytes` and `view` always see the same memory, of which the first `length` bytes are written; who uses a writer
 * may fill what it was given of that memory, and changes nothing else.
 *
 * Source: jute's binary archive, as in shared fact sheet "client-protocol", conventions.
 */
import { copyOf } from "./copy.ts";
import type { SpareMemory } from "./spare-memory.ts";
import { asciiWrite, utf8Length, utf8Write } from "./utf8.ts";

export class Writer {
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;
  readonly #firstGrowth: number;
  readonly #spare: SpareMemory | null;

  /**
   * @param firstGrowth how large it becomes at least when it has to grow: for who knows how much is likely to come
   * @param spare where it takes memory from when it grows, and leaves what it has grown out of
   */
  constructor(initialBytes = 256, firstGrowth = 0, spare: SpareMemory | null = null) {
    this.#firstGrowth = firstGrowth;
    this.#spare = spare;
    this.#bytes = new Uint8Array(initialBytes);
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#length;
  }

  /** The whole memory, for who fills what {@link claim} gave. It is another one once the writer has grown. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get view(): DataView {
    return this.#view;
  }

  /** Makes room for `extra` more bytes and returns the offset at which they begin. */
  reserve(extra: number): number {
    const needed = this.#length + extra;
    if (needed > this.#bytes.length) this.#grow(needed);
    return this.#length;
  }

  /** Counts `size` more bytes as written, which the caller fills, and returns the offset at which they begin. */
  claim(size: number): number {
    const at = this.reserve(size);
    this.#length = at + size;
    return at;
  }

  /** Takes back all that was written from this offset on. */
  truncate(length: number): void {
    this.#length = length;
  }

  /** Writes an integer over one that is written, or claimed. */
  setInt(at: number, value: number): void {
    this.#view.setInt32(at, value);
  }

  /** As {@link setInt}, for what {@link number} writes. */
  setNumber(at: number, value: number): void {
    this.#view.setInt32(at, Math.floor(value / 0x1_0000_0000));
    this.#view.setUint32(at + 4, value >>> 0);
  }

  /** Writes the size of all that follows a claimed int into that int. */
  setSize(at: number): void {
    this.#view.setInt32(at, this.#length - at - 4);
  }

  #grow(needed: number): void {
    const size = Math.max(needed, this.#bytes.length * 2, this.#firstGrowth);
    const grown = this.#spare === null ? new Uint8Array(size) : this.#spare.take(size);
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#spare?.give(this.#bytes);
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }

  /** What was written, in memory of its own. */
  copy(): Uint8Array {
    return copyOf(this.#bytes, 0, this.#length);
  }

  /** What was written from an offset on, as a window on this writer's memory: valid until the next write. */
  written(start = 0): Uint8Array {
    return this.#bytes.subarray(start, this.#length);
  }

  reset(): void {
    this.#length = 0;
  }

  /** Goes on in other memory, at its beginning. */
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
    // Claimed first: the view is another one when the writer grows.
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
