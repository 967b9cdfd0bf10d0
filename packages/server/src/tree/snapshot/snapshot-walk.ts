import type { Writer } from "@vivarium/core/jute";
import type { ACL, SnapshotSource, Zxid, ZxidDigest } from "@vivarium/core/protocol";
import type { AclTable } from "../acl/acl-table.ts";
import type { DigestHistory } from "../digest/digest-history.ts";
import { NONE, type NodeId, type NodeStore, ROOT } from "../store/node-store.ts";

const PERSISTED_STAT_BYTES = 60;
/** The maximum number of nodes skipped in one slice. */
const MAX_SKIPPED = 4096;

/** The part of the tree that a walk needs. */
interface WalkedTree {
  readonly nodes: NodeStore;
  readonly acls: AclTable;
  readonly sessions: ReadonlyMap<bigint, number>;
  readonly digests: DigestHistory;
  readonly digestEnabled: boolean;
  readonly lastProcessedZxid: Zxid;
  readonly highestLoadedCzxid: Zxid;
  digest(): bigint;
  endWalk(walk: SnapshotWalk): void;
}

/**
 * Serializes the tree into a fuzzy snapshot, one slice at a time, while transactions continue to be applied. A
 * depth-first cursor writes each node in its state at that time. Nodes created after the walk began are skipped,
 * because log replay recreates them. The walk therefore terminates however quickly nodes are created.
 *
 * Invariants: a node is written after its parent, and its ACL is in the table that was copied when the walk began. To
 * ensure this, a node whose ACL changes during the walk is written with its old ACL, and a new node with a new ACL is
 * left to log replay.
 *
 * @see Apache's DataTree.serializeNode
 */
export class SnapshotWalk implements SnapshotSource {
  readonly zxid: Zxid;
  readonly sessions: readonly (readonly [sessionId: bigint, timeoutMs: number])[];
  readonly acls: readonly (readonly [aclId: number, acl: readonly ACL[]])[];
  readonly #tree: WalkedTree;
  readonly #lastAclId: number;
  /** Nodes with a later czxid are skipped. */
  readonly #lastCzxid: Zxid;
  readonly #formerAcls = new Map<NodeId, number>();
  #cursor: NodeId = ROOT;
  /** The parent of the last written node, and the position in the writer of its path with the trailing slash. */
  #parent: NodeId = NONE;
  #prefixAt = 0;
  #prefixLength = 0;

  constructor(tree: WalkedTree) {
    this.#tree = tree;
    this.zxid = tree.lastProcessedZxid;
    this.sessions = [...tree.sessions];
    this.acls = tree.acls.entries();
    this.#lastAclId = tree.acls.lastId;
    // A tree loaded from a fuzzy snapshot may contain nodes newer than its zxid that no remaining log can recreate.
    this.#lastCzxid = Math.max(this.zxid, tree.highestLoadedCzxid);
  }

  writeNodes(writer: Writer, untilBytes: number): boolean {
    const { nodes } = this.#tree;
    // The tree may have changed since the last call, and the cached ID may have been reused.
    this.#parent = NONE;
    let skipped = 0;
    while (this.#cursor !== NONE) {
      if (writer.length >= untilBytes || skipped === MAX_SKIPPED) return true;
      const id = this.#cursor;
      const aclId = this.#formerAcls.get(id) ?? nodes.aclId(id);
      if (aclId > this.#lastAclId || nodes.czxid(id) > this.#lastCzxid) {
        skipped++;
        this.#cursor = nodes.nextAfterSubtree(id, ROOT);
      } else {
        this.#writeNode(writer, id, aclId);
        this.#cursor = nodes.nextInSubtree(id, ROOT);
      }
    }
    return false;
  }

  #writeNode(writer: Writer, id: NodeId, aclId: number): void {
    const { nodes } = this.#tree;
    this.#writePath(writer, id);
    const dataLength = nodes.dataLength(id);
    writer.int(dataLength);
    if (dataLength > 0) {
      const dataAt = writer.claim(dataLength);
      nodes.copyData(id, writer.bytes, writer.view, dataAt);
    }
    writer.number(aclId);
    const statAt = writer.claim(PERSISTED_STAT_BYTES);
    nodes.copyPersistedStat(id, writer.view, statAt);
  }

  /**
   * Writes the node's path. Siblings are usually consecutive, so the previous node's path prefix is copied when
   * possible.
   */
  #writePath(writer: Writer, id: NodeId): void {
    const { nodes } = this.#tree;
    const parent = id === ROOT ? NONE : nodes.parent(id);
    if (parent === NONE || parent !== this.#parent) {
      const pathLength = nodes.pathLength(id);
      writer.int(pathLength);
      const at = writer.claim(pathLength);
      nodes.copyPath(id, writer.bytes, at);
      this.#prefixLength = pathLength - (id === ROOT ? 0 : nodes.nameLength(id));
      this.#prefixAt = at;
      this.#parent = parent;
      return;
    }
    const prefixLength = this.#prefixLength;
    const nameLength = nodes.nameLength(id);
    writer.int(prefixLength + nameLength);
    const at = writer.claim(prefixLength + nameLength);
    const { bytes } = writer;
    for (let i = 0; i < prefixLength; i++) bytes[at + i] = bytes[this.#prefixAt + i] as number;
    nodes.copyName(id, bytes, at + prefixLength);
  }

  digest(): ZxidDigest | null {
    if (!this.#tree.digestEnabled) return null;
    // Zeros mean "no digest". Log replay could never match the digest of an inconsistent state.
    if (this.#tree.digests.mayBeInconsistent) return { zxid: 0, treeDigest: 0n };
    const { awaited } = this.#tree.digests;
    return awaited ?? { zxid: this.#tree.lastProcessedZxid, treeDigest: this.#tree.digest() };
  }

  lastProcessedZxid(): Zxid {
    return this.#tree.lastProcessedZxid;
  }

  close(): void {
    this.#cursor = NONE;
    this.#tree.endWalk(this);
  }

  /** Called by the tree before a node without children is removed. */
  removing(id: NodeId): void {
    if (id === this.#cursor) this.#cursor = this.#tree.nodes.nextAfterSubtree(id, ROOT);
    this.#formerAcls.delete(id);
  }

  /** Called by the tree before a node's ACL changes. */
  changingAcl(id: NodeId): void {
    if (!this.#formerAcls.has(id)) this.#formerAcls.set(id, this.#tree.nodes.aclId(id));
  }
}
