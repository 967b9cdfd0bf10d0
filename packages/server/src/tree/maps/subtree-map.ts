import { HashMap } from "./hash-map.ts";
import { hashOfText, mixHash } from "./text-hash.ts";

export interface Subtree<V> {
  readonly top: string;
  readonly value: V;
}

const SLASH = 0x2f;

/**
 * Maps the root path of a subtree to a value, for quotas and recursive watches. All subtrees that contain a node are
 * found in one pass over its path with an incremental hash. Looking up each ancestor separately would be quadratic in
 * the depth.
 *
 * @see PathTrie
 */
export class SubtreeMap<V> {
  readonly #seed: number;
  /** The subtrees, by the hash of their root path. Buckets are never empty, and almost always have one entry. */
  readonly #byHash = new HashMap<Subtree<V>[]>();

  constructor(hashSeed = 0) {
    this.#seed = hashSeed | 0;
  }

  get isEmpty(): boolean {
    return this.#byHash.isEmpty;
  }

  get(top: string): V | undefined {
    return this.#byHash.get(hashOfText(this.#seed, top))?.find((subtree) => subtree.top === top)?.value;
  }

  set(top: string, value: V): void {
    const hash = hashOfText(this.#seed, top);
    this.#byHash.set(hash, this.#others(hash, top).concat({ top, value }));
  }

  delete(top: string): void {
    const hash = hashOfText(this.#seed, top);
    const others = this.#others(hash, top);
    if (others.length === 0) this.#byHash.delete(hash);
    else this.#byHash.set(hash, others);
  }

  #others(hash: number, top: string): Subtree<V>[] {
    return this.#byHash.get(hash)?.filter((subtree) => subtree.top !== top) ?? [];
  }

  *[Symbol.iterator](): Iterator<Subtree<V>> {
    for (const subtrees of this.#byHash.values()) yield* subtrees;
  }

  /**
   * Returns the subtrees that contain the node, deepest first. A hash collision can add a false positive, so the caller
   * must verify `path.startsWith(top)` for the results that it uses.
   */
  candidates(path: string): Subtree<V>[] {
    const matches: Subtree<V>[] = [];
    let hash = this.#seed;
    for (let length = 1; length <= path.length; length++) {
      hash = mixHash(hash, path.charCodeAt(length - 1));
      const isTop = length === 1 || length === path.length || path.charCodeAt(length) === SLASH;
      const subtrees = isTop ? this.#byHash.get(hash) : undefined;
      if (subtrees !== undefined)
        for (const subtree of subtrees) if (subtree.top.length === length) matches.push(subtree);
    }
    return matches.reverse();
  }
}
