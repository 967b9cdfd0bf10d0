import { invariant } from "@vivarium/core/base";
import { hashOfText } from "../maps/text-hash.ts";

const MIN_BUCKET_BITS = 6;
/** An empty index releases a table larger than this, which only a large transaction needs. */
const KEPT_BUCKET_BITS = 13;

/** The fields that a record needs in order to be in a {@link RecordIndex}. */
export interface Indexed<R> {
  readonly path: string;
  /** The result of `RecordIndex.hashOf` for the path. */
  readonly pathHash: number;
  /** Owned by the index. */
  nextInBucket: R | undefined;
}

/**
 * A hash table of records by path, for records that are added and deleted with every write. The records themselves form
 * the chains, so neither operation allocates.
 *
 * A Map is a poor fit: V8 replaces its table after a number of deletions, and each old table points to its successor. One
 * old table in the old generation thus keeps all later ones alive until a full garbage collection.
 */
export class RecordIndex<R extends Indexed<R>> {
  readonly #seed: number;
  #bucketBits = MIN_BUCKET_BITS;
  #buckets = emptyBuckets<R>(MIN_BUCKET_BITS);
  #size = 0;

  /** @param hashSeed any integer; a secret seed prevents hash flooding with chosen paths */
  constructor(hashSeed = 0) {
    this.#seed = hashSeed;
  }

  get size(): number {
    return this.#size;
  }

  hashOf(path: string): number {
    return hashOfText(this.#seed, path);
  }

  get(path: string, pathHash = this.hashOf(path)): R | undefined {
    let record = this.#buckets[this.#bucketOf(pathHash)];
    while (record !== undefined && (record.pathHash !== pathHash || record.path !== path)) record = record.nextInBucket;
    return record;
  }

  add(record: R): void {
    invariant(this.get(record.path, record.pathHash) === undefined, "a path has at most one record");
    if (++this.#size > this.#buckets.length / 2) this.#resize(this.#bucketBits + 1);
    this.#link(record);
  }

  /** Returns whether the record was in the index. */
  delete(record: R): boolean {
    const bucket = this.#bucketOf(record.pathHash);
    let previous: R | undefined;
    for (let current = this.#buckets[bucket]; current !== record; current = current.nextInBucket) {
      if (current === undefined) return false;
      previous = current;
    }
    if (previous === undefined) this.#buckets[bucket] = record.nextInBucket;
    else previous.nextInBucket = record.nextInBucket;
    record.nextInBucket = undefined;
    if (--this.#size === 0 && this.#bucketBits > KEPT_BUCKET_BITS) this.clear();
    return true;
  }

  clear(): void {
    this.#bucketBits = MIN_BUCKET_BITS;
    this.#buckets = emptyBuckets(MIN_BUCKET_BITS);
    this.#size = 0;
  }

  #bucketOf(pathHash: number): number {
    return pathHash >>> (32 - this.#bucketBits);
  }

  #link(record: R): void {
    const bucket = this.#bucketOf(record.pathHash);
    record.nextInBucket = this.#buckets[bucket];
    this.#buckets[bucket] = record;
  }

  #resize(bucketBits: number): void {
    const chains = this.#buckets;
    this.#bucketBits = bucketBits;
    this.#buckets = emptyBuckets(bucketBits);
    for (let record of chains) {
      while (record !== undefined) {
        const next = record.nextInBucket;
        this.#link(record);
        record = next;
      }
    }
  }
}

function emptyBuckets<R>(bits: number): (R | undefined)[] {
  return new Array<R | undefined>(1 << bits).fill(undefined);
}
