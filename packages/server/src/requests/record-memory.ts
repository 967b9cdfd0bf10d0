import { internalSizes } from "@vivarium/core/base";
import { type BorrowedBytes, copyBytes } from "@vivarium/core/jute";
import type { RequestBody } from "../connections/index.ts";

/** A body larger than this fraction of a chunk gets a separate buffer. */
const LARGE_SHARE = 1 / 8;

/**
 * Copies the bodies of requests that have to wait, because socket buffers are only borrowed (zero-copy). Small bodies
 * share a chunk, which is garbage collected once its last request is answered.
 */
export class RecordMemory {
  #chunk = new Uint8Array(0);
  #used = 0;

  /** A copy of bytes[start, end). */
  copy(bytes: BorrowedBytes, start: number, end: number): RequestBody {
    const size = end - start;
    const { recordChunkBytes } = internalSizes;
    if (size > recordChunkBytes * LARGE_SHARE) {
      return { bytes: Uint8Array.prototype.slice.call(bytes, start, end), start: 0, end: size };
    }
    if (this.#chunk.length - this.#used < size) {
      this.#chunk = new Uint8Array(recordChunkBytes);
      this.#used = 0;
    }
    const at = this.#used;
    const chunk = this.#chunk;
    this.#used = at + size;
    copyBytes(bytes, start, size, chunk, at);
    return { bytes: chunk, start: at, end: at + size };
  }
}
