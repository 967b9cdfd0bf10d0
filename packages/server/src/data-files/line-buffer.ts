/**
 * Lines as the bytes that are written out. As strings they would all have to be carried through garbage collections until
 * somebody takes them, which is half the work of listing a large log.
 */
const FULL_BYTES = 256 * 1024;
/** UTF-8 needs no more for a unit of a string. */
const BYTES_PER_UNIT = 3;

export class LineBuffer {
  #bytes = Buffer.allocUnsafe(FULL_BYTES);
  #length = 0;

  /** Returns what is full, and then belongs to the caller. */
  add(line: string): Uint8Array | undefined {
    const needed = line.length * BYTES_PER_UNIT;
    const full = this.#length + needed > this.#bytes.length ? this.take(Math.max(FULL_BYTES, needed)) : undefined;
    this.#length += this.#bytes.write(line, this.#length);
    return full;
  }

  /** What is there so far. */
  take(nextBytes = FULL_BYTES): Uint8Array | undefined {
    const taken = this.#bytes.subarray(0, this.#length);
    this.#bytes = Buffer.allocUnsafe(nextBytes);
    this.#length = 0;
    return taken.length === 0 ? undefined : taken;
  }
}
