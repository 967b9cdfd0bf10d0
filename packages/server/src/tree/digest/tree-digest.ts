const TWO_POW_32 = 0x1_0000_0000;

/** The size of the Stat fields that follow path and data in a node's digest. */
export const DIGEST_STAT_BYTES = 60;

/**
 * The digest of a tree: the sum of its nodes' digests modulo 2^64, so that a change costs one subtraction and one
 * addition. It is stored as two 32-bit halves to avoid allocating a bigint per write.
 *
 * @see AdHash, DigestCalculator
 */
export class TreeDigest {
  /** Upper and lower half, unsigned. */
  high = 0;
  low = 0;

  /** @param nodeDigest unsigned 32-bit */
  add(nodeDigest: number): void {
    this.low += nodeDigest;
    if (this.low < TWO_POW_32) return;
    this.low -= TWO_POW_32;
    this.high = (this.high + 1) >>> 0;
  }

  /** @param nodeDigest unsigned 32-bit */
  subtract(nodeDigest: number): void {
    this.low -= nodeDigest;
    if (this.low >= 0) return;
    this.low += TWO_POW_32;
    this.high = (this.high - 1) >>> 0;
  }

  /** Whether it equals a transaction's digest. */
  equals(digest: { high: number; low: number }): boolean {
    return (this.high | 0) === digest.high && (this.low | 0) === digest.low;
  }

  assign(other: TreeDigest): void {
    this.high = other.high;
    this.low = other.low;
  }

  /** As the signed 64-bit integer that transactions and snapshots carry. */
  toBigInt(): bigint {
    // Most digests fit in a safe integer, which avoids bigint arithmetic.
    if (this.high < 0x20_0000) return BigInt(this.high * TWO_POW_32 + this.low);
    return BigInt.asIntN(64, (BigInt(this.high) << 32n) | BigInt(this.low));
  }
}
