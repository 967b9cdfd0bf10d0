// Resolves the arguments of `vivarium backup` and `vivarium restore`: the backup folder, the key and the data directory.

import { readFile, stat } from "node:fs/promises";
import type { VersionedMembership } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import { BackupError, BackupFolder, BackupKey } from "@vivarium/server/internal/backup";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { UsageError } from "../../command-line.ts";
import { loadServerConfig } from "../environment/load-server-config.ts";

/** Whether a backup folder is given as a URL, and not as a path. */
export const isUrl = (folder: string) => /^[a-z][a-z\d+]+:\/\//i.test(folder);

/**
 * Opens a backup folder, which is a path or `s3://BUCKET/PREFIX`.
 * @param signal aborts requests to S3
 * @throws BackupError
 */
export async function openFolder(path: string, key: BackupKey | null, signal?: AbortSignal): Promise<BackupFolder> {
  if (!isUrl(path)) return new BackupFolder({ disk: new NodeDisk(), path, key });
  if (!path.startsWith("s3://"))
    throw new BackupError(
      `A backup folder cannot be a ${path.split(":", 1)[0]}:// URL`,
      "Use a path, or s3://BUCKET/PREFIX.",
    );
  const { openS3Store } = await import("./s3-store.ts");
  return new BackupFolder({ store: await openS3Store(path, signal), key });
}

/**
 * Reads the encryption key of a backup. Returns null if no key file was given.
 * @param optionName the option or setting that specified the file, for error messages
 * @throws UsageError, BackupError
 */
export async function readKey(file: string | undefined, optionName = "--key-file"): Promise<BackupKey | null> {
  if (file === undefined) return null;
  const content = await readFile(file).catch((error: Error) => {
    throw new UsageError(`${optionName}: ${error.message}.`);
  });
  return new BackupKey(content, file);
}

export interface DataLocation {
  readonly dataDir: string;
  readonly dataLogDir: string;
  /** Set only if a configuration file was given. */
  readonly membership?: VersionedMembership;
  readonly snapRetainCount?: number;
}

/** Resolves a data directory or a configuration file to its dataDir and dataLogDir. */
export async function readDataLocation(path: string): Promise<DataLocation> {
  return (await readConfig(path)) ?? { dataDir: path, dataLogDir: path };
}

/** Loads the configuration file at `path`. Returns undefined if the path is not a file. */
export async function readConfig(path: string): Promise<ServerConfig | undefined> {
  const stats = await stat(path).catch(() => null);
  return stats?.isFile() === true
    ? (await loadServerConfig({ file: path, ignoresImageVariables: true })).config
    : undefined;
}
