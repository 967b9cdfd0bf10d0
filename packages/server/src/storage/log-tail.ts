/**
 * Decides whether unreadable bytes at the end of the log are a write interrupted by a power failure or corruption of
 * acknowledged transactions. The log format cannot distinguish the two, so the watermark decides.
 *
 *   log:     [ durable, below the watermark | beyond the watermark ]
 *   damage:    refuse, change nothing         truncate, keep the bytes, warn
 */
import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { DAMAGE_ADVICE, Damage, DamagedDataError, ROLLBACK_ADVICE } from "./damaged-data-error.ts";
import type { LogContinuity, LogEnd } from "./log-continuity.ts";
import { type LogFileEnd, scanFile, withLogFile } from "./log-file-scanner.ts";
import { findRecord, zxidOfOnlyRecord } from "./torn-tail.ts";
import { MAX_GROUP_BYTES } from "./txn-log-format.ts";

/** Records with a correct checksum that follow unreadable bytes. */
export interface IntactRecords {
  /** The file offsets at which the first one starts and the last one ends. */
  readonly from: number;
  readonly to: number;
  readonly count: number;
  readonly first: Zxid;
  readonly last: Zxid;
}

/** The part of a log file that starts at its first unreadable byte. */
export interface TornTail {
  readonly path: string;
  /** 0 if the file has no valid header. */
  readonly offset: number;
  /** What is wrong at `offset`, as a sentence without a full stop. */
  readonly reason: string;
  /** True if the bytes look like a write of which only some sectors reached the disk. */
  readonly looksInterrupted: boolean;
  readonly intact: IntactRecords | null;
  /** If the unreadable bytes are a single record that ends the file, the zxid in it, which may be damaged too. */
  readonly onlyZxid: Zxid | null;
}

/** How far beyond unreadable bytes the next intact record is searched for. */
const SEARCHED_BYTES = 32 * 1024 * 1024;

/** @returns null if the scan of the file found nothing unreadable. @throws StorageError on an I/O error */
export async function tailOf(disk: Disk, path: string, end: LogFileEnd): Promise<TornTail | null> {
  if (end.kind === "complete" || end.kind === "stopped") return null;
  if (await hasGrown(disk, path, end.goodBytes)) return null;
  const looksInterrupted = end.kind === "torn" || end.kind === "headerless";
  const intact = await findIntactRecords(disk, path, end.goodBytes);
  const onlyZxid = end.kind === "corrupt" ? zxidOfOnlyRecord(await readFrom(disk, path, end.goodBytes)) : null;
  return { path, offset: end.goodBytes, reason: reasonOf(end), looksInterrupted, intact, onlyZxid };
}

/** Whether a running server has completed the record at `offset` since the scan. */
export async function hasGrown(disk: Disk, path: string, offset: number): Promise<boolean> {
  return (await scanFile(disk, path, () => false, offset)).kind === "stopped";
}

function reasonOf(end: Exclude<LogFileEnd, { kind: "complete" | "stopped" }>): string {
  switch (end.kind) {
    case "headerless":
      return "the file has no header";
    case "not a log":
      return "it does not begin with ZKLG, so it is not a transaction log";
    case "torn":
      return `the record at offset ${end.goodBytes} is incomplete: ${end.reason}`;
    case "corrupt":
      return `the record at offset ${end.goodBytes} is corrupt: ${end.reason}`;
  }
}

async function findIntactRecords(disk: Disk, path: string, damagedAt: number): Promise<IntactRecords | null> {
  const records = { from: 0, to: 0, count: 0, first: 0, last: 0 };
  let from = await nextRecordOffset(disk, path, damagedAt);
  while (from !== null) {
    const visit = (_: unknown, zxid: Zxid, offset: number): boolean => {
      if (records.count++ === 0) Object.assign(records, { from: offset, first: zxid });
      records.last = zxid;
      return true;
    };
    const end = await scanFile(disk, path, visit, from);
    records.to = end.goodBytes;
    from = end.kind === "complete" ? null : await nextRecordOffset(disk, path, end.goodBytes);
  }
  return records.count === 0 ? null : records;
}

async function nextRecordOffset(disk: Disk, path: string, damagedAt: number): Promise<number | null> {
  const at = findRecord(await readFrom(disk, path, damagedAt));
  return at === -1 ? null : damagedAt + at;
}

function readFrom(disk: Disk, path: string, offset: number): Promise<Uint8Array> {
  return withLogFile(disk, path, async (file) => {
    const bytes = new Uint8Array(Math.max(0, Math.min(SEARCHED_BYTES, (await file.size()) - offset)));
    return bytes.subarray(0, await file.read(bytes, offset));
  });
}

