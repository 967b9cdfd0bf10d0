import { ProtocolError } from "@vivarium/core/jute";
import type { ACL, SnapshotNode, SnapshotSink, Zxid, ZxidDigest } from "@vivarium/core/protocol";
import { DataTree, type DataTreeOptions } from "../data-tree.ts";

/**
 * Builds a tree from a snapshot's records. Child lists, owner lists, quotas and the digest are derived from the nodes.
 * Create a new loader for each attempt, so that a partly read snapshot leaves no state behind.
 *
 * @see Apache's DataTree.deserialize
 */
export class SnapshotLoader implements SnapshotSink {
  readonly #tree: DataTree;
  #digest: ZxidDigest | undefined;
  #hasRoot = false;

  /** @param zxid the snapshot's zxid, from its file name or from the leader that sent it */
  constructor(options: DataTreeOptions, zxid: Zxid) {
    this.#tree = new DataTree(options);
    this.#tree.clear();
    this.#tree.lastProcessedZxid = zxid;
  }

  /** The memory that the tree takes so far. */
  get memoryBytes(): number {
    return this.#tree.memoryBytes;
  }

  expect(nodeCount: number): void {
    this.#tree.expect(nodeCount);
  }

  session(sessionId: bigint, timeoutMs: number): void {
    this.#tree.sessions.set(sessionId, timeoutMs);
  }

  acl(aclId: number, acl: ACL[]): void {
    this.#tree.acls.load(aclId, acl);
  }

  /** @throws ProtocolError if the node's parent has not been loaded */
  node(node: SnapshotNode): void {
    if (node.pathAt === node.pathEnd) this.#hasRoot = true;
    this.#tree.restoreNode(node);
  }

  digest(digest: ZxidDigest): void {
    this.#digest = digest;
  }

  /**
   * Returns the tree. Call it after the last record.
   * @param zxid the zxid of the last transaction, if it is known only at the end of the snapshot
   */
  finish(zxid: Zxid = this.#tree.lastProcessedZxid): DataTree {
    this.#tree.lastProcessedZxid = zxid;
    if (!this.#hasRoot) throw new ProtocolError("the snapshot has no root node, so it is incomplete");
    this.#tree.finishLoading(this.#digest);
    return this.#tree;
  }
}
