import { invariant, unreachable } from "@vivarium/core/base";
import { type BorrowedBytes, utf8Length, utf8Read, type Writer } from "@vivarium/core/jute";
import { type ACL, parentPath, type Zxid } from "@vivarium/core/protocol";
import type { DataTree } from "../data-tree.ts";
import { type Crc32, crc32OfView, crc32 as portableCrc32 } from "../digest/crc32.ts";
import { DIGEST_STAT_BYTES, TreeDigest } from "../digest/tree-digest.ts";
import type { NodeList } from "../store/node-list.ts";
import { Kind } from "../store/node-record.ts";
import { NONE, type NodeId } from "../store/node-store.ts";
import { writtenPathBytes } from "../store/owned-nodes.ts";
import { PathCursor } from "../store/path-cursor.ts";
import { PendingSizes, type ResizeVisitor } from "./pending-sizes.ts";
import { RecordIndex } from "./record-index.ts";

const UNCHANGED: Zxid = -1;

export class ChangeRecord {
  /** The node's path. The root is always "/", never "". */
  path: string;
  pathHash: number;
  nextInBucket: ChangeRecord | undefined = undefined;
  /**
   * The newest transaction that changes the node. UNCHANGED if the record is only a copy of the node in the tree, with
   * no pending change.
   */
  zxid: Zxid = UNCHANGED;
  exists = false;
  czxid: Zxid = 0;
  mzxid: Zxid = 0;
  pzxid: Zxid = 0;
  ctime = 0;
  mtime = 0;
  version = 0;
  /** The persisted cversion, which counts child creations. */
  cversion = 0;
  aversion = 0;
  owner = 0n;
  kind: Kind = Kind.normal;
  numChildren = 0;
  dataLength = 0;
  acl: readonly ACL[] = NO_ACL;
  /** The checksum of path and data, and the node's contribution to the tree digest. Signed, as in `Hints`. */
  prefixCrc = 0;
  digest = 0;
  /** The node's ID in the tree, or NONE. Valid only while the tree's removal count equals `removals`. */
  node: NodeId = NONE;
  removals = 0;

  constructor(path: string, pathHash: number) {
    this.path = path;
    this.pathHash = pathHash;
  }

  /** Initializes the record for a newly created node. */
  initCreated(zxid: Zxid, time: number, kind: Kind, owner: bigint, acl: readonly ACL[], dataLength: number): void {
    this.exists = true;
    this.czxid = zxid;
    this.mzxid = zxid;
    this.pzxid = zxid;
    this.ctime = time;
    this.mtime = time;
    this.version = 0;
    this.cversion = 0;
    this.aversion = 0;
    this.owner = owner;
    this.kind = kind;
    this.numChildren = 0;
    this.dataLength = dataLength;
    this.acl = acl;
  }

  /** Copies the state of another record for the same path. This record keeps its place in the index. */
  assign(other: ChangeRecord): void {
    const { nextInBucket } = this;
    Object.assign(this, other);
    this.nextInBucket = nextInBucket;
  }
}

const NO_ACL: readonly ACL[] = [];

/** A path in memory: bytes[pathAt, pathEnd). */
export interface PathBytes {
  readonly bytes: BorrowedBytes;
  readonly pathAt: number;
  readonly pathEnd: number;
}

/** Counts the changes that enter and leave the queue, for metrics. */
export interface ChangeCounts {
  changesQueued: number;
  changesRemoved: number;
}

/** The state to restore if a multi fails. */
interface Savepoint {
  readonly digest: TreeDigest;
  /** The `queueLength` before the multi. All later changes in the queue belong to the multi. */
  readonly queueLength: number;
  /** The state before the multi of each record that both it and an earlier transaction have changed. */
  readonly before: Map<ChangeRecord, ChangeRecord>;
}

/**
 * The state of nodes after all transactions that are prepared but not yet applied. A request is validated against a
 * node's change record if it has one, and against the tree otherwise.
 *
 * Invariants: each path has at most one record, which reflects the newest prepared transaction that changes the node.
 * The record is removed once that transaction is applied. `digest` is the tree digest after the newest prepared
 * transaction.
 *
 * @see PrepRequestProcessor's outstandingChanges
 */
