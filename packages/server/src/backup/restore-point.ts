/** Point-in-time restore: finds the backup that contains a restore point, and the last transaction to apply. */
import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import { findLastBefore, findTransaction } from "../storage/index.ts";
import type { Backup } from "./backup.ts";
import { BackupError, DamageError } from "./backup-error.ts";
import { byHistory, isAheadOf, latestBackup } from "./histories.ts";
import { loadBackup } from "./load-backup.ts";
import { endOf, isMarked } from "./manifest.ts";

/** A zxid, or a time in milliseconds since the Unix epoch by the leaders' clocks. */
export type RestorePoint = { readonly zxid: Zxid } | { readonly timeMs: number };

export interface ResolvedRestorePoint {
  readonly backup: Backup;
  /** The last transaction to apply. The backup has it in its log, or it is the zxid of its snapshot. */
  readonly through: Zxid;
  /** Warnings to show to the operator, for example that the transaction may not have been committed. */
  readonly warnings: readonly string[];
}

type Candidate = Omit<ResolvedRestorePoint, "warnings">;

/**
 * @param backups newest first
 * @param point default: the end of the latest backup
 * @throws BackupError if no backup holds exactly this point, if histories disagree about it, or if it was never committed
 */
export async function findRestorePoint(
  backups: readonly Backup[],
  point?: RestorePoint,
): Promise<ResolvedRestorePoint> {
  const latest = latestBackup(backups);
  if (latest === undefined)
    throw new BackupError("There is no backup to restore from", "Create one first; see vivarium backup --help.");
  const warnings: string[] = [];
  const selection =
    point === undefined
      ? { backup: latest, through: endOf(latest.manifest) }
      : await onlyCandidate(backups, point, warnings);
  if (point === undefined) warnings.push(...alternativesTo(latest, backups));
  if (isMarked(selection.backup)) warnings.push(alarmWarning(selection.backup, backups));
  return { ...selection, warnings: [...warnings, ...(await checkCommitted(backups, selection))] };
}

function alarmWarning({ path, manifest }: Backup, backups: readonly Backup[]): string {
  const warning = `${path} was taken under a digest alarm, so its data may be wrong. See docs/operations/repair.md#digest-mismatches.`;
  const unmarked = backups.find((backup) => backup.manifest.history === manifest.history && !isMarked(backup));
  return unmarked === undefined ? warning : `${warning} --backup ${unmarked.name} selects the newest unmarked backup.`;
}

/** Warnings about other backups that the operator may have expected instead of the default. */
function alternativesTo(latest: Backup, backups: readonly Backup[]): string[] {
  const warnings: string[] = [];
  const history = backups.filter(({ manifest }) => manifest.history === latest.manifest.history);
  if (history.length < backups.length) {
    warnings.push(
      `The folder holds several histories. Using the most recent one, ${latest.path}; --backup NAME selects another.`,
    );
  }
  const [newest = latest] = history;
  if (newest !== latest) {
    warnings.push(
      `Using ${latest.path}: it has later transactions than ${newest.path}; --backup NAME selects another.`,
    );
  }
  const ahead = history.find((backup) => isAheadOf(backup, latest));
  if (ahead !== undefined) {
    warnings.push(
      `The older backup ${ahead.path} has later transactions than ${latest.path}; --backup NAME selects it.`,
    );
  }
  return warnings;
}

/**
 * Finds the backup to restore a point from. Each history yields at most one candidate, and all candidates must have the
 * same state.
 */
async function onlyCandidate(backups: readonly Backup[], point: RestorePoint, warnings: string[]): Promise<Candidate> {
  const candidates: Candidate[] = [];
  for (const history of byHistory(backups)) {
    const candidate = await candidateIn(history, point, warnings);
    if (candidate !== null) candidates.push(candidate);
  }
  const [first, ...others] = candidates;
  if (first === undefined) {
    const gaps = "zxid" in point ? "\nA range has gaps where the epoch changes; `vivarium log dump` lists a log." : "";
    throw new BackupError(
      `No backup holds ${textOf(point)}`,
      `Available backups:\n${backups.map(rangeOf).join("\n")}${gaps}`,
    );
  }
  for (const other of others) {
    if (other.through === first.through && (await digestOf(other)) === (await digestOf(first))) continue;
    throw new BackupError(
      `${textOf(point)} is ambiguous: backups of different histories hold different states for it`,
      `Choose one with --backup NAME:\n${candidates.map(({ backup }) => rangeOf(backup)).join("\n")}`,
    );
  }
  return first;
}

async function digestOf({ backup, through }: Candidate): Promise<bigint> {
  return (await loadBackup(backup, through)).tree.digest();
}

