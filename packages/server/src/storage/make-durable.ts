import { dirname } from "node:path";
import type { Disk, DiskFile } from "@vivarium/core/runtime";
import { storageErrorFrom } from "./storage-error.ts";

export interface MakeDurableOptions {
  /** The end offset of the data that a failed sync may have left unwritten. */
  end: number;
  /** The maximum number of bytes that one sync covers. */
  sizeBytes: number;
}

/**
 * Makes a file durable before the server builds on it. Data written by a crashed process can be read from the page
 * cache even if it never reached the disk.
 *
 * Syncing alone is not enough. After a failed fsync, the operating system drops the pending write but still serves the
 * data from its cache, and later syncs succeed without writing it. The previous process may have exited because of such
 * an error, so its last group is rewritten with the same bytes. A read-only file is only synced.
 */
export async function makeDurable(disk: Disk, path: string, rewrite?: MakeDurableOptions): Promise<void> {
  try {
    const writable = await openUnlessReadOnly(disk, path);
    const file = writable ?? (await disk.open(path, "read"));
    try {
      if (rewrite !== undefined && writable !== null) await writeAgain(file, rewrite);
      await file.datasync();
    } finally {
      await file.close();
    }
    await disk.syncDirectory(dirname(path));
  } catch (error) {
    throw storageErrorFrom(error, path, "syncing");
  }
}

/** Opens an existing file for writing. Returns null if its permissions do not allow that. */
export async function openUnlessReadOnly(disk: Disk, path: string): Promise<DiskFile | null> {
  try {
    return await disk.open(path, "update");
  } catch (error) {
    const { code } = error as { code?: string };
    if (code === "EACCES" || code === "EPERM") return null;
    throw error;
  }
}

async function writeAgain(file: DiskFile, { end, sizeBytes }: MakeDurableOptions): Promise<void> {
  const start = Math.max(0, end - sizeBytes);
  const bytes = new Uint8Array(end - start);
  const count = await file.read(bytes, start);
  await file.write(bytes.subarray(0, count), start);
}
