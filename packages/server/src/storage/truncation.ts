import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { Damage, DamagedDataError } from "./damaged-data-error.ts";
import type { DataDirectories } from "./data-directories.ts";
import { unlinkDurably } from "./file-access.ts";
import { type LogFile, listLogs, listSnapshots } from "./file-names.ts";
import { LogContinuity } from "./log-continuity.ts";
import { type LogFileEnd, scanFile } from "./log-file-scanner.ts";
import { tailOf, tailText } from "./log-tail.ts";
import { isPreserved } from "./preserved-files.ts";
import { replaceWithCopy, shortenFile } from "./shorten-file.ts";
import { lastZxidInSnapshot } from "./snapshot-reader.ts";
import { storageErrorFrom } from "./storage-error.ts";
import { readTxnLog } from "./txn-log-reader.ts";

export interface TruncateOptions {
  disk: Disk;
  directories: DataDirectories;
  zxid: Zxid;
  /** Set if the caller removes the later snapshots itself, after it has written a replacement. */
  keepsSnapshots?: boolean;
  /** Awaited before any file is changed. `lastKeptZxid` is the last zxid that will remain, -1 if nothing will. */
  beforeChange(lastKeptZxid: Zxid): Promise<void>;
}

/**
 * Whether recovery would end exactly at `zxid` after a truncation. It would not if the log never had that transaction,
 * as in the gap before a received snapshot, or if the older files have been deleted. Nor would it if the remaining
 * snapshot is fuzzy beyond `zxid`, as after a rollback of the other members. Changes nothing.
 * @throws DamagedDataError if the log is corrupt before `zxid`
 * @throws StorageError on an I/O error
 */
export async function canTruncateTo(disk: Disk, directories: DataDirectories, zxid: Zxid): Promise<boolean> {
  const snapshots = await listSnapshots(disk, directories.snapshots);
  const base = snapshots.find((snapshot) => snapshot.zxid <= zxid);
  if (base === undefined) return false;
  const baseEnd = await lastZxidInSnapshot(disk, base);
  if (baseEnd === null || baseEnd > zxid) return false;
  if (base.zxid === zxid) return true;
  const cut = await findTruncationPoint(disk, await listLogs(disk, directories.logs), zxid);
  if (cut?.last !== zxid) {
    const tail = cut === null ? null : await tailOf(disk, cut.path, cut.end);
    if (tail === null) return false;
    const problem = `the log cannot be truncated to 0x${zxidHex(zxid)}, because it is damaged before that: ${tailText(tail)}`;
    throw new DamagedDataError(Damage.corrupt, tail.path, problem);
  }
  if (base === snapshots[0]) return true;
  const continuity = await LogContinuity.read(disk, directories);
  try {
    const range = { directory: directories.logs, after: base.zxid, through: zxid };
    return (await readTxnLog({ ...range, disk, continuity, visit: () => true })) === zxid;
  } catch (error) {
    if (error instanceof DamagedDataError && error.damage !== Damage.corrupt) return false;
    throw error;
  }
}

/**
 * Implements TRUNC: removes everything after a zxid, in an order that leaves a usable directory after a crash at any
 * point. Later snapshots are removed first, because loading one would restore the truncated transactions. Later log
 * files follow, newest first, and then the tail of the remaining file. If every snapshot is after `zxid`, the whole
 * log is removed. If there is no snapshot, the log is the only copy of the state, and is kept up to `zxid`.
 *
 * The log must be closed, and the state must be reloaded afterwards.
 * @throws StorageError, after which the server must stop
 * @see ZOOKEEPER-1549, ZOOKEEPER-4837, ZOOKEEPER-3701
 */
export async function truncateAfter(options: TruncateOptions): Promise<void> {
  const { disk, directories, zxid, keepsSnapshots = false, beforeChange } = options;
  const snapshots = await listSnapshots(disk, directories.snapshots);
  const logs = await listLogs(disk, directories.logs);
  const base = snapshots.find((snapshot) => snapshot.zxid <= zxid);
  if (base === undefined && snapshots.length > 0) {
    await beforeChange(-1);
    // Remove the log first, because the next start would refuse a log without a snapshot.
    await removeAll(disk, logs.reverse());
    if (!keepsSnapshots) await removeAll(disk, snapshots);
    return;
  }
  const cut = await findTruncationPoint(disk, logs, zxid);
  await beforeChange(Math.max(base?.zxid ?? -1, cut?.last ?? -1));
  try {
    if (!keepsSnapshots) await removeSnapshotsAfter(disk, directories, zxid);
    await removeAll(disk, logs.filter((log) => log.zxid > zxid).reverse());
    if (cut === null || cut.end.kind === "complete") return;
    const shorten = (await isPreserved(disk, cut.path)) ? replaceWithCopy : shortenFile;
    await shorten(disk, cut.path, cut.end.goodBytes);
  } catch (error) {
    throw storageErrorFrom(error, directories.logs, "truncating the log");
  }
}

/** Durably removes the snapshots that are named after a later zxid, newest first. @throws StorageError */
export async function removeSnapshotsAfter(disk: Disk, directories: DataDirectories, zxid: Zxid): Promise<void> {
  const snapshots = await listSnapshots(disk, directories.snapshots);
  const later = snapshots.filter((snapshot) => snapshot.zxid > zxid);
  await removeAll(disk, later);
}

async function removeAll(disk: Disk, files: readonly { path: string }[]): Promise<void> {
  for (const { path } of files) await unlinkDurably(disk, path, "removing a file during log truncation");
}

/** The file in which the log will end. */
interface TruncationPoint {
  readonly path: string;
  readonly end: LogFileEnd;
  /** The last zxid that remains in it, -1 if none does. */
  readonly last: Zxid;
}

async function findTruncationPoint(disk: Disk, logs: readonly LogFile[], zxid: Zxid): Promise<TruncationPoint | null> {
  const log = logs.findLast((file) => file.zxid <= zxid);
  if (log === undefined) return null;
  let last = -1;
  const end = await scanFile(disk, log.path, (_, found) => {
    const isKept = found <= zxid;
    if (isKept) last = found;
    return isKept;
  });
  return { path: log.path, end, last };
}
