/** Keeps a command that runs as root from leaving files that the server's own user cannot write. */
import { lstat, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { NodeDisk } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { DataDirectories, listLogs } from "@vivarium/server/internal/storage";

type Directories = Pick<ServerConfig, "dataDir" | "dataLogDir">;

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

const ROOT = 0;

/**
 * Returns the user that a server must run as: the owner of the newest transaction log, which the current server writes.
 *
 * @returns undefined if no switch is needed or possible: the server runs as root, or this process does not
 */
export async function ownerToRunAs(config: Directories): Promise<Owner | undefined> {
  if (process.getuid?.() !== ROOT) return undefined;
  const { logs } = new DataDirectories(config);
  const newest = (await listLogs(new NodeDisk(), logs)).at(-1);
  const { uid, gid } = await stat(newest?.path ?? logs);
  return uid === ROOT ? undefined : { uid, gid };
}

/** If root runs the command, runs `work` as the server's user, which must be able to read and delete the new files. */
export async function asServerUser<Result>(directories: Directories, work: () => Promise<Result>): Promise<Result> {
  const owner = await ownerToRunAs(directories);
  if (owner === undefined) return work();
  const rootGid = process.getegid?.() ?? 0;
  try {
    process.setegid?.(owner.gid);
    process.seteuid?.(owner.uid);
    return await work();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(rootGid);
  }
}

/** The files in the data directories and their version-2 directories that belong to root. */
export async function rootOwnedFiles(config: Directories): Promise<string[]> {
  const { snapshots, logs } = new DataDirectories(config);
  const paths: string[] = [];
  for (const directory of new Set([config.dataDir, config.dataLogDir, snapshots, logs])) {
    for (const name of await readdir(directory)) {
      const path = join(directory, name);
      // A running server renames and deletes files.
      const file = await lstat(path).catch(() => null);
      if (file?.uid === ROOT) paths.push(path);
    }
  }
  return paths;
}
