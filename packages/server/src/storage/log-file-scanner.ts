import { internalSizes } from "@vivarium/core/base";
import { Reader } from "@vivarium/core/jute";
import { ENTRY_PATH_AT, entryPathLength, type Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { adler32OfView } from "./adler32.ts";
import { withFile } from "./file-access.ts";
import { fileChunks, type ReadableFile } from "./file-chunks.ts";
import { storageErrorFrom } from "./storage-error.ts";
import { holdsRecord, isZero, looksTorn, SECTOR_BYTES } from "./torn-tail.ts";
import {
  ENTRY_MIN_BYTES,
  entryZxid,
  LOG_HEADER_BYTES,
  LOG_MAGIC,
  MAX_GROUP_BYTES,
  RECORD_END,
  RECORD_HEADER_BYTES,
  RECORD_OVERHEAD_BYTES,
} from "./txn-log-format.ts";

/**
 * Receives one record. `entry` spans exactly the entry, as readTxn requires, and is valid only during the call. Return
 * false to stop the scan.
 */
export type VisitRecord = (entry: Reader, zxid: Zxid, fileOffset: number) => boolean;

/**
 * Receives the path `bytes[start, end)` of a record that is visited soon. The record is not verified yet. Return false
 * to receive no more paths until the next chunk of the file.
 */
export type PrefetchPath = (bytes: Uint8Array, start: number, end: number) => boolean;

/** The number of records whose paths are prefetched together, before the first of them is visited. */
const PREFETCH_RECORDS = 256;

export type LogFileEnd =
  /** The file ends, or its zero padding begins, right after a complete record. */
  | { kind: "complete"; goodBytes: number }
  /** The visitor stopped the scan. `goodBytes` is the offset of the record for which it returned false. */
  | { kind: "stopped"; goodBytes: number }
  /** The file has no header, because the server stopped before writing it. */
  | { kind: "headerless"; goodBytes: 0 }
  | { kind: "not a log"; goodBytes: 0 }
  /** The record after `goodBytes` was being written when the power failed. */
  | { kind: "torn"; goodBytes: number; reason: string }
  /** The record after `goodBytes` is corrupt. */
  | { kind: "corrupt"; goodBytes: number; reason: string };

/**
 * Reads one log file in chunks and passes each complete record to `visit`. Returns how the file ends; the caller
 * decides what that means for the whole log. If the file grows meanwhile, the scan ends at its earlier size.
 * @param from a record boundary found by an earlier scan. Default: the start of the file
 */
export async function scanLogFile(
  file: ReadableFile,
  visit: VisitRecord,
  from = 0,
  prefetch?: PrefetchPath,
): Promise<LogFileEnd> {
  const window = new FileWindow(file, await file.size(), from);
  try {
    if (from > 0) return await scanRecords(window, visit, prefetch);
    if (!(await window.fill(LOG_HEADER_BYTES))) return { kind: "headerless", goodBytes: 0 };
    if (window.reader.int() !== LOG_MAGIC) return await classifyMissingHeader(window);
    window.reader.offset = LOG_HEADER_BYTES;
    return await scanRecords(window, visit, prefetch);
  } finally {
    await window.close();
  }
}

/** Opens a log file and scans it. @throws StorageError on an I/O error */
export function scanFile(
  disk: Disk,
  path: string,
  visit: VisitRecord,
  from = 0,
  prefetch?: PrefetchPath,
): Promise<LogFileEnd> {
  return withLogFile(disk, path, (file) => scanLogFile(file, visit, from, prefetch));
}

/** Runs `work` on a log file that is open for reading. @throws StorageError on an I/O error */
export async function withLogFile<T>(disk: Disk, path: string, work: (file: ReadableFile) => Promise<T>): Promise<T> {
  try {
    return await withFile(disk.open(path, "read"), work);
  } catch (error) {
    throw storageErrorFrom(error, path, "reading the log");
  }
}

/**
 * Classifies a file without the magic number. An interrupted first write may have persisted any of its sectors, but a
 * lost header sector is all zeros.
 */
async function classifyMissingHeader(window: FileWindow): Promise<LogFileEnd> {
  window.reader.offset = 0;
  const start = await window.peek(2 * MAX_GROUP_BYTES);
  const headerIsLost = isZero(start, 0, Math.min(SECTOR_BYTES, start.length));
  const beyond = start.subarray(MAX_GROUP_BYTES);
  return { kind: headerIsLost && isZero(beyond, 0, beyond.length) ? "headerless" : "not a log", goodBytes: 0 };
}

async function scanRecords(window: FileWindow, visit: VisitRecord, prefetch?: PrefetchPath): Promise<LogFileEnd> {
  const entry = new Reader(window.reader.bytes);
  for (;;) {
    if (window.available < RECORD_HEADER_BYTES && !(await window.fill(RECORD_HEADER_BYTES))) {
      return window.restIsZero()
        ? { kind: "complete", goodBytes: window.position }
        : classifyInvalidRecord(window, "it is truncated");
    }
    const pause = visitBuffered(window, entry, visit, prefetch);
    if (pause.kind === "stopped") return { kind: "stopped", goodBytes: window.position };
    if (pause.kind === "zeros") return endAtZeros(window);
    if (pause.kind === "invalid") return classifyInvalidRecord(window, pause.reason);
    if (pause.kind === "entry" && !(await window.fill(pause.size + RECORD_OVERHEAD_BYTES)))
      return classifyInvalidRecord(window, `its length is ${pause.size}, but the file ends before that`);
  }
}

/** Why {@link visitBuffered} returned. "header" and "entry" name the part of the next record that is not buffered. */
type Pause =
  { kind: "stopped" | "zeros" | "header" } | { kind: "entry"; size: number } | { kind: "invalid"; reason: string };

/** Verifies and visits the buffered records. This loop is synchronous, because V8 optimizes async functions less well. */
function visitBuffered(window: FileWindow, entry: Reader, visit: VisitRecord, prefetch?: PrefetchPath): Pause {
  const { reader, filled } = window;
  const { bytes, view } = reader;
  let prefetchedTo = 0;
  for (let at = reader.offset; filled - at >= RECORD_HEADER_BYTES; at = reader.offset) {
    if (prefetch !== undefined && at >= prefetchedTo) prefetchedTo = prefetchPaths(window, prefetch);
    const size = view.getInt32(at + 8);
    const checksum = view.getUint32(at + 4);
    if (size === 0 && checksum === 0) return { kind: "zeros" };
    if (size < ENTRY_MIN_BYTES) return { kind: "invalid", reason: `its length is ${size}` };
    if (filled - at - RECORD_OVERHEAD_BYTES < size) return { kind: "entry", size };
    const start = at + RECORD_HEADER_BYTES;
    const end = start + size;
    if (bytes[end] !== RECORD_END) return { kind: "invalid", reason: "its end mark is missing" };
    if (view.getUint32(at) !== 0 || adler32OfView(view, start, end) !== checksum)
      return { kind: "invalid", reason: "its checksum is wrong" };
    entry.reset(bytes, start, end);
    if (!visit(entry, entryZxid(view, start), window.position)) return { kind: "stopped" };
    reader.offset = end + 1;
  }
  return { kind: "header" };
}

/** Announces the paths of the next buffered records, and returns the offset at which to do so again. */
function prefetchPaths({ reader, filled }: FileWindow, prefetch: PrefetchPath): number {
  const { bytes, view } = reader;
  let at = reader.offset;
  for (let count = 0; count < PREFETCH_RECORDS && filled - at >= RECORD_HEADER_BYTES; count++) {
    const size = view.getInt32(at + 8);
    if (size < ENTRY_MIN_BYTES || filled - at - RECORD_OVERHEAD_BYTES < size) break;
    const start = at + RECORD_HEADER_BYTES;
    const pathLength = entryPathLength(view, start, start + size);
    const pathAt = start + ENTRY_PATH_AT;
    if (pathLength !== -1 && !prefetch(bytes, pathAt, pathAt + pathLength)) return filled;
    at += size + RECORD_OVERHEAD_BYTES;
  }
  return at;
}

/**
 * Classifies a log that continues with zeros. Preallocated space is all zeros, so any data after them means that a
 * sector of the last write was lost.
 */
async function endAtZeros(window: FileWindow): Promise<LogFileEnd> {
  const goodBytes = window.position;
  const rest = await window.peek(MAX_GROUP_BYTES);
  if (isZero(rest, 0, rest.length)) return { kind: "complete", goodBytes };
  return { kind: "torn", goodBytes, reason: "it is all zeros, but more data follows it" };
}

/**
 * Classifies an invalid record as torn or corrupt. A torn write spans at most one commit group (the records that are
 * written and synced together), or one larger record that was written alone.
 */
async function classifyInvalidRecord(window: FileWindow, reason: string): Promise<LogFileEnd> {
  const goodBytes = window.position;
  const { reader, available } = window;
  const size = available < RECORD_HEADER_BYTES ? 0 : reader.view.getInt32(reader.offset + 8);
  const reachBytes = Math.max(MAX_GROUP_BYTES, size + RECORD_OVERHEAD_BYTES);
  const rest = await window.peek(reachBytes + MAX_GROUP_BYTES);
  const beyond = rest.subarray(reachBytes);
  const isOneWrite = isZero(beyond, 0, beyond.length) && (reachBytes === MAX_GROUP_BYTES || !holdsRecord(rest));
  const torn = isOneWrite && looksTorn(rest, goodBytes);
  return { kind: torn ? "torn" : "corrupt", goodBytes, reason };
}

/** The buffered part of a file. Complete records are read in place, without copying. */
class FileWindow {
  readonly reader: Reader;
  readonly #file: ReadableFile;
  readonly #size: number;
  readonly #chunks: AsyncGenerator<Uint8Array, void, void>;
  /** The file offset of the first buffered byte. */
  #base: number;
  filled = 0;

  constructor(file: ReadableFile, size: number, from: number) {
    this.#file = file;
    this.#size = size;
    this.#base = from;
    this.#chunks = fileChunks(file, from);
    this.reader = new Reader(new Uint8Array(Math.min(size, internalSizes.fileChunkBytes)));
  }

  get available(): number {
    return this.filled - this.reader.offset;
  }

  /** The file offset of the reader. */
  get position(): number {
    return this.#base + this.reader.offset;
  }

  restIsZero(): boolean {
    return isZero(this.reader.bytes, this.reader.offset, this.filled);
  }

  /** Buffers at least `needed` bytes. Returns false if the file ends first. */
  async fill(needed: number): Promise<boolean> {
    const left = this.#size - this.position;
    const targetBytes = needed > left ? Math.min(left, internalSizes.fileChunkBytes) : needed;
    while (this.available < targetBytes) {
      const { value: chunk } = await this.#chunks.next();
      if (chunk === undefined) break;
      this.#append(chunk.subarray(0, left - this.available));
    }
    return this.available >= needed;
  }

  #append(chunk: Uint8Array): void {
    const { reader, available } = this;
    const length = available + chunk.length;
    const bytes =
      length > reader.bytes.length ? new Uint8Array(Math.max(length, 2 * internalSizes.fileChunkBytes)) : reader.bytes;
    bytes.set(reader.bytes.subarray(reader.offset, this.filled));
    bytes.set(chunk, available);
    this.#base += reader.offset;
    this.filled = length;
    reader.reset(bytes, 0, bytes.length);
  }

  /** Reads up to `limit` bytes from the current position into a new buffer, without advancing. */
  async peek(limit: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(Math.min(limit, this.#size - this.position));
    return bytes.subarray(0, await this.#file.read(bytes, this.position));
  }

  /** Must be called before the file is closed. */
  async close(): Promise<void> {
    await this.#chunks.return();
  }
}
