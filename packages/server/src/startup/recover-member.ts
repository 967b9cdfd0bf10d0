import { unreachable } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import { CLUSTER_ID_BYTES, Role } from "@vivarium/core/protocol";
import type { Disk, Logger } from "@vivarium/core/runtime";
import { type ServerConfig, withOnlyServer } from "../config/index.ts";
import { ServerStats } from "../metrics/index.ts";
import { createEnvironment, Database, isConfiguredAlone, type ServerEnvironment } from "../service/index.ts";
import {
  checkDataDirectory,
  DamagedDataError,
  type NewHistory,
  type NewHistorySettings,
  readSmallFile,
  refuseUnfinishedRepair,
  type StateBuilder,
  startNewHistory,
  writeFileAtomically,
} from "../storage/index.ts";
import type { DataTree } from "../tree/index.ts";

/** The suffix of the backup copies that `vivarium recover` makes of the configuration files. */
const BACKUP_SUFFIX = "before-recovery";

export interface RecoverMemberOptions extends NewHistorySettings {
  readonly config: ServerConfig;
  readonly logger: Logger;
  /** The disk, clock and random source. Default: those of Node.js. */
  readonly environment?: Partial<ServerEnvironment>;
  /** Runs the work on the data directories as their owner, who may be unable to write zoo.cfg. Default: as this user. */
  asDataOwner?<Result>(work: () => Promise<Result>): Promise<Result>;
}

export interface RecoveredMember extends NewHistory {
  /** The backup copies of the previous configuration; empty if it has not changed, or if there is no file. */
  readonly keptFiles: readonly string[];
  /**
   * True if the recovered tree may contain parts of transactions after `baseZxid`. In that case a warning has been
   * logged.
   */
  readonly isFuzzy: boolean;
}

/**
 * Makes a stopped member a single-server cluster with a new history. The configuration is written last, so the server
 * never runs alone with the old history. After a crash, call it again. A configuration without other servers is
 * left as it is.
 *
 * @throws StorageError, DirectoryLockedError
 */
export async function recoverMember(options: RecoverMemberOptions): Promise<RecoveredMember> {
  const environment = createEnvironment(options.environment);
  const work = () => recoverData(options, environment);
  const history = await (options.asDataOwner?.(work) ?? work());
  const keptFiles = options.config.isDistributed ? await writeConfiguration(environment.disk, options.config) : [];
  return { ...history, keptFiles };
}

async function recoverData(options: RecoverMemberOptions, environment: ServerEnvironment) {
  const { config, logger, epochIncrement, keepSessions } = options;
  const { disk, random } = environment;
  const database = await Database.open({
    config,
    logger,
    environment,
    stats: new ServerStats(),
    onFlushed: () => unreachable("recover appends no transaction"),
    onFatal: (message, error) => logger.error(message, { problem: error.message }),
  });
  const { storage } = database;
  try {
    await refuseUnfinishedRepair(disk, storage.directories);
    const { lastProcessedZxid } = await database.load({ isOnlyCopy: true });
    await storage.epochs.load(lastProcessedZxid);
    const exact = await exactTree(database, disk);
    if (exact === null) {
      logger.warn(
        "the newest snapshot contains parts of transactions that are not in the log, and no older snapshot can replace it. The recovered tree may hold part of a later write; prefer another member or a backup if one is as recent",
      );
    }
    const history = await startNewHistory({
      disk,
      directory: storage.directories.snapshots,
      epochs: storage.epochs,
      tree: exact ?? database.tree,
      lastEpoch: storage.epochs.acceptedEpoch,
      epochIncrement,
      keepSessions,
      // Two members that are recovered separately must not share an ID, even with equal data.
      salt: random.bytes(CLUSTER_ID_BYTES),
      writeSnapshot: (source) => storage.replace(source),
    });
    await storage.recordMembership({ hasOtherVoters: false });
    return { ...history, isFuzzy: exact === null };
  } finally {
    await storage.close();
  }
}

const isFuzzy = ({ digestEnabled, digests }: DataTree): boolean =>
  digestEnabled && (digests.awaited !== undefined || digests.mayBeInconsistent);

/**
 * Returns a tree that matches the log exactly. A learner applies transactions before it has flushed them, so after a
 * power failure its newest snapshot can be ahead of its log. A sync with a leader would complete that fuzzy state, but
 * a new history would keep it. Replaying the log on an older snapshot gives the exact state.
 *
 * @returns null if no snapshot gives the exact state
 */
async function exactTree(database: Database, disk: Disk): Promise<DataTree | null> {
  const { tree, lastSnapshot, storage } = database;
  if (!isFuzzy(tree) || lastSnapshot === null) return tree;
  const state: StateBuilder<DataTree> = {
    createEmpty: () => tree,
    createSink(zxid) {
      if (zxid >= lastSnapshot.zxid) throw new ProtocolError("the snapshot is ahead of the log");
      return database.loader(zxid);
    },
    apply: (older, txn) => void older.apply(txn),
  };
  try {
    const older = await database.replay(() =>
      checkDataDirectory({ disk, directories: storage.directories, state, onWarning: () => {} }),
    );
    if (older.lastProcessedZxid !== tree.lastProcessedZxid || isFuzzy(older.state)) return null;
    database.digestAlarm.refuseGap(older.verdict);
    database.digestAlarm.replayed(older.verdict);
    await database.digestAlarm.saved();
    return older.state;
  } catch (error) {
    if (error instanceof DamagedDataError) return null;
    throw error;
  }
}

async function writeConfiguration(disk: Disk, config: ServerConfig): Promise<string[]> {
  const { file, id, membership, joiner } = config;
  if (file === undefined) return [];
  const next = `${file}.dynamic.next`;
  const hasNext = (await disk.stat(next)) !== null;
  const hasOnlyOwnLine = isConfiguredAlone(config) && membership.members.length === 1 && membership.version === 0;
  if (hasOnlyOwnLine && !hasNext) return [];
  const self =
    membership.members.find((member) => member.id === id) ??
    joiner ??
    unreachable("a recovered member is listed in its own configuration");
  const text = (await readSmallFile(disk, file)) ?? "";
  const copy = await unusedName(disk, `${file}.${BACKUP_SUFFIX}`);
  await writeFileAtomically(disk, copy, text, { like: file });
  const backupFiles = [copy];
  // The recovered server must not wait for a pending reconfig of the old ensemble.
  if (hasNext) {
    const backupPath = await unusedName(disk, `${next}.${BACKUP_SUFFIX}`);
    await disk.rename(next, backupPath);
    backupFiles.push(backupPath);
  }
  await writeFileAtomically(disk, file, withOnlyServer(text, { ...self, role: Role.participant }));
  return backupFiles;
}

async function unusedName(disk: Disk, path: string): Promise<string> {
  for (let number = 1; ; number++) {
    const name = number === 1 ? path : `${path}.${number}`;
    if ((await disk.stat(name)) === null) return name;
  }
}
