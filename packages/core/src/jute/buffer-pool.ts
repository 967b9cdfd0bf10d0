import { markFreed } from "../base/index.ts";

/** The smallest buffer size that is pooled by default. Smaller buffers are comparatively cheap to allocate. */
export const MIN_POOLED_BYTES = 4096;

/**
 * A pool of reusable byte arrays. Allocating a large array often costs more than using it, because the operating system
 * zeroes its pages and V8 collects garbage after every few megabytes.
 *
 * Sizes are rounded up to eight size classes per power of two, so at most an eighth is wasted.
 */
export class BufferPool {
  /** The maximum total size of idle buffers. A lower value does not evict those that are already in the pool. */
  limitBytes: number;
  readonly #free: (memory: Uint8Array) => void;
  readonly #minBytes: number;
  readonly #bySize = new Map<number, Uint8Array[]>();
  #bytes = 0;
  /** The part of `#bytes` that is charged for buffers below 4 KiB. */
  #smallBytes = 0;

  /**
   * @param limitBytes the maximum total size of idle buffers
   * @param free called with a released buffer of at least 4 KiB that would exceed the limit; by default it is left to
   *   the garbage collector
   * @param minBytes the smallest size that is pooled; at least 16. Buffers below 4 KiB take at most half of the limit.
   */
  constructor(limitBytes: number, free: (memory: Uint8Array) => void = () => {}, minBytes = MIN_POOLED_BYTES) {
    this.#minBytes = minBytes;
    this.limitBytes = limitBytes;
    this.#free = free;
  }

  /** The total size of the idle buffers. Each counts as at least 4 KiB. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns a buffer of at least `bytes` bytes. It may contain data from its previous use. */
  acquire(bytes: number): Uint8Array {
    const size = pooledSize(bytes, this.#minBytes);
    const pooled = this.#bySize.get(size)?.pop();
    if (pooled === undefined) return new Uint8Array(size);
    this.#charge(size, -1);
    return pooled;
  }

  /** Returns a buffer to the pool. The caller must keep no reference to it. */
  release(memory: Uint8Array): void {
    markFreed(memory);
    const size = memory.length;
    if (size < this.#minBytes || size !== pooledSize(size, this.#minBytes)) return;
    if (size <= this.limitBytes && !this.#hasSpaceFor(size)) this.#evictOtherSizes(size);
    if (!this.#hasSpaceFor(size)) return this.#discard(memory);
    this.#charge(size, 1);
    const sameSize = this.#bySize.get(size);
    if (sameSize === undefined) this.#bySize.set(size, [memory]);
    else sameSize.push(memory);
  }

  /** Without this, one burst of another size would keep this size out of the pool for good. */
  #evictOtherSizes(size: number): void {
    // Move this size to the end, so that two sizes in use do not evict each other while a third lies idle.
    const sameSize = this.#bySize.get(size) ?? [];
    this.#bySize.delete(size);
    this.#bySize.set(size, sameSize);
    const isSmallShareFull = size < MIN_POOLED_BYTES && this.#smallBytes + chargeOf(size) > this.limitBytes / 2;
    for (const [otherSize, buffers] of this.#bySize) {
      if (otherSize === size || (isSmallShareFull && otherSize >= MIN_POOLED_BYTES)) continue;
      for (let memory = buffers.pop(); memory !== undefined; memory = buffers.pop()) {
        this.#charge(otherSize, -1);
        this.#discard(memory);
        if (this.#hasSpaceFor(size)) return;
      }
      this.#bySize.delete(otherSize);
    }
  }

  #discard(memory: Uint8Array): void {
    if (memory.length >= MIN_POOLED_BYTES) this.#free(memory);
  }

  #hasSpaceFor(size: number): boolean {
    if (this.#bytes + chargeOf(size) > this.limitBytes) return false;
    return size >= MIN_POOLED_BYTES || this.#smallBytes + chargeOf(size) <= this.limitBytes / 2;
  }

  /** @param count the number of buffers that enter the pool; negative if they leave it */
  #charge(size: number, count: number): void {
    this.#bytes += count * chargeOf(size);
    if (size < MIN_POOLED_BYTES) this.#smallBytes += count * chargeOf(size);
  }
}

/** A small buffer needs several times its size in memory, so the limit must also bound the number of buffers. */
function chargeOf(size: number): number {
  return Math.max(size, MIN_POOLED_BYTES);
}

/** Returns the length of the buffer that the pool allocates for a request of `bytes` bytes. */
export function pooledSize(bytes: number, minBytes = MIN_POOLED_BYTES): number {
  if (bytes < minBytes) return bytes;
  const step = 2 ** (28 - Math.clz32(bytes - 1));
  return Math.ceil(bytes / step) * step;
}
