/**
 * Reads the transaction log across its files from a given zxid, and throws if transactions are missing. It changes
 * nothing.
 *
 * - Each transaction must follow the previous one, as `LogContinuity` defines.
 * - Unreadable bytes in an earlier file are harmless if the next file continues where the readable records end.
 * - The end of the last file is checked against the watermark (log-tail.ts).
 */
import { basename } from "node:path";
import type { Reader } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { Damage, DamagedDataError, LogGapError } from "./damaged-data-error.ts";
import { type LogFile, listLogs } from "./file-names.ts";
import { LogContinuity } from "./log-continuity.ts";
import { type PrefetchPath, scanFile, type VisitRecord } from "./log-file-scanner.ts";
import type { LogIndex } from "./log-index.ts";
import { damageAtEnd, type LogEnding, type TornTail, tailOf, tailText } from "./log-tail.ts";
import { storageErrorFrom } from "./storage-error.ts";
import { entryTimeMs } from "./txn-log-format.ts";

/** Two consecutive transactions in the log, where `next` is the first of its epoch. */
export interface EpochBoundary {
  readonly last: Zxid;
  readonly next: Zxid;
}

export interface ReadTxnLogOptions {
  disk: Disk;
  /** The version-2 directory of dataLogDir. */
  directory: string;
  /**
   * Only transactions after this zxid are visited, and the first must directly follow it. Null visits the entire log,
   * wherever it begins.
   */
  after: Zxid | null;
  /** The last zxid to read, because later records may be only partly written. Default: no limit. */
  through?: Zxid;
  /** The location of a record at or before `after`. Earlier bytes of that file are skipped. */
  from?: { readonly file: string; readonly offset: number } | undefined;
  /** Receives the position of each record that is read, including those that are skipped. */
  index?: LogIndex | undefined;
  /**
   * Always pass this when reading a server's log. Without it, only the zxids are compared, which misses a gap before
   * the start of an epoch.
   */
  continuity?: LogContinuity;
  /**
   * Called before `next` is visited, if it starts an epoch and there is no evidence that it directly follows `last`.
   */
  onUnproven?(boundary: EpochBoundary): void;
  prefetch?: PrefetchPath | undefined;
  /** Returns false to stop reading. */
  visit(entry: Reader, zxid: Zxid, path: string, offset: number): boolean;
}

/**
 * Visits the transactions of the log in order.
 * @returns the zxid of the last record visited; `after` (or -1) if there was none
 * @throws LogGapError at a gap, including a gap between the end of the log and a snapshot at or before `through`
 * @throws DamagedDataError if a record is corrupt, or the log ends before the watermark
 * @throws StorageError on an I/O error
 */
export async function readTxnLog(options: ReadTxnLogOptions): Promise<Zxid> {
  const { directory, through, continuity = new LogContinuity() } = options;
  const scan = new LogScan(options, continuity);
  const ending = await scan.run();
  if (ending === null || (through !== undefined && ending.zxid >= through)) return scan.last;
  const gap = through === undefined ? null : continuity.gapAtEnd(ending.zxid, through);
  if (gap !== null) throw new LogGapError(directory, gap, continuity.coveringSnapshot(gap));
  const damage = damageAtEnd(continuity, ending);
  if (damage !== null) throw damage;
  return scan.last;
}

/**
 * Measures the log files that a scan after `after` reads.
 * @returns their total size, and for each path the size of the files before it
 * @throws StorageError on an I/O error
 */
export async function measureLog(
  disk: Disk,
  directory: string,
  after: Zxid | null,
): Promise<{ totalBytes: number; bytesBefore: ReadonlyMap<string, number> }> {
  const files = await listLogs(disk, directory);
  const bytesBefore = new Map<string, number>();
  let totalBytes = 0;
  for (const { path } of files.slice(firstNeeded(files, after))) {
    const info = await disk.stat(path).catch((error) => {
      throw storageErrorFrom(error, path, "reading the log");
    });
    bytesBefore.set(path, totalBytes);
    totalBytes += info?.sizeBytes ?? 0;
  }
  return { totalBytes, bytesBefore };
}

/** The readable part of a log file. */
export interface ScannedFile extends LogFile {
  readonly goodBytes: number;
  /** Where its last record starts. */
  readonly lastRecordAt: number;
}

