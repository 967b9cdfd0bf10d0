import { ProtocolError } from "@vivarium/core/jute";
import { readTxn, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { compressionOf, DamagedDataError, readSnapshot, readTxnLog } from "../storage/index.ts";
import { type DataTree, judgeMismatches, SnapshotLoader } from "../tree/index.ts";
import type { Backup } from "./backup.ts";
import { BackupError, DamageError } from "./backup-error.ts";
import { endOf, isMarked } from "./manifest.ts";

export interface LoadedBackup {
  readonly tree: DataTree;
  /** The number of transactions replayed. */
  readonly replayed: number;
}

/**
 * Rebuilds the tree from a backup. This also verifies the backup: each file's checksum, the snapshot's internal
 * checksums, the continuity of the log, and the tree digest after each transaction. A digest mismatch is no error in a
 * backup that was taken under an alarm: the caller reports its mark instead.
 * @param through the last transaction to apply
 * @param onFile called before each file is verified
 * @throws BackupError if the backup is damaged or does not contain `through`
 */
export async function loadBackup(backup: Backup, through: Zxid, onFile = (_: string) => {}): Promise<LoadedBackup> {
  const { accepted } = backup.manifest;
  const end = endOf(backup.manifest);
  const loaded = await rebuild(backup, through, onFile);
  if (isMarked(backup)) return loaded;
  // The origin has accepted a later tree, which the backup does not reach. That resolved every mismatch before it.
  if (accepted !== null && accepted.zxid > end) return loaded;
  let mismatchZxid = firstUnresolved(backup, loaded);
  // The digest that resolves a mismatch may come after the restore point.
  if (mismatchZxid <= through && through < end)
    mismatchZxid = firstUnresolved(backup, await rebuild(backup, end, onFile));
  if (mismatchZxid > through) return loaded;
  throw new DamageError(
    `${backup.path}: digest mismatch after transaction 0x${zxidHex(mismatchZxid)}; the restored tree differs from the server's`,
  );
}

/** The zxid of the first mismatch for which the tree may be wrong; Infinity if there is none. */
function firstUnresolved({ manifest: { logStarts } }: Backup, { tree }: LoadedBackup): Zxid {
  return judgeMismatches(tree.digests.mismatchRuns, { logStarts }).unresolved?.zxid ?? Number.POSITIVE_INFINITY;
}

async function rebuild(backup: Backup, through: Zxid, onFile: (name: string) => void): Promise<LoadedBackup> {
  const { snapshot, logs, accepted } = backup.manifest;
  for (const file of [snapshot, ...logs.filter(({ first }) => first <= through)]) {
    onFile(file.name);
    await backup.check(file);
  }
  const options = { extendedTypes: true, emulate353Ttl: false, digest: true, acceptedDigest: accepted ?? undefined };
  try {
    const tree = await loadSnapshot(backup, new SnapshotLoader(options, snapshot.zxid));
    const replayed = await replay(backup, tree, through);
    if (tree.lastProcessedZxid !== through) {
      throw new BackupError(
        `${backup.path} has no transaction 0x${zxidHex(through)}: its log stops at 0x${zxidHex(tree.lastProcessedZxid)} before it`,
        "Restore another point; `vivarium backup list` shows the ranges.",
      );
    }
    return { tree, replayed };
  } catch (error) {
    // The files match their checksums, so the data was already damaged when it was backed up.
    if (error instanceof DamagedDataError) throw new DamageError(`${error.file}: ${error.problem}`, error);
    if (!(error instanceof ProtocolError)) throw error;
    throw new DamageError(`${backup.path} is invalid: ${error.message}`, error);
  }
}

async function loadSnapshot(backup: Backup, loader: SnapshotLoader): Promise<DataTree> {
  const { name, zxid } = backup.manifest.snapshot;
  const file = { path: `${backup.path}/${name}`, zxid, compression: compressionOf(name) };
  await readSnapshot(backup, file, loader);
  return loader.finish();
}

async function replay(backup: Backup, tree: DataTree, through: Zxid): Promise<number> {
  const after = backup.manifest.snapshot.zxid;
  if (through <= after) return 0;
  let replayed = 0;
  await readTxnLog({
    disk: backup,
    directory: backup.path,
    after,
    through,
    visit(entry) {
      tree.apply(readTxn(entry));
      replayed++;
      return true;
    },
  });
  return replayed;
}
