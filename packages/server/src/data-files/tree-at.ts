import { Reader } from "@vivarium/core/jute";
import { readTxn, type SnapshotNode, STAT_PERSISTED_BYTES, StatPersisted, type Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import {
  entryTimeMs,
  isBadContent,
  LogContinuity,
  type LogFileEnd,
  type LogGap,
  LogGapError,
  listLogs,
  listSnapshots,
  readSnapshot,
  readTxnLog,
  type SnapshotFile,
  StorageError,
} from "../storage/index.ts";
import { type DataTree, type DataTreeOptions, NONE, SnapshotLoader } from "../tree/index.ts";
import { zxidText } from "./format.ts";
import { LogWalk } from "./logs/log-walk.ts";
import { readLogFile } from "./logs/read-log.ts";
import { type NodeEntry, withKind } from "./snapshots/read-nodes.ts";

export interface DataFiles {
  readonly disk: Disk;
  /** The version-2 directories. */
  readonly snapshots: string;
  readonly logs: string;
}

const TREE_OPTIONS: DataTreeOptions = { extendedTypes: true, emulate353Ttl: false, digest: false };

/**
 * The tree at a past transaction, built from the newest snapshot that is old enough plus a replay of the log. It needs
 * as much memory as a server.
 *
 * Snapshots are fuzzy, so one may contain changes later than the zxid in its name. A snapshot with changes later than
 * the requested transaction is skipped.
 */
export class PastTree {
  readonly #files: DataFiles;
  #tree: DataTree;

  private constructor(files: DataFiles, tree: DataTree) {
    this.#files = files;
    this.#tree = tree;
  }

  /** Wraps a tree that has been loaded from these files already. */
  static of(files: DataFiles, tree: DataTree): PastTree {
    return new PastTree(files, tree);
  }

  /** @throws StorageError if the files do not cover `zxid` */
  static async load(files: DataFiles, zxid: Zxid): Promise<PastTree> {
    const { disk, snapshots } = files;
    const old = (await listSnapshots(disk, snapshots)).filter((snapshot) => snapshot.zxid <= zxid);
    for (const snapshot of old) {
      const tree = await loadSnapshot(disk, snapshot, zxid);
      if (tree === undefined) continue;
      const past = new PastTree(files, tree);
      await past.#replay(zxid);
      return past;
    }
    throw new StorageError(
      snapshots,
      `no snapshot is old enough to rebuild the tree at ${zxidText(zxid)}`,
      "Older snapshots were purged (autopurge.snapRetainCount) or are in a backup. Try a later zxid.",
    );
  }

  /** Advances to this transaction: through the log, or from a later snapshot if the log has a gap. @throws StorageError */
  async advanceTo(zxid: Zxid): Promise<void> {
    try {
      await this.#replay(zxid);
    } catch (error) {
      if (!(error instanceof LogGapError) || error.coveredBy === null || error.coveredBy > zxid) throw error;
      this.#tree = (await PastTree.load(this.#files, zxid)).#tree;
    }
  }

  async #replay(zxid: Zxid): Promise<void> {
    const { disk, logs } = this.#files;
    const tree = this.#tree;
    const after = tree.lastProcessedZxid;
    if (zxid <= after) return;
    const visit = (entry: Reader): boolean => {
      tree.apply(readTxn(entry));
      return true;
    };
    const continuity = await LogContinuity.read(disk, this.#files);
    const last = await readTxnLog({ disk, directory: logs, after, through: zxid, continuity, visit });
    if (last >= zxid) return;
    const gap = continuity.gapAtEnd(last);
    if (gap !== null && zxid < gap.through) throw gapError(logs, gap, continuity);
    throw new StorageError(
      logs,
      `the log ends with ${zxidText(last)}, before ${zxidText(zxid)}`,
      "Specify an earlier zxid.",
    );
  }

  /** The sessions that were open at that transaction. */
  get sessions(): Iterable<bigint> {
    return this.#tree.sessions.keys();
  }

  /** The nodes at and below `top`, by their paths; parents come first. */
  subtree(top: string): Map<string, NodeEntry> {
    const result = new Map<string, NodeEntry>();
    for (const node of this.entries(top)) result.set(node.path, node);
    return result;
  }

  /** Like {@link subtree}, but without holding all nodes in memory. */
  *entries(top: string): Generator<NodeEntry, void, undefined> {
    const { nodes, acls } = this.#tree;
    const topId = nodes.findPath(top);
    for (let id = topId; id !== NONE; id = nodes.nextInSubtree(id, topId)) {
      const bytes = new Uint8Array(STAT_PERSISTED_BYTES);
      nodes.copyPersistedStat(id, new DataView(bytes.buffer), 0);
      const stat = StatPersisted.read(new Reader(bytes));
      yield withKind({ path: nodes.path(id), data: nodes.data(id), acl: acls.get(nodes.aclId(id)), stat });
    }
  }
}

/** Returns undefined if the snapshot is damaged or contains changes later than `zxid`. */
async function loadSnapshot(disk: Disk, snapshot: SnapshotFile, zxid: Zxid): Promise<DataTree | undefined> {
  const loader = new SnapshotLoader(TREE_OPTIONS, snapshot.zxid);
  let newest = 0;
  const sink = {
    session: loader.session.bind(loader),
    acl: loader.acl.bind(loader),
    digest: loader.digest.bind(loader),
    node(node: SnapshotNode): void {
      const { czxid, mzxid, pzxid } = node.stat;
      newest = Math.max(newest, czxid, mzxid, pzxid);
      loader.node(node);
    },
  };
  try {
    const { lastProcessedZxid } = await readSnapshot(disk, snapshot, sink);
    return Math.max(newest, lastProcessedZxid ?? 0) > zxid ? undefined : loader.finish();
  } catch (error) {
    if (isBadContent(error)) return undefined;
    throw error;
  }
}

/**
 * Returns the last transaction at or before `wallMs`, by the leaders' clocks. Infinity gives the latest state, which
 * may come from a snapshot.
 * @throws StorageError if the log begins after that time, or has a gap that may cover it
 */
export async function zxidAt(files: DataFiles, wallMs: number): Promise<Zxid> {
  const { disk, logs } = files;
  const continuity = await LogContinuity.read(disk, files);
  const walk = new LogWalk(continuity);
  const result: { zxid?: Zxid; gapAfter?: LogGap | undefined } = {};
  const keep = (entry: Reader, zxid: Zxid): undefined => {
    const step = walk.record(entry, zxid);
    if (entryTimeMs(entry.view, entry.offset) <= wallMs) {
      result.zxid = zxid;
      result.gapAfter = undefined;
    } else if (step?.kind === "gap" && step.gap.after === result.zxid) result.gapAfter = step.gap;
  };
  for (const { path } of await listLogs(disk, logs)) {
    await walk.fileEnded(disk, path, (await readLogFile({ disk, path, keep }).next()).value as LogFileEnd);
  }
  if (result.gapAfter !== undefined) throw gapError(logs, result.gapAfter, continuity);
  if (result.zxid === (walk.last ?? undefined)) {
    const gap = continuity.gapAtEnd(result.zxid ?? 0);
    const damage = walk.damageAtEnd(logs);
    if (damage !== null) throw damage;
    if (gap !== null && !Number.isFinite(wallMs)) return gap.through;
    if (gap !== null) throw gapError(logs, gap, continuity);
  }
  if (result.zxid !== undefined) return result.zxid;
  if (!Number.isFinite(wallMs))
    throw new StorageError(logs, "there is no transaction", "If zoo.cfg sets dataLogDir, specify it with --log-dir.");
  throw new StorageError(
    logs,
    `no transaction is as old as ${new Date(wallMs).toISOString()}`,
    "Specify a later time.",
  );
}

function gapError(logs: string, gap: LogGap, continuity: LogContinuity): LogGapError {
  return new LogGapError(logs, gap, continuity.coveringSnapshot(gap));
}
