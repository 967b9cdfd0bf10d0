import { join } from "node:path";
import { invariant } from "@vivarium/core/base";
import type { Reader } from "@vivarium/core/jute";
import { assertEntryZxid, type SnapshotSource, type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { Clock, Disk, Random, Timer } from "@vivarium/core/runtime";
import { Damage, DamagedDataError } from "./damaged-data-error.ts";
import { DataDirectories } from "./data-directories.ts";
import { EpochFiles } from "./epoch-files.ts";
import type { SnapshotFile } from "./file-names.ts";
import { expectedSuccessor, LogContinuity } from "./log-continuity.ts";
import { purge } from "./purge.ts";
import { type Recovered, recover, type StateBuilder } from "./recovery.ts";
import type { OnRecoveryProgress } from "./recovery-progress.ts";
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
  /**
   * Describes this process to another server that tries to lock the directory, for example "vivarium server, port
   * 2181".
   */
  holder: string;
  config?: Partial<StorageConfig>;
  /** Whether recovery checks the epoch files before it changes anything. Default: false. */
  checksEpochs?: boolean;
  /** Called once per commit group. All entries up to `zxid` now survive a power failure. */
  onFlushed(zxid: Zxid): void;
  /** Called once per fsync of the log. */
  onSynced?(group: SyncedGroup): void;
  /** Called at most once, when the log cannot be written. */
  onFatal(error: Error): void;
  /** Called from `append` after the log is rolled. The server should call `takeSnapshot` when convenient. */
  onSnapshotDue(): void;
  /** Returns the approximate uncompressed size of a snapshot of the current state, for `snapLogRatio`. Default: 0. */
  snapshotBytes?(): number;
  onWarning(message: string): void;
}

interface RunningSnapshot {
  readonly file: Promise<SnapshotFile | null>;
  readonly controller: AbortController;
  isComplete: boolean;
}

const TWO_POW_32 = 0x1_0000_0000;
const HOUR_MS = 60 * 60 * 1000;
const KB = 1024;

/**
 * The single entry point to everything that a server keeps on disk.
 *
 *   open ─► recover ─► append … flushed … snapshot … purge ─► close
 *
 * Snapshots are written in the background. Operations that would invalidate a running snapshot first abandon or await
 * it. Storage does not interpret the data: entries are bytes with a zxid, and the state is accessed through the
 * protocol's snapshot interfaces. After `onFatal`, nothing more is reported as flushed and the server must stop.
 */
export class Storage {
  readonly directories: DataDirectories;
  readonly epochs: EpochFiles;
  readonly #options: StorageOptions;
  readonly #config: StorageConfig;
  readonly #schedule: SnapshotSchedule;
  readonly #watermark: WatermarkKeeper;
  #log: TxnLogWriter;
  /** The zxid that the next transaction must follow; -1 until recovery has run. */
  #last: Zxid = -1;
  /** The last durable zxid, ignoring what the current log writer has flushed. */
  #durableBase: Zxid = 0;
  #snapshot: RunningSnapshot | null = null;
  #snapshotBytesWritten = 0;
  /** True while `replace` writes its snapshot, which may be the only copy of the state on disk. */
  #isReplacing = false;
  #purgeTimer: Timer | null = null;
  /** True from `freeze` until the next successful recovery. */
  #isFrozen = false;
  #closed = false;

  /**
   * Creates, locks and checks the directories.
   * @throws StorageError, DirectoryLockedError
   */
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
    this.#schedule = new SnapshotSchedule(config, options.random, options.snapshotBytes ?? (() => 0));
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

  /**
   * Rebuilds the state from the files. Call it before the first append, and again after `truncate`.
   * @throws DamagedDataError, StorageError
   */
  async recover<State>(state: StateBuilder<State>, onProgress?: OnRecoveryProgress): Promise<Recovered<State>> {
    const { disk, onWarning } = this.#options;
    const { directories } = this;
    await this.#watermark.suspend();
    const { recovered, watermark } = await recover({
      ...this.#config,
      disk,
      directories,
      state,
      onWarning,
      onProgress,
      checksEpochs: this.#options.checksEpochs ?? false,
    });
    this.#isFrozen = false;
    await this.#watermark.start(watermark);
    this.#last = recovered.lastProcessedZxid;
    this.#durableBase = recovered.lastProcessedZxid;
    this.#schedule.restart({ txns: recovered.replayed, bytes: recovered.replayedBytes });
    return recovered;
  }

