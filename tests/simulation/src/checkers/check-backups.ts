import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import {
  type Backup,
  BackupError,
  endOf,
  findRestorePoint,
  loadBackup,
  type RestorePoint,
} from "@vivarium/server/internal/backup";
import type { Rng } from "../environment/rng.ts";
import { checkTree } from "./check-tree.ts";
import type { CommittedHistory } from "./committed-history.ts";
import { violation } from "./violation.ts";

export interface BackupCheck {
  /** The name of the backup folder, used in violation messages. */
  readonly name: string;
  /** The backups in the folder, newest first. */
  readonly backups: readonly Backup[];
  /** The last transaction that a backup run has reported as saved; 0 for none. */
  readonly reported: Zxid;
  readonly committedHistory: CommittedHistory;
  readonly rng: Rng;
  /** Wall time minus simulated time. Null if clocks drift or jump, so that a time identifies no transaction. */
  readonly wallOffsetMs: number | null;
}

const RULE = "a restore gives the committed state";

/** Checks that a restore produces exactly the committed state at the requested point, unless it fails or warns. */
export async function checkBackups(check: BackupCheck): Promise<void> {
  const { name, backups, reported, committedHistory, rng } = check;
  const fail = (message: string): void => committedHistory.report(violation(RULE, `${name}: ${message}`, "backup"));
  try {
    for (const backup of backups) await loadBackup(backup, endOf(backup.manifest));
    const latest = await restore(check, undefined);
    if (reported > 0 && (latest?.through ?? -1) < reported) {
      fail(`the latest restore point is not 0x${zxidHex(reported)} or later, which was reported as saved`);
    }
    if (backups.length === 0) return;
    // Test a committed zxid, and the zxid after the last one of an epoch, which was never committed.
    const { zxid } = rng.pick(committedHistory.transactions);
    const endsOfEpochs = committedHistory.transactions.filter(
      (txn) => committedHistory.get(txn.zxid + 1) === undefined,
    );
    for (const at of [zxid, rng.pick(endsOfEpochs).zxid + 1]) await checkAtZxid(check, at, fail);
    await checkAtTime(check, fail);
  } catch (error) {
    fail((error as Error).message);
  }
}

async function checkAtZxid(check: BackupCheck, zxid: Zxid, fail: (message: string) => void): Promise<void> {
  const result = await restore(check, { zxid });
  const option = `--at 0x${zxidHex(zxid)}`;
  if (result !== null && result.through !== zxid) fail(`${option} ends at 0x${zxidHex(result.through)}`);
  if (result !== null || check.committedHistory.get(zxid) === undefined) return;
  const coveringBackup = check.backups.find(
    ({ manifest }) => manifest.snapshot.wholeFrom <= zxid && zxid <= manifest.committed && zxid <= endOf(manifest),
  );
  if (coveringBackup !== undefined) fail(`${option} is refused, but ${coveringBackup.path} lists it in its range`);
}

/**
 * Checks a point-in-time restore. It must contain every transaction that clients could see by the requested time, and
 * none created later.
 */
async function checkAtTime(check: BackupCheck, fail: (message: string) => void): Promise<void> {
  const { committedHistory, rng, wallOffsetMs } = check;
  if (wallOffsetMs === null) return;
  const timeMs = rng.pick(committedHistory.transactions).time + rng.pick([0, 1, 100]);
  const result = await restore(check, { timeMs });
  if (result === null || result.warnings.length > 0) return;
  const misplaced = committedHistory.transactions.find(({ zxid, time, atMs }) =>
    zxid <= result.through ? time > timeMs : atMs + wallOffsetMs < timeMs,
  );
  if (misplaced === undefined) return;
  const at = `--at ${timeMs} ends at 0x${zxidHex(result.through)}`;
  fail(`${at}, but 0x${zxidHex(misplaced.zxid)} was created at ${misplaced.time}`);
}

/**
 * Restores a backup as `vivarium restore` does, and compares the tree with the model. Returns null if the restore was
 * refused.
 */
async function restore({ name, backups, committedHistory }: BackupCheck, restorePoint: RestorePoint | undefined) {
  const result = await findRestorePoint(backups, restorePoint).catch((error: Error) => {
    if (error instanceof BackupError) return null;
    throw error;
  });
  if (result === null) return null;
  const { tree } = await loadBackup(result.backup, result.through);
  // A copy of a data directory may end with proposals that were never committed; the restore must then warn.
  if (result.warnings.length > 0 && !committedHistory.isCommitted(result.through)) return result;
  const label = `${result.backup.path} at 0x${zxidHex(result.through)}`;
  if (committedHistory.isCommitted(result.through)) {
    const isSameTransaction = (committedHistory.get(result.through)?.digest ?? tree.digest()) === tree.digest();
    // After a power failure, a standalone server gives the zxids of lost proposals to other transactions.
    if (isSameTransaction || result.warnings.length === 0)
      checkTree(label, tree, committedHistory.copyUpTo(result.through));
  } else {
    committedHistory.report(
      violation(RULE, `${name}: ${label} was never committed, and there is no warning`, "backup"),
    );
  }
  return result;
}
