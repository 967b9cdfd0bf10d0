/**
 * Keeps the snapshots and logs that existed when a digest alarm opened, because they may be the only good copy.
 *
 * They are hard links in `preserved/version-2` below dataDir and dataLogDir, which is the layout that the file tools
 * read. The note is written last, so an interrupted attempt is resumed.
 */
import { basename, dirname, join } from "node:path";
import type { Disk } from "@vivarium/core/runtime";
import { writeFileAtomically } from "./atomic-file.ts";
import type { DataDirectories } from "./data-directories.ts";
import { readDigestAlarm } from "./digest-alarm-file.ts";
import { copyDurably, exists, lacksHardLinks, unlinkDurably, withFile } from "./file-access.ts";
import { listLogs, listSnapshots, VERSION_DIRECTORY } from "./file-names.ts";
import { StorageError, storageErrorFrom } from "./storage-error.ts";

export const PRESERVED_DIRECTORY = "preserved";

const NOTE = `These snapshots and logs existed when a digest alarm opened. The next alarm replaces them.
To free their space, delete ${PRESERVED_DIRECTORY}/${VERSION_DIRECTORY} in dataDir and dataLogDir. Keep this file while the alarm is open.
See docs/operations/repair.md#digest-mismatches.
`;

const notePath = ({ dataDir }: DataDirectories): string => join(dataDir, PRESERVED_DIRECTORY, "README");
const placeOf = (directory: string): string => join(dirname(directory), PRESERVED_DIRECTORY, VERSION_DIRECTORY);
const placesOf = ({ snapshots, logs }: DataDirectories): Set<string> => new Set([snapshots, logs].map(placeOf));
const preservedPath = (path: string): string => join(placeOf(dirname(path)), basename(path));
const codeOf = (error: unknown): string => (error as { code?: string }).code ?? "";

/** Preserves the current snapshots and logs, once for each alarm. Call it before a purge. @throws StorageError */
export async function preserveIfAlarmIsOpen(disk: Disk, directories: DataDirectories): Promise<void> {
  const note = notePath(directories);
  if ((await readDigestAlarm(disk, directories.snapshots)) === null || (await exists(disk, note))) return;
  const files = [...(await listSnapshots(disk, directories.snapshots)), ...(await listLogs(disk, directories.logs))];
  try {
    for (const place of placesOf(directories)) await disk.makeDirectory(place);
    for (const { path } of files) await preserveFile(disk, path);
    for (const place of placesOf(directories)) {
      for (const parent of [".", "..", "../.."]) await disk.syncDirectory(join(place, parent));
    }
  } catch (error) {
    throw storageErrorFrom(error, dirname(note), "preserving the files from before the digest alarm");
  }
  await writeFileAtomically(disk, note, NOTE);
}

async function preserveFile(disk: Disk, path: string): Promise<void> {
  try {
    await disk.link(path, preservedPath(path));
  } catch (error) {
    if (lacksHardLinks(error)) return copyFile(disk, path, preservedPath(path));
    // An earlier attempt may have linked the file, and a cleanup job may have deleted it.
    if (codeOf(error) !== "EEXIST" && (await exists(disk, path))) throw error;
  }
}

async function copyFile(disk: Disk, from: string, to: string): Promise<void> {
  if (await exists(disk, to)) return;
  const unfinished = join(dirname(to), "copy.tmp");
  await withFile(disk.open(from, "read"), async (source) => {
    // A copy that fills the disk would stop the server.
    if ((await disk.freeBytes(dirname(to))) < 2 * (await source.size())) {
      throw new StorageError(
        to,
        "the disk has too little space to preserve this file from before the digest alarm",
        "Free some space, or resolve the alarm. See docs/operations/repair.md#digest-mismatches.",
      );
    }
    await withFile(disk.open(unfinished, "create", { like: from }), (copy) => copyDurably(source, copy));
  });
  await disk.rename(unfinished, to);
}

/** Whether a change to this snapshot or log may also change a preserved file. @throws StorageError */
export function isPreserved(disk: Disk, path: string): Promise<boolean> {
  return exists(disk, preservedPath(path));
}

/**
 * Measures the files that were preserved from a version-2 directory.
 * @returns null if there are none
 * @throws StorageError
 */
export async function measurePreservedFiles(
  disk: Disk,
  versionDirectory: string,
): Promise<{ directory: string; count: number; sizeBytes: number } | null> {
  const directory = placeOf(versionDirectory);
  const files = await filesIn(disk, directory);
  let sizeBytes = 0;
  for (const { path } of files) sizeBytes += (await disk.stat(path))?.sizeBytes ?? 0;
  return files.length === 0 ? null : { directory, count: files.length, sizeBytes };
}

async function filesIn(disk: Disk, place: string): Promise<{ path: string }[]> {
  return (await exists(disk, place)) ? [...(await listSnapshots(disk, place)), ...(await listLogs(disk, place))] : [];
}

/** Deletes the preserved files, if there are any. @throws StorageError */
export async function removePreservedFiles(disk: Disk, directories: DataDirectories): Promise<void> {
  const operation = "removing the files that an earlier digest alarm preserved";
  const note = notePath(directories);
  if (await exists(disk, note)) await unlinkDurably(disk, note, operation);
  for (const place of placesOf(directories)) {
    for (const { path } of await filesIn(disk, place)) await unlinkDurably(disk, path, operation);
  }
}
