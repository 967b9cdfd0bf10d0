import { invariant } from "@vivarium/core/base";
import { Reader, utf8Length, utf8Write, Writer } from "@vivarium/core/jute";
import {
  CONFIG_PATH,
  CONTAINER_OWNER,
  ErrorCode,
  type LogReplayFastPath,
  OpCode,
  type OwnerRules,
  type PathList,
  PlainCreate,
  PROC_PATH,
  QUOTA_PATH,
  READ_ACL_UNSAFE,
  readTxn,
  type SetDataTxn,
  SnapshotNode,
  type SnapshotSource,
  type StatPersisted,
  type Txn,
  type TxnBody,
  type TxnHeader,
  ttlOwner,
  ZERO_STAT,
  type Zxid,
  type ZxidDigest,
} from "@vivarium/core/protocol";
import { type AclTable, OPEN_ACL_ID } from "./acl/acl-table.ts";
import type { Roles } from "./acl/roles.ts";
import type { Tenants } from "./acl/tenants.ts";
import type { Crc32 } from "./digest/crc32.ts";
import { DigestHistory, type DigestMismatch } from "./digest/digest-history.ts";
import { Exactness } from "./digest/exactness.ts";
import type { Hints } from "./hints.ts";
import type { QuotaStats } from "./quota-stats.ts";
import { SnapshotWalk } from "./snapshot/snapshot-walk.ts";
import type { HighCounters } from "./store/high-counters.ts";
import { NONE, type NodeStore, ROOT } from "./store/node-store.ts";
import type { OwnedNodes } from "./store/owned-nodes.ts";
import { PathCursor } from "./store/path-cursor.ts";
import { type PathRuleListeners, type TxnResult, Znodes } from "./store/znodes.ts";
import type { ChangeRecorder } from "./watches/change-recorder.ts";
import type { WatchTable } from "./watches/watch-table.ts";
import { type StepKind, WorkMeter } from "./work-meter.ts";

export type { TxnResult } from "./store/znodes.ts";

export interface DataTreeOptions extends OwnerRules, PathRuleListeners {
  /** Whether digests are kept and compared (`zookeeper.digest.enabled`). */
  digest: boolean;
  crc32?: Crc32 | undefined;
  /** A secret random integer that prevents hash flooding with chosen paths. */
  hashSeed?: number | undefined;
  /** Whether the children of large parents are kept sorted, which paged listings need to be fast. Default: false. */
  indexesChildren?: boolean | undefined;
  /** Called when the tree does not match the digest in a transaction or snapshot. */
  onDigestMismatch?: DigestMismatch | undefined;
  /** The tree with which a digest alarm was closed. If this tree has that digest at that zxid, its earlier mismatches are resolved. */
  acceptedDigest?: ZxidDigest | undefined;
  /**
   * Called periodically during a long step, such as a large transaction or read. It runs in the middle of that step, so it
   * must not use the tree, nor call anything that does.
   */
  whileBusy?: ((kind: StepKind) => void) | undefined;
  /**
   * Records the tree's largest size. Pass the same object to a tree that replaces this one, so that the peak carries
   * over. Default: a new object.
   */
  peakSize?: { bytes: number } | undefined;
  /** Called after each transaction is applied, also while the log is loaded. */
  onApplied?: ((txn: Txn, tree: DataTree) => void) | undefined;
}

const TWO_POW_32 = 0x1_0000_0000;
const EMPTY = new Uint8Array(0);
/** The approximate memory of a znode besides its path and data. */
export const ZNODE_BYTES = 128;
/** The size of a znode in a snapshot besides its path and data: their lengths, the ACL ID and the Stat. */
const SNAPSHOT_NODE_BYTES = 4 + 4 + 8 + 60;
const SNAPSHOT_SESSION_BYTES = 8 + 4;

/**
 * The replicated state. `apply` executes transactions in zxid order. It is deterministic, whether a transaction comes
 * from a client, a leader or the log: it uses only the transaction's content and never reads a clock.
 *
 * Invariants: after `apply`, the tree equals every other server's tree at that zxid. `lastProcessedZxid` advances only
 * after a transaction is fully applied, so a snapshot is never named after a transaction that it lacks.
 *
 * @see Apache's DataTree.processTxn
 */
