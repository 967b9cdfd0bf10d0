/** A TLS socket in Node.js encrypts this much into its smallest additional buffer, which has 16 KiB. */
export const SMALL_PART_BYTES = 16_000;
/** Each part takes an event-loop turn and a system call, so large replies need much less CPU time with parts of this size. */
export const LARGE_PART_BYTES = 64 << 10;
/** The buffer that Node.js allocates for a large part, and keeps until the connection closes: space for five records. */
export const LARGE_PART_BUFFER_BYTES = 81 << 10;
/** With each this many connections that use large parts, the next one needs twice as much output. */
const CONNECTIONS_PER_DOUBLING = 16;

/**
 * Decides which connections of a port encrypt their output in large parts.
 *
 * Such a connection cannot give its buffer back. With a fixed number of places, clients that read one large value after
 * connecting would take them all. The required output therefore grows with the number of places taken: if every client
 * reads 100 kB, 43 get one, and if every client reads 1 GB, 255 do.
 */
export class LargeParts {
  #connections = 0;

  /**
   * Returns whether a connection may use large parts from now on. If so, it must call `release` when it closes.
   * @param outputBytes the total size of its writes that did not fit into a small part
   */
  tryAcquire(outputBytes: number): boolean {
    if (outputBytes <= SMALL_PART_BYTES * 2 ** (this.#connections / CONNECTIONS_PER_DOUBLING)) return false;
    this.#connections++;
    return true;
  }

  release(): void {
    this.#connections--;
  }
}
