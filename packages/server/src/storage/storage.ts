/**
 * Storage: what one server keeps on disk, and the only door to it.
 *
 *   open ─► recover ─► append … flushed … snapshot … purge ─► close
 *
 * Snapshots are written while all else goes on; what would make their content wrong orders itself with them here.
 * It knows files, not meanings: entries are bytes with a zxid, the state fills and is read through the protocol's
 * snapshot interfaces. After `onFatal` nothing is reported as flushed any more, and the server must stop.
 */
import { invariant } from "@vivarium/core/base";
import type { Reader } from "@vivarium/core/jute";
import { assertEntryZxid, type SnapshotSource, type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { Clock, Disk, Random, Timer } from "@vivarium/core/runtime";
import { Damage, DamagedDataError } from "./damaged-data-error.ts";
import { DataDirectories } from "./data-directories.ts";
import { directorySizeBytes } from "./directory-size.ts";
import { EpochFiles } from "./epoch-files.ts";
import type { SnapshotFile } from "./file-names.ts";
import { expectedSuccessor, LogContinuity } from "./log-continuity.ts";
import { purge } from "./purge.ts";
import { type Recovered, recover, type StateBuilder } from "./recovery.ts";
import { SnapshotSchedule } from "./snapshot-schedule.ts";
import { writeSnapshot } from "./snapshot-writer.ts";
import { defaultStorageConfig, type StorageConfig } from "./storage-config.ts";
import { truncateAfter } from "./truncation.ts";
import { readTxnLog } from "./txn-log-reader.ts";
import { type SyncedGroup, TxnLogWriter } from "./txn-log-writer.ts";
import { WatermarkKeeper } from "./watermark-keeper.ts";

export interface StorageOptions {
  disk: Disk;
  clock: Clock;
  random: Random;
  dataDir: string;
  /** Default: dataDir. */
  dataLogDir?: string;
  /** Who we are, for another server that wants the same directory: "vivarium server, port 2181". */
  holder: string;
  config?: Partial<StorageConfig>;
  /** Everything appended up to `zxid` survives a power failure. Once per group of appends. */
  onFlushed(zxid: Zxid): void;
  /** Once per fsync of the log. */
  onSynced?(group: SyncedGroup): void;
  /** The log cannot be written: called at most once. */
  onFatal(error: Error): void;
  /** Called within `append`: take a snapshot of the state when convenient (`takeSnapshot`). The log was rolled. */
  onSnapshotDue(): void;
  onWarning(message: string): void;
}

interface RunningSnapshot {
  readonly file: Promise<SnapshotFile | null>;
  readonly controller: AbortController;
  isWhole: boolean;
}

const TWO_POW_32 = 0x1_0000_0000;
const HOUR_MS = 60 * 60 * 1000;
const KB = 1024;

export class Storage {
  readonly directories: DataDirectories;
  readonly epochs: EpochFiles;
  readonly #options: StorageOptions;
  readonly #config: StorageConfig;
  readonly #schedule: SnapshotSchedule;
  readonly #watermark: WatermarkKeeper;
  #log: TxnLogWriter;
  /** The zxid that the next transaction must follow; -1 while no recovery has established it. */
  #last: Zxid = -1;
  /** The zxid that the files reach without counting what the current log writer has flushed. */
  #durableBase: Zxid = 0;
  #snapshot: RunningSnapshot | null = null;
  /** What is being written is all that there is. */
  #isReplacing = false;
  #purgeTimer: Timer | null = null;
  #closed = false;

  /** Makes, locks and checks the directories. @throws StorageError, DirectoryLockedError */
  static async open(options: StorageOptions): Promise<Storage> {
    const { disk, dataDir, dataLogDir, holder } = options;
    const config = { ...defaultStorageConfig, ...options.config };
    const directories = await DataDirectories.open({
      disk,
      dataDir,
      ...(dataLogDir === undefined ? {} : { dataLogDir }),
      autoCreate: config.dataDirAutoCreate,
      holder,
    });
    for (const warning of directories.lockWarnings) options.onWarning(warning);
    return new Storage(options, config, directories);
  }

  private constructor(options: StorageOptions, config: StorageConfig, directories: DataDirectories) {
    this.#options = options;
    this.#config = config;
    this.directories = directories;
    const { disk, clock, onWarning } = options;
    const intervalMs = config.watermarkIntervalMs;
    this.#watermark = new WatermarkKeeper({ disk, clock, directories, intervalMs, log: () => this.#log, onWarning });
    this.epochs = new EpochFiles(disk, directories.snapshots, this.#watermark);
    this.#schedule = new SnapshotSchedule(config, options.random);
    this.#log = this.#newLog();
  }

  #newLog(): TxnLogWriter {
    const { disk, clock, onFlushed, onSynced = () => {}, onFatal, onWarning } = this.#options;
    const config = this.#config;
    return new TxnLogWriter({
      disk,
      clock,
      directory: this.directories.logs,
      preAllocBytes: Math.max(config.preAllocSizeKb, 0) * KB,
      forceSync: config.forceSync,
      sizeLimitBytes: Math.max(config.txnLogSizeLimitInKb, 0) * KB,
      flushDelayMs: config.flushDelayMs,
      maxBatchSize: config.maxBatchSize,
      fsyncWarningThresholdMs: config.fsyncWarningThresholdMs,
      onFlushed: (zxid) => {
        this.#watermark.schedule();
        onFlushed(zxid);
      },
      onSynced,
      onError: onFatal,
      onWarning,
    });
  }

  /** Rebuilds the state from the files; before the first append, and again after `truncate`. @throws DamagedDataError, StorageError */
  async recover<State>(state: StateBuilder<State>): Promise<Recovered<State>> {
    const { disk, onWarning } = this.#options;
    const { directories } = this;
    await this.#watermark.suspend();
    const { recovered, watermark } = await recover({ ...this.#config, disk, directories, state, onWarning });
    await this.#watermark.start(watermark);
    this.#last = recovered.lastProcessedZxid;
    this.#durableBase = recovered.lastProcessedZxid;
    this.#schedule.restart(recovered.replayed);
    return recovered;
  }

  /** Logs a transaction: `entry` is copied. onFlushed tells when it is safe. */
  append(entry: Uint8Array, zxid: Zxid): void {
    assertEntryZxid(entry, zxid, "appended to the log");
    const last = this.#last;
    if (zxid !== last + 1 && last !== -1) {
      invariant(zxid === expectedSuccessor(last, zxid), "a transaction follows the one before it or starts an epoch");
      this.#watermark.epochStarted(zxid, last);
    }
    this.#log.append(entry, zxid);
    this.#last = zxid;
    if (!this.#schedule.count(entry.length)) return;
    if (this.#snapshot !== null) return;
    this.#schedule.restart(0);
    this.#log.roll();
    this.#options.onSnapshotDue();
  }

  /** How far the disk is behind what was appended. */
  get waitingBytes(): number {
    return this.#log.waitingBytes;
  }

  /** Writes what waits without waiting for the end of this turn or for flushDelay. */
  flush(): void {
    this.#log.flush();
  }

  /** Resolves once nothing is waiting to be written or synced, epochs included. */
  async drained(): Promise<void> {
    await this.#log.drained();
    await this.epochs.settled();
  }

  get lastAppended(): Zxid {
    return this.#log.lastAppended;
  }

  /** The last zxid that the current log writer has flushed; -1 until its first flush. See also {@link lastDurable}. */
  get lastFlushed(): Zxid {
    return this.#log.lastFlushed;
  }

  /** The last zxid that the files hold: flushed to the log, found by `recover`, or stored by `replace`. 0 if none. */
  get lastDurable(): Zxid {
    return Math.max(this.#durableBase, this.#log.lastFlushed);
  }

  /** The next transaction begins a new log file. */
  rollLog(): void {
    this.#log.roll();
  }

  get snapshotRunning(): boolean {
    return this.#snapshot !== null;
  }

  /**
   * Writes a snapshot in the background; one at a time: `source` is closed unused if one is being written already, and
   * the answer is that one's file. A failure is fatal to the server, unless an operator asked for the snapshot. Null: it
   * was abandoned. @throws StorageError
   */
  takeSnapshot(source: SnapshotSource): Promise<SnapshotFile | null> {
    if (this.#snapshot !== null) {
      source.close();
      return this.#snapshot.file;
    }
    this.#schedule.restart(0);
    const controller = new AbortController();
    const file = writeSnapshot(source, {
      disk: this.#options.disk,
      clock: this.#options.clock,
      directory: this.directories.snapshots,
      compression: this.#config.snapshotCompression,
      lastProcessedZxid: this.#config.serializeLastProcessedZxid,
      unfinishedSuffix: this.#options.random.int(TWO_POW_32).toString(16),
      signal: controller.signal,
      onWhole: () => {
        running.isWhole = true;
      },
    }).finally(() => {
      if (this.#snapshot === running) this.#snapshot = null;
    });
    const running: RunningSnapshot = { file, controller, isWhole: false };
    this.#snapshot = running;
    return file;
  }

  /**
   * Gives up the snapshot that is being written: what the state gets from now on may yet be taken back, and must not be in
   * it. Nobody waits for what the disk still does for it. One that is whole already remains. Another is due with the
   * next transaction.
   */
  abandonSnapshot(): void {
    const running = this.#snapshot;
    if (running === null || running.isWhole) return;
    invariant(!this.#isReplacing, "a snapshot that takes the place of all files is waited for");
    running.controller.abort();
    this.#snapshot = null;
    this.#schedule.owe();
  }

  /** No file appears any more that was begun before. */
  async #withoutSnapshots(): Promise<void> {
    this.abandonSnapshot();
    await this.#snapshot?.file.catch(() => {});
  }

  /**
   * Visits flushed transactions after `after`, in order, until `visit` returns false. `entry` is valid only during the
   * call; see readTxn. @returns the last zxid seen. @throws StorageError if the log does not go back that far, also when
   * only a snapshot bridges a hole in it: one of a transaction that is not in the log, as after `replace`.
   */
  async readLog(after: Zxid, visit: (entry: Reader, zxid: Zxid) => boolean): Promise<Zxid> {
    const { disk } = this.#options;
    const { lastFlushed } = this;
    let isStopped = false;
    const last = await readTxnLog({
      disk,
      directory: this.directories.logs,
      after,
      through: lastFlushed === -1 ? Number.POSITIVE_INFINITY : lastFlushed,
      continuity: await LogContinuity.read(disk, this.directories),
      visit: (entry, zxid) => {
        isStopped = !visit(entry, zxid);
        return !isStopped;
      },
    });
    if (isStopped || last >= lastFlushed) return last;
    // The watermark file lags behind, but this process knows what it has flushed.
    const problem = `the log can be read only up to 0x${zxidHex(last)}, but it was flushed up to 0x${zxidHex(lastFlushed)}`;
    throw new DamagedDataError(Damage.corrupt, this.directories.logs, problem);
  }

  /** Forgets all transactions after `zxid` and the snapshots that have them; then `recover` again. @throws StorageError */
  async truncate(zxid: Zxid): Promise<void> {
    await this.#withoutSnapshots();
    await this.#log.close();
    await this.#truncateFiles({ zxid, mayEmpty: false }).finally(() => this.#watermark.suspend());
  }

  /** The log must be closed. The watermark is lowered first, so that a crash in between does not look like lost data. */
  async #truncateFiles(cut: { zxid: Zxid; mayEmpty: boolean }): Promise<void> {
    const beforeChange = (kept: Zxid): Promise<void> => this.#watermark.lower(kept > 0 ? kept : -1);
    await truncateAfter({ ...cut, disk: this.#options.disk, directories: this.directories, beforeChange });
    this.#durableBase = Math.min(this.lastDurable, cut.zxid);
    this.#log = this.#newLog();
    this.#last = -1;
  }

  /**
   * A state that came from elsewhere takes the place of what is here: transactions after its zxid and the snapshots that
   * have them go, and it becomes a snapshot. The gap before it is recorded in the watermark file. @throws StorageError
   */
  async replace(source: SnapshotSource): Promise<SnapshotFile | null> {
    const { zxid } = source;
    try {
      await this.#withoutSnapshots();
      await this.#log.close();
      await this.#truncateFiles({ zxid, mayEmpty: true });
    } catch (error) {
      source.close();
      throw error;
    }
    this.#last = zxid;
    this.#isReplacing = true;
    const file = await this.takeSnapshot(source).finally(() => {
      this.#isReplacing = false;
    });
    await this.#watermark.replaced(zxid);
    if (file !== null) this.#durableBase = zxid;
    return file;
  }

  /**
   * Runs `moveFiles` while no log is open and no snapshot is being written. Call `recover` afterwards.
   * @throws StorageError, or what `moveFiles` throws
   */
  async withFilesClosed<T>(moveFiles: () => Promise<T>): Promise<T> {
    await this.#withoutSnapshots();
    await this.#log.close();
    await this.#watermark.suspend();
    this.#last = -1;
    const result = await moveFiles();
    this.#durableBase = 0;
    this.#log = this.#newLog();
    return result;
  }

  /** Deletes old snapshots and logs now. @returns the deleted files. */
  purge(): Promise<string[]> {
    return purge(this.#options.disk, this.directories, this.#config.snapRetainCount);
  }

  /** Purges now and every purgeIntervalHours; does nothing if that is 0. */
  startPurging(): void {
    const { purgeIntervalHours } = this.#config;
    if (purgeIntervalHours <= 0 || this.#closed) return;
    this.purge().catch((error: Error) => this.#options.onWarning(`purging old files failed: ${error.message}`));
    const delayMs = purgeIntervalHours * HOUR_MS;
    this.#purgeTimer = this.#options.clock.setTimer(delayMs, () => this.startPurging(), { background: true });
  }

  /** What the files take, as the four-letter words `dirs` and `conf` tell it. */
  async sizes(): Promise<{ dataDirBytes: number; dataLogDirBytes: number }> {
    const { disk } = this.#options;
    return {
      dataDirBytes: await directorySizeBytes(disk, this.directories.snapshots),
      dataLogDirBytes: await directorySizeBytes(disk, this.directories.logs),
    };
  }

  /** Flushes what was appended, abandons a running snapshot, and gives the directories back. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#purgeTimer?.cancel();
    await this.#log.close();
    if (!this.#isReplacing) this.abandonSnapshot();
    await this.#snapshot?.file.catch(() => {});
    await this.#watermark.close();
    await this.directories.release();
  }
}