export class DataTree {
  readonly nodes: NodeStore;
  readonly acls: AclTable;
  readonly watches: WatchTable;
  readonly owned: OwnedNodes;
  readonly quotas: QuotaStats;
  readonly tenants: Tenants;
  readonly highCounters: HighCounters;
  readonly digests: DigestHistory;
  readonly txnWork: WorkMeter;
  readonly readWork: WorkMeter;
  readonly exactness = new Exactness();
  readonly digestEnabled: boolean;
  readonly hashSeed: number | undefined;
  /** Timeout in milliseconds by session id. */
  readonly sessions = new Map<bigint, number>();
  lastProcessedZxid: Zxid = 0;
  /** The highest czxid in the snapshot that was loaded. If that was fuzzy, it can exceed `lastProcessedZxid`. */
  highestLoadedCzxid: Zxid = 0;
  /** Receives the result of each transaction before the next one is applied. */
  resultRecorder: { record(txn: Txn, result: TxnResult): void } | null = null;
  /** Receives each transaction after it is applied, for metrics. */
  writeMonitor: { applied(body: TxnBody): void } | null = null;
  /** Set if `markExact` was called before the tree reached the zxid of its snapshot's digest. */
  #isExactPending = false;
  readonly #znodes: Znodes;
  readonly #peakSize: { bytes: number };
  readonly #onApplied: DataTreeOptions["onApplied"];

  constructor(options: DataTreeOptions) {
    const { extendedTypes, emulate353Ttl, digest, crc32, hashSeed, indexesChildren, onDigestMismatch } = options;
    const rules = { extendedTypes, emulate353Ttl };
    this.txnWork = new WorkMeter(() => options.whileBusy?.("transaction"));
    this.readWork = new WorkMeter(() => options.whileBusy?.("read"));
    const znodes = new Znodes({ rules, digest, crc32, hashSeed, indexesChildren }, this.txnWork, options);
    this.#znodes = znodes;
    this.nodes = znodes.nodes;
    this.acls = znodes.acls;
    this.watches = znodes.watches;
    this.owned = znodes.owned;
    this.quotas = znodes.quotas;
    this.tenants = znodes.tenants;
    this.highCounters = znodes.highCounters;
    const onMismatch: DigestMismatch = (zxid, expected, actual) => {
      this.exactness.end();
      onDigestMismatch?.(zxid, expected, actual);
    };
    this.digests = new DigestHistory(this.nodes, onMismatch, options.acceptedDigest);
    this.#onApplied = options.onApplied;
    this.#peakSize = options.peakSize ?? { bytes: 0 };
    this.digestEnabled = digest;
    this.hashSeed = hashSeed;
    for (const path of ["", PROC_PATH, QUOTA_PATH]) this.#addInitial(path, OPEN_ACL_ID, ZERO_STAT);
    this.#addConfigNode();
  }

  /** The tree's digest (version 2) at `lastProcessedZxid`, as a signed 64-bit integer; 0 when digests are off. */
  digest(): bigint {
    return this.nodes.treeDigest.toBigInt();
  }

  /** The number of znodes. */
  get nodeCount(): number {
    return this.nodes.size;
  }

  /** The roles that apply in addition to the ACLs; null if the tree has none. */
  get roles(): Roles | null {
    return this.#znodes.roles;
  }

  /** Receives the changes that transactions make. Null if watch replay is disabled. */
  get changeRecorder(): ChangeRecorder | null {
    return this.#znodes.recorder;
  }

  set changeRecorder(recorder: ChangeRecorder | null) {
    this.#znodes.recorder = recorder;
  }

  /** The approximate heap usage of ACLs and quotas. Nodes and their data are stored off-heap. */
  get heapBytes(): number {
    return this.acls.heapBytes + this.quotas.heapBytes;
  }

