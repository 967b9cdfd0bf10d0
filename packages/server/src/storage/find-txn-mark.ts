/** Finds the mark (zxid and checksum) of a transaction. Two members use marks to compare their histories. */
import { Reader } from "@vivarium/core/jute";
import {
  type CommonPoint,
  OpCode,
  readTxn,
  TXN_DIGEST_BYTES,
  TXN_HEADER_BYTES,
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

/**
 * Returns the zxid and checksum of a log entry. The checksum covers only the bytes that all servers log identically. It
 * excludes the tree digest, so that a wrong or disabled digest is not mistaken for a diverged history. It also excludes
 * the body of closeSession, which Apache omits with `closeSessionTxn.enabled=false`.
 *
 * @throws ProtocolError if the entry is not a transaction
 */
export function txnMarkOf(entry: Uint8Array): TxnMark {
  const { header, digest } = readTxn(new Reader(entry));
  const bodyEnd = entry.length - (digest === null ? 0 : TXN_DIGEST_BYTES);
  const end = header.type === OpCode.closeSession ? TXN_HEADER_BYTES : bodyEnd;
  return { zxid: header.zxid, checksum: adler32(entry, 0, end) | 0 };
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
): Promise<CommonPoint | null> {
  const { watermark } = await readWatermark(disk, directories);
  const start = watermark?.epochStarts.find(
    ([first, previous, isAssumed]) => !isAssumed && previous < zxid && zxid < first,
  );
  return start === undefined ? null : { zxid: start[1], checksum: null, isLast: true };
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
): Promise<CommonPoint | null> {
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
  return lastMatch.length === 0
    ? null
    : { ...txnMarkOf(lastMatch.entry.subarray(0, lastMatch.length)), isLast: lastMatch.isLast };
}