/** One pass over a log. It checks everything but the end of the log, which it returns. */
export class LogScan {
  /** The last zxid visited, or `after`. */
  last: Zxid;
  /** Whether the scan encountered the record with the zxid `after`. */
  hasSeenStart = false;
  /** The latest timestamp of any record that was skipped or visited. */
  latestTimeMs = 0;
  readonly files: ScannedFile[] = [];
  readonly #options: ReadTxnLogOptions;
  readonly #continuity: LogContinuity;
  #lastTimeMs = 0;
  #lastRecordAt = 0;
  /** The unreadable bytes since the last record visited. */
  #tails: TornTail[] = [];

  constructor(options: ReadTxnLogOptions, continuity: LogContinuity) {
    this.#options = options;
    this.#continuity = continuity;
    this.last = options.after ?? -1;
  }

  /** @returns null if the visitor or `through` stopped the scan before the end of the log */
  async run(): Promise<LogEnding | null> {
    const { disk, directory, after, from, prefetch } = this.#options;
    const files = await listLogs(disk, directory);
    for (const file of files.slice(firstNeeded(files, after))) {
      const { path } = file;
      const startAt = basename(path) === from?.file ? from.offset : 0;
      this.#lastRecordAt = 0;
      const visit: VisitRecord = (entry, zxid, offset) => this.#record(entry, zxid, path, offset);
      const end = await scanFile(disk, path, visit, startAt, prefetch);
      if (end.kind === "stopped") return null;
      if (end.goodBytes > 0) this.files.push({ ...file, goodBytes: end.goodBytes, lastRecordAt: this.#lastRecordAt });
      const tail = await tailOf(disk, path, end);
      if (tail !== null) this.#tails.push(tail);
    }
    return { path: files.at(-1)?.path ?? directory, zxid: this.last, timeMs: this.#lastTimeMs, tails: this.#tails };
  }

  #record(entry: Reader, zxid: Zxid, path: string, offset: number): boolean {
    const { after, through = Number.POSITIVE_INFINITY, visit, index } = this.#options;
    const timeMs = entryTimeMs(entry.view, entry.offset);
    this.latestTimeMs = Math.max(this.latestTimeMs, timeMs);
    this.#lastRecordAt = offset;
    index?.add(zxid, path, offset);
    if (zxid === after) this.hasSeenStart = true;
    if (after !== null && zxid <= after) return true;
    if (this.last >= through) return false;
    if (after !== null || this.last !== -1) this.#checkSuccession(zxid, path, offset);
    else if (this.#tails[0] !== undefined) throw corruptionOf(this.#tails[0]);
    if (zxid > through || !visit(entry, zxid, path, offset)) return false;
    this.last = Math.max(this.last, zxid);
    this.#lastTimeMs = timeMs;
    return zxid < through;
  }

  #checkSuccession(zxid: Zxid, path: string, offset: number): void {
    const step = this.#continuity.between(this.last, zxid);
    if (step.kind === "continuous" && this.#tails.length === 0) return;
    const tail = this.#tails[0];
    if (tail !== undefined) {
      const corrupt = this.#tails.find((candidate) => candidate.offset === 0 || !candidate.looksInterrupted);
      if (corrupt !== undefined && step.kind !== "continuous") throw corruptionOf(corrupt);
      this.#tails = [];
    }
    if (step.kind === "gap") {
      const cause = tail === undefined ? "" : `; ${tail.path} ends in a torn record (${tailText(tail)})`;
      const reason = `${step.gap.reason} before the record at offset ${offset}${cause}`;
      throw new LogGapError(path, { ...step.gap, reason }, this.#continuity.coveringSnapshot(step.gap));
    }
    if (step.kind === "unproven") this.#options.onUnproven?.({ last: this.last, next: zxid });
  }
}

/** The error for unreadable bytes in a file that is not the last. */
function corruptionOf(tail: TornTail): DamagedDataError {
  const isEmpty = tail.looksInterrupted && tail.offset === 0 && tail.intact === null;
  const problem = isEmpty ? "the file is empty, but it is not the last of the log" : tailText(tail);
  return new DamagedDataError(Damage.corrupt, tail.path, problem);
}

/** Returns the index of the file that may hold the record following `after`, judging by the file names. */
function firstNeeded(files: LogFile[], after: Zxid | null): number {
  if (after === null) return 0;
  return Math.max(
    0,
    files.findLastIndex((file) => file.zxid <= after + 1),
  );
}
