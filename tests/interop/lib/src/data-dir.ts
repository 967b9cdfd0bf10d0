// Reads the logs and snapshots in a data directory, independently of Vivarium's and Apache's code.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { In } from "./jute.ts";

const zxidOf = (name: string) => BigInt(`0x${name.split(".")[1]}`);

/** Lists the files in `version-2` with a prefix such as "log" or "snapshot", in zxid order. */
export function filesOf(dir: string, prefix: string): string[] {
  const version2 = join(dir, "version-2");
  if (!existsSync(version2)) return [];
  const names = readdirSync(version2).filter((name) =>
    new RegExp(`^${prefix}\\.[0-9a-f]+(\\.gz|\\.snappy)?$`).test(name),
  );
  return names.sort((a, b) => (zxidOf(a) < zxidOf(b) ? -1 : 1)).map((name) => join(version2, name));
}

export interface LogRecord {
  readonly clientId: bigint;
  readonly cxid: number;
  readonly zxid: bigint;
  readonly time: bigint;
  readonly type: number;
  readonly entry: Buffer;
  /** The offset just after the record. */
  readonly end: number;
  readonly digest?: bigint;
}

/** Reads the complete records of a log file. Returns none if the writer was killed before the header reached the disk. */
export function readLog(file: string): LogRecord[] {
  const bytes = readFileSync(file);
  const input = new In(bytes);
  if (input.left < 16) return [];
  if (input.int() !== 0x5a4b4c47) throw new Error(`${file}: not a transaction log`);
  input.offset = 16;
  const records: LogRecord[] = [];
  while (input.left >= 12) {
    input.long();
    const length = input.int();
    if (length <= 0 || length + 1 > input.left || bytes[input.offset + length] !== 0x42) break;
    const entry = bytes.subarray(input.offset, input.offset + length);
    input.offset += length + 1;
    const header = new In(entry);
    const tail = new In(entry, Math.max(32, length - 12));
    const hasDigest = tail.left === 12 && tail.int() === 2;
    records.push({
      clientId: header.long(),
      cxid: header.int(),
      zxid: header.long(),
      time: header.long(),
      type: header.int(),
      entry,
      end: input.offset,
      ...(hasDigest && { digest: BigInt.asUintN(64, tail.long()) }),
    });
  }
  return records;
}

/** All records of all log files, in order. */
export const readLogs = (dir: string): LogRecord[] => filesOf(dir, "log").flatMap(readLog);

const [ERROR_TXN, SESSIONMOVED, TXN_HEADER_BYTES] = [-1, -118, 32];

/** Whether a transaction is a Vivarium leader's record that a session was resumed. */
export const isResumption = ({ type, cxid, entry }: Pick<LogRecord, "type" | "cxid" | "entry">): boolean =>
  type === ERROR_TXN && cxid === -1 && entry.readInt32BE(TXN_HEADER_BYTES) === SESSIONMOVED;

/**
 * Reads the digest section of a plain or gzip snapshot. Returns undefined if there is none or the file is incomplete.
 * Apache writes snapshots under their final name, so a kill can leave one at any length.
 */
export function snapshotDigest(file: string): { zxid: bigint; digest: bigint } | undefined {
  if (file.endsWith(".snappy")) return undefined;
  const raw = readFileSync(file);
  const bytes = file.endsWith(".gz") ? gunzipIfComplete(raw) : raw;
  const seal = 13;
  // A seal (checksum and terminator) follows the tree. Then come the digest (20 bytes and a seal) and the last zxid
  // (8 bytes and a seal).
  for (const fromEnd of [8 + seal + 20 + seal, 20 + seal]) {
    if (bytes.length < fromEnd) continue;
    const input = new In(bytes, bytes.length - fromEnd);
    const [zxid, version, digest] = [input.long(), input.int(), BigInt.asUintN(64, input.long())];
    if (version === 2) return { zxid, digest };
  }
  return undefined;
}

function gunzipIfComplete(raw: Buffer): Buffer {
  try {
    return gunzipSync(raw);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "Z_BUF_ERROR" || code === "Z_DATA_ERROR") return Buffer.alloc(0);
    throw error;
  }
}
