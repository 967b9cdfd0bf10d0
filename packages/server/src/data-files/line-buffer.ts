const FULL_BYTES = 256 * 1024;
/** The maximum number of UTF-8 bytes per UTF-16 code unit. */
const BYTES_PER_UNIT = 3;

/**
 * Collects output lines as bytes. Holding them as strings would spend half the time of listing a large log on garbage
 * collection.
 */
export class LineBuffer {
  #bytes = Buffer.allocUnsafe(FULL_BYTES);
  #length = 0;

  /** Appends a line. If the buffer was full, returns its previous content, which the caller then owns. */
  add(line: string): Uint8Array | undefined {
    const needed = line.length * BYTES_PER_UNIT;
    const full = this.#length + needed > this.#bytes.length ? this.take(Math.max(FULL_BYTES, needed)) : undefined;
    this.#length += this.#bytes.write(line, this.#length);
    return full;
  }

  /** Returns the buffered bytes, if any, and starts a new buffer. */
  take(nextBytes = FULL_BYTES): Uint8Array | undefined {
    const content = this.#bytes.subarray(0, this.#length);
    this.#bytes = Buffer.allocUnsafe(nextBytes);
    this.#length = 0;
    return content.length === 0 ? undefined : content;
  }
}
