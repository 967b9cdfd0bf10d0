/** Which backups are kept. Each history is judged separately, and its newest backup is always kept. */
import type { Backup } from "./backup.ts";
import { BackupError, DamageError } from "./backup-error.ts";
import type { BackupFolder } from "./backup-folder.ts";
import { byHistory, isAheadOf } from "./histories.ts";

/** The newest `count` backups, or as many as it takes to restore each point in time of the last `ms`. */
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
    await checkFiles(newest);
    // If clients have deleted every znode, the last backup that has some is the one that the operator needs.
    const lastWithData = history.find(({ manifest }) => manifest.landmarks.length > 0);
    for (const old of history.slice(kept).reverse()) {
      if (isAheadOf(old, newest) || old === lastWithData) continue;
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

async function checkFiles(backup: Backup): Promise<void> {
  const { snapshot, logs } = backup.manifest;
  try {
    for (const file of [snapshot, ...logs]) await backup.check(file);
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    throw new BackupError(error.problem, "The older backups were kept. Take a new one with --full.", error);
  }
}
