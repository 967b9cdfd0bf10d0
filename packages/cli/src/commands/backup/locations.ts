// Resolves the arguments of `vivarium backup` and `vivarium restore`: the source, the destination and the key.

import { readFile, stat } from "node:fs/promises";
import type { VersionedMembership } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import { BackupError, BackupKey, type LiveOrigin, liveOrigin, originOf } from "@vivarium/server/internal/backup";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { listLogs } from "@vivarium/server/internal/storage";
import { UsageError } from "../../command-line.ts";
import { loadServerConfig } from "../environment/load-server-config.ts";
import { serverOf } from "./server-status.ts";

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
async function readConfig(path: string): Promise<ServerConfig | undefined> {
  const stats = await stat(path).catch(() => null);
  return stats?.isFile() === true ? (await loadServerConfig({ file: path })).config : undefined;
}

/**
 * Opens the source from which a backup is taken.
 * @param from a data directory, a zoo.cfg, or the address of an admin server
 */
export async function readOrigin(from: string, auth: string | undefined): Promise<LiveOrigin> {
  if (/^https?:\/\//.test(from)) return liveOrigin(from, auth === undefined ? null : `digest ${auth}`);
  const config = await readConfig(from);
  const location: DataLocation = config ?? { dataDir: from, dataLogDir: from };
  const origin = originOf(new NodeDisk(), location);
  if ((await stat(origin.snapshots).catch(() => null)) === null) {
    throw new BackupError(
      `${from} is not a data directory: ${origin.snapshots} does not exist`,
      "Pass a data directory, a zoo.cfg, or an admin server URL such as http://zk1:8080.",
    );
  }
  if (location.membership === undefined && (await listLogs(origin.disk, origin.logs)).length === 0) {
    throw new BackupError(
      `${from} has no transaction log. If the log is in a separate dataLogDir, the backup would miss all writes since the last snapshot`,
      "Pass the server's zoo.cfg instead.",
    );
  }
  const server = await serverOf(location.dataDir, config);
  return { ...origin, ...server, isSnapshotOnly: false, notice: null, close: async () => {} };
}
