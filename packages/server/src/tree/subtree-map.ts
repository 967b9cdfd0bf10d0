/**
 * What is said about whole subtrees, by the path of their top: quotas, recursive watches. Those that a node is in are found
 * in one pass over its path (a rolling hash); to look up each ancestor would cost the square of its depth. @see PathTrie
 */
import { HashMap } from "./hash-map.ts";
import { hashOfText, mixed } from "./text-hash.ts";

export interface Subtree<V> {
  readonly top: string;
  readonly value: V;
}

const SLASH = 0x2f;

export class SubtreeMap<V> {
  readonly #seed: number;
  /** No list is empty, and hardly one has two. */
  readonly #byHash = new HashMap<Subtree<V>[]>();

  constructor(hashSeed = 0) {
    this.#seed = hashSeed | 0;
  }

  get isEmpty(): boolean {
    return this.#byHash.isEmpty;
  }

  get(top: string): V | undefined {
    return this.#byHash.get(hashOfText(this.#seed, top))?.find((one) => one.top === top)?.value;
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
    return this.#byHash.get(hash)?.filter((one) => one.top !== top) ?? [];
  }

  *[Symbol.iterator](): Iterator<Subtree<V>> {
    for (const subtrees of this.#byHash.values()) yield* subtrees;
  }

  /**
   * All subtrees that the node is in, the smallest first, and very rarely another one: `path.startsWith(top)` tells. That is
   * left to the caller, for those that matter to it.
   */
  candidates(path: string): Subtree<V>[] {
    const found: Subtree<V>[] = [];
    let hash = this.#seed;
    for (let length = 1; length <= path.length; length++) {
      hash = mixed(hash, path.charCodeAt(length - 1));
      const isTop = length === 1 || length === path.length || path.charCodeAt(length) === SLASH;
      const subtrees = isTop ? this.#byHash.get(hash) : undefined;
      if (subtrees !== undefined) for (const one of subtrees) if (one.top.length === length) found.push(one);
    }
    return found.reverse();
  }
}
