/** Reads one Apache or Vivarium log file, up to its end or the first damage. */
import { ProtocolError, type Reader } from "@vivarium/core/jute";
import { readTxn, type Txn, type Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { hasGrown, type LogFileEnd, scanLogFile, withFile } from "../../storage/index.ts";
import { inBatches } from "../in-batches.ts";

/** A record with a valid checksum. */
export interface LogRecord {
  readonly zxid: Zxid;
  /** The record's offset in the file. */
  readonly offset: number;
  /**
   * Undefined if the record cannot be decoded; `problem` then gives the reason. The data is borrowed from a buffer that
   * is reused.
   */
  readonly txn: Txn | undefined;
  readonly problem?: string;
}

export interface ReadLogOptions<T> {
  readonly disk: Disk;
  readonly path: string;
  /** The offset of a record, or the offset where an earlier read ended. Default: the start of the file. */
  readonly from?: number;
  /**
   * Maps a record to the value to yield, or to undefined to skip it. `entry` spans exactly the record; decode it with
   * {@link recordOf}.
   */
  keep(entry: Reader, zxid: Zxid, offset: number): T | undefined;
}

/**
 * Yields batches of records, and returns how the file ends. @throws Error with the operating system's `code` if the
 * file cannot be read
 */
export function readLogFile<T>({
  disk,
  path,
  from,
  keep,
}: ReadLogOptions<T>): AsyncGenerator<T[], LogFileEnd, undefined> {
  return inBatches(async ({ push, withBackpressure }) => {
    const visit = (entry: Reader, zxid: Zxid, offset: number): boolean => {
      const value = keep(entry, zxid, offset);
      if (value !== undefined) push(value);
      return true;
    };
    const end = await withFile(disk.open(path, "read"), (file) => scanLogFile(withBackpressure(file), visit, from));
    const wasBeingWritten = end.kind !== "complete" && (await hasGrown(disk, path, end.goodBytes));
    return wasBeingWritten ? { kind: "complete", goodBytes: end.goodBytes } : end;
  });
}

export function recordOf(entry: Reader, zxid: Zxid, offset: number): LogRecord {
  try {
    return { zxid, offset, txn: readTxn(entry) };
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return { zxid, offset, txn: undefined, problem: error.message };
  }
}

/** Whether the file ends in damage, as opposed to an interrupted write. Data after the damage is lost. */
export const isDamaged = ({ kind }: LogFileEnd): boolean => kind === "corrupt" || kind === "not a log";

/** Describes how a file ends, without a full stop. */
export function endText(end: LogFileEnd): string {
  switch (end.kind) {
    case "complete":
      return "complete";
    case "stopped":
      return "partly read";
    case "headerless":
      return "it has no header, as when the server stopped before its first write was durable";
    case "not a log":
      return "this is not a transaction log: it does not begin with ZKLG. For snapshots, use vivarium snapshot";
    case "torn":
      return `the write at byte ${end.goodBytes} was cut off (${end.reason}). A power failure can cause this; a server truncates the log here unless the watermark shows that later transactions were durable`;
    case "corrupt":
      return `damaged at byte ${end.goodBytes}: ${end.reason}. What follows cannot be trusted`;
  }
}
