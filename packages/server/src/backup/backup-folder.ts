import { randomInt } from "node:crypto";
import type { Disk, DiskLock } from "@vivarium/core/runtime";
import { Backup, type BackupLocation } from "./backup.ts";
import { BackupError, BackupStoreError, DamageError } from "./backup-error.ts";
import type { BackupKey } from "./backup-key.ts";
import { type BackupDirectory, type BackupStore, MANIFEST_FILE } from "./backup-store.ts";
import { DiskStore } from "./disk-store.ts";

const NAME = /^\d{8}T\d{6}Z(-\d+)?$/;
/**
 * The in-progress file of a backup that is being created or deleted. A directory with neither this file nor a manifest
 * is treated as damaged, and is never cleaned up.
 */
const UNFINISHED = "unfinished";

export type BackupFolderOptions = ({ readonly disk: Disk; readonly path: string } | { readonly store: BackupStore }) & {
  readonly key: BackupKey | null;
};

/** A folder of backups, each in a directory named after its start time. */
export class BackupFolder {
  readonly path: string;
  readonly key: BackupKey | null;
  readonly #store: BackupStore;

  constructor(options: BackupFolderOptions) {
    this.#store = "store" in options ? options.store : new DiskStore(options.disk, options.path);
    this.path = this.#store.path;
    this.key = options.key;
  }

  /**
   * Creates the folder if necessary, locks it for writing, and removes the leftovers of interrupted runs.
   * @throws BackupError if another process holds the lock
   */
  async lock(holder: string): Promise<DiskLock> {
    const lock = await this.#store.lock(holder);
    try {
      for (const directory of await this.#directories()) {
        if (isUnfinished(await directory.list()) && (await directory.isIdle())) await clear(directory);
      }
      return lock;
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /**
   * Lists the backups, newest first.
   * @param onProblem called for each invalid backup, which is skipped
   * @throws BackupError if the folder cannot be read
   */
  async backups(onProblem: (problem: BackupError, isNewest: boolean) => void): Promise<Backup[]> {
    const backups: Backup[] = [];
    for await (const backup of this.newestFirst((problem) => onProblem(problem, backups.length === 0))) {
      backups.push(backup);
    }
    return backups;
  }

  /** Like {@link backups}, but reads each manifest only when the caller asks for it. */
  async *newestFirst(onProblem: (problem: BackupError) => void): AsyncGenerator<Backup, undefined> {
    for (const directory of await this.#directories()) {
      try {
        const backup = await this.#read(directory);
        if (backup !== null) yield backup;
      } catch (error) {
        // A store that cannot be reached says nothing about the backup, so an older one must not be used in its place.
        if (!(error instanceof BackupError) || error instanceof BackupStoreError) throw error;
        onProblem(error);
      }
    }
  }

  /** Returns null for a backup that is being created or deleted. */
  async #read(directory: BackupDirectory): Promise<Backup | null> {
    const location = { directory, key: this.key };
    const backup = await Backup.read(location);
    if (backup !== null) return backup;
    const files = await directory.list();
    // Another process has just finished it.
    if (files.includes(MANIFEST_FILE)) return Backup.read(location);
    if (isUnfinished(files)) return null;
    throw new DamageError(`${directory.path} has no ${MANIFEST_FILE}`);
  }

  /** Creates the directory for a new backup. */
  async newLocation(nowMs: number): Promise<BackupLocation> {
    const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, "");
    // Names must sort in creation order, even if the clock was set back.
    const [newest = "", number = 1] = (await this.#directories())[0]?.name.split("-") ?? [];
    // Without a lock, a random number keeps the names of simultaneous runs apart.
    const step = this.#store.isObjectStore ? randomInt(2, 1e9) : 1;
    const first = step === 1 ? time : `${time}-${step}`;
    const directory = this.#store.directory(time > newest ? first : `${newest}-${Number(number) + step}`);
    await directory.create();
    await directory.write(UNFINISHED, []);
    return { directory, key: this.key };
  }

  /** Removes the in-progress file. Call it after the new backup's manifest has been written. */
  async finish({ directory }: BackupLocation): Promise<void> {
    await directory.delete(UNFINISHED);
  }

  /** Removes the directory of a failed backup. If that fails too, a later run removes it. */
  async abandon({ directory }: BackupLocation): Promise<void> {
    try {
      // Without a lock, another run may already have continued a backup that has a manifest.
      if (!directory.isObjectStore || isUnfinished(await directory.list())) await clear(directory);
    } catch {
      // The caller reports the failure that made it abandon the backup.
    }
  }

  /** Deletes a backup. The manifest is removed first, so a partly deleted backup is never listed. */
  async remove({ name }: Backup): Promise<void> {
    const directory = this.#store.directory(name);
    await directory.write(UNFINISHED, []);
    await clear(directory);
  }

  /** The directories of the backups, newest first. */
  async #directories(): Promise<BackupDirectory[]> {
    return (await this.#store.names())
      .filter((name) => NAME.test(name))
      .sort((a, b) => b.localeCompare(a, "en", { numeric: true }))
      .map((name) => this.#store.directory(name));
  }
}

function isUnfinished(files: readonly string[]): boolean {
  return files.length === 0 || (files.includes(UNFINISHED) && !files.includes(MANIFEST_FILE));
}

/** Deletes a directory: the manifest first, and the in-progress file last. */
async function clear(directory: BackupDirectory): Promise<void> {
  const rank = (file: string) => Number(file === UNFINISHED) - Number(file === MANIFEST_FILE);
  for (const file of (await directory.list()).sort((a, b) => rank(a) - rank(b))) await directory.delete(file);
  await directory.remove();
}
