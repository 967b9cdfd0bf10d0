import type { NodeId } from "./store/node-memory.ts";

/**
 * Values computed while preparing a transaction, passed along so that applying it need not recompute them. Hints stay
 * in this process and are never logged or sent. Applying a transaction without them produces the same tree.
 *
 * Checksums and digests are signed here, because V8 allocates a heap object for large unsigned integers.
 */
export interface Hints {
  /**
   * The changed node, the parent of a created node, or NONE. Valid only while the tree's removal count equals
   * `removals`.
   */
  readonly node: NodeId;
  readonly removals: number;
  /** The checksum of the node's path and data, from which its digest continues. */
  readonly prefixCrc: number;
  /** The node's digest after the transaction, and for a create also its parent's. */
  readonly digest: number;
  readonly parentDigest: number;
  /** For a multi, the hints of each operation. The other fields are then unused. */
  readonly parts: readonly (Hints | undefined)[] | undefined;
}
