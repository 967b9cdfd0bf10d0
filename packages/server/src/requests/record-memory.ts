/**
 * Keeps the records of requests that have to wait, for what a socket delivers is only lent. They are small and many,
 * so they share memory; it goes when the last request of it is answered.
 */
import { internalSizes } from "@vivarium/core/base";
import { copyBytes } from "@vivarium/core/jute";
import type { RequestFrame } from "../connections/intake.ts";

/** A record larger than this share of a chunk gets memory of its own. */
const LARGE_SHARE = 1 / 8;

export class RecordMemory {
  #chunk = new Uint8Array(0);
  #used = 0;

  /** A copy of bytes[start, end). */
  keep(bytes: Uint8Array, start: number, end: number): RequestFrame {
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
