/**
 * A seeded hash for client-supplied strings, which resists hash flooding. A Map's own hash is not always usable: V8
 * hashes a long string by its length alone, and cannot continue from the hash of a prefix.
 */

/** The longest string whose content V8 hashes (String::kMaxHashCalcLength). */
export const HASHED_LENGTH = 16_383;

/** Extends a hash with one character code or any other 32-bit value. */
export function mixHash(hash: number, code: number): number {
  const product = Math.imul(hash ^ code, 0x85ebca6b);
  return Math.imul(product ^ (product >>> 15), 0xc2b2ae35);
}

/**
 * Returns a signed 32-bit hash whose upper bits are the best distributed.
 * @param seed the secret seed, or the hash of the preceding text
 */
export function hashOfText(seed: number, text: string): number {
  let hash = seed | 0;
  for (let i = 0; i < text.length; i++) hash = mixHash(hash, text.charCodeAt(i));
  return hash;
}
