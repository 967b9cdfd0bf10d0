/** Basic file operations that the rest of storage builds on. */
import { dirname } from "node:path";
import type { Disk, DiskFile } from "@vivarium/core/runtime";
import { fileChunks } from "./file-chunks.ts";
import { storageErrorFrom } from "./storage-error.ts";

/** Waits for a file to open, runs `work` on it, and closes it even if `work` fails. */
export async function withFile<T>(opening: Promise<DiskFile>, work: (file: DiskFile) => Promise<T>): Promise<T> {
  const file = await opening;
  try {
    return await work(file);
  } finally {
    await file.close();
  }
}

/** Copies `sizeBytes` bytes from offset `from` of `source` to offset `to` of `target`, and syncs `target`. */
export async function copyDurably(
  source: DiskFile,
  target: DiskFile,
  { from = 0, to = 0, sizeBytes = Number.POSITIVE_INFINITY } = {},
): Promise<void> {
  let copied = 0;
  for await (const chunk of fileChunks(source, from)) {
    await target.write(chunk.subarray(0, sizeBytes - copied), to + copied);
    copied += chunk.length;
    if (copied >= sizeBytes) break;
  }
  await target.datasync();
}

/** @throws StorageError, which names `operation` */
export async function exists(disk: Disk, path: string, operation = "checking whether it exists"): Promise<boolean> {
  try {
    return (await disk.stat(path)) !== null;
  } catch (error) {
    throw storageErrorFrom(error, path, operation);
  }
}

/** Removes an existing file and syncs its directory. @throws StorageError, which names `operation` */
export async function unlinkDurably(disk: Disk, path: string, operation: string): Promise<void> {
  try {
    await disk.unlink(path);
    await disk.syncDirectory(dirname(path));
  } catch (error) {
    throw storageErrorFrom(error, path, operation);
  }
}
