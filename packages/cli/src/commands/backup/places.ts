// What the words of `vivarium backup` and `vivarium restore` name: where data comes from, and where it goes to.

import { readFile, stat } from "node:fs/promises";
import type { VersionedMembership } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import { BackupError, BackupKey, type LiveOrigin, liveOrigin, originOf } from "@vivarium/server/internal/backup";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { listLogs } from "@vivarium/server/internal/storage";
import { type OptionSpec, UsageError } from "../../command-line.ts";
import { loadServerConfig } from "../environment/load-server-config.ts";
import { serverOf } from "./server-status.ts";

export const keyOption: OptionSpec = {
  name: "key-file",
  value: "FILE",
  doc: "Encrypts, and opens what is encrypted: a file with 32 secret characters or more",
};

/** @param named the option or setting that names it. @throws UsageError, BackupError */
export async function readKey(file: string | undefined, named = "--key-file"): Promise<BackupKey | null> {
  if (file === undefined) return null;
  const content = await readFile(file).catch((error: Error) => {
    throw new UsageError(`${named}: ${error.message}.`);
  });
  return new BackupKey(content, file);
}

export interface DataPlace {
  readonly dataDir: string;
  readonly dataLogDir: string;
  /** Where a configuration was named. */
  readonly membership?: VersionedMembership;
  readonly snapRetainCount?: number;
}

/** A data directory, or the two of a configuration. */
export async function readPlace(path: string): Promise<DataPlace> {
  return (await readConfig(path)) ?? { dataDir: path, dataLogDir: path };
}

/** Undefined if the path is not a file. */
async function readConfig(path: string): Promise<ServerConfig | undefined> {
  const found = await stat(path).catch(() => null);
  return found?.isFile() === true ? (await loadServerConfig({ file: path })).config : undefined;
}

/** @param from a data directory, a zoo.cfg, or the address of an admin server */
export async function readOrigin(from: string, auth: string | undefined): Promise<LiveOrigin> {
  if (/^https?:\/\//.test(from)) return liveOrigin(from, auth === undefined ? null : `digest ${auth}`);
  const config = await readConfig(from);
  const place: DataPlace = config ?? { dataDir: from, dataLogDir: from };
  const origin = originOf(new NodeDisk(), place);
  if ((await stat(origin.snapshots).catch(() => null)) === null) {
    throw new BackupError(
      `${from} is no server's data: there is no ${origin.snapshots}`,
      "Name a data directory, a zoo.cfg, or an admin server: http://zk1:8080.",
    );
  }
  if (place.membership === undefined && (await listLogs(origin.disk, origin.logs)).length === 0) {
    throw new BackupError(
      `${from} has no transaction log: if that is in a dataLogDir, a backup would lack all since the last snapshot`,
      "Name the server's zoo.cfg.",
    );
  }
  const server = await serverOf(place.dataDir, config);
  return { ...origin, ...server, isSnapshotOnly: false, notice: null, close: async () => {} };
}