/** Describes the damage and any intact records after it, as a sentence without a full stop. */
export function tailText({ reason, intact }: TornTail): string {
  return `${reason}; ${intactText(intact)}`;
}

/** Describes the intact records, as a sentence without a full stop. */
export function intactText(intact: IntactRecords | null): string {
  if (intact === null) return "no intact transaction follows";
  const { from, count, first, last } = intact;
  return `intact transactions follow from offset ${from}: ${count}, from 0x${zxidHex(first)} to 0x${zxidHex(last)}`;
}

/** How a log ends. */
export interface LogEnding extends Omit<LogEnd, "isIntact"> {
  /** The last log file, or the log directory if there is no file. */
  readonly path: string;
  /** The tail of the last file that has a header, then the later files, which have none. */
  readonly tails: readonly TornTail[];
}

/** @returns the damage at the end of a log, or null if nothing durable is lost and its tails may be truncated. */
export function damageAtEnd(continuity: LogContinuity, ending: LogEnding): DamagedDataError | null {
  const { zxid, timeMs, tails } = ending;
  const isIntact = tails.every(({ offset, intact }) => offset === 0 && intact === null);
  const durable = continuity.durableBeyond({ zxid, timeMs, isIntact });
  if (durable !== null) return lossOf(durable, ending);
  const corrupt = tails.find(
    (tail) =>
      hidesLaterRecords(continuity, tail, zxid) || (!tail.looksInterrupted && !mayTruncate(continuity, tail, zxid)),
  );
  return corrupt === undefined ? null : new DamagedDataError(Damage.corrupt, corrupt.path, tailText(corrupt));
}

/**
 * Returns a tail whose truncation may lose a transaction that this server has acknowledged.
 *
 * @param snapshot the zxid of the snapshot if the log's readable records end before it; otherwise -1
 */
export function corruptTail({ tails, zxid }: LogEnding, snapshot: Zxid): TornTail | undefined {
  const isCovered = ({ intact, onlyZxid }: TornTail): boolean =>
    intact === null ? onlyZxid !== null && onlyZxid <= snapshot : intact.last <= zxid;
  return tails.find((tail) => !tail.looksInterrupted && !isCovered(tail));
}

/** The advice for a log that ends early without unreadable bytes. An operator's manual changes can also cause that. */
const SHORTENED_ADVICE = `${ROLLBACK_ADVICE} ${DAMAGE_ADVICE}`;

/**
 * Whether the damage lies below the watermark and is followed by transactions that exist nowhere else. A snapshot can
 * cover the damaged records and reach the watermark, but truncating the log there would still lose those transactions.
 */
function hidesLaterRecords({ watermark, hasForeignEpoch }: LogContinuity, { intact }: TornTail, last: Zxid): boolean {
  if (watermark === null || hasForeignEpoch || intact === null) return false;
  return intact.first <= watermark.zxid + 1 && intact.last > last;
}

function lossOf(durable: Zxid, { path, zxid, tails: [tail] }: LogEnding): DamagedDataError {
  const readable = zxid < 0 ? "there is no data" : `the readable data ends at 0x${zxidHex(zxid)}`;
  const loss = `${readable}, but transactions up to 0x${zxidHex(durable)} were durable (according to vivarium.watermark)`;
  if (tail !== undefined) {
    return new DamagedDataError(Damage.corrupt, tail.path, `the log is damaged: ${tailText(tail)}; ${loss}`);
  }
  const cause = "a log file or a snapshot is missing, or the end of the log was cut off or zeroed";
  return new DamagedDataError(Damage.missing, path, `the data is damaged: ${loss}; ${cause}`, SHORTENED_ADVICE);
}

/** Whether a tail that is beyond the watermark, but does not look like an interrupted write, may be truncated. */
function mayTruncate({ watermark, hasForeignEpoch }: LogContinuity, { intact, offset }: TornTail, last: Zxid): boolean {
  const isCoveredBySnapshot = intact !== null && intact.last <= last;
  if (isCoveredBySnapshot) return true;
  if (watermark === null) return false;
  if (intact === null) return true;
  // The watermark does not cover records that another program wrote later.
  if (watermark.isClean || hasForeignEpoch) return false;
  // A commit group is written only after the previous one is durable. So records from a later group prove that the
  // damaged group was durable.
  return !watermark.forceSync || intact.to - offset <= MAX_GROUP_BYTES;
}
