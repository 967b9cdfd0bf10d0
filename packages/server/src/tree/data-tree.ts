/**
 * The replicated state. `apply` carries out transactions in zxid order, the same on every server and the same whether
 * they come from a client, a leader or the log: all that it needs is in the transaction, and it reads no clock.
 *
 * Invariants: after `apply`, the tree is what every other server's is at that zxid; `lastProcessedZxid` moves only
 * after the whole of a transaction, so that a snapshot is never named after one that it lacks.
 * @see disk-format 4; DataTree.processTxn
 */
import { utf8Length, utf8Write } from "@vivarium/core/jute";
import {
  CONFIG_PATH,
  CONTAINER_OWNER,
  ErrorCode,
  OpCode,
  type OwnerRules,
  PROC_PATH,
  QUOTA_PATH,
  READ_ACL_UNSAFE,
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
import { type AclTable, OPEN_ACL_ID } from "./acl-table.ts";
import type { Roles } from "./auth/roles.ts";
import type { Crc32 } from "./crc32.ts";
import { DigestHistory, type DigestMismatch } from "./digest-history.ts";
import type { DigestScan } from "./digest-scan.ts";
import type { Hints } from "./hints.ts";
import { NONE, type NodeStore, ROOT } from "./node-store.ts";
import type { OwnedNodes } from "./owned-nodes.ts";
import type { QuotaStats } from "./quota-stats.ts";
import { SnapshotWalk } from "./snapshot-walk.ts";
import type { WatchTable } from "./watch-table.ts";
import { type OnRoles, type TxnResult, Znodes } from "./znodes.ts";

export type { TxnResult } from "./znodes.ts";

export interface DataTreeOptions extends OwnerRules {
  /** Whether digests are kept and compared (`zookeeper.digest.enabled`). */
  digest: boolean;
  crc32?: Crc32 | undefined;
  /** A secret random integer, so that clients cannot choose paths that are slow to look up together. */
  hashSeed?: number | undefined;
  /** Told when the tree differs from what a transaction or snapshot says it should be. */
  onDigestMismatch?: DigestMismatch | undefined;
  onRoles?: OnRoles | undefined;
  /** Called now and then while a transaction takes long, to decide or to carry out: nobody else has a turn until it is done. */
  whileBusy?: (() => void) | undefined;
  /** Where the tree records its largest size. Trees that replace one another in a process share it. Default: its own. */
  peakSize?: { bytes: number } | undefined;
  /** Told of every transaction once it is carried out, replayed ones included: how the simulator's checkers watch. */
  onApplied?: ((txn: Txn, tree: DataTree) => void) | undefined;
}

const EMPTY = new Uint8Array(0);
/** After so many nodes, some milliseconds of work, {@link DataTree.whileBusy} is called. */
export const BUSY_NODES = 2048;
/** The approximate memory of a znode besides its path and data. */
export const ZNODE_BYTES = 128;

export class DataTree {
  readonly nodes: NodeStore;
  readonly acls: AclTable;
  readonly watches: WatchTable;
  readonly owned: OwnedNodes;
  readonly quotas: QuotaStats;
  readonly digests: DigestHistory;
  readonly digestEnabled: boolean;
  readonly hashSeed: number | undefined;
  readonly whileBusy: () => void;
  /** Timeout in milliseconds by session id. */
  readonly sessions = new Map<bigint, number>();
  lastProcessedZxid: Zxid = 0;
  readonly #znodes: Znodes;
  readonly #peakSize: { bytes: number };
  readonly #onApplied: DataTreeOptions["onApplied"];

  constructor(options: DataTreeOptions) {
    const { extendedTypes, emulate353Ttl, digest, crc32, hashSeed, onDigestMismatch } = options;
    const rules = { extendedTypes, emulate353Ttl };
    const znodes = new Znodes({ rules, digest, crc32, hashSeed }, options.onRoles);
    this.#znodes = znodes;
    this.nodes = znodes.nodes;
    this.acls = znodes.acls;
    this.watches = znodes.watches;
    this.owned = znodes.owned;
    this.quotas = znodes.quotas;
    this.digests = new DigestHistory(this.nodes.treeDigest, onDigestMismatch);
    this.#onApplied = options.onApplied;
    this.#peakSize = options.peakSize ?? { bytes: 0 };
    this.whileBusy = options.whileBusy ?? (() => {});
    this.digestEnabled = digest;
    this.hashSeed = hashSeed;
    for (const path of ["", PROC_PATH, QUOTA_PATH]) this.#addInitial(path, OPEN_ACL_ID, ZERO_STAT);
    this.#addConfigNode();
  }

  /** The tree's digest (version 2) as a signed 64-bit integer; 0 when digests are off. */
  digest(): bigint {
    return this.nodes.treeDigest.toBigInt();
  }

  /** Starts recomputing the current digest from the nodes. Close the scan before starting another. */
  scanDigest(): DigestScan {
    return this.#znodes.scanDigest();
  }

  /** Who may do what where, beside the ACLs; null where the tree has no roles. */
  get roles(): Roles | null {
    return this.#znodes.roles;
  }

  /** About what ACLs and quotas take on the heap; nodes and their data lie outside of it. */
  get heapBytes(): number {
    return this.acls.heapBytes + this.quotas.heapBytes;
  }

  /** The approximate memory that the tree's content needs now. */
  get sizeBytes(): number {
    return this.nodes.approximateDataSize + this.nodes.size * ZNODE_BYTES + this.heapBytes;
  }

  /** The largest `sizeBytes` so far. A delete frees memory for reuse, but the process may go on holding it. */
  get peakSizeBytes(): number {
    return Math.max(this.#peakSize.bytes, this.sizeBytes);
  }

  /** Paths of the nodes that a session owns. */
  ephemerals(sessionId: bigint): string[] {
    return Array.from(this.owned.ephemerals(sessionId), (id) => this.nodes.path(id));
  }

  /** Paths that the reaper may delete now. */
  reapCandidates(nowMs: number, options: { maxNeverUsedMs: number }): string[] {
    return this.owned.reapCandidates(nowMs, options);
  }

  // Transactions

  /** @param hints what was found out about the transaction by who decided it for this tree */
  apply(txn: Txn, hints?: Hints): TxnResult {
    const { header } = txn;
    this.#peakSize.bytes = this.peakSizeBytes;
    const result = this.#applyBody(txn.body, header, hints);
    if (header.zxid > this.lastProcessedZxid) this.lastProcessedZxid = header.zxid;
    // Apache can leave the digest of an earlier request behind an error record.
    if (this.digestEnabled) this.digests.applied(header.zxid, txn.body.type === OpCode.error ? null : txn.digest);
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
        this.#closeSession(header.clientId, body.paths2Delete, header.zxid);
        return { type: body.type, err: ErrorCode.OK, node: NONE };
      case OpCode.check:
        return { type: body.type, err: ErrorCode.OK, path: body.path, node: NONE };
      case OpCode.error:
        return { type: body.type, err: body.err, node: NONE };
      case OpCode.multi:
        return this.#multi(body.txns, header, hints?.parts);
    }
  }

  /** All or nothing: one error among the parts, and none of them is carried out. */
  #multi(txns: readonly TxnBody[], header: TxnHeader, hints: Hints["parts"]): TxnResult {
    const results: TxnResult[] = [];
    const failedAt = txns.findIndex((txn) => txn.type === OpCode.error);
    let err: number = ErrorCode.OK;
    for (let i = 0; i < txns.length; i++) {
      const body = txns[i] as TxnBody;
      const result =
        failedAt === -1 || body.type === OpCode.error
          ? this.#applyBody(body, header, hints?.[i])
          : notCarriedOut(i < failedAt ? ErrorCode.OK : ErrorCode.RUNTIMEINCONSISTENCY);
      if (result.node !== NONE) result.stat ??= this.#znodes.statOf(result.node);
      if (err === ErrorCode.OK) err = result.err;
      results.push(result);
    }
    return { type: OpCode.multi, err, node: NONE, results };
  }

  /** The list in the transaction decides; what this server finds beyond it can only be left over from replay. */
  #closeSession(sessionId: bigint, paths: readonly string[], zxid: Zxid): void {
    this.sessions.delete(sessionId);
    // The list is mostly in the order in which they are kept here, too.
    const owned = this.owned.ephemerals(sessionId);
    for (const [index, path] of paths.entries()) {
      if (index % BUSY_NODES === BUSY_NODES - 1) this.whileBusy();
      this.#znodes.delete(path, zxid, owned.first);
    }
    for (const path of this.ephemerals(sessionId)) this.#znodes.delete(path, zxid);
  }

  // What happens outside of transactions

  /**
   * Puts the configuration into its node, as each server does for itself.
   * @param version the configuration's version, a zxid
   */
  setConfig(data: Uint8Array, version: Zxid, timeMs: number): void {
    if (this.nodes.findPath(CONFIG_PATH) === NONE) this.#addConfigNode();
    const body: SetDataTxn = { type: OpCode.reconfig, path: CONFIG_PATH, data, version: -1 };
    this.#znodes.setData(body, { zxid: version, time: timeMs });
  }

  /** Deletes the nodes of sessions that do not exist any more: what a server does once it has loaded its state. */
  removeOrphanedEphemerals(): void {
    const orphaned = [...this.owned.sessions()].filter((sessionId) => !this.sessions.has(sessionId));
    for (const sessionId of orphaned) {
      for (const path of this.ephemerals(sessionId)) this.#znodes.delete(path, this.lastProcessedZxid);
    }
  }

  // Snapshots

  /** A view to write a snapshot from while transactions go on; it must be closed. */
  snapshotSource(): SnapshotSource {
    const walk = new SnapshotWalk(this);
    this.#znodes.walks.add(walk);
    return walk;
  }

  /** For the walk that ends. */
  endWalk(walk: SnapshotWalk): void {
    this.#znodes.walks.delete(walk);
  }

  /** For loading a snapshot: takes away what a new tree has, all but the root. */
  clear(): void {
    this.#znodes.removeDescendants(ROOT);
  }

  /** For loading a snapshot: about so many nodes will come. */
  expect(nodeCount: number): void {
    this.#znodes.expect(nodeCount);
  }

  /** For loading a snapshot. @throws ProtocolError when the node's parent was not before it */
  restoreNode(node: SnapshotNode): void {
    this.#znodes.restore(node);
  }

  /** For loading a snapshot: all nodes are there. @throws ProtocolError if one is there twice */
  finishLoading(digest: ZxidDigest | undefined): void {
    this.#znodes.finishLoading();
    if (this.nodes.findPath(PROC_PATH) !== NONE && this.nodes.findPath(CONFIG_PATH) === NONE) this.#addConfigNode();
    if (digest === undefined) this.digests.unsettled();
    else if (this.digestEnabled) this.digests.expect(digest, this.lastProcessedZxid);
  }

  #addInitial(path: string, aclId: number, stat: StatPersisted): void {
    const bytes = new Uint8Array(utf8Length(path));
    utf8Write(path, bytes, 0);
    this.#znodes.restore(SnapshotNode.of(bytes, EMPTY, aclId, stat));
  }

  #addConfigNode(): void {
    const aclId = this.acls.acquire(READ_ACL_UNSAFE);
    this.#addInitial(CONFIG_PATH, aclId, { ...ZERO_STAT, aversion: -1 });
    this.acls.release(aclId);
  }
}

function notCarriedOut(err: number): TxnResult {
  return { type: OpCode.error, err, node: NONE };
}
