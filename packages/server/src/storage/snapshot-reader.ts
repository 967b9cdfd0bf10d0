import { ProtocolError } from "@vivarium/core/jute";
import type { SnapshotNode, SnapshotSink, Zxid, ZxidDigest } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { Damage, DamagedDataError } from "./damaged-data-error.ts";
import { withFile } from "./file-access.ts";
import { fileChunks, type ReadableFile } from "./file-chunks.ts";
import { Compression, listSnapshots, type SnapshotFile } from "./file-names.ts";
import type { OnRecoveryProgress } from "./recovery-progress.ts";
import { decompress, GZIP_MAGIC, SNAPPY_MAGIC } from "./snapshot-compression.ts";
import { END_MARK } from "./snapshot-format.ts";
import { SnapshotParser } from "./snapshot-parser.ts";
import { storageErrorFrom } from "./storage-error.ts";

const PLAIN_MIN_BYTES = 10;
/** The maximum number of snapshot files to try. */
const MAX_CANDIDATES = 100;

export interface DamagedSnapshot extends SnapshotFile {
  readonly reason: string;
}

export interface LoadedSnapshot<State> {
  file: SnapshotFile;
  /** The wall-clock time at which the file was written. */
  writtenMs: number;
  state: State;
  /** The newer snapshots that could not be read, newest first. */
  damaged: DamagedSnapshot[];
}

export interface LoadSnapshotOptions<State> {
  disk: Disk;
  /** The version-2 directory of dataDir. */
  directory: string;
  /** Later snapshots are ignored. Default: no limit. */
  maxZxid?: Zxid | undefined;
  /**
   * Creates a sink for one snapshot. It is discarded unless `finish` is called. The sink and `finish` throw
   * ProtocolError for invalid content.
   */
  createSink(zxid: Zxid): SnapshotSink & { finish(): State };
  onWarning(message: string): void;
  onProgress?: OnRecoveryProgress | undefined;
}

/** Called after each chunk of the file is parsed. The sizes are those on disk. */
type OnChunk = (progress: { records: number; bytes: number; totalBytes: number }) => void;

/**
 * Loads the newest readable snapshot. Each attempt uses a new sink, so data from a corrupt file never reaches the
 * result.
 * @returns null if there are no snapshot files
 * @throws StorageError if there are snapshot files but none is readable
 * @see Apache's FileSnap.deserialize
 */
export async function loadNewestSnapshot<State>(
  options: LoadSnapshotOptions<State>,
): Promise<LoadedSnapshot<State> | null> {
  const { disk, directory, createSink, onWarning, onProgress } = options;
  const files = await listSnapshots(disk, directory, options.maxZxid);
  if (files.length === 0) return null;
  const damaged: DamagedSnapshot[] = [];
  for (const file of files.slice(0, MAX_CANDIDATES)) {
    try {
      const sink = createSink(file.zxid);
      await readSnapshot(disk, file, sink, (progress) =>
        onProgress?.({ phase: "snapshot", path: file.path, ...progress }),
      );
      const state = sink.finish();
      const writtenMs = (await disk.stat(file.path))?.modifiedMs ?? 0;
      return { file, writtenMs, state, damaged };
    } catch (error) {
      if (!isBadContent(error)) throw storageErrorFrom(error, file.path, "reading the snapshot");
      damaged.push({ ...file, reason: error.message });
      onWarning(`${file.path}: not usable (${error.message}); trying the snapshot before it`);
    }
  }
  throw new DamagedDataError(
    Damage.corrupt,
    (files[0] as SnapshotFile).path,
    `neither this snapshot nor any older one can be read (${damaged[0]?.reason})`,
  );
}

/**
 * Reads one file into `sink`.
 * @throws ProtocolError or a zlib error if the content is invalid
 */
export async function readSnapshot(
  disk: Disk,
  snapshot: SnapshotFile,
  sink: SnapshotSink,
  onChunk?: OnChunk,
): Promise<SnapshotParser> {
  return withFile(disk.open(snapshot.path, "read"), (file) =>
    readSnapshotFile(file, snapshot.compression, sink, onChunk),
  );
}

/** Whether a snapshot is intact. Reads the whole file. @throws StorageError on an I/O error */
export async function isSnapshotIntact(disk: Disk, snapshot: SnapshotFile): Promise<boolean> {
  return (await lastZxidInSnapshot(disk, snapshot)) !== null;
}

/**
 * The last transaction that a snapshot is known to contain. In a fuzzy snapshot, that is later than its name. Reads the
 * whole file.
 * @returns null if the snapshot is not intact
 * @throws StorageError on an I/O error
 */
export async function lastZxidInSnapshot(disk: Disk, snapshot: SnapshotFile): Promise<Zxid | null> {
  const ignore = () => {};
  let lastZxid = snapshot.zxid;
  const node = ({ stat }: SnapshotNode): void => {
    lastZxid = Math.max(lastZxid, stat.mzxid, stat.pzxid);
  };
  const digest = ({ zxid }: ZxidDigest): void => {
    lastZxid = Math.max(lastZxid, zxid);
  };
  try {
    await readSnapshot(disk, snapshot, { session: ignore, acl: ignore, node, digest });
    return lastZxid;
  } catch (error) {
    if (isBadContent(error)) return null;
    throw storageErrorFrom(error, snapshot.path, "reading the snapshot");
  }
}

/** Like {@link readSnapshot}, for an open file. */
export async function readSnapshotFile(
  file: ReadableFile,
  compression: Compression,
  sink: SnapshotSink,
  onChunk?: OnChunk,
): Promise<SnapshotParser> {
  if (!(await looksComplete(file, compression))) throw new ProtocolError("it is incomplete");
  const parser = new SnapshotParser(sink);
  const totalBytes = await file.size();
  async function* storedChunks(): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    for await (const chunk of fileChunks(file)) {
      yield chunk;
      bytes += chunk.length;
      if (bytes === chunk.length && compression === Compression.none) {
        sink.expect?.(Math.ceil((parser.nodeCount * totalBytes) / bytes));
      }
      onChunk?.({ records: parser.nodeCount, bytes, totalBytes });
    }
  }
  for await (const chunk of decompress(storedChunks(), compression)) parser.push(chunk);
  parser.finish();
  return parser;
}

/** Checks only the first or last bytes, as Apache does. This is cheap and detects a truncated uncompressed file. */
export async function looksComplete(file: ReadableFile, compression: Compression): Promise<boolean> {
  const size = await file.size();
  switch (compression) {
    case Compression.none:
      return size >= PLAIN_MIN_BYTES && (await hasBytesAt(file, size - END_MARK.length, END_MARK));
    case Compression.gzip:
      return hasBytesAt(file, 0, GZIP_MAGIC);
    case Compression.snappy:
      return hasBytesAt(file, 0, SNAPPY_MAGIC);
  }
}

async function hasBytesAt(file: ReadableFile, position: number, expected: Uint8Array): Promise<boolean> {
  const actual = new Uint8Array(expected.length);
  const count = await file.read(actual, position);
  return count === expected.length && expected.every((byte, i) => actual[i] === byte);
}

/** Whether an error means invalid content. Recovery can skip such a file, but must not ignore an I/O error. */
export function isBadContent(error: unknown): error is Error {
  if (error instanceof ProtocolError) return true;
  const { code } = error as { code?: string };
  return typeof code === "string" && code.startsWith("Z_");
}
