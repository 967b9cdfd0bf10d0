/**
 * What deciding a transaction found out and applying it would find out again. It travels beside the transaction, in this
 * process only: the log and the other servers never see it, and who applies a transaction without it gets the same tree.
 */
import type { NodeId } from "./node-memory.ts";

/** Checksums and digests are signed integers here: V8 keeps an object for each unsigned one that is too large for them. */
export interface Hints {
  /**
   * The node that changes, or the parent of one that is created, or NONE; good while the tree has removed no node since
   * it had removed `removals`.
   */
  readonly node: NodeId;
  readonly removals: number;
  /** The checksum of the node's path and data, from which its digest continues. */
  readonly prefixCrc: number;
  /** The node's digest once this is applied, and its parent's if the node is created. */
  readonly digest: number;
  readonly parentDigest: number;
  /** Of a multi, which has nothing else: what was found out about each of its parts. */
  readonly parts: readonly (Hints | undefined)[] | undefined;
}
