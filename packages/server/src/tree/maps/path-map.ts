import { HASHED_LENGTH, hashOfText } from "./text-hash.ts";

/** The map is sharded when it has more entries than this. */
const SPLIT_ABOVE = 16 * 1024;
const SHARD_BITS = 8;

/**
 * A map keyed by path, or by other text that a client chooses, which scales to millions of entries. A single Map rehashes
 * all entries at once when it grows or shrinks, which takes hundreds of milliseconds at that size, so a large PathMap is
 * sharded. Very long keys use a custom hash, because V8 hashes them by length alone.
 */
export class PathMap<V> {
  readonly #seed: number;
  #shards: Map<string, V>[] = [new Map()];
  /** Buckets of long paths by hash. None is empty. */
  #longPathBuckets: Map<number, Bucket<V>> | undefined = undefined;
  #size = 0;

  constructor(hashSeed = 0) {
    this.#seed = hashSeed | 0;
  }

  get size(): number {
    return this.#size;
  }

  get(path: string): V | undefined {
    if (path.length <= HASHED_LENGTH) return this.#shardOf(path).get(path);
    return this.#longPathBuckets?.get(hashOfText(this.#seed, path))?.get(path);
  }

  set(path: string, value: V): void {
    const shard = path.length <= HASHED_LENGTH ? this.#shardOf(path) : this.#longPathBucketFor(path);
    const before = shard.size;
    shard.set(path, value);
    this.#size += shard.size - before;
    if (this.#shards.length === 1 && this.#size > SPLIT_ABOVE) this.#split();
  }

  /** Makes an existing entry use this string as its key, so that an equal one can be freed. It moves to the end. */
  replaceKey(path: string): void {
    const shard = path.length <= HASHED_LENGTH ? this.#shardOf(path) : this.#longPathBucketFor(path);
    const value = shard.get(path) as V;
    shard.delete(path);
    shard.set(path, value);
  }

  delete(path: string): boolean {
    const existed = path.length <= HASHED_LENGTH ? this.#shardOf(path).delete(path) : this.#deleteLong(path);
    if (existed && --this.#size === 0 && this.#shards.length > 1) this.#shards = [new Map()];
    return existed;
  }

  /** Entries may be deleted during iteration. Entries added during iteration may or may not be visited. */
  *[Symbol.iterator](): Iterator<[path: string, value: V]> {
    for (const shard of this.#allShards()) yield* shard;
  }

  *keys(): Iterable<string> {
    for (const shard of this.#allShards()) yield* shard.keys();
  }

  *#allShards(): Iterable<Map<string, V> | Bucket<V>> {
    yield* this.#shards;
    yield* this.#longPathBuckets?.values() ?? [];
  }

  #shardOf(path: string): Map<string, V> {
    const number = this.#shards.length === 1 ? 0 : hashOfText(this.#seed, path) >>> (32 - SHARD_BITS);
    return this.#shards[number] as Map<string, V>;
  }

  #longPathBucketFor(path: string): Bucket<V> {
    const hash = hashOfText(this.#seed, path);
    this.#longPathBuckets ??= new Map();
    return this.#longPathBuckets.getOrInsertComputed(hash, () => new Bucket());
  }

  #deleteLong(path: string): boolean {
    const hash = hashOfText(this.#seed, path);
    const shard = this.#longPathBuckets?.get(hash);
    if (!shard?.delete(path)) return false;
    if (shard.size === 0) this.#longPathBuckets?.delete(hash);
    return true;
  }

  #split(): void {
    const entries = this.#shards[0] as Map<string, V>;
    this.#shards = Array.from({ length: 1 << SHARD_BITS }, () => new Map());
    for (const [path, value] of entries) this.#shardOf(path).set(path, value);
  }
}

/**
 * The long keys that have one custom hash. They must not reach any Map or Set, even a small one: V8 looks each key up in
 * its global string table, where all long strings of one length collide.
 */
class Bucket<V> {
  /** Replaced on each change, so that an iteration is not affected. */
  #entries: readonly [key: string, value: V][] = [];

  get size(): number {
    return this.#entries.length;
  }

  get(key: string): V | undefined {
    return this.#entries.find(([own]) => own === key)?.[1];
  }

  set(key: string, value: V): void {
    const entry = this.#entries.find(([own]) => own === key);
    if (entry === undefined) this.#entries = [...this.#entries, [key, value]];
    else entry[1] = value;
  }

  delete(key: string): boolean {
    const { size } = this;
    this.#entries = this.#entries.filter(([own]) => own !== key);
    return this.size < size;
  }

  *[Symbol.iterator](): Iterator<[key: string, value: V]> {
    for (const entry of this.#entries) if (this.#entries.includes(entry)) yield [...entry];
  }

  *keys(): Iterable<string> {
    for (const [key] of this) yield key;
  }
}
