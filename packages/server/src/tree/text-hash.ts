/**
 * A hash of texts that clients choose, for where that of a Map will not do: V8 hashes a long text by its length alone, and
 * cannot go on from the hash of a prefix. It begins with a secret seed, against hash flooding.
 */

/** The longest text of which V8 hashes the letters (String::kMaxHashCalcLength). */
export const HASHED_LENGTH = 16_383;

/** The hash after one more letter, or any other 32 bits. */
export function mixed(hash: number, code: number): number {
  const product = Math.imul(hash ^ code, 0x85ebca6b);
  return Math.imul(product ^ (product >>> 15), 0xc2b2ae35);
}

/** A signed 32-bit integer, whose upper bits are the best. @param seed or the hash of what stands before the text */
export function hashOfText(seed: number, text: string): number {
  let hash = seed | 0;
  for (let i = 0; i < text.length; i++) hash = mixed(hash, text.charCodeAt(i));
  return hash;
}
