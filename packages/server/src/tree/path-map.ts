import { HASHED_LENGTH, hashOfText } from "./text-hash.ts";

/** The map is sharded when it has more entries than this. */
const SPLIT_ABOVE = 16 * 1024;
const PART_BITS = 8;

/**
 * A map keyed by path that scales to millions of entries. A single Map rehashes all entries at once when it grows or
 * shrinks, which takes hundreds of milliseconds at that size, so a large PathMap is sharded. Very long paths use a
 * custom hash, because V8 hashes them by length alone.
 */
export class PathMap<V> {
  readonly #seed: number;
  #parts: Map<string, V>[] = [new Map()];
  /** Buckets of long paths by hash. None is empty. */
  #longParts: Map<number, Map<string, V>> | undefined = undefined;
  #size = 0;

  constructor(hashSeed = 0) {
    this.#seed = hashSeed | 0;
  }

  get size(): number {
    return this.#size;
  }

  get(path: string): V | undefined {
    if (path.length <= HASHED_LENGTH) return this.#partOf(path).get(path);
    return this.#longParts?.get(hashOfText(this.#seed, path))?.get(path);
  }

  set(path: string, value: V): void {
    const part = path.length <= HASHED_LENGTH ? this.#partOf(path) : this.#longPartFor(path);
    const before = part.size;
    part.set(path, value);
    this.#size += part.size - before;
    if (this.#parts.length === 1 && this.#size > SPLIT_ABOVE) this.#split();
  }

  delete(path: string): boolean {
    const existed = path.length <= HASHED_LENGTH ? this.#partOf(path).delete(path) : this.#deleteLong(path);
    if (existed && --this.#size === 0 && this.#parts.length > 1) this.#parts = [new Map()];
    return existed;
  }

  /** Entries may be deleted during iteration. Entries added during iteration may or may not be visited. */
  *[Symbol.iterator](): Iterator<[path: string, value: V]> {
    for (const part of this.#allParts()) yield* part;
  }

  *keys(): Iterable<string> {
    for (const part of this.#allParts()) yield* part.keys();
  }

  *#allParts(): Iterable<Map<string, V>> {
    yield* this.#parts;
    yield* this.#longParts?.values() ?? [];
  }

  #partOf(path: string): Map<string, V> {
    const number = this.#parts.length === 1 ? 0 : hashOfText(this.#seed, path) >>> (32 - PART_BITS);
    return this.#parts[number] as Map<string, V>;
  }

  #longPartFor(path: string): Map<string, V> {
    const hash = hashOfText(this.#seed, path);
    this.#longParts ??= new Map();
    const part = this.#longParts.get(hash) ?? new Map<string, V>();
    this.#longParts.set(hash, part);
    return part;
  }

  #deleteLong(path: string): boolean {
    const hash = hashOfText(this.#seed, path);
    const part = this.#longParts?.get(hash);
    if (!part?.delete(path)) return false;
    if (part.size === 0) this.#longParts?.delete(hash);
    return true;
  }

  #split(): void {
    const entries = this.#parts[0] as Map<string, V>;
    this.#parts = Array.from({ length: 1 << PART_BITS }, () => new Map());
    for (const [path, value] of entries) this.#partOf(path).set(path, value);
  }
}
