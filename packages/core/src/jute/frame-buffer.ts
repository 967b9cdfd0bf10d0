import type { BufferPool } from "./buffer-pool.ts";
import { ProtocolError } from "./protocol-error.ts";

const EMPTY = new Uint8Array(0);

/**
 * Splits a byte stream into frames, each prefixed with a 4-byte length. The caller pulls frames one at a time, so a
 * connection applies backpressure by not calling `next`.
 *
 * Call `append` with each received chunk. While `next` returns true, the current frame is `bytes[start, end)`. Call
 * `keep` before the chunk's memory is reused.
 *
 * A frame that lies within one chunk is zero-copy. A fragmented frame is copied into a buffer at most twice the size of
 * the part received so far, regardless of the length that its prefix claims.
 */
export class FrameBuffer {
  /** The memory that holds the current frame, until the next `append`, `next` or `keep`. */
  bytes: Uint8Array = EMPTY;
  /** The offset of the current frame's payload. */
  start = 0;
  /** The offset just after the current frame's payload. */
  end = 0;

  /** Largest payload accepted, in bytes. */
  maxFrameBytes: number;
  /** The name of the setting behind `maxFrameBytes`, for error messages. */
  readonly #limitName: string;
  readonly #pool: BufferPool | null;
  /** bytes[#read, #filled) has not been consumed yet. */
  #read = 0;
  #filled = 0;
  /** True while `bytes` is a private copy, to which later chunks are appended. */
  #isCopy = false;
  /**
   * The remainder of the last chunk, after the bytes that completed a fragmented frame. Empty unless `bytes` is a copy.
   */
  #rest: Uint8Array = EMPTY;

  /**
   * @param pool supplies the buffers for fragmented frames. Pass it only if the caller keeps no reference to a frame.
   */
  constructor(maxFrameBytes: number, limitName = "jute.maxbuffer", pool: BufferPool | null = null) {
    this.maxFrameBytes = maxFrameBytes;
    this.#limitName = limitName;
    this.#pool = pool;
  }

  /** The number of bytes received but not yet consumed. */
  get pending(): number {
    return this.#filled - this.#read + this.#rest.length;
  }

  /** The size of the memory that this buffer owns. It is 0 while the buffer only borrows the caller's chunk. */
  get heldBytes(): number {
    return this.#isCopy ? this.bytes.length : 0;
  }

