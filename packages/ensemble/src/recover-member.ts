/** The effect of `vivarium recover` on the data and configuration files of one stopped member. */
import { type ServerConfig, withOnlyServer } from "@vivarium/config";
import { broken } from "@vivarium/foundation";
import { CLUSTER_ID_BYTES, Role } from "@vivarium/protocol";
import type { Disk, Logger } from "@vivarium/runtime";
import { Database, portsOf, type ServerPorts, ServerStats } from "@vivarium/server";
import {
  type NewHistory,
  type NewHistorySettings,
  readSmallFile,
  refuseUnfinishedRepair,
  startNewHistory,
  writeFileAtomically,
} from "@vivarium/storage";

const KEPT = "before-recovery";

export interface RecoverMemberOptions extends NewHistorySettings {
  readonly config: ServerConfig;
  readonly logger: Logger;
  /** The disk, clock and random source. Default: those of Node.js. */
  readonly ports?: Partial<ServerPorts>;
}

export interface RecoveredMember extends NewHistory {
  /** The files that hold the previous configuration; none if the configuration has no file. */
  readonly keptFiles: readonly string[];
}

/**
 * Makes a stopped member a single-server cluster with a new history. The configuration is written last, so the server
 * never runs alone with the old history. After a crash, call it again.
 *
 * @throws StorageError, DirectoryLockedError
 */
export async function recoverMember(options: RecoverMemberOptions): Promise<RecoveredMember> {
  const { config, logger, epochIncrement, keepSessions } = options;
  const ports = portsOf(options.ports);
  const { disk, random } = ports;
  const database = await Database.open({
    config,
    logger,
    ports,
    stats: new ServerStats(),
    onFlushed: () => broken("recover appends no transaction"),
    onFatal: (message, error) => logger.error(message, { problem: error.message }),
  });
  const { storage } = database;
  try {
    await refuseUnfinishedRepair(disk, storage.directories);
    const { lastProcessedZxid } = await database.load();
    database.digestAlarm.refuseIfQuarantined();
    await storage.epochs.load(lastProcessedZxid);
    const history = await startNewHistory({
      disk,
      directory: storage.directories.snapshots,
      epochs: storage.epochs,
      tree: database.tree,
      lastEpoch: storage.epochs.acceptedEpoch,
      epochIncrement,
      keepSessions,
      // Two members that are recovered separately must not share an ID, even with equal data.
      salt: random.bytes(CLUSTER_ID_BYTES),
      writeSnapshot: (source) => storage.replace(source),
    });
    return { ...history, keptFiles: await writeConfiguration(disk, config) };
  } finally {
    await storage.close();
  }
}

async function writeConfiguration(disk: Disk, { file, id, membership }: ServerConfig): Promise<string[]> {
  if (file === undefined) return [];
  const self = membership.members.find((member) => member.id === id) ?? broken("a recovered member is listed");
  const text = (await readSmallFile(disk, file)) ?? "";
  const copy = await unusedName(disk, `${file}.${KEPT}`);
  await writeFileAtomically(disk, copy, text, file);
  const kept = [copy];
  // A pending reconfig of the old ensemble must not be waited for.
  const next = `${file}.dynamic.next`;
  if ((await disk.stat(next)) !== null) {
    const moved = await unusedName(disk, `${next}.${KEPT}`);
    await disk.rename(next, moved);
    kept.push(moved);
  }
  await writeFileAtomically(disk, file, withOnlyServer(text, { ...self, role: Role.participant }));
  return kept;
}

async function unusedName(disk: Disk, path: string): Promise<string> {
  for (let number = 1; ; number++) {
    const name = number === 1 ? path : `${path}.${number}`;
    if ((await disk.stat(name)) === null) return name;
  }
}