  /** The approximate memory that the tree's content needs now. */
  get sizeBytes(): number {
    return this.nodes.approximateDataSize + this.nodes.size * ZNODE_BYTES + this.heapBytes;
  }

  /** The memory that the tree has allocated, including free slots. Do not read it while a transaction is applied. */
  get memoryBytes(): number {
    return this.nodes.memoryBytes + this.heapBytes;
  }

  /**
   * The largest `sizeBytes` so far. A delete frees memory for reuse, but the process may not return it to the system.
   */
  get peakSizeBytes(): number {
    return Math.max(this.#peakSize.bytes, this.sizeBytes);
  }

  /** The approximate size of an uncompressed snapshot. It omits the ACL table. */
  get snapshotBytes(): number {
    const { nodes, sessions } = this;
    return nodes.approximateDataSize + nodes.size * SNAPSHOT_NODE_BYTES + sessions.size * SNAPSHOT_SESSION_BYTES;
  }

  /** Paths of the nodes that a session owns. */
  ephemerals(sessionId: bigint): string[] {
    return Array.from(this.owned.ephemerals(sessionId), (id) => this.nodes.path(id));
  }

  /**
   * Like {@link ephemerals}, but copies the paths off the heap and decodes one at a time. There may be millions of
   * paths, and a slow reader of a report keeps them in memory for a long time.
   */
  *copyEphemerals(sessionId: bigint): Generator<string, void, void> {
    const copy = new Writer(this.owned.ephemeralPathBytes(sessionId));
    this.writeEphemerals(sessionId, EMPTY, copy);
    for (const reader = new Reader(copy.written()); reader.remaining > 0;) yield reader.ustring();
  }

  /** Appends the paths of a session's nodes that start with the encoded `prefix`, as jute strings. Returns their number. */
  writeEphemerals(sessionId: bigint, prefix: Uint8Array, writer: Writer): number {
    const ephemerals = this.owned.ephemerals(sessionId);
    const path = new PathCursor(this.nodes);
    let count = 0;
    for (let node = ephemerals.first; node !== NONE; node = ephemerals.next(node)) {
      path.moveTo(node);
      this.readWork.addText(path.length);
      if (!path.startsWith(prefix)) continue;
      path.write(writer);
      count++;
    }
    return count;
  }

  /** Paths that the reaper may delete now. A tenant's root is never among them. */
  reapCandidates(nowMs: number, options: { maxNeverUsedMs: number }): string[] {
    return this.owned.reapCandidates(nowMs, options).filter((path) => this.tenants.of(path)?.path !== path);
  }

  // Transactions

  /** @param hints values that were computed when this server prepared the transaction */
  apply(txn: Txn, hints?: Hints): TxnResult {
    const { header } = txn;
    this.txnWork.reset();
    // The peak must be recorded only before the tree can shrink.
    if (txn.body.type !== OpCode.create && txn.body.type !== OpCode.create2) this.#peakSize.bytes = this.peakSizeBytes;
    const result = this.#applyBody(txn.body, header, hints);
    if (header.zxid > this.lastProcessedZxid) this.lastProcessedZxid = header.zxid;
    // Ignore the digest of an error record, because Apache can attach the digest of an earlier request to it.
    if (this.digestEnabled) this.digests.applied(header.zxid, txn.body.type === OpCode.error ? null : txn.digest);
    if (this.resultRecorder !== null) this.resultRecorder.record(txn, result);
    if (this.#isExactPending) this.markExact();
    if (this.writeMonitor !== null) this.writeMonitor.applied(txn.body);
    if (this.#onApplied !== undefined) this.#onApplied(txn, this);
    return result;
  }

  #applyBody(body: TxnBody, header: TxnHeader, hints: Hints | undefined): TxnResult {
    switch (body.type) {
      case OpCode.create:
      case OpCode.create2:
        return this.#znodes.create(body, body.ephemeral ? header.clientId : 0n, header, hints);
      case OpCode.createContainer:
        return this.#znodes.create(body, CONTAINER_OWNER, header, hints);
      case OpCode.createTTL:
        return this.#znodes.create(body, ttlOwner(body.ttl), header, hints);
      case OpCode.delete:
      case OpCode.deleteContainer:
        return { type: body.type, err: this.#znodes.delete(body.path, header.zxid), path: body.path, node: NONE };
      case OpCode.setData:
      case OpCode.reconfig:
        return this.#znodes.setData(body, header, hints);
      case OpCode.setACL:
        return this.#znodes.setAcl(body);
      case OpCode.createSession:
        this.sessions.set(header.clientId, body.timeOut);
        return { type: body.type, err: ErrorCode.OK, node: NONE };
      case OpCode.closeSession:
        return this.#closeSession(body.paths2Delete, header);
      case OpCode.check:
        return { type: body.type, err: ErrorCode.OK, path: body.path, node: NONE };
      case OpCode.error:
        return { type: body.type, err: body.err, node: NONE };
      case OpCode.multi:
        return this.#multi(body.txns, header, hints?.parts);
    }
  }

  /** Applies a multi atomically: if any operation is an error, none is applied. */
  #multi(txns: readonly TxnBody[], header: TxnHeader, hints: Hints["parts"]): TxnResult {
    const results: TxnResult[] = [];
    const failedAt = txns.findIndex((txn) => txn.type === OpCode.error);
    let err: number = ErrorCode.OK;
    for (let i = 0; i < txns.length; i++) {
      const body = txns[i] as TxnBody;
      this.txnWork.addText("path" in body ? body.path.length : 0);
      const result =
        failedAt === -1 || body.type === OpCode.error
          ? this.#applyBody(body, header, hints?.[i])
          : skippedResult(i < failedAt ? ErrorCode.OK : ErrorCode.RUNTIMEINCONSISTENCY);
      // The response to a plain create has no Stat.
      if (result.node !== NONE && result.type !== OpCode.create) result.stat ??= this.#znodes.statOf(result.node);
      if (err === ErrorCode.OK) err = result.err;
      results.push(result);
    }
    return { type: OpCode.multi, err, node: NONE, results };
  }

  /**
   * Deletes the paths that the transaction lists, then any other ephemerals of the session, which can only be left over
   * from log replay.
   */
  #closeSession(paths: PathList, { clientId: sessionId, zxid }: TxnHeader): TxnResult {
    const owned = this.owned.ephemerals(sessionId);
    for (const path of paths) {
      this.txnWork.addText(path.length);
      // The paths are usually in the same order as `owned`, so its first node is a good guess.
      this.#znodes.delete(path, zxid, owned.first);
    }
    const unlisted = this.ephemerals(sessionId);
    // Servers may delete these nodes in different orders.
    if (unlisted.length > 0) this.changeRecorder?.forgetThrough(zxid);
    for (const path of unlisted) {
      this.txnWork.addText(path.length);
      this.#znodes.delete(path, zxid);
    }
    this.sessions.delete(sessionId);
    return { type: OpCode.closeSession, err: ErrorCode.OK, node: NONE };
  }

  /** Returns a faster way to replay the log into a tree that is not in use yet. Its result is the same as that of `apply`. */
  logReplayFastPath(): LogReplayFastPath {
    invariant(
      this.resultRecorder === null && this.writeMonitor === null && !this.#isExactPending,
      "the log is replayed before histories and metrics are kept",
    );
    const replayer = this.#znodes.createReplayer();
    const create = new PlainCreate();
    return {
      prefetch: (bytes, start, end) => replayer.prefetch(bytes, start, end),
      tryApply: (entry) => {
        if (!create.read(entry) || !replayer.tryApply(create)) return false;
        if (create.zxid > this.lastProcessedZxid) this.lastProcessedZxid = create.zxid;
        if (this.digestEnabled) this.digests.applied(create.zxid, create.digest);
        if (this.#onApplied !== undefined) {
          replayer.flush();
          this.#onApplied(readTxn(entry), this);
        }
        return true;
      },
      flush: () => replayer.flush(),
    };
  }

  // Changes outside transactions

  /** Call once every transaction that the tree's snapshot may include has been applied. See {@link Exactness}. */
  markExact(): void {
    this.digests.markConsistent();
    this.#isExactPending = this.digests.isFuzzy;
    if (!this.#isExactPending) this.exactness.begin(this.lastProcessedZxid);
  }

  /**
   * Stores the configuration in its node. Each server does this locally. The same configuration triggers no watch.
   * @param version the configuration's version, a zxid
   */
  setConfig(data: Uint8Array, version: Zxid, timeMs: number): void {
    this.#addConfigNode();
    const node = this.nodes.findPath(CONFIG_PATH);
    const current = node === NONE ? null : this.nodes.data(node);
    if (current?.length === data.length && current.every((byte, index) => byte === data[index])) return;
    const body: SetDataTxn = { type: OpCode.reconfig, path: CONFIG_PATH, data, version: -1 };
    // This is no transaction, and its zxid would be out of order among the recorded changes.
    const { changeRecorder } = this;
    this.changeRecorder = null;
    this.#znodes.setData(body, { zxid: version, time: timeMs });
    this.changeRecorder = changeRecorder;
  }

  /** Deletes the ephemeral nodes of sessions that no longer exist. A server calls this after loading its state. */
  removeOrphanedEphemerals(): void {
    const orphaned = [...this.owned.sessions()].filter((sessionId) => !this.sessions.has(sessionId));
    for (const sessionId of orphaned) {
      for (const path of this.ephemerals(sessionId)) this.#znodes.delete(path, this.lastProcessedZxid);
    }
  }

  // Snapshots

  /** Returns a view from which to write a snapshot while transactions continue. The caller must close it. */
  snapshotSource(): SnapshotSource {
    const walk = new SnapshotWalk(this);
    this.#znodes.walks.add(walk);
    return walk;
  }

  /** Unregisters a finished snapshot walk. */
  endWalk(walk: SnapshotWalk): void {
    this.#znodes.walks.delete(walk);
  }

  /** Before loading a snapshot: removes all initial nodes except the root. */
  clear(): void {
    this.#znodes.removeDescendants(ROOT);
  }

  /** While loading a snapshot: reserves capacity for about `nodeCount` nodes. */
  expect(nodeCount: number): void {
    this.#znodes.expect(nodeCount);
  }

  /**
   * Adds a node from a snapshot.
   * @throws ProtocolError if its parent has not been loaded
   */
  restoreNode(node: SnapshotNode): void {
    const { view, statAt } = node;
    const czxid = view.getInt32(statAt) * TWO_POW_32 + view.getUint32(statAt + 4);
    if (czxid > this.highestLoadedCzxid) this.highestLoadedCzxid = czxid;
    this.#znodes.restore(node);
  }

  /**
   * Call after all nodes of a snapshot are loaded.
   * @throws ProtocolError if a path occurs twice
   */
  finishLoading(digest: ZxidDigest | undefined): void {
    this.#znodes.finishLoading();
    this.#addConfigNode();
    if (digest === undefined) this.digests.markInconsistent();
    else if (this.digestEnabled) this.digests.expect(digest, this.lastProcessedZxid);
  }

  #addInitial(path: string, aclId: number, stat: StatPersisted): void {
    const bytes = new Uint8Array(utf8Length(path));
    utf8Write(path, bytes, 0);
    this.#znodes.restore(SnapshotNode.of(bytes, EMPTY, aclId, stat));
    this.#znodes.flushRestored();
  }

  /** Adds /zookeeper/config if it is missing and its parent exists. */
  #addConfigNode(): void {
    if (this.nodes.findPath(PROC_PATH) === NONE || this.nodes.findPath(CONFIG_PATH) !== NONE) return;
    const aclId = this.acls.acquire(READ_ACL_UNSAFE);
    this.#addInitial(CONFIG_PATH, aclId, { ...ZERO_STAT, aversion: -1 });
    this.acls.release(aclId);
  }
}

function skippedResult(err: number): TxnResult {
  return { type: OpCode.error, err, node: NONE };
}