  /** Adds a received chunk. The caller must not modify it until its frames are consumed or `keep` is called. */
  append(chunk: Uint8Array): void {
    if (this.pending === 0) return this.#borrow(chunk);
    if (this.#rest.length > 0) this.keep();
    let missingBytes = this.#missingBytes();
    // A complete frame is still waiting to be consumed.
    if (missingBytes === 0) return this.#copy(chunk, 0, chunk.length);
    let copied = 0;
    for (; missingBytes > 0 && copied < chunk.length; missingBytes = this.#missingBytes()) {
      const size = Math.min(missingBytes, chunk.length - copied);
      this.#copy(chunk, copied, size);
      copied += size;
    }
    this.#rest = copied === chunk.length ? EMPTY : chunk.subarray(copied);
  }

  /** Copies the unconsumed part of the last chunk, so that the caller can reuse the chunk's memory. */
  keep(): void {
    const rest = this.#rest;
    this.#rest = EMPTY;
    if (rest.length > 0) this.#copy(rest, 0, rest.length);
    else if (this.#filled === this.#read) this.#borrow(EMPTY);
    else if (!this.#isCopy) this.#startCopy(0);
  }

  /**
   * Puts frames that were consumed earlier back in front of the unconsumed bytes, and copies both. The memory of the
   * current frame stays valid, because it is not returned to the pool.
   *
   * @param payloads the frames in their order, without their length prefixes
   */
  prepend(payloads: readonly Uint8Array[]): void {
    const joined = new Uint8Array(payloads.reduce((size, { length }) => size + 4 + length, this.pending));
    const view = new DataView(joined.buffer);
    let at = 0;
    for (const payload of payloads) {
      view.setInt32(at, payload.length);
      joined.set(payload, at + 4);
      at += 4 + payload.length;
    }
    joined.set(this.bytes.subarray(this.#read, this.#filled), at);
    joined.set(this.#rest, joined.length - this.#rest.length);
    this.#isCopy = false;
    this.#borrow(joined);
    this.#isCopy = true;
  }

  /** Discards all received bytes and releases their memory. */
  clear(): void {
    this.#borrow(EMPTY);
  }

  #borrow(chunk: Uint8Array): void {
    this.#releaseCopy();
    this.bytes = chunk;
    this.#isCopy = false;
    this.#read = 0;
    this.#filled = chunk.length;
    this.#rest = EMPTY;
  }

  /**
   * Returns the number of bytes missing from the first frame: 0 if it is complete, infinity if its length is invalid.
   */
  #missingBytes(): number {
    const available = this.#filled - this.#read;
    if (available < 4) return 4 - available;
    const size = this.#intAt(this.#read);
    if (size < 0 || size > this.maxFrameBytes) return Number.POSITIVE_INFINITY;
    return Math.max(0, 4 + size - available);
  }

  #copy(from: Uint8Array, start: number, size: number): void {
    if (!this.#isCopy || this.#filled + size > this.bytes.length) this.#startCopy(size);
    this.bytes.set(from.subarray(start, start + size), this.#filled);
    this.#filled += size;
  }

  /** Moves the unconsumed bytes to a new buffer with space for at least `extraBytes` more. */
  #startCopy(extraBytes: number): void {
    const available = this.#filled - this.#read;
    const size = available + Math.max(extraBytes, Math.min(this.#missingBytes() || available, available));
    const newBuffer = this.#pool === null ? new Uint8Array(size) : this.#pool.acquire(size);
    newBuffer.set(this.bytes.subarray(this.#read, this.#filled));
    this.#releaseCopy();
    this.bytes = newBuffer;
    this.#isCopy = true;
    this.#read = 0;
    this.#filled = available;
  }

  #releaseCopy(): void {
    if (this.#isCopy) this.#pool?.release(this.bytes);
  }

  /**
   * Returns four bytes as an integer without consuming them, or undefined if they have not arrived yet.
   * @param offset their position in the next frame, whose length prefix is at 0
   */
  peekInt(offset = 0): number | undefined {
    if (this.#read === this.#filled && this.#rest.length > 0) this.#borrow(this.#rest);
    return this.#filled - this.#read < offset + 4 ? undefined : this.#intAt(this.#read + offset);
  }

  #intAt(i: number): number {
    const b = this.bytes;
    return ((b[i] as number) << 24) | ((b[i + 1] as number) << 16) | ((b[i + 2] as number) << 8) | (b[i + 3] as number);
  }

  /**
   * Advances to the next frame. Returns false if it has not arrived completely.
   *
   * @throws ProtocolError if its length is negative or exceeds `maxFrameBytes`
   */
  next(): boolean {
    const size = this.peekInt();
    if (size === undefined) return false;
    if (size < 0 || size > this.maxFrameBytes) {
      throw new ProtocolError(`a frame of ${size} bytes; the limit (${this.#limitName}) is ${this.maxFrameBytes}`);
    }
    if (this.#filled - this.#read < 4 + size) return false;
    this.start = this.#read + 4;
    this.end = this.start + size;
    this.#read = this.end;
    return true;
  }

  /** Undoes the preceding `next`, so that the same frame is returned again. */
  putBack(): void {
    this.#read = this.start - 4;
  }

  /**
   * Extends the current frame by `size` bytes that its length prefix does not count. If they have not arrived yet, puts
   * the frame back and returns false.
   */
  extend(size: number): boolean {
    const length = this.end - this.start + size;
    const hasArrived = this.pending >= size;
    this.putBack();
    if (!hasArrived) return false;
    // The additional bytes may be in another chunk than the frame.
    this.keep();
    this.start = this.#read + 4;
    this.end = this.start + length;
    this.#read = this.end;
    return true;
  }

  /**
   * Consumes `size` unframed bytes, such as the argument of a four-letter word. Returns undefined if they have not
   * arrived yet.
   */
  take(size: number): Uint8Array | undefined {
    if (this.#filled - this.#read < size) return undefined;
    const taken = this.bytes.subarray(this.#read, this.#read + size);
    this.#read += size;
    return taken;
  }
}
