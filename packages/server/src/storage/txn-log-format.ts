/**
 * The transaction log file format:
 *
 *   header: int "ZKLG" | int version 2 | long dbid 0
 *   record: long Adler-32 of the entry | int length | entry | 'B'        (repeated)
 *   zeros to the end of the preallocated space
 *
 * @see Apache's FileTxnLog
 */
import type { Writer } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import { adler32OfView } from "./adler32.ts";

export const LOG_MAGIC = 0x5a4b4c47;
export const LOG_HEADER_BYTES = 16;
const LOG_VERSION = 2;

/** Checksum and length, before the entry. */
export const RECORD_HEADER_BYTES = 12;
/** The byte after every entry: 'B'. */
export const RECORD_END = 0x42;
/** The size of a record without its entry. */
export const RECORD_OVERHEAD_BYTES = RECORD_HEADER_BYTES + 1;

/**
 * The maximum size of a group of records that are written and synced together. It bounds the extent of a torn write.
 */
export const MAX_GROUP_BYTES = 8 * 1024 * 1024;

/** The offset of TxnHeader.zxid in an entry, after clientId and cxid. */
const ENTRY_ZXID_AT = 12;
/** The offset of TxnHeader.time in an entry. */
const ENTRY_TIME_AT = 20;
/** The minimum size of an entry, which is a TxnHeader alone. */
export const ENTRY_MIN_BYTES = 32;

export function writeLogHeader(writer: Writer): void {
  writer.int(LOG_MAGIC);
  writer.int(LOG_VERSION);
  writer.number(0);
}

export function writeRecord(writer: Writer, entry: Uint8Array): void {
  const size = entry.length;
  const at = writer.claim(size + RECORD_OVERHEAD_BYTES);
  const { bytes, view } = writer;
  bytes.set(entry, at + RECORD_HEADER_BYTES);
  view.setUint32(at, 0);
  view.setUint32(at + 4, adler32OfView(view, at + RECORD_HEADER_BYTES, at + RECORD_HEADER_BYTES + size));
  view.setInt32(at + 8, size);
  bytes[at + RECORD_HEADER_BYTES + size] = RECORD_END;
}

/** The zxid of the entry that begins at `at`. */
export function entryZxid(view: DataView, at: number): Zxid {
  return longAt(view, at + ENTRY_ZXID_AT);
}

/** The leader's timestamp of the entry that begins at `at`, in milliseconds since 1970. */
export function entryTimeMs(view: DataView, at: number): number {
  return longAt(view, at + ENTRY_TIME_AT);
}

function longAt(view: DataView, at: number): number {
  return view.getInt32(at) * 0x1_0000_0000 + view.getUint32(at + 4);
}
