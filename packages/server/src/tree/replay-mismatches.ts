import type { Zxid } from "@vivarium/core/protocol";
import type { DataTree } from "./data-tree.ts";

/** One digest that did not match. */
export interface Mismatch {
  readonly zxid: Zxid;
  /** The digest in the transaction or snapshot. */
  readonly expected: bigint;
  /** The digest of the tree. */
  readonly actual: bigint;
}

/** Collects the digest mismatches of one replay of a snapshot and its log. */
export class ReplayMismatches {
  first: Mismatch | null = null;
  count = 0;

  /** Records a mismatch. Pass it to the tree as `onDigestMismatch`. */
  readonly add = (zxid: Zxid, expected: bigint, actual: bigint): void => {
    this.first ??= { zxid, expected, actual };
    this.count++;
  };

  /**
   * Finds a gap in the log that only the digests reveal: they matched up to the start of an epoch, and never after it.
   * A single mismatch is not enough, because it may be one wrong digest.
   *
   * @param tree the tree after the replay
   * @param boundaries the first transactions of epochs for which nothing else shows that the previous epoch is complete
   * @returns the first zxid after the gap, or undefined if there is none
   */
  gapBefore({ digests }: DataTree, boundaries: readonly { readonly next: Zxid }[]): Zxid | undefined {
    const { first, count } = this;
    if (first === null || count < 2) return undefined;
    return boundaries.findLast(({ next }) => digests.matchedZxid < next && next <= first.zxid)?.next;
  }
}
