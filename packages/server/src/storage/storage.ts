import { join } from "node:path";
import { invariant } from "@vivarium/core/base";
import type { Reader } from "@vivarium/core/jute";
import { assertEntryZxid, type SnapshotSource, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { type Clock, type Disk, isDiskFull, type Random, type Timer } from "@vivarium/core/runtime";
import { Damage, DamagedDataError } from "./damaged-data-error.ts";
import { DataDirectories } from "./data-directories.ts";
import { EpochFiles } from "./epoch-files.ts";
import { renameDurably } from "./file-access.ts";
import { type SnapshotFile, STAGED_RESTORE_FILE, snapshotPath } from "./file-names.ts";
import { removeInitializeFile } from "./initialize-file.ts";
import { expectedSuccessor, LogContinuity } from "./log-continuity.ts";
import { LogIndex } from "./log-index.ts";
import { purge } from "./purge.ts";
import { type Recovered, recover, type StateBuilder } from "./recovery.ts";
import type { OnRecoveryProgress } from "./recovery-progress.ts";
import { SnapshotSchedule } from "./snapshot-schedule.ts";
import { writeSnapshot } from "./snapshot-writer.ts";
import { defaultStorageConfig, type StorageConfig } from "./storage-config.ts";
import { StorageError } from "./storage-error.ts";
import { canTruncateTo, removeSnapshotsAfter, type TruncateOptions, truncateAfter } from "./truncation.ts";
import { readTxnLog } from "./txn-log-reader.ts";
import { type SyncedGroup, TxnLogWriter } from "./txn-log-writer.ts";
import { type RecordedMembership, WatermarkKeeper } from "./watermark-keeper.ts";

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
  /** See `TxnLogWriterOptions.pausedMs`. */
  pausedMs?: (() => number) | undefined;
  /** Called once per fsync of the log. */
  onSynced?(group: SyncedGroup): void;
  /** Called at most once, when the log cannot be written. */
  onFatal(error: Error): void;
  /**
   * Called from each `append` while the schedule asks for a snapshot. The server should call `takeSnapshot` as soon as
   * it applies only committed transactions.
   */
  onSnapshotDue(): void;
  /** Returns the approximate uncompressed size of a snapshot of the current state, for `snapLogRatio`. Default: 0. */
  snapshotBytes?(): number;
  onWarning(message: string): void;
}

interface RunningSnapshot {
  readonly file: Promise<SnapshotFile | null>;
  readonly controller: AbortController;
  readonly isCatchUp: boolean;
  isComplete: boolean;
}

const TWO_POW_32 = 0x1_0000_0000;
const KB = 1024;
/** The space that a restore leaves for the small files that it writes after its commit point. */
const RESTORE_RESERVE_BYTES = 64 * KB;

/**
 * The single entry point to everything that a server keeps on disk.
 *
 *   open ─► recover ─► append … flushed … snapshot … purge ─► close
 *
 * Snapshots are written in the background. Operations that would invalidate a running snapshot first abandon or await
 * it. Storage does not interpret the data: entries are bytes with a zxid, and the state is accessed through the
 * protocol's snapshot interfaces. After `onFatal`, nothing more is reported as flushed and the server must stop.
 *
 * Cleanup jobs written for Apache keep the newest few logs and snapshots, so each log must have its snapshot. A running
 * server therefore starts a log when a snapshot is complete. Where a log has to start first (after a recovery, or to
 * leave a corrupt file), a catch-up snapshot follows it.
 */
