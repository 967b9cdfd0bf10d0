/** Truncates the tail of a log at recovery, after saving the bytes outside version-2, where no server reads them. */
import { basename, join } from "node:path";
import type { Disk } from "@vivarium/core/runtime";
import { copyDurably, unlinkDurably, withFile } from "./file-access.ts";
import { fileChunks } from "./file-chunks.ts";
import { logHeader } from "./log-parts.ts";
import { type TornTail, tailText } from "./log-tail.ts";
import { shortenFile } from "./shorten-file.ts";
import { StorageError, storageErrorFrom } from "./storage-error.ts";
import { isZero } from "./torn-tail.ts";
import { LOG_HEADER_BYTES } from "./txn-log-format.ts";

/** A directory in dataLogDir. Its files are named `<sequence number>.<log file>.from-<offset>`. */
const TRUNCATED_LOGS_DIRECTORY = "truncated-logs";
const COPY_NAME = /^(\d+)\.log\./;
const RETAINED_COPIES = 10;

export interface TruncateTailOptions {
  readonly disk: Disk;
  readonly dataLogDir: string;
  onWarning(message: string): void;
}

/** Removes the tail, or its whole file if that has no header. @throws StorageError */
export async function truncateTail(tail: TornTail, options: TruncateTailOptions): Promise<void> {
  const { disk, dataLogDir, onWarning } = options;
  const { path, offset } = tail;
  const copyNote = await saveCopy(tail, options).then(
    (copy) => (copy === null ? "" : `; the removed bytes are kept in ${copy}`),
    (error: Error) => {
      const failure = storageErrorFrom(error, join(dataLogDir, TRUNCATED_LOGS_DIRECTORY), "saving the end of the log");
      // A full disk often causes the incomplete record. Failing to save only that record should not prevent startup.
      if (tail.intact !== null || !(failure instanceof StorageError)) throw failure;
      return `; the removed bytes could not be kept (${error.message})`;
    },
  );
  await (offset === 0 ? removeLogFile(disk, path) : shorten(disk, path, offset));
  const action = offset === 0 ? "removed" : `cut off at offset ${offset}`;
  onWarning(`${path}: ${action}, as after a crash during a write (${tailText(tail)})${copyNote}`);
}

/** Removes a log file durably. @throws StorageError */
export async function removeLogFile(disk: Disk, path: string): Promise<void> {
  await unlinkDurably(disk, path, "removing a log file without transactions");
}

async function shorten(disk: Disk, path: string, sizeBytes: number): Promise<void> {
  try {
    await shortenFile(disk, path, sizeBytes);
  } catch (error) {
    throw storageErrorFrom(error, path, "truncating the end of the log");
  }
}

/**
 * Saves a log header followed by the tail, so that the log tools can read the copy. Returns null if the tail is all
 * zeros.
 */
async function saveCopy({ path, offset }: TornTail, options: TruncateTailOptions): Promise<string | null> {
  const { disk, dataLogDir } = options;
  return withFile(disk.open(path, "read"), async (source) => {
    const sizeBytes = await lengthWithoutPadding(fileChunks(source, offset));
    if (sizeBytes === 0) return null;
    const directory = join(dataLogDir, TRUNCATED_LOGS_DIRECTORY);
    await disk.makeDirectory(directory);
    await disk.syncDirectory(dataLogDir);
    const older = (await disk.readDirectory(directory)).filter((name) => COPY_NAME.test(name));
    older.sort((a, b) => sequenceOf(b) - sequenceOf(a));
    const copy = join(directory, `${sequenceOf(older[0] ?? "0") + 1}.${basename(path)}.from-${offset}`);
    await withFile(disk.open(copy, "create", { like: path }), async (target) => {
      await target.write(logHeader(), 0);
      await copyDurably(source, target, { from: offset, to: LOG_HEADER_BYTES, sizeBytes });
    });
    for (const name of older.slice(RETAINED_COPIES - 1)) await disk.unlink(join(directory, name));
    await disk.syncDirectory(directory);
    return copy;
  });
}

const sequenceOf = (name: string): number => Number.parseInt(name, 10);

async function lengthWithoutPadding(chunks: AsyncIterable<Uint8Array>): Promise<number> {
  let position = 0;
  let length = 0;
  for await (const chunk of chunks) {
    if (!isZero(chunk, 0, chunk.length)) length = position + chunk.findLastIndex((byte) => byte !== 0) + 1;
    position += chunk.length;
  }
  return length;
}
