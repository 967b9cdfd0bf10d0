import { ProtocolError, Reader, Writer } from "@vivarium/core/jute";
import { readTxn, type Zxid } from "@vivarium/core/protocol";
import type { Disk, DiskFile } from "@vivarium/core/runtime";
import { type LogFileEnd, StorageError, writeLogHeader, writeRecord } from "../../storage/index.ts";
import { readLogFile } from "./read-log.ts";

export interface RewriteOptions {
  readonly disk: Disk;
  readonly from: string;
  /** The output file, which must not exist. If undefined, this is a dry run. */
  readonly to: string | undefined;
  /** The last transaction to keep. Default: all. */
  readonly through?: Zxid | undefined;
  /** If true, a record with a wrong checksum is kept if its framing is intact and its transaction can be decoded. */
  readonly ignoreChecksums?: boolean | undefined;
}

export interface RewriteResult {
  readonly records: number;
  /** The last zxid kept; null if there is none. */
  readonly last: Zxid | null;
  /** The transactions that were kept despite a wrong checksum. */
  readonly corrected: readonly Zxid[];
  readonly hasThrough: boolean;
  /** Where and why reading of the input file ended. */
  readonly end: LogFileEnd;
}

const HEADER_BYTES = 12;
const MAX_ENTRY_BYTES = 256 * 1024 * 1024;

/**
 * Writes a truncated copy of a log file, or a copy with corrected checksums, and syncs it. The input file is never
 * modified.
 * @throws StorageError if `to` exists or `from` is not a log
 */
export async function rewriteLog({ disk, from, to, through, ignoreChecksums }: RewriteOptions): Promise<RewriteResult> {
  if (to !== undefined && (await disk.stat(to)) !== null) {
    throw new StorageError(to, "it already exists", "Move it away, or specify another file with --out.");
  }
  const output = to === undefined ? undefined : new RecordOutput(await disk.open(to, "create"));
  try {
    const rewritten = await copyRecords({ disk, from, through, ignoreChecksums }, output);
    await output?.finish();
    return rewritten;
  } catch (error) {
    await output?.close();
    if (to !== undefined) await disk.unlink(to).catch(() => {});
    throw error;
  }
}

async function copyRecords(
  { disk, from, through = Number.POSITIVE_INFINITY, ignoreChecksums = false }: Omit<RewriteOptions, "to">,
  output: RecordOutput | undefined,
): Promise<RewriteResult> {
  const corrected: Zxid[] = [];
  let records = 0;
  let last: Zxid | null = null;
  let hasThrough = false;
  let position = 0;
  for (;;) {
    const reading = readLogFile({
      disk,
      path: from,
      from: position,
      keep: (entry, zxid) => (zxid > through ? undefined : { zxid, bytes: entry.bytes.slice(entry.offset, entry.end) }),
    });
    let next = await reading.next();
    for (; next.done !== true; next = await reading.next()) {
      for (const { zxid, bytes } of next.value) {
        await output?.add(bytes);
        records++;
        last = zxid;
        hasThrough ||= zxid === through;
      }
    }
    const end: LogFileEnd = next.value;
    if (end.kind === "not a log")
      throw new StorageError(
        from,
        "it does not begin with ZKLG, so it is not a transaction log",
        "Specify another file.",
      );
    const record =
      ignoreChecksums && end.kind === "corrupt" ? await readIgnoringChecksum(disk, from, end.goodBytes) : undefined;
    if (record === undefined || record.zxid > through || record.zxid <= (last ?? 0))
      return { records, last, corrected, hasThrough, end };
    await output?.add(record.bytes);
    corrected.push(record.zxid);
    records++;
    last = record.zxid;
    position = end.goodBytes + HEADER_BYTES + record.bytes.length + 1;
  }
}

/** Reads the entry at offset `at`. Returns undefined unless everything but its checksum is valid. */
async function readIgnoringChecksum(
  disk: Disk,
  path: string,
  at: number,
): Promise<{ zxid: Zxid; bytes: Uint8Array } | undefined> {
  const file = await disk.open(path, "read");
  try {
    const header = new Uint8Array(HEADER_BYTES);
    if ((await file.read(header, at)) < HEADER_BYTES) return undefined;
    const size = new DataView(header.buffer).getInt32(8);
    if (size < 32 || size > MAX_ENTRY_BYTES) return undefined;
    const bytes = new Uint8Array(size + 1);
    if ((await file.read(bytes, at + HEADER_BYTES)) <= size || bytes[size] !== 0x42) return undefined;
    const entry = bytes.subarray(0, size);
    return { zxid: readTxn(new Reader(entry)).header.zxid, bytes: entry };
  } catch (error) {
    if (error instanceof ProtocolError) return undefined;
    throw error;
  } finally {
    await file.close();
  }
}

/** A buffered writer of log records. */
class RecordOutput {
  readonly #file: DiskFile;
  readonly #writer = new Writer();
  #position = 0;

  constructor(file: DiskFile) {
    this.#file = file;
    writeLogHeader(this.#writer);
  }

  async add(entry: Uint8Array): Promise<void> {
    writeRecord(this.#writer, entry);
    if (this.#writer.length > 1024 * 1024) await this.#flush();
  }

  async finish(): Promise<void> {
    await this.#flush();
    await this.#file.datasync();
    await this.#file.close();
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #flush(): Promise<void> {
    const bytes = this.#writer.copy();
    this.#writer.reset();
    await this.#file.write(bytes, this.#position);
    this.#position += bytes.length;
  }
}
