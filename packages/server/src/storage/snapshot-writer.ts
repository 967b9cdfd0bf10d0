import { dirname } from "node:path";
import { Writer } from "@vivarium/core/jute";
import { DIGEST_VERSION, type SnapshotSource } from "@vivarium/core/protocol";
import type { Clock, Disk, DiskFile } from "@vivarium/core/runtime";
import { ADLER32_START, adler32OfView } from "./adler32.ts";
import { Compression, type SnapshotFile, snapshotPath } from "./file-names.ts";
import { type Chunks, compress } from "./snapshot-compression.ts";
import { writeContent } from "./snapshot-content-writer.ts";
import { SNAPSHOT_MAGIC, SNAPSHOT_VERSION, writeSeal } from "./snapshot-format.ts";
import { SnapshotPace } from "./snapshot-pace.ts";
import { storageErrorFrom } from "./storage-error.ts";

export interface WriteSnapshotOptions {
  disk: Disk;
  clock: Clock;
  /** The version-2 directory of dataDir. */
  directory: string;
  /** Default: the name under which recovery loads the snapshot. */
  path?: string;
  compression: Compression;
  /** `serializeLastProcessedZxid.enabled`: whether the file ends with the last processed zxid. */
  lastProcessedZxid: boolean;
  /**
   * Makes the temporary file name unique, because an aborted snapshot may still be writing when the next one starts.
   */
  unfinishedSuffix: string;
  /** Discards the snapshot if aborted before `onComplete` is called. */
  signal: AbortSignal;
  /**
   * The uncompressed size of a snapshot that must not fill the disk, because the log needs the space. If it is set, the
   * snapshot fails with ENOSPC as soon as it is known not to fit.
   */
  expectedBytes?: number | undefined;
  /**
   * Whether the server cannot serve until the snapshot is written, as in a SNAP sync. The writer then gets at least half of
   * the time of a busy event loop. Default false: one slice per turn.
   */
  isUrgent?: boolean;
  /** Called with the size of each write to the file, once the previous one has completed. */
  onWritten?(bytes: number): void;
  /** Called when the content is durable, just before the file is renamed. */
  onComplete(): void;
}

/**
 * The number of bytes between syncs. Periodic syncs keep the final sync short, and limit the delay to concurrent syncs
 * of the log.
 */
const SYNC_EVERY_BYTES = 16 * 1024 * 1024;

/** A snapshot with `expectedBytes` leaves a tenth of that size free for the log, but no more than this. */
const MAX_RESERVE_BYTES = 16 * 1024 * 1024;

/**
 * Writes a fuzzy snapshot while the state keeps changing. The state is serialized in slices short enough for one
 * event-loop turn, and several slices share one disk write. The file gets its final name only after it is synced, so a
 * visible snapshot is always complete. Always closes `source`.
 * @returns null if the snapshot was aborted
 * @throws StorageError if the snapshot could not be written
 */
export async function writeSnapshot(
  source: SnapshotSource,
  options: WriteSnapshotOptions,
): Promise<SnapshotFile | null> {
  const { disk, directory, compression, unfinishedSuffix, signal, onComplete } = options;
  const path = options.path ?? snapshotPath(directory, source.zxid, compression);
  const unfinished = `${path}.${unfinishedSuffix}.tmp`;
  try {
    const file = await disk.open(unfinished, "create");
    try {
      const pace = new SnapshotPace(options);
      const slices = nonEmpty(snapshotSlices(source, options), pace);
      await writeChunks(file, compress(slices, compression), { ...options, pace });
    } finally {
      await file.close();
    }
    signal.throwIfAborted();
    onComplete();
    await disk.rename(unfinished, path);
    await disk.syncDirectory(dirname(path));
    return { path, zxid: source.zxid, compression };
  } catch (error) {
    await disk.unlink(unfinished).catch(() => {});
    if (signal.aborted) return null;
    throw storageErrorFrom(error, path, "writing a snapshot");
  } finally {
    source.close();
  }
}

