/**
 * Locates byte ranges of transactions in log files, so that they can be copied without decoding. Backups use this to
 * copy a log while the server is writing to it.
 *
 *   log.1: [ 1 … 7 | 8 … 20 ]   log.15: [ 21 … 40 | 41 ]      after 7, through 40: two parts
 */
import { basename, join } from "node:path";
import { type Reader, Writer } from "@vivarium/core/jute";
import { readTxn, type Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { fileChunks } from "./file-chunks.ts";
import { listLogs } from "./file-names.ts";
import { hasSeveralForms } from "./find-txn-mark.ts";
import { scanFile, withLogFile } from "./log-file-scanner.ts";
import {
  ENTRY_MIN_BYTES,
  entryTimeMs,
  entryZxid,
  LOG_HEADER_BYTES,
  RECORD_HEADER_BYTES,
  RECORD_OVERHEAD_BYTES,
  writeLogHeader,
} from "./txn-log-format.ts";
import { type ReadTxnLogOptions, readTxnLog } from "./txn-log-reader.ts";

/**
 * Identifies a transaction and its location, so that a later reader can verify that the log is unchanged and resume
 * there.
 */
export interface LogMark {
  readonly zxid: Zxid;
  /** The timestamp assigned by the leader. */
  readonly timeMs: number;
  /** Adler-32 of its bytes. */
  readonly checksum: number;
  /** The file name, without its directory. */
  readonly file: string;
  /** The offset of the record in that file. */
  readonly offset: number;
}

export interface LogPart {
  readonly path: string;
  /** Its records are the bytes `[start, end)`. */
  readonly start: number;
  readonly end: number;
  readonly first: Zxid;
  readonly last: LogMark;
  /** The range of the timestamps. They come from different leaders' clocks and need not be in order. */
  readonly earliestMs: number;
  readonly latestMs: number;
}

export interface LogPartsOptions extends Pick<ReadTxnLogOptions, "continuity" | "onUnproven"> {
  readonly disk: Disk;
  /** The version-2 directory of dataLogDir. */
  readonly directory: string;
  /** The first part starts with the transaction that directly follows this zxid. */
  readonly after: Zxid;
  /** The last zxid to read. Later records may be only partly written. */
  readonly through: Zxid;
  /** The location of `after`, which lets the scan skip the earlier records. */
  readonly from?: LogMark;
}

interface PartBuilder {
  readonly path: string;
  readonly start: number;
  readonly first: Zxid;
  end: number;
  lastAt: number;
  last: Zxid;
  earliestMs: number;
  latestMs: number;
}

/**
 * Returns the parts in log order, or an empty array if there are no new transactions.
 * @throws StorageError if transactions are missing or corrupt
 */
export async function findLogParts(options: LogPartsOptions): Promise<LogPart[]> {
  const builders: PartBuilder[] = [];
  await readTxnLog({
    ...options,
    visit({ view, offset: at, end }, zxid, path, offset) {
      const timeMs = entryTimeMs(view, at);
      let part = builders.at(-1);
      if (part?.path !== path) {
        part = { path, start: offset, first: zxid, end: 0, lastAt: 0, last: 0, earliestMs: timeMs, latestMs: timeMs };
        builders.push(part);
      }
      part.end = offset + end - at + RECORD_OVERHEAD_BYTES;
      part.lastAt = offset;
      part.last = zxid;
      part.earliestMs = Math.min(part.earliestMs, timeMs);
      part.latestMs = Math.max(part.latestMs, timeMs);
      return true;
    },
  });
  const parts: LogPart[] = [];
  for (const { last, lastAt, ...part } of builders) {
    parts.push({ ...part, last: await markAt(options.disk, part.path, lastAt) });
  }
  return parts;
}

/**
 * Locates a transaction. Returns null if it is not in the log.
 * @param seen its last known location, which is tried before scanning
 */
export async function findTransaction(
  disk: Disk,
  directory: string,
  zxid: Zxid,
  seen?: LogMark,
): Promise<LogMark | null> {
  const log = (await listLogs(disk, directory)).findLast((file) => file.zxid <= zxid);
  if (log === undefined) return null;
  if (basename(log.path) === seen?.file) {
    const candidate = await markAt(disk, log.path, seen.offset);
    if (candidate.zxid === zxid) return candidate;
  }
  let foundAt = -1;
  await scanFile(disk, log.path, (_, recordZxid, offset) => {
    if (recordZxid === zxid) foundAt = offset;
    return recordZxid < zxid;
  });
  return foundAt === -1 ? null : markAt(disk, log.path, foundAt);
}

/**
 * Whether a transaction in this log is the one that `seen` was taken from, possibly on another member. If members can
 * log it with different bytes, the leader's timestamp identifies it.
 * @param mark the transaction with the same zxid in `directory`
 */
export async function isSameTransaction(disk: Disk, directory: string, mark: LogMark, seen: LogMark): Promise<boolean> {
  if (mark.checksum === seen.checksum) return true;
  if (mark.timeMs !== seen.timeMs) return false;
  let isSame = false;
  const visit = (entry: Reader): boolean => {
    isSame = hasSeveralForms(readTxn(entry).body);
    return false;
  };
  await scanFile(disk, join(directory, mark.file), visit, mark.offset);
  return isSame;
}

async function markAt(disk: Disk, path: string, offset: number): Promise<LogMark> {
  const bytes = new Uint8Array(RECORD_HEADER_BYTES + ENTRY_MIN_BYTES);
  await withLogFile(disk, path, (file) => file.read(bytes, offset));
  const view = new DataView(bytes.buffer);
  const timeMs = entryTimeMs(view, RECORD_HEADER_BYTES);
  const zxid = entryZxid(view, RECORD_HEADER_BYTES);
  return { zxid, timeMs, checksum: view.getUint32(4), file: basename(path), offset };
}

/** Returns the header of a log file. */
export function logHeader(): Uint8Array {
  const header = new Writer(LOG_HEADER_BYTES);
  writeLogHeader(header);
  return header.written();
}

/** Yields the raw records of a part, without a file header. Each chunk is valid only until the next is requested. */
export async function* logPartChunks(disk: Disk, part: LogPart): AsyncGenerator<Uint8Array, void, void> {
  const file = await disk.open(part.path, "read");
  try {
    let left = part.end - part.start;
    for await (const chunk of fileChunks(file, part.start)) {
      yield chunk.subarray(0, left);
      left -= chunk.length;
      if (left <= 0) break;
    }
  } finally {
    await file.close();
  }
}

/** Returns the last transaction in a log file whose timestamp is at or before `timeMs`, or null if all are later. */
export async function findLastBefore(disk: Disk, path: string, timeMs: number): Promise<Zxid | null> {
  let last: Zxid | null = null;
  await scanFile(disk, path, ({ view, offset }, zxid) => {
    if (entryTimeMs(view, offset) <= timeMs) last = zxid;
    return true;
  });
  return last;
}
