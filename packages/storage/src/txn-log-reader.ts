/**
 * Reads the transaction log across its files, from a zxid on, and refuses to go on where something is missing.
 *
 * - A torn record ends the log if it is in the last file. In an earlier file it is what a crash left before the server
 *   was started again; then the next file must continue where the whole records end.
 * - Each transaction follows the one before it: zxid + 1, or the first of a new epoch. Everything else is a named error, never a
 *   record left out.
 *
 * @see fact sheet "disk-format", section 2.3
 */
import { basename } from "node:path";
import type { Reader } from "@vivarium/jute";
import type { Zxid } from "@vivarium/protocol";
import type { Disk } from "@vivarium/runtime";
import { Damage, DamagedDataError, LogGapError } from "./damaged-data-error.ts";
import { type LogFile, listLogs } from "./file-names.ts";
import { LogContinuity } from "./log-continuity.ts";
import { type LogFileEnd, scanLogFile, type VisitRecord } from "./log-file-scanner.ts";
import { makeDurable } from "./make-durable.ts";
import { storageErrorFrom } from "./storage-error.ts";
import { MAX_GROUP_BYTES } from "./txn-log-format.ts";

/** Two neighbours in the log, of which `next` is the first transaction of its epoch. */
export interface EpochBoundary {
  readonly last: Zxid;
  readonly next: Zxid;
}

export interface ReadTxnLogOptions {
  disk: Disk;
  /** The version-2 directory of dataLogDir. */
  directory: string;
  /**
   * Only transactions after this one are visited, and the first of them must directly follow it. Null: all there are,
   * from wherever they begin.
   */
  after: Zxid | null;
  /** Nothing beyond this one is looked at, as what follows may be only half written. Default: all there is. */
  through?: Zxid;
  /** Where a record lies that is not beyond `after`: what its file has before it is not read. */
  from?: { readonly file: string; readonly offset: number };
  /** Pass it for the log of a server. Without it only the zxids are compared, which misses a gap before an epoch. */
  continuity?: LogContinuity;
  /** Called before `next` is visited, if it starts an epoch and nothing shows whether it follows `last`. */
  onUnproven?(boundary: EpochBoundary): void;
  /** False stops reading. */
  visit(entry: Reader, zxid: Zxid, path: string, offset: number): boolean;
  /** True at start of a server: what a crash left at the end is cut off, and what is read is synced. */
  repair?: boolean;
  onWarning?(message: string): void;
}

/** @returns the zxid of the last record visited or skipped, `after` (or -1) if there was none. */
export async function readTxnLog(options: ReadTxnLogOptions): Promise<Zxid> {
  const { disk, directory, after } = options;
  const continuity = options.continuity ?? new LogContinuity();
  const files = await withoutUnbegun(options, await listLogs(disk, directory));
  const progress = { last: after ?? -1, checked: after !== null, unexplainedEnd: "", lastRecordAt: 0 };
  for (let i = firstNeeded(files, after); i < files.length; i++) {
    const file = files[i] as LogFile;
    const startAt = basename(file.path) === options.from?.file ? options.from.offset : 0;
    const end = await scanFile(disk, file.path, recordVisitor(options, continuity, file.path, progress), startAt);
    if (end.kind === "stopped") return progress.last;
    const isLast = i === files.length - 1;
    await judgeEnd(options, file, end, isLast);
    const sizeBytes = Math.max(MAX_GROUP_BYTES, end.goodBytes - progress.lastRecordAt);
    const lastGroup = { end: end.goodBytes, sizeBytes };
    if (options.repair === true) await makeDurable(disk, file.path, isLast ? lastGroup : undefined);
    progress.unexplainedEnd =
      end.kind === "torn" ? `; ${file.path} ends in a torn record at offset ${end.goodBytes}` : "";
  }
  const gap = options.through === undefined ? null : continuity.gapAtEnd(progress.last, options.through);
  if (gap !== null) throw new LogGapError(directory, gap, continuity.coveringSnapshot(gap));
  return progress.last;
}

