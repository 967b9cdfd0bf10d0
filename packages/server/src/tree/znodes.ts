/**
 * The nodes and all that must change along with one: the parent's counts, uses of ACLs, lists of owners, quotas,
 * snapshots being read, watches. Every change is one that a transaction asks for; DataTree is what reads transactions.
 *
 * Replay from a fuzzy snapshot meets nodes that are already there or already gone. Those are not errors of the tree:
 * the result says what was found, and what is left is what the transactions say.
 * @see disk-format 4, idempotence rules
 */
import { invariant } from "@vivarium/core/base";
import { asciiWrite, utf8Length, utf8Write } from "@vivarium/core/jute";
import {
  type CreateContainerTxn,
  type CreateTTLTxn,
  type CreateTxn,
  ErrorCode,
  EventType,
  parentPath,
  QUOTA_PATH,
  ROLES_PATH,
  type SetACLTxn,
  type SetDataTxn,
  type SnapshotNode,
  STAT_BYTES,
  type TxnHeader,
  type Zxid,
} from "@vivarium/core/protocol";
import { AclTable, OPEN_ACL_ID } from "./acl-table.ts";
import { Roles, RolesError } from "./auth/roles.ts";
import { DigestScan } from "./digest-scan.ts";
import type { Hints } from "./hints.ts";
import { NodeChanges, type When } from "./node-changes.ts";
import { NodeLoader } from "./node-loader.ts";
import { type NodeOptions, NodeParts } from "./node-parts.ts";
import { isAt } from "./node-path.ts";
import { Kind } from "./node-record.ts";
import { NONE, type NodeId, type NodeStore, ROOT } from "./node-store.ts";
import { OwnedNodes } from "./owned-nodes.ts";
import { QuotaStats } from "./quota-stats.ts";
import { WatchTable } from "./watch-table.ts";

export interface TxnResult {
  /** One of ErrorCode: of a live transaction only what it carries itself, in replay also NONODE and NODEEXISTS. */
  err: number;
  /** The transaction's type; of the parts of a failed multi always `error`. */
  type: number;
  path?: string;
  /** The node that was created or changed, otherwise NONE. Good until the next transaction. */
  node: NodeId;
  /** The 68 bytes of its Stat at this step, of nodes that change again: in a multi, and when a quota counts anew. */
  stat?: Uint8Array;
  /** What became of the parts of a multi. */
  results?: TxnResult[];
}

/** Someone who reads all nodes in turn while they change. */
export interface NodeWalk {
  /** Before a node without children goes away. */
  removing(id: NodeId): void;
  /** Before a node gets another ACL. */
  changingAcl(id: NodeId): void;
}

/** Told of the roles that hold from now on, null for none, and of what is wrong with their text. */
export type OnRoles = (roles: Roles | null, problem: string | undefined) => void;

const SLASH = 0x2f;

export class Znodes {
  readonly nodes: NodeStore;
  readonly acls: AclTable;
  readonly watches: WatchTable;
  readonly owned: OwnedNodes;
  readonly quotas: QuotaStats;
  /** Null where the tree has none. */
  roles: Roles | null = null;
  readonly walks = new Set<NodeWalk>();
  readonly #parts: NodeParts;
  readonly #changes: NodeChanges;
  readonly #onRoles: OnRoles | undefined;
  #loader: NodeLoader | undefined;
  readonly #stat = new Uint8Array(STAT_BYTES);
  readonly #statView = new DataView(this.#stat.buffer);
  #path = new Uint8Array(1024);