/** Writes and syncs the file. One write and one sync may be in flight while the next chunks are serialized. */
async function writeChunks(
  file: DiskFile,
  chunks: Chunks,
  options: WriteSnapshotOptions & { pace: SnapshotPace },
): Promise<void> {
  const { pace, signal, onWritten, expectedBytes } = options;
  let [gathered, spare] = [new Writer(), new Writer()];
  let position = 0;
  let synced = 0;
  let [writing, syncing] = [Promise.resolve(), Promise.resolve()];
  try {
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      gathered.raw(chunk);
      if (!pace.isWriteDue(gathered.length)) {
        await pace.afterSlice();
        continue;
      }
      await writing;
      if (expectedBytes !== undefined) await checkSpace(position, gathered.length, { ...options, expectedBytes });
      if (position - synced >= SYNC_EVERY_BYTES) {
        await syncing;
        syncing = awaitedLater(file.datasync());
        synced = position;
      }
      writing = awaitedLater(file.write(gathered.written(), position));
      position += gathered.length;
      onWritten?.(gathered.length);
      [gathered, spare] = [spare, gathered];
      gathered.reset();
    }
  } finally {
    // The caller closes the file next.
    await Promise.allSettled([writing, syncing]);
  }
  await Promise.all([writing, syncing]);
  if (expectedBytes !== undefined) await checkSpace(position, gathered.length, { ...options, expectedBytes });
  await file.write(gathered.written(), position);
  await file.datasync();
}

/**
 * Checks the free space before a write. The size of a compressed snapshot is unknown, so only its next write counts.
 * @throws ENOSPC if the rest of the snapshot would leave too little for the log
 */
async function checkSpace(
  position: number,
  length: number,
  { disk, directory, compression, expectedBytes }: WriteSnapshotOptions & { expectedBytes: number },
): Promise<void> {
  const remainingBytes = Math.max(length, compression === Compression.none ? expectedBytes - position : 0);
  const neededBytes = remainingBytes + Math.min(Math.floor(expectedBytes / 10), MAX_RESERVE_BYTES);
  const freeBytes = await disk.freeBytes(directory);
  if (freeBytes >= neededBytes) return;
  throw Object.assign(new Error(`${neededBytes} bytes are needed, but ${freeBytes} are free`), { code: "ENOSPC" });
}

/** Keeps a failure from being reported as an unhandled rejection before the caller awaits the operation. */
function awaitedLater(operation: Promise<void>): Promise<void> {
  operation.catch(() => {});
  return operation;
}

/**
 * Waits a turn after each empty slice, which means that the source has only skipped nodes. A compressor would otherwise ask for
 * more input in one long chain of microtasks.
 */
async function* nonEmpty(slices: Iterable<Uint8Array>, pace: SnapshotPace): AsyncGenerator<Uint8Array> {
  for (const slice of slices) {
    if (slice.length > 0) yield slice;
    else await pace.afterSlice();
  }
}

/** Yields the uncompressed file content. Each slice is valid only until the next is requested. */
export function* snapshotSlices(
  source: SnapshotSource,
  options: { lastProcessedZxid: boolean },
): Generator<Uint8Array, void, void> {
  const writer = new Writer();
  let adler = ADLER32_START;
  let summed = 0;
  const sum = (): number => {
    adler = adler32OfView(writer.view, summed, writer.length, adler);
    summed = writer.length;
    return adler;
  };
  const slice = (): Uint8Array => {
    sum();
    const written = writer.written();
    writer.reset();
    summed = 0;
    return written;
  };
  writer.int(SNAPSHOT_MAGIC);
  writer.int(SNAPSHOT_VERSION);
  writer.number(-1);
  for (const _ of writeContent(writer, source)) yield slice();
  writeSeal(writer, sum());
  const digest = source.digest();
  if (digest !== null) {
    writer.number(digest.zxid);
    writer.int(DIGEST_VERSION);
    writer.long(BigInt.asIntN(64, digest.treeDigest));
    writeSeal(writer, sum());
  }
  if (options.lastProcessedZxid) {
    writer.number(source.lastProcessedZxid());
    writeSeal(writer, sum());
  }
  yield slice();
}
