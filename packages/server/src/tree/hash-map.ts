/**
 * A map by a good 32-bit hash, in many parts. V8 keeps what is deleted from a Map in its chain until the whole is rebuilt, so
 * that in one of a million entries a key that comes and goes gets slower each time, up to milliseconds.
 */
const PART_BITS = 10;

export class HashMap<V> {
  /** None is empty. */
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
