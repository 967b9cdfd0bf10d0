import { dirname } from "node:path";
import type { CreateOptions, Disk } from "@vivarium/core/runtime";
import { adler32 } from "./adler32.ts";
import { exists, unlinkDurably, withFile } from "./file-access.ts";
import { storageErrorFrom } from "./storage-error.ts";

/** Matches text in which each character fits in one byte (up to U+00FF). */
const BYTES_ONLY = /^[\0-\xff]*$/;

/** The permissions of the new file, by default those of the file that it replaces, and the order of the write. */
export interface AtomicWriteOptions extends CreateOptions {
  /** Writes in progress that must succeed before the rename. NAME.tmp is written and synced meanwhile. */
  readonly after?: readonly (Promise<void> | undefined)[];
}

/**
 * Replaces a small file atomically and durably: writes NAME.tmp, syncs it, renames it, and syncs the directory.
 * @param text one character per byte (Latin-1), as returned by `readSmallFile`
 */
export async function writeFileAtomically(
  disk: Disk,
  path: string,
  text: string,
  { after = [], ...options }: AtomicWriteOptions = {},
): Promise<void> {
  if (!BYTES_ONLY.test(text)) throw new RangeError(`${path}: encode text into bytes first`);
  const unfinished = `${path}.tmp`;
  try {
    const written = withFile(disk.open(unfinished, "create", { like: path, ...options }), async (file) => {
      await file.write(Buffer.from(text, "latin1"), 0);
      await file.datasync();
    });
    // After a failure, wait for the other writes too, so that a retry does not share a temporary file with them.
    for (const result of await Promise.allSettled([...after, written]))
      if (result.status === "rejected") throw result.reason;
    await disk.rename(unfinished, path);
    await disk.syncDirectory(dirname(path));
  } catch (error) {
    throw storageErrorFrom(error, path, "writing");
  }
}

/** Removes a file durably. Does nothing if it does not exist. @throws StorageError */
export async function removeFile(disk: Disk, path: string): Promise<void> {
  if (await exists(disk, path, "removing")) await unlinkDurably(disk, path, "removing");
}

/** Reads a file as Latin-1 (one character per byte). Returns null if it does not exist. */
export async function readSmallFile(disk: Disk, path: string): Promise<string | null> {
  try {
    return await withFile(disk.open(path, "read"), async (file) => {
      const bytes = Buffer.allocUnsafe(await file.size());
      const count = await file.read(bytes, 0);
      return bytes.toString("latin1", 0, count);
    });
  } catch (error) {
    if ((error as { code?: string }).code === "ENOENT") return null;
    throw storageErrorFrom(error, path, "reading");
  }
}

/** Returns the content of a small file that holds one line, followed by a line with its Adler-32 checksum. */
export function withChecksum(line: string): string {
  return `${line}\n${adler32(Buffer.from(line, "latin1")).toString(16)}\n`;
}