export class Storage {
  readonly directories: DataDirectories;
  readonly epochs: EpochFiles;
  readonly logIndex = new LogIndex();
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
  /** True from the time that the schedule asks for a snapshot until one starts, and again if that is abandoned. */
  #isScheduledDue = false;
  #needsCatchUp = false;
  /** True from a recovery that found no snapshot until one is durable. */
  #needsFirstSnapshot = false;
  /** The last zxid of the log that the previous snapshot ended; -1 after a recovery or a truncation. */
  #rolledAfter: Zxid = -1;
  /** The snapshots that the last recovery could not read. */
  #damagedSnapshots: readonly SnapshotFile[] = [];
  /** Purges, truncations and replacements run one at a time, because each relies on files that the others delete. */
  #deletions: Promise<unknown> = Promise.resolve();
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
    this.#schedule = new SnapshotSchedule(config, options, options.snapshotBytes ?? (() => 0));
    this.#log = this.#newLog();
  }

  #newLog(): TxnLogWriter {
    const { disk, clock, pausedMs, onFlushed, onSynced = () => {}, onFatal, onWarning } = this.#options;
    const config = this.#config;
    return new TxnLogWriter({
      disk,
      clock,
      pausedMs,
      directory: this.directories.logs,
      index: this.logIndex,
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
   * @param mayPurge called when the files have been read and none has been changed. If it returns true, autopurge runs
   *   at that point, so that a full disk has space for the writes that follow. If it throws, no file is changed.
   * @throws DamagedDataError, StorageError
   */
  async recover<State>(
    state: StateBuilder<State>,
    onProgress?: OnRecoveryProgress,
    mayPurge?: (recovered: Recovered<State>) => Promise<boolean>,
  ): Promise<Recovered<State>> {
    const { disk, onWarning } = this.#options;
    const { directories } = this;
    await this.#watermark.suspend();
    this.logIndex.clear();
    const { recovered, watermark } = await recover({
      ...this.#config,
      disk,
      directories,
      state,
      onWarning,
      onProgress,
      index: this.logIndex,
      beforeChange: async (inspected) => {
        this.#damagedSnapshots = inspected.damagedSnapshots;
        if ((await mayPurge?.(inspected)) && this.#config.purgeIntervalMs > 0) await this.#autopurge();
      },
      checksEpochs: this.#options.checksEpochs ?? false,
    });
    this.#isFrozen = false;
    await this.#watermark.start(watermark);
    this.#last = recovered.lastProcessedZxid;
    this.#durableBase = recovered.lastProcessedZxid;
    const { stopSnapshots } = watermark;
    const continuesInterval = stopSnapshots !== undefined && stopSnapshots.zxids.at(-1) === recovered.snapshot?.zxid;
    const { txns, bytes } = continuesInterval ? stopSnapshots.logged : { txns: 0, bytes: 0 };
    this.#schedule.restart({ txns: txns + recovered.replayed, bytes: bytes + recovered.replayedBytes });
    this.#isScheduledDue = false;
    this.#needsCatchUp = recovered.replayed > 0;
    this.#needsFirstSnapshot = recovered.needsSnapshot;
    this.#rolledAfter = -1;
    return recovered;
  }

  /** Records whether other servers vote on this data. If they do, a server that is configured alone refuses it. */
  recordMembership(membership: RecordedMembership): Promise<void> {
    return this.#watermark.recordMembership(membership);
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
    if (this.#schedule.count(entry.length) && this.#snapshot === null) this.#isScheduledDue = true;
    if (this.#isScheduledDue) this.#options.onSnapshotDue();
  }

  /** The number of appended bytes not yet submitted to the disk. */
  get waitingBytes(): number {
    return this.#log.waitingBytes;
  }

  /** Starts writing pending entries now, without waiting for the end of the event-loop turn or for flushDelay. */
  flush(): void {
    this.#log.flush();
  }

  /** Flushes the log, and resolves once nothing is waiting to be written or synced, epochs included. */
  async flushAll(): Promise<void> {
    await this.#log.flushAll();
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

  /** Starts a new log and asks for a catch-up snapshot, after which recovery no longer reads the current log. */
  leaveCorruptLog(): void {
    this.abandonSnapshot();
    // While a catch-up snapshot is outstanding, the current log is already a new one.
    if (!this.#needsCatchUp) this.#log.roll();
    this.#needsCatchUp = true;
  }

  /** Whether a log has started, or will start, without a snapshot. True until such a snapshot is written or fails. */
  get needsCatchUpSnapshot(): boolean {
    return this.#needsCatchUp;
  }

  /**
   * Whether the server should call `takeSnapshot`. A scheduled snapshot waits until it would make the previous log
   * unnecessary. Otherwise a member that logs without committing would start many logs that recovery needs.
   * @param applied the last zxid that the state contains
   */
  isSnapshotDue(applied: Zxid): boolean {
    if (this.#closed || this.#snapshot !== null) return false;
    return this.#needsCatchUp || (this.#isScheduledDue && applied >= this.#rolledAfter);
  }

  /** A counter that grows while a snapshot is being written. It omits the last write of each file. */
  get snapshotBytesWritten(): number {
    return this.#snapshotBytesWritten;
  }

  get snapshotRunning(): boolean {
    return this.#snapshot !== null;
  }

  /** Whether a snapshot that will be kept may still read the state, and so include a change that is made now. */
  get isSnapshotReading(): boolean {
    return this.#snapshot?.isComplete === false;
  }

  /**
   * Writes a snapshot in the background. If one is already running, closes `source` and returns the running snapshot's
   * result. The next transaction after the snapshot begins a new log, unless it is a catch-up snapshot or recovery
   * from it still needs the previous log.
   * @param expectedBytes the uncompressed size, if the snapshot must fail instead of filling the disk
   * @returns null if the snapshot was abandoned
   * @throws StorageError
   */
  takeSnapshot(source: SnapshotSource, expectedBytes?: number): Promise<SnapshotFile | null> {
    invariant(!this.#isFrozen, "no snapshot is written beside damaged files");
    if (this.#snapshot !== null) {
      source.close();
      return this.#snapshot.file;
    }
    this.#schedule.restart();
    this.#isScheduledDue = false;
    const controller = new AbortController();
    const written = writeSnapshot(source, {
      disk: this.#options.disk,
      clock: this.#options.clock,
      directory: this.directories.snapshots,
      compression: this.#config.snapshotCompression,
      lastProcessedZxid: this.#config.serializeLastProcessedZxid,
      unfinishedSuffix: this.#options.random.int(TWO_POW_32).toString(16),
      signal: controller.signal,
      expectedBytes,
      isUrgent: this.#isReplacing,
      onWritten: (bytes) => {
        this.#snapshotBytesWritten += bytes;
      },
      onComplete: () => {
        running.isComplete = true;
        if (running.isCatchUp || source.zxid < this.#rolledAfter) return;
        this.#log.roll();
        this.#rolledAfter = this.#last;
      },
    });
    const file = (this.#needsFirstSnapshot ? this.#finishFirstSnapshot(written) : written).finally(() => {
      if (this.#snapshot !== running) return;
      this.#snapshot = null;
      if (running.isCatchUp) this.#needsCatchUp = false;
    });
    const running: RunningSnapshot = { file, controller, isCatchUp: this.#needsCatchUp, isComplete: false };
    this.#snapshot = running;
    return file;
  }

  /**
   * Writes the last snapshot before `close`, in place of one that is running. Unless a snapshot is due anyway, the
   * schedule and purges ignore it, so that restarts do not shorten the history that the files keep.
   * @throws StorageError
   */
  async takeStopSnapshot(source: SnapshotSource, expectedBytes: number): Promise<SnapshotFile | null> {
    await this.#stopSnapshots();
    const isDue = this.#isScheduledDue || this.#needsCatchUp;
    const { logged } = this.#schedule;
    const file = await this.takeSnapshot(source, expectedBytes);
    if (file !== null && !isDue) this.#watermark.stopSnapshotWritten(file.zxid, logged);
    return file;
  }

  async #finishFirstSnapshot(written: Promise<SnapshotFile | null>): Promise<SnapshotFile | null> {
    const file = await written;
    if (file === null) return null;
    const isEmptyMember = this.#options.checksEpochs && file.zxid <= 0;
    if (!isEmptyMember) await removeInitializeFile(this.#options.disk, this.directories);
    this.#needsFirstSnapshot = false;
    return file;
  }

  /**
   * Aborts the running snapshot, because the state is about to receive transactions that may be rolled back. Does not
   * wait for its outstanding I/O. A snapshot that is already complete is kept; otherwise another is due.
   */
  abandonSnapshot(): void {
    const running = this.#snapshot;
    if (running === null || running.isComplete) return;
    invariant(!this.#isReplacing, "a snapshot that replaces all files is never abandoned");
    running.controller.abort();
    this.#snapshot = null;
    this.#isScheduledDue = true;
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
      from: this.logIndex.floor(after),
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
   * @returns false if the remaining files would not give the state at `zxid`. Nothing is changed then.
   * @throws DamagedDataError, StorageError
   */
  truncate(zxid: Zxid): Promise<boolean> {
    return this.exclusively(async () => {
      await this.#stopSnapshots();
      await this.#log.flushAll();
      if (!(await canTruncateTo(this.#options.disk, this.directories, zxid))) return false;
      await this.#log.close();
      await this.#truncateFiles({ zxid }).finally(() => this.#watermark.suspend());
      return true;
    });
  }

  /**
   * Truncates the files. The log must be closed. The watermark (the zxid recorded as durable) is lowered first, so that
   * a crash in between does not look like lost data.
   */
  async #truncateFiles(cut: Pick<TruncateOptions, "zxid" | "keepsSnapshots">): Promise<void> {
    const beforeChange = (lastKeptZxid: Zxid): Promise<void> =>
      this.#watermark.lower(lastKeptZxid > 0 ? lastKeptZxid : -1);
    this.logIndex.clear();
    await truncateAfter({ ...cut, disk: this.#options.disk, directories: this.directories, beforeChange });
    this.#durableBase = Math.min(this.lastDurable, cut.zxid);
    this.#log = this.#newLog();
    this.#last = -1;
    this.#rolledAfter = -1;
  }

  /**
   * Replaces the stored state with one received from elsewhere. Removes the transactions after its zxid, writes it as a
   * snapshot, and records the gap before it in the watermark file. Later snapshots are removed once the new one is
   * durable. Otherwise a crash could leave a member that votes with its epoch, but with a much shorter history.
   *
   * A crash can leave the old state without those transactions, so they must be ones that no client relies on. To replace
   * committed transactions, use {@link stageRestore}.
   * @throws StorageError
   */
  replace(source: SnapshotSource): Promise<SnapshotFile | null> {
    return this.exclusively(async () => {
      const { zxid } = source;
      try {
        await this.#stopSnapshots();
        await this.#log.close();
        await this.#truncateFiles({ zxid, keepsSnapshots: true });
      } catch (error) {
        source.close();
        throw error;
      }
      this.#last = zxid;
      this.#isReplacing = true;
      const file = await this.takeSnapshot(source).finally(() => {
        this.#isReplacing = false;
      });
      await removeSnapshotsAfter(this.#options.disk, this.directories, zxid);
      await this.#watermark.replaced(zxid);
      if (file !== null) this.#durableBase = zxid;
      return file;
    });
  }

  /**
   * Writes a snapshot for {@link commitRestore}. The stored state is unchanged, and appends can continue. See "Restoring an
   * uploaded snapshot" in docs/internals/file-formats.md.
   * @param options.expectedBytes the uncompressed size
   * @returns null if `options.signal` aborted it
   * @throws StorageError
   */
  async stageRestore(
    source: SnapshotSource,
    { expectedBytes, signal }: { expectedBytes: number; signal: AbortSignal },
  ): Promise<SnapshotFile | null> {
    const { disk, clock } = this.#options;
    const directory = this.directories.snapshots;
    const path = join(directory, STAGED_RESTORE_FILE);
    try {
      return await writeSnapshot(source, {
        disk,
        clock,
        directory,
        path,
        compression: this.#config.snapshotCompression,
        lastProcessedZxid: this.#config.serializeLastProcessedZxid,
        unfinishedSuffix: "0",
        signal,
        expectedBytes: expectedBytes + RESTORE_RESERVE_BYTES,
        onComplete: () => {},
      });
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      // If this fails too, the next start removes the file.
      await disk.unlink(path).catch(() => {});
      const problem = `the uploaded snapshot cannot be written: ${(error.cause as Error).message}`;
      const remedy = isDiskFull(error) ? "Free some space on this disk" : "Check this path and its disk";
      throw new StorageError(path, problem, `Nothing was changed. ${remedy}, and try again.`, error.cause);
    }
  }

  /**
   * Replaces the stored state with a staged snapshot. After a failure or a crash, recovery finds the old state or the new one.
   * @param chooseZxid returns the zxid of the new state, which must be later than the stored one
   * @throws StorageError, after which the server must stop
   */
  commitRestore(staged: SnapshotFile, chooseZxid: (lastStored: Zxid) => Promise<Zxid>): Promise<SnapshotFile> {
    return this.exclusively(async () => {
      const { compression } = staged;
      await this.#stopSnapshots();
      await this.#log.close();
      const zxid = await chooseZxid(this.#last);
      invariant(zxid > this.#last, "a restored snapshot is later than everything that is stored");
      const path = snapshotPath(this.directories.snapshots, zxid, compression);
      await renameDurably(this.#options.disk, { from: staged.path, to: path }, "restoring a snapshot");
      await this.#truncateFiles({ zxid, keepsSnapshots: true });
      await this.#watermark.replaced(zxid);
      this.#last = zxid;
      this.#durableBase = zxid;
      this.#schedule.restart();
      this.#isScheduledDue = false;
      this.#needsCatchUp = false;
      return { path, zxid, compression };
    });
  }

  /** Runs `task` after the purges, truncations and replacements that have been requested, and before later ones. */
  exclusively<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#deletions.then(task);
    // The caller receives the error, and the queue continues with the next task.
    this.#deletions = result.catch(() => {});
    return result;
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
    const { disk } = this.#options;
    return this.exclusively(() => purge(disk, this.directories, this.#config.snapRetainCount, this.#damagedSnapshots));
  }

  /** Purges now and every purgeIntervalMs; does nothing if that is 0. Resolves after the first purge. */
  async startPurging(): Promise<void> {
    const { purgeIntervalMs } = this.#config;
    if (purgeIntervalMs <= 0 || this.#closed) return;
    await this.#autopurge();
    // The interval starts only now, so that purges do not queue up in front of snapshots if they take longer than it.
    if (this.#closed) return;
    this.#purgeTimer = this.#options.clock.setTimer(purgeIntervalMs, () => void this.startPurging(), {
      background: true,
    });
  }

  async #autopurge(): Promise<void> {
    try {
      if ((await this.purge()).length > 0) await this.directories.recordHolder();
    } catch (error) {
      this.#options.onWarning(`purging old files failed: ${(error as Error).message}`);
    }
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
