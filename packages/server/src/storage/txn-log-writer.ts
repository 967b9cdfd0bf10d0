import { invariant } from "@vivarium/core/base";
import { Writer } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import type { Clock, Disk, DiskFile } from "@vivarium/core/runtime";
import { logPath } from "./file-names.ts";
import type { LogIndex } from "./log-index.ts";
import { makeDurable } from "./make-durable.ts";
import { storageErrorFrom } from "./storage-error.ts";
import {
  entryTimeMs,
  LOG_HEADER_BYTES,
  MAX_GROUP_BYTES,
  RECORD_OVERHEAD_BYTES,
  writeLogHeader,
  writeRecord,
} from "./txn-log-format.ts";

export interface TxnLogWriterOptions {
  disk: Disk;
  clock: Clock;
  /** The version-2 directory of dataLogDir. */
  directory: string;
  /** `preAllocSize` in bytes: the step by which a file is preallocated; 0 disables preallocation. */
  preAllocBytes: number;
  /** `forceSync`: if false, entries are reported as flushed without an fsync, and a power failure may lose them. */
  forceSync: boolean;
  /** `txnLogSizeLimitInKb` in bytes: the log is rolled when its file exceeds this size; 0 for no limit. */
  sizeLimitBytes: number;
  /** `flushDelay`: how long a group waits for more entries; 0 for no delay. */
  flushDelayMs: number;
  /** `maxBatchSize`: a group with this many entries is flushed without further delay. */
  maxBatchSize: number;
  /** `fsync.warningthresholdms`: an fsync that takes longer than this logs a warning. */
  fsyncWarningThresholdMs: number;
  /** Returns a total of this process's pauses, which do not count as time of an fsync. Default: 0. */
  pausedMs?: (() => number) | undefined;
  /** Receives the position of each group. */
  index?: LogIndex;
  onFlushed(zxid: Zxid): void;
  onSynced(group: SyncedGroup): void;
  onError(error: Error): void;
  onWarning(message: string): void;
}

/** Statistics of a group that an fsync has made durable. */
export interface SyncedGroup {
  /** How long writing and syncing took. */
  readonly tookMs: number;
  readonly entries: number;
  /** How long the first entry waited before the write started. */
  readonly waitedMs: number;
}

/** Entries that are written together, already in their on-disk encoding. */
interface Group {
  readonly bytes: Writer;
  firstZxid: Zxid;
  lastZxid: Zxid;
  count: number;
  /** The length of its last entry. */
  lastEntryBytes: number;
  readonly openedMs: number;
  /** True if this group starts a new file. */
  startsFile: boolean;
}

/** More space is preallocated when fewer than this many bytes are left, as in Apache's FilePadding. */
const PADDING_MARGIN_BYTES = 4096;
/** A group up to this size may be followed by zeros. Under heavy load, zeros would double the bytes written. */
const SMALL_GROUP_BYTES = 4096;
/** The size of such a group together with its zeros. */
const ZEROED_BYTES = 256 * 1024;
/** Zeros are written only if the disk has this much space besides what is preallocated. */
const SPARE_DISK_BYTES = 16 * 1024 * 1024;
/** A buffer that has grown beyond this size is not reused. */
const KEPT_BUFFER_BYTES = MAX_GROUP_BYTES;
/** The number of buffers kept for reuse: one is filled while the other is written. */
const KEPT_BUFFERS = 2;
const FIRST_BUFFER_BYTES = 64 * 1024;

/**
 * Appends transactions to the log and reports when they are durable. It uses group commit: one write and fdatasync are
 * in flight at a time, and all entries appended meanwhile form the next group.
 *
 *   append(zxid 7) append(8) ─► group ─► write ─► fdatasync ─► onFlushed(8)
 *
 * - onFlushed(zxid) guarantees that every entry up to zxid survives a power failure (unless forceSync is off).
 * - The first error is final: onError is called once, and nothing is reported as flushed afterwards.
 * - The first entry after a start or a roll begins a new file, named after its zxid. An old file is never appended to.
 */
export class TxnLogWriter {
  readonly #options: TxnLogWriterOptions;
  /** Groups not yet submitted to the disk. Only the last one accepts entries. */
  readonly #waiting: Group[] = [];
  readonly #spareBuffers: Writer[] = [];
  #flushing = false;
  #scheduled = false;
  /** True after `close` or an I/O error. The writer then ignores new entries, and reports no further error. */
  #isStopped = false;
  #startsFile = true;
  #idleWaiters: (() => void)[] = [];

