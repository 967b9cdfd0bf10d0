import { markFreed } from "../base/index.ts";

/** The smallest buffer size that is pooled. Smaller buffers are cheap to allocate. */
export const MIN_POOLED_BYTES = 4096;

/**
 * A pool of reusable byte arrays. Allocating a large array often costs more than using it, because the operating system
 * zeroes its pages and V8 collects garbage after every few megabytes.
 *
 * Sizes are rounded up to eight size classes per power of two, so at most an eighth is wasted.
 */
export class BufferPool {
  readonly #limitBytes: number;
  readonly #free: (memory: Uint8Array) => void;
  readonly #bySize = new Map<number, Uint8Array[]>();
  #bytes = 0;

  /**
   * @param limitBytes the maximum total size of idle buffers
   * @param free called with a released buffer that would exceed the limit; by default it is left to the garbage
   *   collector
   */
  constructor(limitBytes: number, free: (memory: Uint8Array) => void = () => {}) {
    this.#limitBytes = limitBytes;
    this.#free = free;
  }

  /** The total size of the idle buffers. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns a buffer of at least `bytes` bytes. It may contain data from its previous use. */
  acquire(bytes: number): Uint8Array {
    const size = pooledSize(bytes);
    const pooled = this.#bySize.get(size)?.pop();
    if (pooled === undefined) return new Uint8Array(size);
    this.#bytes -= size;
    return pooled;
  }

  /** Returns a buffer to the pool. The caller must keep no reference to it. */
  release(memory: Uint8Array): void {
    markFreed(memory);
    const size = memory.length;
    if (size < MIN_POOLED_BYTES || size !== pooledSize(size)) return;
    if (this.#bytes + size > this.#limitBytes) return this.#free(memory);
    this.#bytes += size;
    const sameSize = this.#bySize.get(size);
    if (sameSize === undefined) this.#bySize.set(size, [memory]);
    else sameSize.push(memory);
  }
}

/** Returns the length of the buffer that the pool allocates for a request of `bytes` bytes. */
export function pooledSize(bytes: number): number {
  if (bytes < MIN_POOLED_BYTES) return bytes;
  const step = 2 ** (28 - Math.clz32(bytes - 1));
  return Math.ceil(bytes / step) * step;
}
