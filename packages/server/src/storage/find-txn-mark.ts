/** Finds the mark (zxid and checksum) of a transaction. Two members use marks to compare their histories. */
import { Reader } from "@vivarium/core/jute";
import {
  type CommonPoint,
  OpCode,
  readTxn,
  TXN_DIGEST_BYTES,
  TXN_HEADER_BYTES,
  type TxnBody,
  type TxnMark,
  type Zxid,
} from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { adler32 } from "./adler32.ts";
import { listLogs } from "./file-names.ts";
import { LogContinuity } from "./log-continuity.ts";
import type { LogIndex } from "./log-index.ts";
import { readTxnLog } from "./txn-log-reader.ts";
import { readWatermark, type VersionDirectories } from "./watermark-file.ts";

/** Like {@link CommonPoint}, with the transaction's mark in place of its checksum. */
export interface LoggedPoint extends Omit<CommonPoint, "checksum"> {
  /** Null if the transaction is no longer in the log. */
  readonly mark: TxnMark | null;
}

/**
 * Returns the mark of a log entry. Its checksum excludes the tree digest, so that a wrong or disabled digest is not
 * mistaken for a diverged history. It also excludes the body of closeSession, which Apache omits with
 * `closeSessionTxn.enabled=false`, and every body that has several forms; the session, cxid and
 * time in the header still identify the transaction.
 *
 * @throws ProtocolError if the entry is not a transaction
 */
export function txnMarkOf(entry: Uint8Array): TxnMark {
  const { header, body, digest } = readTxn(new Reader(entry));
  const bodyEnd = entry.length - (digest === null ? 0 : TXN_DIGEST_BYTES);
  const isHeaderOnly = header.type === OpCode.closeSession || hasSeveralForms(body);
  return { zxid: header.zxid, stableChecksum: adler32(entry, 0, isHeaderOnly ? TXN_HEADER_BYTES : bodyEnd) | 0 };
}

/** A character outside the Basic Multilingual Plane, or the replacement character that it turns into. */
const UNSTABLE_CHARACTER = /[\u{10000}-\u{10ffff}\ufffd]/u;

/**
 * Whether members of one history can log this body with different bytes. The result is the same for each of its forms.
 * Apache ZooKeeper does not copy a transaction's bytes, but encodes its objects again for each log and each DIFF.
 */
export function hasSeveralForms(body: TxnBody): boolean {
  if (body.type === OpCode.closeSession) return true;
  // DataTree.processTxn changes the type of each operation of a failed multi to "error", and keeps its bytes.
  if (body.type === OpCode.multi) return body.txns.some((txn) => txn.type === OpCode.error || hasSeveralForms(txn));
  // SerializeUtils.deserializeTxn adds this field to a create of ZooKeeper 3.3.
  if (body.type === OpCode.create && body.parentCVersion === -1) return true;
  // BinaryOutputArchive encodes each half of a surrogate pair separately, and BinaryInputArchive reads that as invalid
  // UTF-8. Paths cannot have such characters.
  return "acl" in body && body.acl.some(({ id }) => UNSTABLE_CHARACTER.test(id.id ?? ""));
}

/**
 * If the history skips `zxid` on its way to a later epoch, returns the last transaction before that epoch. The
 * watermark file records it, even if the log before that epoch was purged or never received.
 *
 * @returns null if the watermark file records no such epoch start
 * @throws StorageError on an I/O error
 */
export async function findEpochEnd(
  disk: Disk,
  directories: VersionDirectories,
  zxid: Zxid,
): Promise<LoggedPoint | null> {
  const { watermark } = await readWatermark(disk, directories);
  const start = watermark?.epochStarts.find(
    ([first, previous, isAssumed]) => !isAssumed && previous < zxid && zxid < first,
  );
  return start === undefined ? null : { zxid: start[1], mark: null, isLast: true };
}

/**
 * Finds the last logged transaction that is not after `zxid`. It reads at most one log file and the start of the next.
 *
 * @param through the last zxid that is flushed
 * @returns null if the log does not go back that far
 * @throws StorageError if the log is damaged or has a gap there
 */
export async function findCommonPoint(
  disk: Disk,
  directories: VersionDirectories,
  { zxid, through, index }: { zxid: Zxid; through: Zxid; index?: LogIndex },
): Promise<LoggedPoint | null> {
  const file = (await listLogs(disk, directories.logs)).findLast((log) => log.zxid <= zxid);
  if (file === undefined) return null;
  const from = index?.floor(zxid);
  const lastMatch = { entry: new Uint8Array(0), length: 0, isLast: false, unproven: -1 };
  await readTxnLog({
    disk,
    directory: directories.logs,
    after: Math.max(file.zxid, from?.zxid ?? 0) - 1,
    from,
    through,
    continuity: await LogContinuity.read(disk, directories),
    onUnproven: ({ next }) => {
      lastMatch.unproven = next;
    },
    visit({ bytes, offset, end }, visited) {
      if (visited > zxid) {
        lastMatch.isLast = visited !== lastMatch.unproven;
        return false;
      }
      lastMatch.length = end - offset;
      if (lastMatch.entry.length < lastMatch.length) lastMatch.entry = new Uint8Array(2 * lastMatch.length);
      lastMatch.entry.set(bytes.subarray(offset, end));
      lastMatch.isLast = visited === zxid;
      return visited < zxid;
    },
  });
  if (lastMatch.length === 0) return null;
  const mark = txnMarkOf(lastMatch.entry.subarray(0, lastMatch.length));
  return { zxid: mark.zxid, mark, isLast: lastMatch.isLast };
}
