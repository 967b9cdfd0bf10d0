const PART_BITS = 10;

/**
 * A sharded map keyed by a well-distributed 32-bit hash. V8 keeps deleted Map entries in their bucket chain until the
 * next rehash. In a single Map with a million entries, repeatedly adding and deleting one key therefore slows to
 * milliseconds.
 */
export class HashMap<V> {
  /** Contains no empty shards. */
  readonly #parts = new Map<number, Map<number, V>>();

  get isEmpty(): boolean {
    return this.#parts.size === 0;
  }

  get(hash: number): V | undefined {
    return this.#parts.get(partOf(hash))?.get(hash);
  }

  set(hash: number, value: V): void {
    const part = this.#parts.get(partOf(hash)) ?? new Map<number, V>();
    this.#parts.set(partOf(hash), part.set(hash, value));
  }

  delete(hash: number): void {
    const part = this.#parts.get(partOf(hash));
    if (part?.delete(hash) && part.size === 0) this.#parts.delete(partOf(hash));
  }

  *values(): Iterable<V> {
    for (const part of this.#parts.values()) yield* part.values();
  }
}

function partOf(hash: number): number {
  return hash >>> (32 - PART_BITS);
}
