// Resolves the source of `vivarium backup`: a server's files, or the admin servers of one or more members.

import { stat } from "node:fs/promises";
import type { TlsOptions } from "@vivarium/client";
import { redactUrl } from "@vivarium/core/base";
import { NodeDisk } from "@vivarium/core/runtime";
import {
  AdminClient,
  type AdminClientOptions,
  BackupError,
  type LiveOrigin,
  liveOrigin,
  originOf,
} from "@vivarium/server/internal/backup";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { DIGEST_ALARM_FILE, listLogs, readClusterId, writeLastBackup } from "@vivarium/server/internal/storage";
import { readAdminUrl } from "../admin-url.ts";
import { serverPidFor } from "../service/server-process.ts";
import { type DataLocation, readConfig } from "./locations.ts";
import { serverOf } from "./server-status.ts";

export interface BackupSource {
  /** Opens each server that can be backed up, the best one first. Never empty. */
  readonly candidates: readonly (() => Promise<LiveOrigin>)[];
  /** Sets `last_backup_time` on the running Vivarium servers. Returns the reasons for those where that failed. */
  record(wallMs: number): Promise<string[]>;
}

export interface SourceOptions extends AdminClientOptions {
  onNotice(message: string): void;
  /** Returns the TLS options for a server that has no plaintext port. */
  clientTls(config: ServerConfig): Promise<TlsOptions | undefined>;
}

/** Whether a source names admin servers instead of local files. */
export const isAdminSource = (from: string): boolean => /^https?:\/\//.test(from);

/**
 * @param from a data directory, a zoo.cfg, or admin server URLs separated by commas
 * @throws UsageError, BackupError
 */
export function readSource(from: string, { clientTls, ...options }: SourceOptions): Promise<BackupSource> {
  return isAdminSource(from) ? remoteSource(from, options) : localSource(from, clientTls);
}

async function remoteSource(
  from: string,
  { onNotice, ...options }: Omit<SourceOptions, "clientTls">,
): Promise<BackupSource> {
  const urls = from.split(",").map(readAdminUrl);
  const servers = urls.map((url) => new AdminClient(url, options));
  const usable = servers.length === 1 ? servers : await usableMembers(servers, onNotice);
  return {
    candidates: usable.map((server) => () => liveOrigin(server)),
    async record(wallMs) {
      const results = await Promise.all(usable.map((server) => server.recordBackup(wallMs).catch(messageOf)));
      return results.filter((result) => typeof result === "string");
    },
  };
}

/** The order in which members are tried. A backup is extra load, which the leader should be spared. */
const Preference = { learner: 0, leader: 1, apache: 2, underAlarm: 3 } as const;

/** Returns the members that are in sync with their leader, the best one first. @throws BackupError if there is none */
async function usableMembers(servers: readonly AdminClient[], onNotice: (message: string) => void) {
  const members = await Promise.all(
    servers.map(async (server) => ({ server, result: await preferenceOf(server).catch(messageOf) })),
  );
  for (const { result } of members) if (typeof result === "string") onNotice(`Skipping a member: ${result}`);
  const usable = members
    .filter(({ result }) => typeof result === "number")
    .sort((a, b) => Number(a.result) - Number(b.result));
  if (usable.length > 0) return usable.map(({ server }) => server);
  throw new BackupError(
    `None of the ${servers.length} members can be backed up`,
    "See the reasons above. Nothing was changed.",
  );
}

/** Returns the member's `Preference`, or the reason why it cannot be used. */
async function preferenceOf(server: AdminClient): Promise<number | string> {
  if ((await server.list()) === null) return Preference.apache;
  const status = await server.status();
  if (status === null || status.latest === null) return `${server.url} could not sync with its leader.`;
  if ((await server.smallFile(DIGEST_ALARM_FILE)) !== null) return Preference.underAlarm;
  return status.isLeader ? Preference.leader : Preference.learner;
}

function messageOf(error: unknown): string {
  if (error instanceof BackupError) return error.message;
  throw error;
}

async function localSource(from: string, clientTls: SourceOptions["clientTls"]): Promise<BackupSource> {
  const config = await readConfig(from);
  const location: DataLocation = config ?? { dataDir: from, dataLogDir: from };
  const origin = originOf(new NodeDisk(), location);
  if ((await stat(origin.snapshots).catch(() => null)) === null) {
    // The argument may be a URL with a password, but without its scheme.
    throw new BackupError(
      `${redactUrl(from)} is not a data directory: ${redactUrl(origin.snapshots)} does not exist`,
      "Pass a data directory, a zoo.cfg, or an admin server URL such as http://zk1:8080.",
    );
  }
  if (location.membership === undefined && (await listLogs(origin.disk, origin.logs)).length === 0) {
    throw new BackupError(
      `${from} has no transaction log. If the log is in a separate dataLogDir, the backup would miss all writes since the last snapshot`,
      "Pass the server's zoo.cfg instead.",
    );
  }
  const { dataDir } = location;
  const tls = config !== undefined && config.clientPort === undefined ? await clientTls(config) : undefined;
  const server = await serverOf(dataDir, config, tls);
  return {
    candidates: [async () => ({ ...origin, ...server, isSnapshotOnly: false, notice: null, close: async () => {} })],
    async record(wallMs) {
      try {
        // Leave the directory of an Apache server or of a stopped server unchanged.
        const isVivarium = (await readClusterId(origin.disk, origin.snapshots)) !== null;
        if (isVivarium && (await serverPidFor(dataDir)) !== undefined)
          await writeLastBackup(origin.disk, dataDir, wallMs);
        return [];
      } catch (error) {
        return [(error as Error).message];
      }
    },
  };
}
