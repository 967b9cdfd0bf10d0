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
import { AclTable, OPEN_ACL_ID } from "../acl/acl-table.ts";
import { Roles, RolesError } from "../acl/roles.ts";
import { isInTenantsNode, Tenants } from "../acl/tenants.ts";
import { crc32OfView } from "../digest/crc32.ts";
import type { Hints } from "../hints.ts";
import { QuotaStats } from "../quota-stats.ts";
import { CreateReplayer } from "../snapshot/create-replayer.ts";
import { NodeLoader } from "../snapshot/node-loader.ts";
import type { ChangeRecorder } from "../watches/change-recorder.ts";
import { WatchTable } from "../watches/watch-table.ts";
import type { WorkMeter } from "../work-meter.ts";
import type { HighCounters } from "./high-counters.ts";
import { type ChangeStamp, NodeChanges } from "./node-changes.ts";
import { type NodeOptions, NodeParts } from "./node-parts.ts";
import { isAt } from "./node-path.ts";
import { Kind } from "./node-record.ts";
import { NONE, type NodeId, type NodeStore, ROOT } from "./node-store.ts";
import { OwnedNodes } from "./owned-nodes.ts";
import { PathCache } from "./path-cache.ts";
import { extendHash } from "./path-index.ts";
import { type OnInvalidTenant, TenantLoader } from "./tenant-loader.ts";

export interface TxnResult {
  /**
   * An ErrorCode. A live transaction reports only the error that it carries; log replay can also report NONODE and
   * NODEEXISTS.
   */
  err: number;
  /** The transaction's type; always `error` for the operations of a failed multi. */
  type: number;
  path?: string;
  /** The created or changed node, or NONE. Valid until the next transaction. */
  node: NodeId;
  /** A copy of the 68-byte Stat, for nodes that may change again: those in a multi, and quota stats nodes. */
  stat?: Uint8Array;
  /** The results of the operations of a multi. */
  results?: TxnResult[];
}

/** A traversal of all nodes that must be notified of concurrent changes. */
export interface NodeWalk {
  /** Called before a node without children is removed. */
  removing(id: NodeId): void;
  /** Called before a node's ACL changes. */
  changingAcl(id: NodeId): void;
}

/** Called with the new roles (null for none), and with the parse error if their definition is invalid. */
type OnRoles = (roles: Roles | null, problem: string | undefined) => void;

export interface PathRuleListeners {
  onRoles?: OnRoles | undefined;
  onInvalidTenant?: OnInvalidTenant | undefined;
}

const SLASH = 0x2f;
/** Copies of Stats share buffers, because allocating a buffer costs more than applying an operation. */
const STATS_PER_BUFFER = 64;

/**
 * Changes znodes together with everything that depends on them: parent counters, ACL reference counts, owner lists,
 * quotas, snapshot walks and watches. DataTree interprets transactions and calls this class.
 *
 * Log replay on top of a fuzzy snapshot can find nodes that already exist or are already deleted. The result then reports
 * NODEEXISTS or NONODE, but the tree still converges to the state that the transactions describe.
 *
 * @see Apache's DataTree.processTxn
 */
export class Znodes {
  readonly nodes: NodeStore;
  readonly acls: AclTable;
  readonly watches: WatchTable;
  readonly owned: OwnedNodes;
  readonly quotas: QuotaStats;
  readonly highCounters: HighCounters;
  /** Null if the tree has no roles. */
  roles: Roles | null = null;
  readonly tenants: Tenants;
  recorder: ChangeRecorder | null = null;
  readonly walks = new Set<NodeWalk>();
  readonly #parts: NodeParts;
  readonly #changes: NodeChanges;
  readonly #onRoles: OnRoles | undefined;
  readonly #tenantLoader: TenantLoader;
  #loader: NodeLoader | undefined;
  readonly #lastParent = new PathCache();
  /** The buffer for the results of `statOf`. The bytes before `#statsEnd` are in use. */
  #stats = new DataView(new ArrayBuffer(0));
  #statsEnd = 0;
  #path = new Uint8Array(1024);
  #pathView = new DataView(this.#path.buffer);