export class ChangeRecords {
  /** The tree digest once all prepared transactions are applied. */
  readonly digest = new TreeDigest();
  readonly sizes: PendingSizes;
  readonly #tree: DataTree;
  readonly #crc32: Crc32;
  readonly #byPath: RecordIndex<ChangeRecord>;
  /** Records of ephemeral nodes by session, with the total size of the paths that are not in the tree yet. */
  readonly #owned = new Map<bigint, { readonly records: Map<ChangeRecord, number>; bytes: number }>();
  /**
   * Sessions with a pending close, and the zxid that closes each. Their ephemeral nodes in the tree count as deleted
   * but get no records, because there may be very many.
   */
  readonly #ended = new Map<bigint, Zxid>();
  /** A queue of (zxid, record) changes in two parallel arrays, starting at index #oldest. */
  readonly #zxids: Zxid[] = [];
  readonly #records: ChangeRecord[] = [];
  #oldest = 0;
  /** A free list of records, which are large and needed by every write. */
  readonly #free: ChangeRecord[] = [];
  #savepoint: Savepoint | undefined;
  /** The data length of the record between `changing` and `changed`, as it was before. */
  #lengthBefore = MISSING;
  readonly #stat = new DataView(new ArrayBuffer(DIGEST_STAT_BYTES));
  readonly #stats: { readonly pipeline: ChangeCounts };