  #file: DiskFile | null = null;
  /** Resolves when all previous files are closed. */
  #retiring: Promise<void> = Promise.resolve();
  #position = 0;
  #reserved = 0;
  /** The offset up to which zeros have been written after the records. */
  #zeroedTo = 0;
  /** Whether the disk had space to spare at the last preallocation. */
  #mayWriteZeros = false;
  #lastAppended: Zxid = -1;
  #lastFlushed: Zxid = -1;
  #lastDurable: Zxid = -1;
  #latestTimeMs = 0;
  /** True after an I/O error, even one that follows `close`. */
  #hasFailed = false;
  /** Without forceSync: the only file that may have unsynced records. */
  #unsyncedPath: string | null = null;

  constructor(options: TxnLogWriterOptions) {
    this.#options = options;
  }

  get lastAppended(): Zxid {
    return this.#lastAppended;
  }

  get lastFlushed(): Zxid {
    return this.#lastFlushed;
  }

  /** The last zxid that survives a power failure. Without forceSync it advances only in `sync`. */
  get lastDurable(): Zxid {
    return this.#lastDurable;
  }

  /** The latest timestamp among the last transactions of the flushed groups. */
  get latestTimeMs(): number {
    return this.#latestTimeMs;
  }

  /** True after an I/O error. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** Makes everything up to `lastFlushed` durable, even without forceSync. @returns false if that failed */
  async sync(): Promise<boolean> {
    const path = this.#unsyncedPath;
    const zxid = this.#lastFlushed;
    if (path === null) return true;
    await this.#succeeds(makeDurable(this.#options.disk, path));
    // A sync that succeeds after a failed one does not guarantee durability.
    if (this.#hasFailed) return false;
    this.#lastDurable = Math.max(this.#lastDurable, zxid);
    return true;
  }

  /** The size of the groups not yet submitted to the disk. */
  get waitingBytes(): number {
    let bytes = 0;
    for (const group of this.#waiting) bytes += group.bytes.length;
    return bytes;
  }

  /** Queues a copy of `entry` (in the format that readTxn reads) to be written and synced. */
  append(entry: Uint8Array, zxid: Zxid): void {
    if (this.#isStopped) return;
    invariant(zxid > this.#lastAppended, "the log grows in the order of zxids");
    let group = this.#waiting.at(-1);
    if (group === undefined || this.#startsFile || !fitsInGroup(group, entry)) {
      group = this.#openGroup(zxid);
    }
    writeRecord(group.bytes, entry);
    group.lastZxid = zxid;
    group.count++;
    group.lastEntryBytes = entry.length;
    this.#lastAppended = zxid;
    if (!this.#flushing && !this.#scheduled) this.#schedule();
    else if (group.count === this.#options.maxBatchSize && this.#options.flushDelayMs > 0) this.flush();
  }

  #openGroup(zxid: Zxid): Group {
    const bytes = this.#spareBuffers.pop() ?? new Writer(FIRST_BUFFER_BYTES);
    const startsFile = this.#startsFile;
    this.#startsFile = false;
    if (startsFile) writeLogHeader(bytes);
    const openedMs = this.#options.clock.monotonicMs();
    const group = { bytes, firstZxid: zxid, lastZxid: zxid, count: 0, lastEntryBytes: 0, openedMs, startsFile };
    this.#waiting.push(group);
    return group;
  }

  /** Schedules a flush for the end of this event-loop turn, so that all entries of the turn share one group. */
  #schedule(): void {
    this.#scheduled = true;
    const { clock, flushDelayMs } = this.#options;
    const start = (): void => {
      if (!this.#scheduled) return;
      this.flush();
    };
    if (flushDelayMs > 0) clock.setTimer(flushDelayMs, start);
    else clock.defer(start);
  }

  /** Starts writing pending entries now, without waiting for the end of the event-loop turn or for flushDelay. */
  flush(): void {
    this.#scheduled = false;
    if (this.#flushing || this.#isStopped || this.#waiting.length === 0) return;
    this.#flushing = true;
    void this.#writeGroups();
  }

  /** The next entry begins a new file. */
  roll(): void {
    this.#startsFile = true;
  }

  /** Like `flush`, and resolves once all appended entries are flushed or the writer has failed. */
  flushAll(): Promise<void> {
    this.flush();
    if (!this.#flushing) return Promise.resolve();
    return new Promise((resolve) => this.#idleWaiters.push(resolve));
  }

  /** Flushes, releases preallocated space and closes the file. */
  async close(): Promise<void> {
    await this.flushAll();
    this.#retireFile();
    await this.#retiring;
    this.#isStopped = true;
  }

  /**
   * Writes the waiting groups in order. It submits the next group before reporting the previous one, so that the disk
   * stays busy while `onFlushed` runs. An exception from `onFlushed` is not a disk error: it is deliberately not
   * caught, and terminates the process.
   */
  async #writeGroups(): Promise<void> {
    let [group, writing] = this.#startNext();
    while (group !== undefined && (await writing)) {
      const flushed = group;
      [group, writing] = this.#startNext();
      const { bytes, firstZxid, lastZxid, lastEntryBytes } = flushed;
      invariant(firstZxid > this.#lastFlushed, "groups are flushed in the order of zxids");
      invariant(lastZxid <= this.#lastDurable || !this.#options.forceSync, "a group is durable before it is reported");
      const lastEntryAt = bytes.length - 1 - lastEntryBytes;
      this.#latestTimeMs = Math.max(this.#latestTimeMs, entryTimeMs(bytes.view, lastEntryAt));
      this.#recycleBuffer(bytes);
      this.#lastFlushed = flushed.lastZxid;
      this.#options.onFlushed(flushed.lastZxid);
      if (group === undefined) [group, writing] = this.#startNext();
    }
    this.#flushing = false;
    const waiters = this.#idleWaiters;
    this.#idleWaiters = [];
    for (const resolve of waiters) resolve();
  }

  #startNext(): [group: Group | undefined, writing: Promise<boolean>] {
    const group = this.#waiting.shift();
    return [group, group === undefined ? DONE : this.#succeeds(this.#writeGroup(group))];
  }

  async #succeeds(work: Promise<void>): Promise<boolean> {
    try {
      await work;
      return true;
    } catch (error) {
      this.#fail(error, "writing the log");
      return false;
    }
  }

  #recycleBuffer(buffer: Writer): void {
    if (buffer.bytes.length > KEPT_BUFFER_BYTES || this.#spareBuffers.length === KEPT_BUFFERS) return;
    buffer.reset();
    this.#spareBuffers.push(buffer);
  }

  async #writeGroup(group: Group): Promise<void> {
    const { clock, pausedMs, forceSync, fsyncWarningThresholdMs, onSynced, onWarning, sizeLimitBytes } = this.#options;
    // Avoid `await` when the file is ready: it would delay this write until the previous group's `onFlushed` has run.
    const file = this.#readyFor(group) ?? (await this.#fileFor(group));
    const bytes = group.bytes.written();
    const before = clock.monotonicMs();
    const pausedBeforeMs = pausedMs?.() ?? 0;
    if (group.startsFile && bytes.length > MAX_GROUP_BYTES) await writeHeaderFirst(file, bytes);
    await (forceSync
      ? file.writeDurably(this.#withZerosAhead(bytes), this.#position)
      : file.write(bytes, this.#position));
    if (!group.startsFile) this.#options.index?.add(group.firstZxid, file.path, this.#position);
    this.#position += bytes.length;
    if (forceSync) {
      if (group.startsFile) await this.#options.disk.syncDirectory(this.#options.directory);
      this.#lastDurable = group.lastZxid;
      // This code runs only when the event loop is free, so the time can be longer than the fsync itself.
      const tookMs = clock.monotonicMs() - before - ((pausedMs?.() ?? 0) - pausedBeforeMs);
      onSynced({ tookMs, entries: group.count, waitedMs: before - group.openedMs });
      const durationMs = Math.round(tookMs);
      if (durationMs > fsyncWarningThresholdMs) {
        onWarning(
          `syncing ${bytes.length} bytes to ${file.path} took ${durationMs} ms, so every write waited that long; is the disk shared or failing? A pause of this process can add up to 500 ms to that time`,
        );
      }
    }
    if (sizeLimitBytes > 0 && this.#position > sizeLimitBytes) this.#rollNow();
  }

  /**
   * Returns the bytes to write for a group. Preallocated space is a hole in the file, so the first write to each block
   * also waits for the file system to sync its metadata. A small group that reaches the hole therefore fills the next
   * part of it with zeros, and the following groups sync only their data. The content of the file is the same.
   */
  #withZerosAhead(records: Uint8Array): Uint8Array {
    if (!this.#mayWriteZeros) return records;
    const end = this.#position + records.length;
    if (records.length > SMALL_GROUP_BYTES || end <= this.#zeroedTo || end >= this.#reserved) return records;
    this.#zeroedTo = Math.min(this.#position + ZEROED_BYTES, this.#reserved);
    const padded = new Uint8Array(this.#zeroedTo - this.#position);
    padded.set(records);
    return padded;
  }

  /** Returns the open file if the group can be written to it without rolling or preallocating. */
  #readyFor(group: Group): DiskFile | null {
    return group.startsFile || this.#needsPreallocation ? null : this.#file;
  }

  get #needsPreallocation(): boolean {
    return this.#options.preAllocBytes > 0 && this.#position + PADDING_MARGIN_BYTES >= this.#reserved;
  }

  async #fileFor(group: Group): Promise<DiskFile> {
    if (group.startsFile || this.#file === null) return this.#openFile(group.firstZxid);
    await this.#preallocate(this.#file);
    return this.#file;
  }

  async #openFile(zxid: Zxid): Promise<DiskFile> {
    this.#retireFile();
    const { disk, directory, forceSync } = this.#options;
    // Sync the previous file first. Otherwise a power failure could leave a gap before the new file, and recovery would
    // refuse to start.
    if (this.#unsyncedPath !== null) await makeDurable(disk, this.#unsyncedPath);
    const file = await disk.open(logPath(directory, zxid), "create");
    if (!forceSync) this.#unsyncedPath = file.path;
    this.#file = file;
    this.#position = 0;
    this.#zeroedTo = 0;
    this.#reserved = LOG_HEADER_BYTES;
    return file;
  }

  /**
   * Preallocates space, so that most syncs need not also persist a new file size. Called only after the header is
   * synced, because a power failure must not leave a file of only zeros.
   */
  async #preallocate(file: DiskFile): Promise<void> {
    const { disk, directory, preAllocBytes } = this.#options;
    while (this.#needsPreallocation) this.#reserved += preAllocBytes;
    await file.truncate(this.#reserved);
    // Zeros occupy space, unlike a hole. They must not stop a server whose records still fit on the disk.
    this.#mayWriteZeros = (await disk.freeBytes(directory)) >= preAllocBytes + SPARE_DISK_BYTES;
  }

  /** Rolls the log so that entries already waiting also go to the new file. */
  #rollNow(): void {
    const next = this.#waiting[0];
    if (next === undefined) this.#startsFile = true;
    else if (!next.startsFile) startFileWith(next);
  }

  /** Releases the current file's preallocated space and closes it in the background. Only `close` waits for this. */
  #retireFile(): void {
    const file = this.#file;
    if (file === null) return;
    this.#file = null;
    const position = this.#position;
    const isReserved = this.#reserved > position;
    const retire = async (): Promise<void> => {
      if (isReserved) await file.truncate(position);
      await file.close();
    };
    this.#retiring = Promise.all([this.#retiring, retire()]).then(
      () => {},
      (error: unknown) => this.#fail(error, "closing the log"),
    );
  }

  #fail(error: unknown, operation: string): void {
    this.#hasFailed = true;
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#waiting.length = 0;
    this.#options.onError(storageErrorFrom(error, this.#file?.path ?? this.#options.directory, operation));
  }
}

const DONE = Promise.resolve(true);

/** Whether the entry fits in the group, leaving space for a file header that may be added later. */
function fitsInGroup({ bytes }: Group, entry: Uint8Array): boolean {
  return bytes.length + entry.length + RECORD_OVERHEAD_BYTES + LOG_HEADER_BYTES <= MAX_GROUP_BYTES;
}

/**
 * Makes the header durable before an oversized first write. Without a header, recovery could not determine the extent
 * of that write.
 */
async function writeHeaderFirst(file: DiskFile, bytes: Uint8Array): Promise<void> {
  await file.writeDurably(bytes.subarray(0, LOG_HEADER_BYTES), 0);
}

/** Puts a file header before the records that a group already holds. */
function startFileWith(group: Group): void {
  const records = group.bytes.copy();
  group.bytes.reset();
  writeLogHeader(group.bytes);
  group.bytes.raw(records);
  group.startsFile = true;
}
