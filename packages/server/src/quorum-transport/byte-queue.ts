import { type BorrowedBytes, Reader } from "@vivarium/core/jute";

const EMPTY = new Uint8Array(0);
/** A buffer larger than this is released once it is empty. */
const MAX_RETAINED_BYTES = 1 << 20;

/**
 * A contiguous buffer of received bytes that are not parsed yet. Chunks are borrowed and read in place (zero-copy).
 * Only the bytes still unread when a chunk is returned are copied, into a reusable buffer that grows to at most twice
 * the buffered size.
 */
export class ByteQueue {
  /** A view of all unread bytes, valid until the next `append` or `keep`. Reading from it consumes them. */
  readonly reader = new Reader(EMPTY);
  #ownedBuffer = EMPTY;

  /** The memory that this queue owns, which it also keeps while it is empty. */
  get heldBytes(): number {
    return this.#ownedBuffer.length;
  }

  /** Borrows `chunk`, which must not change until `keep` is called. */
  append(chunk: BorrowedBytes): void {
    const { reader } = this;
    const unreadBytes = reader.remaining;
    // This queue decides how long its reader is valid, and `keep` ends the loan.
    if (unreadBytes === 0) return reader.reset(chunk as Uint8Array, 0, chunk.length);
    // A large packet arrives in many chunks. Avoid moving the buffered part for each of them.
    const hasCapacity = reader.bytes === this.#ownedBuffer && reader.end + chunk.length <= this.#ownedBuffer.length;
    if (!hasCapacity) this.#moveTo(unreadBytes + chunk.length);
    this.#ownedBuffer.set(chunk, reader.end);
    reader.end += chunk.length;
  }

  /** Copies any unread bytes out of the borrowed chunk, so that its memory can be reused. */
  keep(): void {
    const { reader } = this;
    if (reader.remaining === 0) this.clear();
    else if (reader.bytes !== this.#ownedBuffer) this.#moveTo(reader.remaining);
  }

  clear(): void {
    this.reader.reset(EMPTY, 0, 0);
    if (this.#ownedBuffer.length > MAX_RETAINED_BYTES) this.#ownedBuffer = EMPTY;
  }

  /** Moves the unread bytes to the start of the owned buffer, and grows that buffer to at least `size` bytes. */
  #moveTo(size: number): void {
    const { reader } = this;
    const { bytes, offset, end, remaining } = reader;
    if (size > this.#ownedBuffer.length) this.#ownedBuffer = new Uint8Array(Math.max(size, 2 * remaining));
    if (bytes === this.#ownedBuffer) bytes.copyWithin(0, offset, end);
    else this.#ownedBuffer.set(bytes.subarray(offset, end));
    reader.reset(this.#ownedBuffer, 0, remaining);
  }
}