  constructor(options: {
    tree: DataTree;
    crc32?: Crc32 | undefined;
    stats?: { readonly pipeline: ChangeCounts } | undefined;
  }) {
    this.#stats = options.stats ?? { pipeline: { changesQueued: 0, changesRemoved: 0 } };
    this.#tree = options.tree;
    this.sizes = new PendingSizes(options.tree, (visit) => this.#visitResizes(visit));
    this.#byPath = new RecordIndex(options.tree.hashSeed);
    this.#crc32 = options.crc32 ?? portableCrc32;
    this.digest.assign(options.tree.nodes.treeDigest);
  }

  /** Number of nodes with changes not yet applied. */
  get size(): number {
    return this.#byPath.size;
  }

  /** The number of changes that are prepared but not applied. A node can have several. */
  get queueLength(): number {
    return this.#records.length - this.#oldest;
  }

  /** The record of a queued change, where 0 is the oldest. It shows the node's newest pending state. */
  queued(index: number): ChangeRecord {
    return this.#records[this.#oldest + index] as ChangeRecord;
  }

  /** Call before each request. If no changes are outstanding, resets the digest to the tree's. */
  refresh(): void {
    if (this.#byPath.size === 0) this.digest.assign(this.#tree.nodes.treeDigest);
  }

  /**
   * Returns the pending state of a node, or undefined if it will not exist. Call {@link changing} before modifying it.
   * @param at the encoded path, if available
   */
  find(path: string, at?: PathBytes): ChangeRecord | undefined {
    const key = path === "" ? "/" : path;
    const keyHash = this.#byPath.hashOf(key);
    const record = this.#byPath.get(key, keyHash);
    if (record !== undefined) return record.exists ? record : undefined;
    const node = this.#inTree(path, at);
    return node === NONE ? undefined : this.#fromTree(key, keyHash, node);
  }

  parentOf(path: string): ChangeRecord | undefined {
    return this.find(parentPath(path));
  }

  /** Returns a record with which to create a node, or undefined if the node will already exist. */
  absent(path: string, at?: PathBytes): ChangeRecord | undefined {
    const pathHash = this.#byPath.hashOf(path);
    const record = this.#byPath.get(path, pathHash);
    if (record !== undefined) return record.exists ? undefined : record;
    return this.#inTree(path, at) === NONE ? this.#newRecord(path, pathHash) : undefined;
  }

  #inTree(path: string, at: PathBytes | undefined): NodeId {
    const { nodes } = this.#tree;
    const node = at === undefined ? nodes.findPath(path) : nodes.find(at.bytes, at.pathAt, at.pathEnd);
    if (this.#ended.size === 0 || node === NONE || !nodes.isNormalEphemeral(node)) return node;
    return this.#ended.has(nodes.owner(node)) ? NONE : node;
  }

  #newRecord(path: string, pathHash: number): ChangeRecord {
    const record = this.#free.pop();
    if (record === undefined) return new ChangeRecord(path, pathHash);
    record.path = path;
    record.pathHash = pathHash;
    record.zxid = UNCHANGED;
    record.exists = false;
    record.digest = 0;
    record.node = NONE;
    return record;
  }

  /** Begins a change to a record returned by `find` or `absent`. {@link changed} must follow. */
  changing(record: ChangeRecord, zxid: Zxid): void {
    if (record.zxid === UNCHANGED) this.#byPath.add(record);
    else if (record.zxid !== zxid) this.#savepoint?.before.set(record, copyOf(record));
    this.#unlistOwner(record);
    this.#lengthBefore = lengthOf(record);
    record.zxid = zxid;
    this.#zxids.push(zxid);
    this.#records.push(record);
    this.#stats.pipeline.changesQueued++;
  }

  /** Completes a change by updating the digests and the ephemeral owners. */
  changed(record: ChangeRecord): void {
    invariant(record.zxid !== UNCHANGED, "a record is touched before it is changed");
    this.#listOwner(record);
    if (!this.sizes.isEmpty) this.#resize(record.path, this.#lengthBefore, lengthOf(record), record.zxid);
    if (!this.#tree.digestEnabled) return;
    this.digest.subtract(record.digest >>> 0);
    record.digest = record.exists && !record.path.startsWith(UNDIGESTED) ? this.#digestOf(record) : 0;
    this.digest.add(record.digest >>> 0);
  }

  #resize(path: string, from: number, to: number, zxid: Zxid): void {
    this.sizes.add(path, countDiff(from, to), byteDiff(from, to), zxid);
  }

  #lengthInTree(node: NodeId): number {
    return node === NONE ? MISSING : Math.max(0, this.#tree.nodes.dataLength(node));
  }

  /** Reports how each node's pending size differs from its size in the tree. */
  #visitResizes(visit: ResizeVisitor): void {
    const { nodes, owned, txnWork } = this.#tree;
    for (const record of new Set(this.#records.slice(this.#oldest))) {
      txnWork.addText(record.path.length);
      const from = this.#lengthInTree(nodes.findPath(record.path));
      visit(record.path, countDiff(from, lengthOf(record)), byteDiff(from, lengthOf(record)));
    }
    for (const sessionId of this.#ended.keys()) {
      for (const node of owned.ephemerals(sessionId)) {
        const path = nodes.path(node);
        txnWork.addText(path.length);
        if (this.#byPath.get(path) === undefined) visit(path, -1, -this.#lengthInTree(node));
      }
    }
  }

  /** The signed checksum of bytes that belong to a node's path or data. */
  crc(bytes: Uint8Array, start: number, end: number, seed: number): number {
    return this.#tree.digestEnabled ? this.#crc32(bytes, start, end, seed >>> 0) | 0 : 0;
  }

  /** Marks a node as deleted. */
  remove(node: ChangeRecord, parent: ChangeRecord | undefined, zxid: Zxid): void {
    this.#removeChildren(parent, 1, zxid);
    this.changing(node, zxid);
    node.exists = false;
    this.changed(node);
  }

  /**
   * @param parent undefined if it is an ephemeral node of a closing session. No client can give such a node a child, but
   *   a fuzzy snapshot or an earlier leader can.
   */
  #removeChildren(parent: ChangeRecord | undefined, count: number, zxid: Zxid): void {
    if (parent === undefined) return;
    this.changing(parent, zxid);
    parent.numChildren -= count;
    // As in the tree, a delete never lowers pzxid. It can be ahead after a restore from a fuzzy snapshot without its log.
    parent.pzxid = Math.max(parent.pzxid, zxid);
    this.changed(parent);
  }

  /** An upper bound on the size of a session's ephemeral paths in its closeSession transaction. */
  ephemeralPathBytes(sessionId: bigint): number {
    return this.#tree.owned.ephemeralPathBytes(sessionId) + (this.#owned.get(sessionId)?.bytes ?? 0);
  }

  /** Marks all ephemeral nodes of a session as deleted. Appends their paths to `writer`, and returns their number. */
  endSession(sessionId: bigint, zxid: Zxid, writer: Writer): number {
    let count = this.#ended.has(sessionId) ? 0 : this.#endInTree(sessionId, zxid, writer);
    for (const record of [...(this.#owned.get(sessionId)?.records.keys() ?? [])]) {
      this.#tree.txnWork.addText(record.path.length);
      count++;
      writer.ustring(record.path);
      this.remove(record, this.parentOf(record.path), zxid);
    }
    return count;
  }

  /** Handles the session's ephemeral nodes that have no change record. Each parent is updated only once. */
  #endInTree(sessionId: bigint, zxid: Zxid, writer: Writer): number {
    const { nodes, owned } = this.#tree;
    const removedChildCounts = this.#writePaths(owned.ephemerals(sessionId), zxid, writer);
    let count = 0;
    for (const [parent, { count: childCount }] of removedChildCounts) {
      count += childCount;
      const path = nodes.path(parent);
      this.#tree.txnWork.addText(path.length);
      this.#removeChildren(this.find(path), childCount, zxid);
    }
    if (count > 0) this.#ended.set(sessionId, zxid);
    return count;
  }

  /** Writes the paths of the `ephemerals` that have no change record. Returns their number for each parent. */
  #writePaths(ephemerals: NodeList, zxid: Zxid, writer: Writer): Map<NodeId, { count: number }> {
    const { nodes } = this.#tree;
    const counts = new Map<NodeId, { count: number }>();
    // Skip the lookups if there are no records, because each needs the path as a string.
    const isAnyChanging = this.#byPath.size > 0;
    const path = new PathCursor(nodes);
    let parent = NONE;
    let siblings = { count: 0 };
    for (let node = ephemerals.first; node !== NONE; node = ephemerals.next(node)) {
      path.moveTo(node);
      this.#tree.txnWork.addText(path.length);
      if (isAnyChanging && this.#byPath.get(utf8Read(path.bytes, 0, path.length)) !== undefined) continue;
      if (nodes.parent(node) !== parent) {
        parent = nodes.parent(node);
        siblings = counts.get(parent) ?? { count: 0 };
        counts.set(parent, siblings);
      }
      path.write(writer);
      this.digest.subtract(nodes.digest(node));
      siblings.count++;
      if (!this.sizes.isEmpty)
        this.#resize(utf8Read(path.bytes, 0, path.length), this.#lengthInTree(node), MISSING, zxid);
    }
    return counts;
  }

  /** Drops the records of transactions up to `zxid`, which the tree has now applied. */
  applied(zxid: Zxid): void {
    if (this.queueLength > FREE_RECORDS && (this.#zxids.at(-1) as Zxid) <= zxid) this.#dropAll();
    while (this.#oldest < this.#zxids.length && (this.#zxids[this.#oldest] as Zxid) <= zxid) {
      this.#tree.txnWork.add();
      const record = this.#records[this.#oldest++] as ChangeRecord;
      this.#stats.pipeline.changesRemoved++;
      if (record.zxid > zxid || !this.#byPath.delete(record)) continue;
      this.#unlistOwner(record);
      // Drop the references to the path and the ACL, because each can be a megabyte.
      record.path = "";
      record.acl = NO_ACL;
      if (this.#free.length < FREE_RECORDS) this.#free.push(record);
    }
    if (this.#ended.size > 0) this.#forgetEnded(zxid);
    if (this.#oldest === this.#zxids.length || this.#oldest >= COMPACT_AFTER) this.#forget(this.#oldest);
  }

  /** Drops all records at once, which is much faster than one by one. None of them is reused. */
  #dropAll(): void {
    this.#stats.pipeline.changesRemoved += this.queueLength;
    this.#byPath.clear();
    this.#owned.clear();
    this.#zxids.length = 0;
    this.#records.length = 0;
    this.#oldest = 0;
  }

  #forgetEnded(zxid: Zxid): void {
    for (const [sessionId, endedAt] of this.#ended) {
      if (endedAt > zxid) break;
      this.#ended.delete(sessionId);
    }
  }

  /** Starts a savepoint before the first change of a transaction. It lasts until {@link commit} or {@link rollback}. */
  begin(): void {
    const digest = new TreeDigest();
    digest.assign(this.digest);
    this.#savepoint = { digest, queueLength: this.queueLength, before: new Map() };
  }

  commit(): void {
    this.#savepoint = undefined;
  }

  /** Reverts the transaction's changes since {@link begin}. */
  rollback(zxid: Zxid): void {
    const savepoint = this.#savepoint ?? unreachable("rollback is preceded by begin");
    this.#savepoint = undefined;
    this.digest.assign(savepoint.digest);
    const start = this.#oldest + savepoint.queueLength;
    this.#stats.pipeline.changesRemoved += this.#zxids.length - start;
    this.#zxids.length = start;
    for (const record of this.#records.splice(start)) {
      this.#tree.txnWork.add();
      // A record that was changed several times is restored only once.
      if (record.zxid !== zxid) continue;
      this.#unlistOwner(record);
      const before = savepoint.before.get(record);
      if (!this.sizes.isEmpty) {
        const length = before ? lengthOf(before) : this.#lengthInTree(this.#inTree(record.path, undefined));
        this.#resize(record.path, lengthOf(record), length, zxid);
      }
      if (before === undefined) {
        this.#byPath.delete(record);
        record.zxid = UNCHANGED;
      } else {
        record.assign(before);
        this.#listOwner(record);
      }
    }
  }

  #forget(count: number): void {
    this.#zxids.splice(0, count);
    this.#records.splice(0, count);
    this.#oldest = 0;
  }

  #listOwner(record: ChangeRecord): void {
    if (!record.exists || record.kind !== Kind.ephemeral) return;
    const owned = this.#owned.get(record.owner) ?? { records: new Map(), bytes: 0 };
    const bytes = record.czxid > this.#tree.lastProcessedZxid ? writtenPathBytes(utf8Length(record.path)) : 0;
    owned.bytes += bytes - (owned.records.get(record) ?? 0);
    owned.records.set(record, bytes);
    this.#owned.set(record.owner, owned);
  }

  #unlistOwner(record: ChangeRecord): void {
    if (!record.exists || record.kind !== Kind.ephemeral) return;
    const owned = this.#owned.get(record.owner);
    if (owned === undefined) return;
    owned.bytes -= owned.records.get(record) ?? 0;
    if (owned.records.delete(record) && owned.records.size === 0) this.#owned.delete(record.owner);
  }

  #fromTree(path: string, pathHash: number, node: NodeId): ChangeRecord {
    const { nodes, acls } = this.#tree;
    const record = this.#newRecord(path, pathHash);
    record.exists = true;
    record.czxid = nodes.czxid(node);
    record.mzxid = nodes.mzxid(node);
    record.pzxid = nodes.pzxid(node);
    record.ctime = nodes.ctime(node);
    record.mtime = nodes.mtime(node);
    record.version = nodes.version(node);
    record.cversion = nodes.cversion(node);
    record.aversion = nodes.aversion(node);
    record.owner = nodes.owner(node);
    record.kind = nodes.kind(node);
    record.numChildren = nodes.numChildren(node);
    record.dataLength = Math.max(0, nodes.dataLength(node));
    record.acl = acls.get(nodes.aclId(node));
    record.prefixCrc = nodes.prefixCrc(node) | 0;
    record.digest = nodes.digest(node) | 0;
    record.node = node;
    record.removals = nodes.removals;
    return record;
  }

  // Serializes the 60 Stat bytes in the order that digest version 2 requires.
  #digestOf(record: ChangeRecord): number {
    const view = this.#stat;
    setNumber(view, 0, record.czxid);
    setNumber(view, 8, record.mzxid);
    setNumber(view, 16, record.pzxid);
    setNumber(view, 24, record.ctime);
    setNumber(view, 32, record.mtime);
    view.setInt32(40, record.version);
    view.setInt32(44, record.cversion);
    view.setInt32(48, record.aversion);
    view.setBigInt64(52, record.owner);
    return crc32OfView(view, 0, DIGEST_STAT_BYTES, record.prefixCrc) | 0;
  }
}

const UNDIGESTED = "/zookeeper/";
/** Consumed queue entries are removed in batches of this size, because removal shifts all later entries. */
const COMPACT_AFTER = 4096;
/**
 * The maximum number of records kept for reuse: one for the node and one for its parent, for each in-flight request at
 * the default globalOutstandingLimit.
 */
const FREE_RECORDS = 2048;

/** The data length of a node that does not exist. */
const MISSING = -1;

const lengthOf = (record: ChangeRecord): number => (record.exists ? record.dataLength : MISSING);
const countDiff = (from: number, to: number): number => Number(to !== MISSING) - Number(from !== MISSING);
const byteDiff = (from: number, to: number): number => Math.max(0, to) - Math.max(0, from);

function setNumber(view: DataView, at: number, value: number): void {
  view.setInt32(at, Math.floor(value / 0x1_0000_0000));
  view.setUint32(at + 4, value >>> 0);
}

function copyOf(record: ChangeRecord): ChangeRecord {
  const copy = new ChangeRecord(record.path, record.pathHash);
  copy.assign(record);
  return copy;
}
