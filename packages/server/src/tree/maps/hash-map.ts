const SHARD_BITS = 10;

/**
 * A sharded map keyed by a well-distributed 32-bit hash. V8 keeps deleted Map entries in their bucket chain until the
 * next rehash. In a single Map with a million entries, repeatedly adding and deleting one key therefore slows to
 * milliseconds.
 */
export class HashMap<V> {
  /** The shards, by the top bits of the hash. Empty shards are removed. */
  readonly #shards = new Map<number, Map<number, V>>();

  get isEmpty(): boolean {
    return this.#shards.size === 0;
  }

  get(hash: number): V | undefined {
    return this.#shards.get(shardOf(hash))?.get(hash);
  }

  set(hash: number, value: V): void {
    const shard = this.#shards.get(shardOf(hash)) ?? new Map<number, V>();
    this.#shards.set(shardOf(hash), shard.set(hash, value));
  }

  delete(hash: number): void {
    const shard = this.#shards.get(shardOf(hash));
    if (shard?.delete(hash) && shard.size === 0) this.#shards.delete(shardOf(hash));
  }

  *values(): Iterable<V> {
    for (const shard of this.#shards.values()) yield* shard.values();
  }
}

function shardOf(hash: number): number {
  return hash >>> (32 - SHARD_BITS);
}
