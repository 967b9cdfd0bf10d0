/** Small files that are either the old ones or the new ones, whatever happens: NAME.tmp, sync, rename, sync. */
import { dirname } from "node:path";
import type { CreateOptions, Disk } from "@vivarium/core/runtime";
import { storageErrorFrom } from "./storage-error.ts";

/** One byte for each character, up to U+00FF. */
const BYTES_ONLY = /^[\0-\xff]*$/;

/**
 * @param text its characters are the bytes, as those that `readSmallFile` gives
 * @param options the permissions of the new file. Default: those of the file that it replaces
 */
export async function writeFileAtomically(
  disk: Disk,
  path: string,
  text: string,
  options: CreateOptions = {},
): Promise<void> {
  if (!BYTES_ONLY.test(text)) throw new RangeError(`${path}: encode text into bytes first`);
  const unfinished = `${path}.tmp`;
  try {
    const file = await disk.open(unfinished, "create", { like: path, ...options });
    try {
      await file.write(Buffer.from(text, "latin1"), 0);
      await file.datasync();
    } finally {
      await file.close();
    }
    await disk.rename(unfinished, path);
    await disk.syncDirectory(dirname(path));
  } catch (error) {
    throw storageErrorFrom(error, path, "writing");
  }
}

/** Each character is a byte. Null if there is no such file. */
export async function readSmallFile(disk: Disk, path: string): Promise<string | null> {
  try {
    const file = await disk.open(path, "read");
    try {
      const bytes = Buffer.allocUnsafe(await file.size());
      const count = await file.read(bytes, 0);
      return bytes.toString("latin1", 0, count);
    } finally {
      await file.close();
    }
  } catch (error) {
    if ((error as { code?: string }).code === "ENOENT") return null;
    throw storageErrorFrom(error, path, "reading");
  }
}