/**
 * Finds the newest backup of a history that contains the restore point. A damaged backup is skipped only if another
 * backup contains the point. Backups that were taken under a digest alarm are tried last.
 */
async function candidateIn(
  history: readonly Backup[],
  point: RestorePoint,
  warnings: string[],
): Promise<Candidate | null> {
  let damage: DamageError | null = null;
  for (const backup of history.toSorted((a, b) => Number(isMarked(a)) - Number(isMarked(b)))) {
    try {
      const through = "zxid" in point ? point.zxid : await lastAt(backup, point.timeMs);
      if (through === null || through < backup.manifest.snapshot.wholeFrom || !(await containsZxid(backup, through)))
        continue;
      if (damage !== null) warnings.push(`${damage.problem}. Using ${backup.path}.`);
      return { backup, through };
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      damage ??= error;
    }
  }
  if (damage !== null) throw damage;
  return null;
}

/**
 * Whether the backup contains a zxid. Checking the range is not enough, because an epoch can end at any counter.
 * @throws DamageError
 */
async function containsZxid(backup: Backup, zxid: Zxid): Promise<boolean> {
  const { snapshot, logs } = backup.manifest;
  if (zxid === snapshot.zxid) return true;
  const log = logs.find(({ first, through }) => first <= zxid && zxid <= through);
  if (log === undefined) return false;
  await backup.check(log);
  return zxid === log.through || (await findTransaction(backup, backup.path, zxid)) !== null;
}

/** The last transaction at or before this time; null if the backup does not cover the time. @throws DamageError */
async function lastAt(backup: Backup, timeMs: number): Promise<Zxid | null> {
  const { snapshot, logs, checkedMs } = backup.manifest;
  if (timeMs > checkedMs) return null;
  const log = logs.findLast(({ earliestMs }) => earliestMs <= timeMs);
  if (log === undefined) return snapshot.latestMs <= timeMs ? snapshot.zxid : null;
  if (log.latestMs <= timeMs) return log.through;
  await backup.check(log);
  return findLastBefore(backup, `${backup.path}/${log.name}`, timeMs);
}

/**
 * Checks that the transaction to restore was committed. A copy of a member's directory can end with proposals that a
 * later leader truncated.
 *
 * @returns warnings if the transaction is not known to be committed
 * @throws BackupError if a newer backup shows that it was truncated
 */
async function checkCommitted(backups: readonly Backup[], { backup, through }: Candidate): Promise<string[]> {
  const { committed, history } = backup.manifest;
  if (through <= committed) return [];
  const transaction = `Transaction 0x${zxidHex(through)}`;
  for (const newer of backups.slice(0, backups.indexOf(backup))) {
    const { manifest } = newer;
    if (manifest.history !== history || manifest.snapshot.zxid > through || endOf(manifest) < through) continue;
    const isKept = await containsZxid(newer, through).catch((error: Error) => {
      if (error instanceof DamageError) return null;
      throw error;
    });
    if (isKept !== false) continue;
    throw new BackupError(
      `${transaction} was never committed: the ensemble truncated it, as the newer backup ${newer.path} shows`,
      `Restore another point, or add --backup ${backup.name} to restore it anyway.`,
    );
  }
  return [
    `The transactions after 0x${zxidHex(committed)} were not known to be committed when they were copied. Some may never have been acknowledged, and the ensemble may have truncated them.`,
  ];
}

const timeText = (ms: number) => new Date(ms).toISOString();

function textOf(point: RestorePoint): string {
  return "zxid" in point ? `transaction 0x${zxidHex(point.zxid)}` : timeText(point.timeMs);
}

/** Describes in one line which zxids and times a backup can restore. */
export function rangeOf({ path, manifest }: Backup): string {
  const { snapshot, logs, checkedMs, clusterId, committed, alarmZxid } = manifest;
  const end = endOf(manifest);
  const firstMs = logs.find(({ through }) => through >= snapshot.wholeFrom)?.earliestMs ?? snapshot.latestMs;
  const fromMs = Math.max(firstMs, snapshot.latestMs);
  return [
    `  ${path}: 0x${zxidHex(snapshot.wholeFrom)} to 0x${zxidHex(end)}`,
    fromMs <= checkedMs ? `${timeText(fromMs)} to ${timeText(checkedMs)}` : "restorable by zxid only",
    ...(committed >= end ? [] : [`known to be committed up to 0x${zxidHex(committed)}`]),
    ...(clusterId === null ? [] : [`cluster ${clusterId}`]),
    ...(alarmZxid === null ? [] : [`taken under a digest alarm (zxid 0x${zxidHex(alarmZxid)})`]),
  ].join(", ");
}
