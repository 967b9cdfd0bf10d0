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

/** Whether `link` failed because the file system has no hard links, or none between these directories. */
export function lacksHardLinks(error: unknown): boolean {
  return ["EXDEV", "EPERM", "ENOTSUP", "ENOSYS"].includes((error as { code?: string }).code ?? "");
}

/**
 * Durably renames the only copy of some data within its directory. If the file system has hard links, the new name is
 * durable before the old one is removed.
 * @param to must not exist
 * @throws StorageError, which names `operation`
 */
export async function renameDurably(
  disk: Disk,
  { from, to }: { from: string; to: string },
  operation: string,
): Promise<void> {
  try {
    await disk.link(from, to).catch((error) => (lacksHardLinks(error) ? disk.rename(from, to) : Promise.reject(error)));
    await disk.syncDirectory(dirname(to));
  } catch (error) {
    throw storageErrorFrom(error, to, operation);
  }
  if (await exists(disk, from, operation)) await unlinkDurably(disk, from, operation);
}
