import { invariant } from "@vivarium/core/base";
import type { Writer } from "@vivarium/core/jute";

const INITIAL_BYTES = 4096;

/**
 * A ring buffer in which new records overwrite the oldest ones. It grows to its capacity before it first wraps. A record
 * is identified by its position: the number of bytes that were written or skipped before it.
 */
export class RecordRing {
  readonly capacityBytes: number;
  #bytes = new Uint8Array(0);
  #view = new DataView(this.#bytes.buffer);
  /** The position of offset 0 in the current pass over the buffer. */
  #passStart = 0;
  #offset = 0;

  constructor(capacityBytes: number) {
    this.capacityBytes = capacityBytes;
  }

  /** The buffer. It is replaced when the ring grows. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get view(): DataView {
    return this.#view;
  }

  /** Copies the writer's content into the ring and returns its position. The writer is padded to a multiple of 4 bytes. */
  append(record: Writer): number {
    record.claim(-record.length & 3);
    const { length, view: source } = record;
    invariant(length <= this.capacityBytes, "a record fits into its ring");
    if (this.#offset + length > this.#bytes.length) this.#makeSpace(length);
    const target = this.#view;
    const offset = this.#offset;
    // Most records are small. A loop copies them without allocating a subarray.
    for (let at = 0; at < length; at += 4) target.setInt32(offset + at, source.getInt32(at, true), true);
    this.#offset += length;
    return this.#passStart + offset;
  }

  /** The offset of the record at this position, or -1 if any part of it may have been overwritten. */
  offsetOf(position: number): number {
    if (position < this.#passStart + this.#offset - this.capacityBytes) return -1;
    return position % this.capacityBytes;
  }

  #makeSpace(length: number): void {
    if (this.#bytes.length < this.capacityBytes) {
      const wanted = Math.max(INITIAL_BYTES, 2 * this.#bytes.length, this.#offset + length);
      const bytes = new Uint8Array(Math.min(wanted, this.capacityBytes));
      bytes.set(this.#bytes);
      this.#bytes = bytes;
      this.#view = new DataView(bytes.buffer);
    }
    if (this.#offset + length <= this.capacityBytes) return;
    this.#passStart += this.capacityBytes;
    this.#offset = 0;
  }
}
