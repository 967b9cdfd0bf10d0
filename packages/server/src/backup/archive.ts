/**
 * Continuous archiving: as long as a server runs, what its log gets goes into a folder of backups, every few seconds. A run that
 * fails harms nobody: the next one goes on where the last good one ended.
 */
import { isFault } from "@vivarium/core/base";
import { type Clock, type DiskLock, type Logger, LogThrottle, type Timer } from "@vivarium/core/runtime";
import { listSnapshots } from "../storage/index.ts";
import type { Backup } from "./backup.ts";
import type { BackupFolder } from "./backup-folder.ts";
import type { Origin } from "./origin.ts";
import { applyRetention, type Retention } from "./retention.ts";
import { takeBackup } from "./take-backup.ts";

export interface ArchiveOptions {
  /** Asked until it is there: a key file may come later, and so may what is mounted. */
  openFolder(): Promise<BackupFolder>;
  /** Null: the server serves nobody now, and nothing that its log has is certain. */
  origin(): Origin | null;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly intervalMs: number;
  /** After so long another backup is begun, with the newest snapshot. */
  readonly renewalMs: number;
  /** Undefined: all backups are kept. */
  readonly retention: Retention | undefined;
  /** A run has succeeded, and the folder has every write acknowledged before `wallMs`. */
  onArchived?(wallMs: number): void;
  onFailure?(): void;
}

const HOUR_MS = 60 * 60 * 1000;

export class Archive {
  readonly #options: ArchiveOptions;
  /** A run every few seconds would say the same again and again. */
  readonly #log: LogThrottle;
  readonly #closing = new AbortController();
  #held: { readonly folder: BackupFolder; readonly lock: DiskLock } | null = null;
  #timer: Timer;
  #running: Promise<void> = Promise.resolve();

  constructor(options: ArchiveOptions) {
    const { logger, clock } = options;
    this.#options = options;
    this.#log = new LogThrottle({ logger, now: () => clock.monotonicMs(), burst: 1, intervalMs: HOUR_MS });
    this.#timer = this.#schedule();
  }

  /** What was being copied is left for the next start. */
  async close(): Promise<void> {
    this.#timer.cancel();
    this.#closing.abort();
    await this.#running;
    await this.#held?.lock.release();
  }

  #schedule(): Timer {
    const { clock, intervalMs } = this.#options;
    const run = () => {
      this.#running = this.#run();
    };
    return clock.setTimer(intervalMs, run, { background: true });
  }

  async #run(): Promise<void> {
    const { origin, onArchived, onFailure } = this.#options;
    try {
      const from = origin();
      if (from !== null) {
        const { manifest } = await this.#archive(from);
        onArchived?.(manifest.checkedMs);
      }
    } catch (error) {
      if (isFault(error)) throw error;
      if (this.#closing.signal.aborted) return;
      onFailure?.();
      this.#log.warn(`not archived; trying again: ${(error as Error).message}`);
    }
    if (!this.#closing.signal.aborted) this.#timer = this.#schedule();
  }

  async #archive(origin: Origin): Promise<Backup> {
    const { clock, logger, retention } = this.#options;
    const { folder } = await this.#hold();
    const { backup, isNew } = await takeBackup({
      folder,
      origin,
      isFull: await this.#isDue(folder, origin),
      nowMs: () => clock.wallMs(),
      signal: this.#closing.signal,
      onNotice: (message) => this.#log.warn(message),
    });
    if (!isNew) return backup;
    logger.info("archive: another backup is begun", { path: backup.path });
    if (retention === undefined) return backup;
    for await (const old of applyRetention(folder, retention, clock.wallMs())) {
      logger.info("archive: an old backup is deleted", { path: old.path });
    }
    return backup;
  }

  async #hold() {
    if (this.#held === null) {
      const folder = await this.#options.openFolder();
      this.#held = { folder, lock: await folder.lock("the archive of a vivarium server") };
    }
    return this.#held;
  }

  /** An idle server has no newer snapshot, and its backup can go on for ever. */
  async #isDue(folder: BackupFolder, origin: Origin): Promise<boolean> {
    const { clock, renewalMs } = this.#options;
    const newest = (await folder.backups(() => {})).at(0);
    if (newest === undefined || clock.wallMs() - newest.manifest.begunMs < renewalMs) return false;
    const [snapshot] = await listSnapshots(origin.disk, origin.snapshots);
    return snapshot !== undefined && snapshot.zxid > newest.manifest.snapshot.zxid;
  }
}
