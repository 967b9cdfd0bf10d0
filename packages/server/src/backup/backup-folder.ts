import { basename, join } from "node:path";
import { DirectoryLockedError, type Disk, type DiskLock } from "@vivarium/core/runtime";
import { Backup, type BackupLocation, MANIFEST_FILE } from "./backup.ts";
import { BackupError, DamageError } from "./backup-error.ts";
import type { BackupKey } from "./backup-key.ts";

const NAME = /^\d{8}T\d{6}Z(-\d+)?$/;
/**
 * Marker file in a backup that is being created or deleted. A directory with neither this marker nor a manifest is
 * treated as damaged, and is never cleaned up.
 */
const UNFINISHED = "unfinished";

export interface BackupFolderOptions {
  readonly disk: Disk;
  readonly path: string;
  readonly key: BackupKey | null;
}

/** A folder of backups, each in a directory named after its start time. A lock allows one writer at a time. */
export class BackupFolder {
  readonly path: string;
  readonly key: BackupKey | null;
  readonly #disk: Disk;

  constructor({ disk, path, key }: BackupFolderOptions) {
    this.path = path;
    this.key = key;
    this.#disk = disk;
  }

  /**
   * Creates the folder if necessary, locks it for writing, and removes the leftovers of interrupted runs.
   * @throws BackupError if another process holds the lock
   */
  async lock(holder: string): Promise<DiskLock> {
    await this.#disk.makeDirectory(this.path);
    const lock = await this.#disk.lock(this.path, holder).catch((error: Error) => {
      if (!(error instanceof DirectoryLockedError)) throw error;
      throw new BackupError(
        `${this.path} is in use by ${error.holder}`,
        "Wait for it to finish, or use another folder.",
      );
    });
    try {
      for (const name of await this.#names()) if (await this.#isUnfinished(name)) await this.#clear(name);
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
    for (const name of await this.#names()) {
      try {
        const backup = await Backup.read(this.#location(name));
        if (backup !== null) backups.push(backup);
        else if (!(await this.#isUnfinished(name)))
          throw new DamageError(`${join(this.path, name)} has no ${MANIFEST_FILE}`);
      } catch (error) {
        if (!(error instanceof BackupError)) throw error;
        onProblem(error, backups.length === 0);
      }
    }
    return backups;
  }

  /** Creates the directory for a new backup. */
  async newLocation(nowMs: number): Promise<BackupLocation> {
    const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, "");
    // Names must sort in creation order, even if the clock was set back.
    const [newest = "", number = 1] = (await this.#names())[0]?.split("-") ?? [];
    const name = time > newest ? time : `${newest}-${Number(number) + 1}`;
    await this.#disk.makeDirectory(join(this.path, name));
    await this.#markUnfinished(name);
    await this.#disk.syncDirectory(this.path);
    return this.#location(name);
  }

  /** Removes the marker file. Call it after the new backup's manifest has been written. */
  async finish({ path }: BackupLocation): Promise<void> {
    await this.#disk.unlink(join(path, UNFINISHED));
  }

  /** Removes the directory of a failed backup. If that fails too, the next run removes it. */
  async abandon({ path }: BackupLocation): Promise<void> {
    await this.#clear(basename(path)).catch(() => {});
  }

  /** Deletes a backup. The manifest is removed first, so a partly deleted backup is never listed. */
  async remove({ path }: Backup): Promise<void> {
    const name = basename(path);
    await this.#markUnfinished(name);
    await this.#disk.unlink(join(path, MANIFEST_FILE));
    await this.#disk.syncDirectory(path);
    await this.#clear(name);
  }

  async #markUnfinished(name: string): Promise<void> {
    const path = join(this.path, name);
    const file = await this.#disk.open(join(path, UNFINISHED), "create");
    await file.close();
    await this.#disk.syncDirectory(path);
  }

  async #isUnfinished(name: string): Promise<boolean> {
    const files = await this.#disk.readDirectory(join(this.path, name));
    return files.length === 0 || (files.includes(UNFINISHED) && !files.includes(MANIFEST_FILE));
  }

  async #clear(name: string): Promise<void> {
    const path = join(this.path, name);
    const files = await this.#disk.readDirectory(path);
    for (const file of files.filter((entry) => entry !== UNFINISHED)) await this.#disk.unlink(join(path, file));
    if (files.includes(UNFINISHED)) await this.#disk.unlink(join(path, UNFINISHED));
    await this.#disk.removeDirectory(path);
  }

  async #names(): Promise<string[]> {
    let names: string[];
    try {
      names = await this.#disk.readDirectory(this.path);
    } catch (error) {
      throw new BackupError(
        `${this.path} cannot be read: ${(error as Error).message}`,
        "Specify the folder that `vivarium backup` wrote to.",
        error,
      );
    }
    return names.filter((name) => NAME.test(name)).sort((a, b) => b.localeCompare(a, "en", { numeric: true }));
  }

  #location(name: string): BackupLocation {
    return { disk: this.#disk, path: join(this.path, name), key: this.key };
  }
}
