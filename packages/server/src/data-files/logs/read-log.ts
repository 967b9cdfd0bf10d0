/** The transactions of one log file, whoever wrote it, up to where it ends or is damaged. */
import { ProtocolError, type Reader } from "@vivarium/core/jute";
import { readTxn, type Txn, type Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { type LogFileEnd, scanLogFile } from "../../storage/index.ts";
import { inBatches } from "../in-batches.ts";

/** A record whose checksum is right. */
export interface LogRecord {
  readonly zxid: Zxid;
  /** Where in the file it begins. */
  readonly offset: number;
  /** Undefined: its type or form is unknown, and `problem` says how. Its data lies in memory that is used again. */
  readonly txn: Txn | undefined;
  readonly problem?: string;
}

export interface ReadLogOptions<T> {
  readonly disk: Disk;
  readonly path: string;
  /** Where a record begins or an earlier reading ended; default the file's start. */
  readonly from?: number;
  /** What is kept of a record, whose window is exactly `entry`; undefined for nothing. {@link recordOf} reads it. */
  keep(entry: Reader, zxid: Zxid, offset: number): T | undefined;
}

/** Returns how the file ends. @throws Error with the operating system's `code` when it cannot be read */
export function readLogFile<T>({
  disk,
  path,
  from,
  keep,
}: ReadLogOptions<T>): AsyncGenerator<T[], LogFileEnd, undefined> {
  return inBatches(async ({ push, paced }) => {
    const file = await disk.open(path, "read");
    try {
      const visit = (entry: Reader, zxid: Zxid, offset: number): boolean => {
        const kept = keep(entry, zxid, offset);
        if (kept !== undefined) push(kept);
        return true;
      };
      return await scanLogFile(paced(file), visit, from);
    } finally {
      await file.close();
    }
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

/** Whether what follows the end is lost, as opposed to never written. */
export const isDamaged = ({ kind }: LogFileEnd): boolean => kind === "corrupt" || kind === "not a log";

/** A sentence without its full stop: where the file ends, and what to do about it. */
export function endText(end: LogFileEnd): string {
  switch (end.kind) {
    case "complete":
      return "whole to its end";
    case "stopped":
      return "read in part";
    case "headerless":
      return "it has no header, as when the server stopped before its first write was durable";
    case "not a log":
      return "this is no transaction log: it does not begin with ZKLG. Snapshots are for vivarium snapshot";
    case "torn":
      return `the write at byte ${end.goodBytes} was cut off (${end.reason}). A power failure can cause this; a server truncates the log here unless the watermark shows that later transactions were durable`;
    case "corrupt":
      return `damaged at byte ${end.goodBytes}: ${end.reason}. What follows cannot be trusted`;
  }
}
