/** The retention policy. It applies to each history separately, and always keeps the newest backup of a history. */
import type { Backup } from "./backup.ts";
import { BackupError, DamageError } from "./backup-error.ts";
import type { BackupFolder } from "./backup-folder.ts";
import { byHistory, isAheadOf } from "./histories.ts";
import { isMarked } from "./manifest.ts";

/** Keep the newest `count` backups, or enough backups for a point-in-time restore within the last `ms` milliseconds. */
export type Retention = { readonly count: number } | { readonly ms: number };

/**
 * Deletes the backups that the retention does not need, oldest first, and yields each one.
 *
 * @param folder locked by the caller
 * @throws BackupError if a backup that would be kept in their place is damaged
 */
export async function* applyRetention(
  folder: BackupFolder,
  retention: Retention,
  nowMs: number,
): AsyncGenerator<Backup> {
  for (const history of byHistory(await folder.backups(() => {}))) {
    const kept = keptCount(history, retention, nowMs);
    if (kept >= history.length) continue;
    const newest = history[0] as Backup;
    const damage = await findDamage(newest);
    if (damage !== null)
      throw new BackupError(damage.problem, "The older backups were kept. Take a new one with --full.", damage);
    // If clients have deleted every znode, the operator needs the last backup that still has data.
    const lastWithData = history.find(({ manifest }) => manifest.landmarks.length > 0);
    const unmarked = isMarked(newest) ? await unmarkedToKeep(history) : [];
    for (const old of history.slice(kept).reverse()) {
      if (isAheadOf(old, newest) || old === lastWithData || unmarked.includes(old)) continue;
      await folder.remove(old);
      yield old;
    }
  }
}

function keptCount(history: readonly Backup[], retention: Retention, nowMs: number): number {
  if ("count" in retention) return Math.max(1, retention.count);
  const oldestNeeded = history.findIndex(({ manifest }) => manifest.begunMs <= nowMs - retention.ms);
  return oldestNeeded === -1 ? history.length : oldestNeeded + 1;
}

/** The newest backup that was not taken under a digest alarm and, if it is damaged, those back to an intact one. */
async function unmarkedToKeep(history: readonly Backup[]): Promise<Backup[]> {
  const kept: Backup[] = [];
  for (const backup of history) {
    if (isMarked(backup)) continue;
    kept.push(backup);
    if ((await findDamage(backup)) === null) break;
  }
  return kept;
}

async function findDamage(backup: Backup): Promise<DamageError | null> {
  const { snapshot, logs } = backup.manifest;
  try {
    for (const file of [snapshot, ...logs]) await backup.check(file);
    return null;
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    return error;
  }
}