  constructor(options: NodeOptions, work: WorkMeter, { onRoles, onInvalidTenant }: PathRuleListeners = {}) {
    this.#onRoles = onRoles;
    this.#parts = new NodeParts(options);
    this.#changes = new NodeChanges(this.#parts);
    this.nodes = this.#parts.nodes;
    this.highCounters = this.#parts.highCounters;
    this.acls = new AclTable(options.hashSeed);
    this.watches = new WatchTable(options.hashSeed, work);
    this.owned = new OwnedNodes(this.#parts);
    this.quotas = new QuotaStats(this.nodes, this.#changes, options.hashSeed);
    this.tenants = new Tenants(options.hashSeed);
    this.#tenantLoader = new TenantLoader(this.nodes, this.tenants, onInvalidTenant);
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
    const nameStart = this.#nameStart(pathEnd);
    const hintedId = this.#hintedNode(hints);
    const parent = hintedId === NONE ? this.#findParent(nameStart) : hintedId;
    if (parent === NONE) return { type, err: ErrorCode.NONODE, path, node: NONE };
    const aclId = acls.acquire(body.acl);
    const parentEnd = Math.max(0, nameStart - 1);
    const hashState =
      hintedId === NONE
        ? extendHash(this.#lastParent.hashState, this.#path, parentEnd, pathEnd)
        : this.#parts.index.stateOf(this.#path, 0, pathEnd);
    // Hints mean that this server prepared the transaction and verified that the node does not exist.
    const existing = hints === undefined ? nodes.find(this.#path, 0, pathEnd, hashState) : NONE;
    if (existing !== NONE) {
      // Move the node to the end to restore creation order. The snapshot may hold a later node of the same name, or
      // log replay may have moved its siblings behind it. Skip this during a walk, which would otherwise visit the node
      // twice.
      if (this.walks.size === 0) this.#changes.moveToEnd(existing);
      this.#replaceAcl(existing, aclId, nodes.aversion(existing));
      this.#changes.childCreated(parent, body.parentCVersion, zxid);
      return { type, err: ErrorCode.NODEEXISTS, path, node: existing };
    }
    const node = this.#changes.insert(parent, this.#path, nameStart, pathEnd, data, hashState);
    const prefixCrc =
      hints === undefined
        ? this.#parts.digests.withData(node, crc32OfView(this.#pathView, parentEnd, pathEnd, this.#lastParent.crc))
        : hints.prefixCrc;
    this.#changes.initStat(node, aclId, owner, header, prefixCrc, hints?.digest);
    this.#changes.childCreated(parent, body.parentCVersion, zxid, hints?.parentDigest);
    if (owner !== 0n) this.owned.added(node);
    const result: TxnResult = { type, err: ErrorCode.OK, path, node };
    if (path.startsWith(QUOTA_PATH)) result.stat = this.statOf(node);
    this.quotas.created(path, data === null ? 0 : data.length);
    if (path === ROLES_PATH) this.#rolesChanged(zxid);
    if (isInTenantsNode(path)) this.#tenantLoader.changed(path);
    this.recorder?.changed(EventType.NodeCreated, path, zxid, aclId, nodes.aclId(parent));
    if (!this.watches.isEmpty) {
      this.watches.trigger(path, EventType.NodeCreated, zxid, aclId);
      this.watches.trigger(parentPath(path), EventType.NodeChildrenChanged, zxid, nodes.aclId(parent));
    }
    return result;
  }

  /** Returns the node ID from the hints if it is still valid, and NONE otherwise. */
  #hintedNode(hints: Hints | undefined): NodeId {
    return hints !== undefined && hints.removals === this.nodes.removals ? hints.node : NONE;
  }

  /** Returns a copy of the node's 68-byte Stat. */
  statOf(id: NodeId): Uint8Array {
    if (this.#statsEnd === this.#stats.byteLength) {
      this.#stats = new DataView(new ArrayBuffer(STATS_PER_BUFFER * STAT_BYTES));
      this.#statsEnd = 0;
    }
    const start = this.#statsEnd;
    this.#statsEnd += STAT_BYTES;
    this.nodes.copyStat(id, this.#stats, start);
    return new Uint8Array(this.#stats.buffer, start, STAT_BYTES);
  }

  /**
   * Returns an ErrorCode.
   * @param guess a likely candidate for the node; comparing its path is cheaper than a lookup
   */
  delete(path: string, zxid: Zxid, guess: NodeId = NONE): number {
    const { nodes } = this;
    const pathEnd = this.#writePath(path);
    if (pathEnd < 2) return ErrorCode.NONODE;
    const isGuessed = guess !== NONE && isAt(this.#parts.memory, guess, this.#path, 0, pathEnd);
    const node = isGuessed ? guess : nodes.find(this.#path, 0, pathEnd);
    const parent = node === NONE ? this.#findParent(this.#nameStart(pathEnd)) : nodes.parent(node);
    if (parent === NONE) return ErrorCode.NONODE;
    // Update pzxid even if the child is already gone: a fuzzy snapshot may include the deletion but not the parent's
    // update.
    if (zxid > nodes.pzxid(parent)) this.#changes.setChildrenChanged(parent, nodes.cversion(parent), zxid);
    if (node === NONE) return ErrorCode.NONODE;
    const aclId = nodes.aclId(node);
    const dataLength = Math.max(0, nodes.dataLength(node));
    if (nodes.firstChild(node) !== NONE) {
      this.removeDescendants(node);
      this.#writePath(path);
    }
    this.#removeNode(node, pathEnd);
    this.quotas.deleted(path, dataLength);
    if (path === ROLES_PATH) this.#rolesChanged(zxid);
    if (isInTenantsNode(path)) this.#tenantDeleted(path, zxid);
    this.recorder?.changed(EventType.NodeDeleted, path, zxid, aclId, nodes.aclId(parent));
    if (!this.watches.isEmpty) {
      this.watches.trigger(path, EventType.NodeDeleted, zxid, aclId);
      this.watches.trigger(parentPath(path), EventType.NodeChildrenChanged, zxid, nodes.aclId(parent));
    }
    // Release the ACL last, because watchers check their permissions against it.
    this.acls.release(aclId);
    return ErrorCode.OK;
  }

  /** Where the last segment of the path in the scratch buffer starts. A loop is faster here than `lastIndexOf`. */
  #nameStart(pathEnd: number): number {
    let start = pathEnd;
    while (start > 0 && this.#path[start - 1] !== SLASH) start--;
    return start;
  }

  /** Finds the parent of the path in the scratch buffer, and leaves it in `#lastParent`. */
  #findParent(nameStart: number): NodeId {
    const end = Math.max(0, nameStart - 1);
    const last = this.#lastParent;
    if (last.isAt(this.#pathView, 0, end)) return last.id;
    const hashState = this.#parts.index.stateOf(this.#path, 0, end);
    last.set(this.nodes.find(this.#path, 0, end, hashState), hashState, this.#pathView, 0, end);
    return last.id;
  }

  /**
   * Removes all descendants of a node. A deleted node can have children only during log replay: they were created later,
   * and the transactions that recreate them are still to be replayed.
   */
  removeDescendants(node: NodeId): void {
    const { nodes } = this;
    for (let child = nodes.firstChild(node); child !== NONE; child = nodes.firstChild(node)) {
      let leaf = child;
      while (nodes.firstChild(leaf) !== NONE) leaf = nodes.firstChild(leaf);
      const path = nodes.path(leaf);
      const dataLength = Math.max(0, nodes.dataLength(leaf));
      const aclId = nodes.aclId(leaf);
      this.#removeNode(leaf, this.#writePath(path));
      this.acls.release(aclId);
      this.quotas.deleted(path, dataLength);
    }
  }

  /** Removes the node whose path is in the scratch buffer. */
  #removeNode(node: NodeId, pathEnd: number): void {
    if (this.walks.size > 0) for (const walk of this.walks) walk.removing(node);
    this.owned.removing(node, pathEnd);
    this.#changes.remove(node, this.#path, pathEnd);
    if (node === this.#lastParent.id) this.#lastParent.id = NONE;
    this.#loader = undefined;
  }

  setData(body: SetDataTxn, stamp: ChangeStamp, hints?: Hints): TxnResult {
    const { nodes } = this;
    const { type, path, data } = body;
    const hintedId = this.#hintedNode(hints);
    const pathEnd = hintedId === NONE ? this.#writePath(path) : 0;
    const node = hintedId === NONE ? nodes.find(this.#path, 0, pathEnd) : hintedId;
    if (node === NONE) return { type, err: ErrorCode.NONODE, path, node };
    const before = Math.max(0, nodes.dataLength(node));
    // The digest uses "" as the root's path.
    const known = hints ?? (node === ROOT ? 0 : crc32OfView(this.#pathView, 0, pathEnd, 0));
    this.#changes.setData(node, body, stamp, known);
    this.quotas.resized(path, (data === null ? 0 : data.length) - before);
    if (path === ROLES_PATH) this.#rolesChanged(stamp.zxid);
    if (isInTenantsNode(path)) this.#tenantLoader.changed(path);
    const aclId = nodes.aclId(node);
    this.recorder?.changed(EventType.NodeDataChanged, path, stamp.zxid, aclId, OPEN_ACL_ID);
    this.watches.trigger(path, EventType.NodeDataChanged, stamp.zxid, aclId);
    return { type, err: ErrorCode.OK, path, node };
  }

  setAcl(body: SetACLTxn): TxnResult {
    const { type, path, acl, version } = body;
    const pathEnd = this.#writePath(path);
    const node = this.nodes.find(this.#path, 0, pathEnd);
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

  /** Earlier events are not replayed, because nothing would keep those of the tenant's subtree from other clients. */
  #tenantDeleted(path: string, zxid: Zxid): void {
    this.recorder?.forgetThrough(zxid);
    this.#tenantLoader.changed(path);
  }

  /** Earlier events are not replayed, because the new roles could reveal them to a client that had no access. */
  #rolesChanged(zxid: Zxid): void {
    this.recorder?.forgetThrough(zxid);
    this.#readRoles();
  }

  /**
   * Reloads the roles from their node. An invalid definition denies access to all but the superuser, who can fix it.
   */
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

  /** Returns the fast path for replaying creates, which notifies no watch, recorder or walk. */
  createReplayer(): CreateReplayer {
    invariant(
      this.watches.isEmpty && this.recorder === null && this.walks.size === 0,
      "the log is replayed into a tree that is not in use",
    );
    return new CreateReplayer(this.#parts, this.#changes, this.quotas);
  }

  // Loading a snapshot

  /** Reserves capacity for about `nodeCount` nodes. */
  expect(nodeCount: number): void {
    this.#parts.index.reserve(nodeCount);
  }

  /**
   * Adds a node from a snapshot, parents first. {@link flushRestored} or {@link finishLoading} must follow.
   * @throws ProtocolError if its parent is missing, or if its path is a duplicate (which may be detected only later)
   */
  restore(snapshotNode: SnapshotNode): void {
    const { nodes, acls } = this;
    const { aclId } = snapshotNode;
    this.#loader ??= new NodeLoader(this.#parts);
    if (snapshotNode.pathAt === snapshotNode.pathEnd) {
      acls.release(nodes.aclId(ROOT));
      this.#loader.restoreRoot(snapshotNode);
    } else {
      const node = this.#loader.load(snapshotNode);
      if (nodes.kind(node) !== Kind.normal) this.owned.added(node);
    }
    if (aclId !== OPEN_ACL_ID) acls.use(aclId);
  }

  /** Attaches the latest restored nodes to their parent. */
  flushRestored(): void {
    this.#loader?.flush();
  }

  /**
   * Call after all nodes are restored.
   * @throws ProtocolError if a path occurs twice
   */
  finishLoading(): void {
    this.flushRestored();
    this.#parts.index.flushDeferred();
    this.#parts.childIndex.finishLoading();
    this.#loader = undefined;
    this.quotas.reload();
    this.#readRoles();
    this.#tenantLoader.reload();
    this.acls.dropUnused();
  }

  /** Encodes a path into the scratch buffer and returns its length in bytes. It may replace `#path` and `#pathView`. */
  #writePath(path: string): number {
    if (asciiWrite(path, this.#path, 0)) return path.length;
    const length = utf8Length(path);
    if (length > this.#path.length) {
      this.#path = new Uint8Array(2 * length);
      this.#pathView = new DataView(this.#path.buffer);
    }
    return utf8Write(path, this.#path, 0);
  }
}
