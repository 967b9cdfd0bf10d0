import { zxidHex } from "@vivarium/core/protocol";
import {
  type Backup,
  BackupError,
  type BackupFolder,
  DamageError,
  endOf,
  latestBackup,
  loadBackup,
  rangeOf,
} from "@vivarium/server/internal/backup";
import { StorageError } from "@vivarium/server/internal/storage";
import { ExitCode } from "../../exit-code.ts";
import type { ProgressLine } from "../../progress-line.ts";
import type { Terminal } from "../../terminal.ts";

/**
 * `vivarium backup verify`: loads each backup in a folder. The exit code shows whether the backups are healthy, are
 * damaged or too old, or could not be checked.
 * @param maxAgeMs the maximum age of the latest backup
 * @throws BackupError if the folder cannot be read or holds no backup
 */
export async function verifyBackups(
  folder: BackupFolder,
  maxAgeMs: number | undefined,
  terminal: Terminal,
  progress: ProgressLine,
): Promise<ExitCode> {
  const failed: string[] = [];
  const unchecked: string[] = [];
  const record = (error: Error) => (error instanceof DamageError ? failed : unchecked).push(error.message);
  // Read the clock first, because loading the backups can take a long time.
  const nowMs = Date.now();
  const backups = await folder.backups(record);
  if (backups.length + failed.length + unchecked.length === 0) {
    throw new BackupError(`${folder.path} contains no backups`, "Pass the folder that `vivarium backup` wrote to.");
  }
  for (const backup of backups) {
    try {
      const loaded = await loadBackup(backup, endOf(backup.manifest), (file) => progress.bar(file, 0));
      const { nodes, lastProcessedZxid } = loaded.tree;
      const content = `${nodes.size} znodes at 0x${zxidHex(lastProcessedZxid)}, ${loaded.replayed} transactions replayed`;
      progress.clear();
      terminal.print(`${rangeOf(backup).trimStart()}: intact, ${content}\n`);
    } catch (error) {
      if (!isExpected(error)) throw error;
      record(error);
    }
  }
  const latest = latestBackup(backups);
  if (maxAgeMs !== undefined && latest !== undefined && nowMs - latest.manifest.checkedMs > maxAgeMs) {
    failed.push(staleText(latest, nowMs, maxAgeMs));
  }
  for (const problem of failed) progress.note(`vivarium backup verify: ${problem}`);
  for (const problem of unchecked) progress.note(`vivarium backup verify: could not check: ${problem}`);
  if (failed.length > 0) return ExitCode.unexpected;
  return unchecked.length > 0 ? ExitCode.couldNotCheck : ExitCode.ok;
}

function isExpected(error: unknown): error is Error {
  return (
    error instanceof BackupError || error instanceof StorageError || (error instanceof Error && "syscall" in error)
  );
}

function staleText({ path, manifest: { checkedMs } }: Backup, nowMs: number, maxAgeMs: number): string {
  const age = `${new Date(checkedMs).toISOString()}, ${Math.ceil((nowMs - checkedMs) / 1000)} s ago`;
  return `The latest backup is too old: ${path} covers the time up to ${age}, and --max-age is ${maxAgeMs / 1000} s. Check that backups still run, and that their server is running and in sync.`;
}
