import { utf8Length, utf8Write } from "@vivarium/core/jute";
import type { GetEventsRequest } from "@vivarium/core/protocol";
import { mixHash } from "../tree/index.ts";

const SLASH = 0x2f;

/**
 * Tests whether a change may matter to the watches of a request, without decoding its path. It hashes only those
 * ancestors of the path that are as long as a watched path. A hash collision can give a false positive.
 */
export class PathFilter {
  readonly #seed: number;
  /** The distinct lengths of the watched paths in bytes, in ascending order. */
  readonly #lengths: readonly number[];
  readonly #persistentHashes: ReadonlySet<number>;
  readonly #recursiveHashes: ReadonlySet<number>;

  constructor({ persistentPaths, recursivePaths }: GetEventsRequest, hashSeed = 0) {
    this.#seed = hashSeed | 0;
    const lengths = new Set([...persistentPaths, ...recursivePaths].map((path) => utf8Length(path)));
    this.#lengths = [...lengths].sort((a, b) => a - b);
    const bytes = new Uint8Array(this.#lengths.at(-1) ?? 0);
    const hashOf = (path: string): number => {
      utf8Write(path, bytes, 0);
      return hashOfBytes(this.#seed, bytes, 0, utf8Length(path));
    };
    this.#persistentHashes = new Set(persistentPaths.map(hashOf));
    this.#recursiveHashes = new Set(recursivePaths.map(hashOf));
  }

  /**
   * @param bytes Contains the changed path as UTF-8, from `start` to `end`.
   * @param affectsParent Whether the change also has an event for the parent.
   */
  mayMatch(bytes: Uint8Array, start: number, end: number, affectsParent: boolean): boolean {
    // A transaction may name the root as "".
    if (start === end) return true;
    let hash = this.#seed;
    let hashedTo = start;
    for (const length of this.#lengths) {
      const at = start + length;
      if (at > end) break;
      if (at < end && length > 1 && bytes[at] !== SLASH) continue;
      hash = hashOfBytes(hash, bytes, hashedTo, at);
      hashedTo = at;
      if (this.#recursiveHashes.has(hash)) return true;
      if (!this.#persistentHashes.has(hash)) continue;
      if (at === end || (affectsParent && !hasSlash(bytes, at + 1, end))) return true;
    }
    return false;
  }
}

function hashOfBytes(seed: number, bytes: Uint8Array, start: number, end: number): number {
  let hash = seed;
  for (let at = start; at < end; at++) hash = mixHash(hash, bytes[at] as number);
  return hash;
}

function hasSlash(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] === SLASH) return true;
  return false;
}
