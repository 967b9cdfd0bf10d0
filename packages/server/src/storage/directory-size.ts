import { join } from "node:path";
import type { Disk } from "@vivarium/core/runtime";

/** Returns the total size of all files under `directory`. Like Apache, it includes preallocated space. */
export async function directorySizeBytes(disk: Disk, directory: string): Promise<number> {
  let total = 0;
  for (const name of await disk.readDirectory(directory)) {
    const path = join(directory, name);
    const found = await disk.stat(path);
    if (found === null) continue;
    total += found.kind === "directory" ? await directorySizeBytes(disk, path) : found.sizeBytes;
  }
  return total;
}
