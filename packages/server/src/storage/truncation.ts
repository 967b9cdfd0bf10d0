import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { Damage, DamagedDataError } from "./damaged-data-error.ts";
import type { DataDirectories } from "./data-directories.ts";
import { type LogFile, listLogs, listSnapshots } from "./file-names.ts";
import { type LogFileEnd, scanFile } from "./log-file-scanner.ts";
import { tailOf, tailText } from "./log-tail.ts";
import { StorageError, storageErrorFrom } from "./storage-error.ts";

export interface TruncateOptions {
  disk: Disk;
  directories: DataDirectories;
  zxid: Zxid;
  /**
   * Set when a replacement state follows. If no snapshot is at or before `zxid`, all files are then removed instead of
   * throwing.
   */
  mayEmpty?: boolean;
  /** Awaited before any file is changed. `lastKeptZxid` is the last zxid that will remain, -1 if nothing will. */
  beforeChange(lastKeptZxid: Zxid): Promise<void>;
}

/**
 * Implements TRUNC: removes everything after a zxid, in an order that leaves a usable directory after a crash at any
 * point. Later snapshots are removed first, because loading one would restore the truncated transactions. Later log
 * files follow, newest first, and then the tail of the remaining file.
 *
 * The log must be closed, and the state must be reloaded afterwards.
 * @throws StorageError, after which the server must stop
 * @see ZOOKEEPER-1549, ZOOKEEPER-4837, ZOOKEEPER-3701
 */
export async function truncateAfter(options: TruncateOptions): Promise<void> {
  const { disk, directories, zxid, mayEmpty = false, beforeChange } = options;
  const snapshots = await listSnapshots(disk, directories.snapshots);
  const logs = await listLogs(disk, directories.logs);
  const base = snapshots.find((snapshot) => snapshot.zxid <= zxid);
  if (base === undefined && mayEmpty) {
    await beforeChange(-1);
    // Remove the log first, because the next start would refuse a log without a snapshot.
    await removeAll(disk, directories.logs, logs.reverse());
    await removeAll(disk, directories.snapshots, snapshots);
    return;
  }
  if (base === undefined) {
    throw new StorageError(
      directories.snapshots,
      `the leader requested a rollback to transaction ${zxidHex(zxid)}, but no snapshot is that old`,
      "Run `vivarium repair` on this member: it keeps a copy of its files and syncs from the leader.",
    );
  }
  const cut = await findTruncationPoint(disk, logs, zxid);
  const lastKeptZxid = Math.max(base.zxid, cut?.last ?? -1);
  const tail = cut === null || mayEmpty || lastKeptZxid === zxid ? null : await tailOf(disk, cut.path, cut.end);
  if (tail !== null) {
    const problem = `the log cannot be truncated to 0x${zxidHex(zxid)}, because it is damaged before that: ${tailText(tail)}`;
    throw new DamagedDataError(Damage.corrupt, tail.path, problem);
  }
  await beforeChange(lastKeptZxid);
  try {
    await removeAll(
      disk,
      directories.snapshots,
      snapshots.filter((snapshot) => snapshot.zxid > zxid),
    );
    await removeAll(disk, directories.logs, logs.filter((log) => log.zxid > zxid).reverse());
    if (cut !== null) await truncateFile(disk, cut);
  } catch (error) {
    throw storageErrorFrom(error, directories.logs, "truncating the log");
  }
}

async function removeAll(disk: Disk, directory: string, files: readonly { path: string }[]): Promise<void> {
  for (const { path } of files) {
    try {
      await disk.unlink(path);
      await disk.syncDirectory(directory);
    } catch (error) {
      throw storageErrorFrom(error, path, "removing a file during log truncation");
    }
  }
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

async function truncateFile(disk: Disk, { path, end }: TruncationPoint): Promise<void> {
  const file = await disk.open(path, "update");
  try {
    await file.truncate(end.goodBytes);
    await file.datasync();
  } finally {
    await file.close();
  }
}
