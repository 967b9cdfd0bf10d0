import { internalSizes } from "@vivarium/core/base";
import { type BorrowedBytes, BufferPool, type CopyingWriter, Writer } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";

/** The maximum total size of the chunks kept for reuse. */
const SPARE_BYTES = 16 << 20;

/** Returns the zxid up to which entries are no longer referenced (a low-water mark). It never decreases. */
export type Released = () => Zxid;

interface FullChunk {
  readonly memory: Uint8Array;
  /** The highest zxid of any entry in the chunk. */
  readonly lastZxid: Zxid;
}

/**
 * An arena for log entries, which are allocated consecutively in shared chunks. If a `released` callback is given, a
 * chunk is reused once all its entries are released. Otherwise it is left to the garbage collector.
 */
export class EntryMemory {
  /** Appends the next entry to the current chunk. */
  readonly writer: CopyingWriter = new Writer(internalSizes.entryChunkBytes);
  readonly #released: Released | undefined;
  readonly #full: FullChunk[] = [];
  readonly #spare = new BufferPool(SPARE_BYTES);
  #lastZxid: Zxid = -1;

  constructor(released?: Released) {
    this.#released = released;
  }

  /** Ensures that the current chunk has space for an entry of this size. */
  reserve(bytes: number, zxid: Zxid): void {
    if (this.writer.bytes.length - this.writer.length < bytes) this.#nextChunk(bytes);
    if (zxid > this.#lastZxid) this.#lastZxid = zxid;
  }

  /** Copies a borrowed entry into the arena. */
  keep(entry: BorrowedBytes, zxid: Zxid): Uint8Array {
    this.reserve(entry.length, zxid);
    const start = this.writer.length;
    this.writer.raw(entry);
    return this.writer.written(start);
  }

  #nextChunk(bytes: number): void {
    const { writer } = this;
    if (this.#released !== undefined) {
      this.#full.push({ memory: writer.bytes, lastZxid: this.#lastZxid });
      this.#recycleChunks(this.#released());
    }
    writer.moveTo(this.#spare.acquire(Math.max(internalSizes.entryChunkBytes, bytes)));
  }

  #recycleChunks(released: Zxid): void {
    for (let first = this.#full[0]; first !== undefined && first.lastZxid <= released; first = this.#full[0]) {
      this.#full.shift();
      this.#spare.release(first.memory);
    }
  }
}
