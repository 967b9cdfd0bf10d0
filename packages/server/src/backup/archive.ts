import { isProgrammingError } from "@vivarium/core/base";
import { type Clock, type DiskLock, type Logger, LogThrottle, type Timer } from "@vivarium/core/runtime";
import { listSnapshots } from "../storage/index.ts";
import type { Backup } from "./backup.ts";
import type { BackupFolder } from "./backup-folder.ts";
import type { Origin } from "./origin.ts";
import { applyRetention, type Retention } from "./retention.ts";
import { takeBackup } from "./take-backup.ts";

export interface ArchiveOptions {
  /**
   * Opens the backup folder. Retried until it succeeds, because the key file or the mount may become available later.
   * @param signal aborted when the archive closes, so that an unresponsive store does not delay the shutdown
   */
  openFolder(signal: AbortSignal): Promise<BackupFolder>;
  /**
   * Returns the server to copy from. Returns null while it is not serving, because its log may then hold uncommitted
   * transactions.
   */
  origin(): Origin | null;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly intervalMs: number;
  /** The age at which a new backup is started from the newest snapshot. */
  readonly renewalMs: number;
  /** Which backups to keep. If undefined, all backups are kept. */
  readonly retention: Retention | undefined;
  /** Called after a successful run. The folder then has every write acknowledged before `wallMs`. */
  onArchived?(wallMs: number): void;
  onFailure?(): void;
}

const HOUR_MS = 60 * 60 * 1000;

/**
 * Continuous archiving for point-in-time restore: copies new transactions of a running server to a backup folder every
 * few seconds. A failed run is harmless, because the next run resumes after the last successful one.
 */
export class Archive {
  readonly #options: ArchiveOptions;
  /** A throttled logger, because a persistent failure would otherwise be logged on every run. */
  readonly #log: LogThrottle;
  readonly #closing = new AbortController();
  #locked: { readonly folder: BackupFolder; readonly lock: DiskLock } | null = null;
  #timer: Timer;
  #running: Promise<void> = Promise.resolve();

  constructor(options: ArchiveOptions) {
    const { logger, clock } = options;
    this.#options = options;
    this.#log = new LogThrottle({ logger, clock, burst: 1, intervalMs: HOUR_MS });
    this.#timer = this.#schedule();
  }

  /** Stops archiving. A copy in progress is aborted, and repeated after the next start. */
  async close(): Promise<void> {
    this.#timer.cancel();
    this.#closing.abort();
    await this.#running;
    await this.#locked?.lock.release();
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
      if (isProgrammingError(error)) throw error;
      if (this.#closing.signal.aborted) return;
      onFailure?.();
      this.#log.warn(`archiving failed and will be retried: ${(error as Error).message}`);
    }
    if (!this.#closing.signal.aborted) this.#timer = this.#schedule();
  }

  async #archive(origin: Origin): Promise<Backup> {
    const { clock, logger, retention } = this.#options;
    const { folder } = await this.#lockFolder();
    const { backup, isNew } = await takeBackup({
      folder,
      origin,
      isFull: (last) => this.#isFullBackupDue(last, origin),
      // The process has no memory for a second tree. The manifest records the digest of the server's tree instead.
      canLoad: () => false,
      nowMs: () => clock.wallMs(),
      signal: this.#closing.signal,
      onNotice: (message) => this.#log.warn(message),
    });
    if (!isNew) return backup;
    logger.info("archive: started a new backup", { path: backup.path });
    if (retention === undefined) return backup;
    for await (const old of applyRetention(folder, retention, clock.wallMs())) {
      logger.info("archive: deleted an old backup", { path: old.path });
    }
    return backup;
  }

  async #lockFolder() {
    if (this.#locked === null) {
      const folder = await this.#options.openFolder(this.#closing.signal);
      this.#locked = { folder, lock: await folder.lock("the archive of a vivarium server") };
    }
    return this.#locked;
  }

  /** Whether to start a new backup. An idle server has no newer snapshot, so its backup is continued indefinitely. */
  async #isFullBackupDue({ manifest }: Backup, origin: Origin): Promise<boolean> {
    const { clock, renewalMs } = this.#options;
    if (clock.wallMs() - manifest.begunMs < renewalMs) return false;
    const [snapshot] = await listSnapshots(origin.disk, origin.snapshots);
    return snapshot !== undefined && snapshot.zxid > manifest.snapshot.zxid;
  }
}