  /** Appends a copy of `entry` to the log. `onFlushed` reports when it is durable. */
  append(entry: Uint8Array, zxid: Zxid): void {
    assertEntryZxid(entry, zxid, "appended to the log");
    const last = this.#last;
    if (zxid !== last + 1 && last !== -1) {
      invariant(zxid === expectedSuccessor(last, zxid), "a transaction follows the one before it or starts an epoch");
      this.#watermark.epochStarted(zxid, last);
    }
    this.#log.append(entry, zxid);
    this.#last = zxid;
    const due = this.#schedule.count(entry.length);
    if (due === "roll") this.#log.roll();
    if (due !== "snapshot" || this.#snapshot !== null) return;
    this.#schedule.restart();
    this.#log.roll();
    this.#options.onSnapshotDue();
  }

  /** The number of appended bytes not yet submitted to the disk. */
  get waitingBytes(): number {
    return this.#log.waitingBytes;
  }

  /** Starts writing pending entries now, without waiting for the end of the event-loop turn or for flushDelay. */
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

  /** A counter that grows while a snapshot is being written. It omits the last write of each file. */
  get snapshotBytesWritten(): number {
    return this.#snapshotBytesWritten;
  }

  get snapshotRunning(): boolean {
    return this.#snapshot !== null;
  }

  /**
   * Writes a snapshot in the background. If one is already running, closes `source` and returns the running snapshot's
   * result. A failure is fatal to the server unless an operator requested the snapshot.
   * @returns null if the snapshot was abandoned
   * @throws StorageError
   */
  takeSnapshot(source: SnapshotSource): Promise<SnapshotFile | null> {
    invariant(!this.#isFrozen, "no snapshot is written beside damaged files");
    if (this.#snapshot !== null) {
      source.close();
      return this.#snapshot.file;
    }
    this.#schedule.restart();
    const controller = new AbortController();
    const file = writeSnapshot(source, {
      disk: this.#options.disk,
      clock: this.#options.clock,
      directory: this.directories.snapshots,
      compression: this.#config.snapshotCompression,
      lastProcessedZxid: this.#config.serializeLastProcessedZxid,
      unfinishedSuffix: this.#options.random.int(TWO_POW_32).toString(16),
      signal: controller.signal,
      onWritten: (bytes) => {
        this.#snapshotBytesWritten += bytes;
      },
      onComplete: () => {
        running.isComplete = true;
      },
    }).finally(() => {
      if (this.#snapshot === running) this.#snapshot = null;
    });
    const running: RunningSnapshot = { file, controller, isComplete: false };
    this.#snapshot = running;
    return file;
  }

  /**
   * Aborts the running snapshot, because the state is about to receive transactions that may be rolled back. Does not
   * wait for its outstanding I/O. A snapshot that is already complete is kept; otherwise another becomes due at the
   * next transaction.
   */
  abandonSnapshot(): void {
    const running = this.#snapshot;
    if (running === null || running.isComplete) return;
    invariant(!this.#isReplacing, "a snapshot that replaces all files is never abandoned");
    running.controller.abort();
    this.#snapshot = null;
    this.#schedule.makeDue();
  }

  /** Abandons or awaits the running snapshot, so that no snapshot file appears afterwards. */
  async #stopSnapshots(): Promise<void> {
    this.abandonSnapshot();
    await this.#snapshot?.file.catch(() => {});
  }

  /**
   * Visits flushed transactions after `after`, in order, until `visit` returns false. `entry` is valid only during the
   * call; see readTxn.
   * @returns the last zxid visited
   * @throws StorageError if the log does not go back that far, or has a gap that only a snapshot covers (as after
   *   `replace`)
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

  /**
   * Removes all transactions after `zxid` and the snapshots that include them. Call `recover` afterwards.
   * @throws StorageError
   */
  async truncate(zxid: Zxid): Promise<void> {
    await this.#stopSnapshots();
    await this.#log.close();
    await this.#truncateFiles({ zxid, mayEmpty: false }).finally(() => this.#watermark.suspend());
  }

  /**
   * Truncates the files. The log must be closed. The watermark (the zxid recorded as durable) is lowered first, so that
   * a crash in between does not look like lost data.
   */
  async #truncateFiles(cut: { zxid: Zxid; mayEmpty: boolean }): Promise<void> {
    const beforeChange = (lastKeptZxid: Zxid): Promise<void> =>
      this.#watermark.lower(lastKeptZxid > 0 ? lastKeptZxid : -1);
    await truncateAfter({ ...cut, disk: this.#options.disk, directories: this.directories, beforeChange });
    this.#durableBase = Math.min(this.lastDurable, cut.zxid);
    this.#log = this.#newLog();
    this.#last = -1;
  }

  /**
   * Replaces the stored state with one received from elsewhere. Removes the transactions and snapshots after its zxid,
   * writes it as a snapshot, and records the gap before it in the watermark file.
   * @throws StorageError
   */
  async replace(source: SnapshotSource): Promise<SnapshotFile | null> {
    const { zxid } = source;
    try {
      await this.#stopSnapshots();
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
    await this.#stopSnapshots();
    await this.#log.close();
    await this.#watermark.suspend();
    this.#last = -1;
    const result = await moveFiles();
    this.#durableBase = 0;
    this.#log = this.#newLog();
    return result;
  }

  /** Closes the files and suspends purging until `recover` succeeds, so that damaged files stay as they are. */
  freeze(): Promise<void> {
    this.#isFrozen = true;
    return this.withFilesClosed(async () => {});
  }

  /** Deletes old snapshots and logs now. @returns the deleted files. */
  purge(): Promise<string[]> {
    if (this.#isFrozen) return Promise.resolve([]);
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

  /** Returns the directory sizes that the four-letter words `dirs` and `conf` report. */
  async sizes(): Promise<{ dataDirBytes: number; dataLogDirBytes: number }> {
    const { disk } = this.#options;
    return {
      dataDirBytes: await directorySizeBytes(disk, this.directories.snapshots),
      dataLogDirBytes: await directorySizeBytes(disk, this.directories.logs),
    };
  }

  /** Flushes the log, abandons a running snapshot, and unlocks the directories. */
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

/** Returns the total size of all files under `directory`. Like Apache, it includes preallocated space. */
async function directorySizeBytes(disk: Disk, directory: string): Promise<number> {
  let total = 0;
  for (const name of await disk.readDirectory(directory)) {
    const path = join(directory, name);
    const info = await disk.stat(path);
    if (info === null) continue;
    total += info.kind === "directory" ? await directorySizeBytes(disk, path) : info.sizeBytes;
  }
  return total;
}