  constructor(options: NodeOptions, onRoles?: OnRoles) {
    this.#onRoles = onRoles;
    this.#parts = new NodeParts(options);
    this.#changes = new NodeChanges(this.#parts);
    this.nodes = this.#parts.nodes;
    this.acls = new AclTable(options.hashSeed);
    this.watches = new WatchTable(options.hashSeed);
    this.owned = new OwnedNodes(this.#parts);
    this.quotas = new QuotaStats(this.nodes, this.#changes, options.hashSeed);
  }

  /** Starts recomputing the current digest. Only one scan may be open at a time. */
  scanDigest(): DigestScan {
    invariant(this.#changes.scan === null, "one digest scan is open at a time");
    const scan = new DigestScan(this.#parts, () => {
      if (this.walks.delete(scan)) this.#changes.scan = null;
    });
    this.walks.add(scan);
    this.#changes.scan = scan;
    return scan;
  }

  create(
    body: CreateTxn | CreateContainerTxn | CreateTTLTxn,
    owner: bigint,
    header: TxnHeader,
    hints: Hints | undefined,
  ): TxnResult {
    const { nodes, acls } = this;
    const { type, path, data } = body;
    const { zxid } = header;
    const pathEnd = this.#writePath(path);
    const nameStart = this.#path.lastIndexOf(SLASH, pathEnd - 1) + 1;
    const known = this.#known(hints);
    const parent = known === NONE ? nodes.find(this.#path, 0, Math.max(0, nameStart - 1)) : known;
    if (parent === NONE) return { type, err: ErrorCode.NONODE, path, node: NONE };
    const aclId = acls.acquire(body.acl);
    // Where it was decided, it was decided that there is none.
    const existing = hints === undefined ? nodes.find(this.#path, 0, pathEnd) : NONE;
    if (existing !== NONE) {
      // It is in the place of a later one of this name, or replay has taken others behind it. A walk would meet it twice.
      if (this.walks.size === 0) this.#changes.moveBehind(existing);
      this.#replaceAcl(existing, aclId, nodes.aversion(existing));
      this.#childCreated(parent, body.parentCVersion, zxid);
      return { type, err: ErrorCode.NODEEXISTS, path, node: existing };
    }
    const prefixCrc =
      hints === undefined ? this.#parts.digests.prefixCrcOf(this.#path, pathEnd, data) : hints.prefixCrc;
    const node = this.#changes.insert(parent, this.#path, nameStart, pathEnd, data);
    this.#changes.born(node, aclId, owner, header, prefixCrc, hints?.digest);
    this.#childCreated(parent, body.parentCVersion, zxid, hints?.parentDigest);
    if (owner !== 0n) this.owned.added(node);
    const result: TxnResult = { type, err: ErrorCode.OK, path, node };
    if (path.startsWith(QUOTA_PATH)) result.stat = this.statOf(node);
    this.quotas.created(path, data === null ? 0 : data.length);
    if (path === ROLES_PATH) this.#readRoles();
    if (!this.watches.isEmpty) {
      this.watches.trigger(path, EventType.NodeCreated, zxid, aclId);
      this.watches.trigger(parentPath(path), EventType.NodeChildrenChanged, zxid, nodes.aclId(parent));
    }
    return result;
  }

  /** The node whose id whoever decided the transaction has found, if that still names it. */
  #known(hints: Hints | undefined): NodeId {
    return hints !== undefined && hints.removals === this.nodes.removals ? hints.node : NONE;
  }

  /** The 68 bytes of its Stat. */
  statOf(id: NodeId): Uint8Array {
    this.nodes.copyStat(id, this.#statView, 0);
    const stat = new Uint8Array(STAT_BYTES);
    for (let i = 0; i < STAT_BYTES; i++) stat[i] = this.#stat[i] as number;
    return stat;
  }

  /** The parent's counts only ever grow: in replay it may already know of creates later than this one. */
  #childCreated(parent: NodeId, parentCVersion: number, zxid: Zxid, digest?: number): void {
    const before = this.nodes.cversion(parent);
    const cversion = parentCVersion === -1 ? (before + 1) | 0 : parentCVersion;
    if (cversion > before) this.#changes.setChildrenChanged(parent, cversion, zxid, digest);
  }

  /**
   * Returns an ErrorCode.
   * @param guess a node that may be the one: to compare its path is less work than to find it
   */
  delete(path: string, zxid: Zxid, guess: NodeId = NONE): number {
    const { nodes } = this;
    const pathEnd = this.#writePath(path);
    if (pathEnd < 2) return ErrorCode.NONODE;
    const isGuessed = guess !== NONE && isAt(this.#parts.memory, guess, this.#path, 0, pathEnd);
    const node = isGuessed ? guess : nodes.find(this.#path, 0, pathEnd);
    const parent = node === NONE ? this.#findParent(pathEnd) : nodes.parent(node);
    if (parent === NONE) return ErrorCode.NONODE;
    // Even of a child that is gone already: the deletion may have come into a snapshot and this not.
    if (zxid > nodes.pzxid(parent)) this.#changes.setChildrenChanged(parent, nodes.cversion(parent), zxid);
    if (node === NONE) return ErrorCode.NONODE;
    const aclId = nodes.aclId(node);
    const dataLength = Math.max(0, nodes.dataLength(node));
    this.removeDescendants(node);
    this.#removeNode(node);
    this.quotas.deleted(path, dataLength);
    if (path === ROLES_PATH) this.#readRoles();
    if (!this.watches.isEmpty) {
      this.watches.trigger(path, EventType.NodeDeleted, zxid, aclId);
      this.watches.trigger(parentPath(path), EventType.NodeChildrenChanged, zxid, nodes.aclId(parent));
    }
    // Only now, so that watchers could still be judged by it.
    this.acls.release(aclId);
    return ErrorCode.OK;
  }

  /** Of the path that was written last. */
  #findParent(pathEnd: number): NodeId {
    const nameStart = this.#path.lastIndexOf(SLASH, pathEnd - 1) + 1;
    return this.nodes.find(this.#path, 0, Math.max(0, nameStart - 1));
  }

  /**
   * Only in replay can a node be deleted that still has children: they were created again later, and the transactions
   * that do so are still to come.
   */
  removeDescendants(node: NodeId): void {
    const { nodes } = this;
    for (let child = nodes.firstChild(node); child !== NONE; child = nodes.firstChild(node)) {
      let leaf = child;
      while (nodes.firstChild(leaf) !== NONE) leaf = nodes.firstChild(leaf);
      const path = nodes.path(leaf);
      const dataLength = Math.max(0, nodes.dataLength(leaf));
      const aclId = nodes.aclId(leaf);
      this.#removeNode(leaf);
      this.acls.release(aclId);
      this.quotas.deleted(path, dataLength);
    }
  }

  #removeNode(node: NodeId): void {
    for (const walk of this.walks) walk.removing(node);
    this.owned.removing(node);
    this.#changes.remove(node);
    this.#loader = undefined;
  }

  setData(body: SetDataTxn, when: When, hints?: Hints): TxnResult {
    const { nodes } = this;
    const { type, path, data, version } = body;
    const known = this.#known(hints);
    const node = known === NONE ? nodes.find(this.#path, 0, this.#writePath(path)) : known;
    if (node === NONE) return { type, err: ErrorCode.NONODE, path, node };
    const before = Math.max(0, nodes.dataLength(node));
    this.#changes.setData(node, data, version, when, hints);
    this.quotas.resized(path, (data === null ? 0 : data.length) - before);
    if (path === ROLES_PATH) this.#readRoles();
    this.watches.trigger(path, EventType.NodeDataChanged, when.zxid, nodes.aclId(node));
    return { type, err: ErrorCode.OK, path, node };
  }

  setAcl(body: SetACLTxn): TxnResult {
    const { type, path, acl, version } = body;
    const node = this.nodes.find(this.#path, 0, this.#writePath(path));
    if (node === NONE) return { type, err: ErrorCode.NONODE, path, node };
    this.#replaceAcl(node, this.acls.acquire(acl), version);
    return { type, err: ErrorCode.OK, path, node };
  }

  #replaceAcl(node: NodeId, aclId: number, aversion: number): void {
    for (const walk of this.walks) walk.changingAcl(node);
    const before = this.nodes.aclId(node);
    this.#changes.setAcl(node, aclId, aversion);
    this.acls.release(before);
  }

  /** A text that makes no sense lets in nobody but the super user, who can mend it. */
  #readRoles(): void {
    const node = this.nodes.findPath(ROLES_PATH);
    if (node === NONE && this.roles === null) return;
    let problem: string | undefined;
    try {
      this.roles = node === NONE ? null : Roles.parse(this.nodes.data(node));
    } catch (error) {
      if (!(error instanceof RolesError)) throw error;
      problem = error.message;
      this.roles = Roles.none;
    }
    this.#onRoles?.(this.roles, problem);
  }

  // Loading a snapshot

  /** About so many nodes will be loaded. */
  expect(nodeCount: number): void {
    this.#parts.index.makeRoom(nodeCount);
  }

  /**
   * A node as it was written, parents first.
   * @throws ProtocolError when its parent is not there, or when it is there already: that may show later
   */
  restore(given: SnapshotNode): void {
    const { nodes, acls } = this;
    const { aclId } = given;
    this.#loader ??= new NodeLoader(this.#parts);
    if (given.pathAt === given.pathEnd) {
      acls.release(nodes.aclId(ROOT));
      this.#loader.restoreRoot(given);
    } else {
      const node = this.#loader.load(given);
      if (nodes.kind(node) !== Kind.normal) this.owned.added(node);
    }
    if (aclId !== OPEN_ACL_ID) acls.use(aclId);
  }

  /** All are there. @throws ProtocolError if a node was restored twice */
  finishLoading(): void {
    this.#parts.index.insertWaiting();
    this.#loader = undefined;
    this.quotas.reload();
    this.#readRoles();
    this.acls.dropUnused();
  }

  /** Puts a path into this tree's scratch memory and returns its length. */
  #writePath(path: string): number {
    if (asciiWrite(path, this.#path, 0)) return path.length;
    const length = utf8Length(path);
    if (length > this.#path.length) this.#path = new Uint8Array(2 * length);
    return utf8Write(path, this.#path, 0);
  }
}
