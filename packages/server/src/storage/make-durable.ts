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
 * an error, so its last group is rewritten with the same bytes.
 */
export async function makeDurable(disk: Disk, path: string, rewrite?: MakeDurableOptions): Promise<void> {
  try {
    const file = await disk.open(path, "update");
    try {
      if (rewrite !== undefined) await writeAgain(file, rewrite);
      await file.datasync();
    } finally {
      await file.close();
    }
    await disk.syncDirectory(dirname(path));
  } catch (error) {
    throw storageErrorFrom(error, path, "syncing");
  }
}

async function writeAgain(file: DiskFile, { end, sizeBytes }: MakeDurableOptions): Promise<void> {
  const start = Math.max(0, end - sizeBytes);
  const bytes = new Uint8Array(end - start);
  const count = await file.read(bytes, start);
  await file.write(bytes.subarray(0, count), start);
}