/** The file that may hold the record after `after`: the last one whose name is not beyond it. */
function firstNeeded(files: LogFile[], after: Zxid | null): number {
  if (after === null) return 0;
  return Math.max(
    0,
    files.findLastIndex((file) => file.zxid <= after + 1),
  );
}

interface Progress {
  last: Zxid;
  /** True once `last` is a transaction that the next one must follow. */
  checked: boolean;
  /** What is odd about the end of the file before this one. */
  unexplainedEnd: string;
  /** Where the last record begins in its file: one that is larger than a group was written alone. */
  lastRecordAt: number;
}

function recordVisitor(
  options: ReadTxnLogOptions,
  continuity: LogContinuity,
  path: string,
  progress: Progress,
): VisitRecord {
  const { after, through = Number.POSITIVE_INFINITY, visit } = options;
  return (entry, zxid, offset) => {
    progress.lastRecordAt = offset;
    if (after !== null && zxid <= after) return true;
    const step = progress.checked ? continuity.between(progress.last, zxid) : null;
    if (step?.kind === "gap") {
      const reason = `${step.gap.reason} before the record at offset ${offset}${progress.unexplainedEnd}`;
      throw new LogGapError(path, { ...step.gap, reason }, continuity.coveringSnapshot(step.gap));
    }
    if (step?.kind === "unproven") options.onUnproven?.({ last: progress.last, next: zxid });
    if (zxid > through || !visit(entry, zxid, path, offset)) return false;
    progress.last = Math.max(progress.last, zxid);
    progress.checked = true;
    return zxid < through;
  };
}

export async function scanFile(disk: Disk, path: string, visit: VisitRecord, from = 0): Promise<LogFileEnd> {
  try {
    const file = await disk.open(path, "read");
    try {
      return await scanLogFile(file, visit, from);
    } finally {
      await file.close();
    }
  } catch (error) {
    throw storageErrorFrom(error, path, "reading the log");
  }
}

async function judgeEnd(options: ReadTxnLogOptions, file: LogFile, end: LogFileEnd, isLast: boolean): Promise<void> {
  const { path } = file;
  switch (end.kind) {
    case "unbegun":
      throw new DamagedDataError(Damage.corrupt, path, "the file is empty, but it is not the last of the log");
    case "not a log":
      throw new DamagedDataError(Damage.corrupt, path, "it does not begin with ZKLG, so it is no transaction log");
    case "corrupt":
      throw new DamagedDataError(
        Damage.corrupt,
        path,
        `the record at offset ${end.goodBytes} is corrupt: ${end.reason}`,
      );
    case "torn":
      if (isLast && options.repair === true) await cutOff(options, path, end.goodBytes, end.reason);
      return;
    case "whole":
    case "stopped":
      return;
  }
}

async function cutOff(options: ReadTxnLogOptions, path: string, goodBytes: number, reason: string): Promise<void> {
  try {
    const file = await options.disk.open(path, "update");
    try {
      await file.truncate(goodBytes);
    } finally {
      await file.close();
    }
  } catch (error) {
    throw storageErrorFrom(error, path, "cutting off a torn record");
  }
  options.onWarning?.(
    `${path}: cut off at offset ${goodBytes}, where the record that was being written when the server stopped begins (${reason})`,
  );
}

/** The last files may have been made but not begun: they hold nothing. */
async function withoutUnbegun(options: ReadTxnLogOptions, files: LogFile[]): Promise<LogFile[]> {
  const kept = [...files];
  for (let last = kept.at(-1); last !== undefined; last = kept.at(-1)) {
    const end = await scanFile(options.disk, last.path, () => false);
    if (end.kind !== "unbegun") break;
    kept.pop();
    if (options.repair !== true) continue;
    await options.disk.unlink(last.path).catch((error) => {
      throw storageErrorFrom(error, last.path, "removing an empty log file");
    });
    await options.disk.syncDirectory(options.directory);
    options.onWarning?.(`${last.path}: removed, because the server stopped before anything was written to it`);
  }
  return kept;
}
