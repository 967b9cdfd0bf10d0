/**
 * A source of randomness for IDs, tie-breaking and jitter. An implementation is either cryptographically secure or
 * seeded.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
export interface Random {
  /** Returns `size` random bytes in a new array. */
  bytes(size: number): Uint8Array;
  /** Returns an integer n with 0 <= n < `below`. `below` must be from 1 to 2^32. */
  int(below: number): number;
}
