/** Which files somebody means who names a log, a data directory, or the version-2 directory in it. */
import { join } from "node:path";
import type { Disk } from "@vivarium/core/runtime";
import { listLogs, StorageError } from "../../storage/index.ts";

/** In the order of their transactions. @throws StorageError when there is none */
export async function logFilesAt(disk: Disk, places: readonly string[]): Promise<string[]> {
  const files: string[] = [];
  for (const place of places) {
    const directory = await versionDirectory(disk, place);
    if (directory === undefined) files.push(place);
    else {
      const logs = await listLogs(disk, directory);
      if (logs.length === 0) {
        throw new StorageError(
          directory,
          "there is no transaction log",
          "Is there a dataLogDir in zoo.cfg? Name that.",
        );
      }
      files.push(...logs.map(({ path }) => path));
    }
  }
  return files;
}

/** Where the files of a data directory are; undefined for a file. @throws StorageError when there is nothing */
export async function versionDirectory(disk: Disk, place: string): Promise<string | undefined> {
  const found = await disk.stat(place);
  if (found === null) throw new StorageError(place, "there is no such file or directory", "Correct the path.");
  if (found.kind === "file") return undefined;
  const inside = join(place, "version-2");
  return (await disk.stat(inside))?.kind === "directory" ? inside : place;
}
