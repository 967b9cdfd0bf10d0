import { join } from "node:path";
import type { Disk } from "@vivarium/core/runtime";
import { listLogs, StorageError } from "../../storage/index.ts";

/**
 * Resolves paths of log files, data directories or `version-2` directories to log files. The logs of a directory are in
 * zxid order.
 * @throws StorageError if a directory has no log
 */
export async function logFilesAt(disk: Disk, paths: readonly string[]): Promise<string[]> {
  const files: string[] = [];
  for (const location of paths) {
    const directory = await versionDirectory(disk, location);
    if (directory === undefined) files.push(location);
    else {
      const logs = await listLogs(disk, directory);
      if (logs.length === 0) {
        throw new StorageError(
          directory,
          "there is no transaction log",
          "If zoo.cfg sets dataLogDir, specify that directory.",
        );
      }
      files.push(...logs.map(({ path }) => path));
    }
  }
  return files;
}

/**
 * Returns the directory that holds the data files, or undefined if the path is a file. @throws StorageError if the path
 * does not exist
 */
export async function versionDirectory(disk: Disk, location: string): Promise<string | undefined> {
  const info = await disk.stat(location);
  if (info === null) throw new StorageError(location, "there is no such file or directory", "Correct the path.");
  if (info.kind === "file") return undefined;
  const nested = join(location, "version-2");
  return (await disk.stat(nested))?.kind === "directory" ? nested : location;
}
