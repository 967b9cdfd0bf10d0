import { invariant } from "@vivarium/core/base";
import { type ClusterId, firstSessionId, type Zxid, zxidEpoch } from "@vivarium/core/protocol";
import { buildAuth, openAudit, type ServerAuth } from "../auth/index.ts";
import { FencedPath } from "../extensions/index.ts";
import { LeaderPath, type Replication } from "../requests/index.ts";
import { SessionExpiry, SessionIds, Sessions, SessionTracker } from "../sessions/index.ts";
import { clusterIdOf, readClusterId, refuseUnfinishedRepair } from "../storage/index.ts";
import type { DataTree } from "../tree/index.ts";
import { BaseServer } from "./base-server.ts";
import { ContainerReaper } from "./container-reaper.ts";
import { crc32, Database } from "./database.ts";
import { RemovedTenants } from "./removed-tenants.ts";
import type { RunningServer } from "./running-server.ts";
import type { ServerStatus } from "./server-status.ts";
import { SessionSecret } from "./session-secret.ts";
import { continueAfterRollback, nextEpochStart, raiseEpochFiles } from "./standalone-epoch.ts";
import { loadStandaloneId, renewStandaloneId } from "./standalone-identity.ts";
import { supervised } from "./supervised-environment.ts";
import { ZooKeeperServer } from "./zookeeper-server.ts";

/** The server ID in the session IDs of a standalone server, which has no myid file. Apache ZooKeeper also uses 1. */
const STANDALONE_SERVER_ID = 1;

const RESTORE_CANCELLED = "the server is shutting down, so nothing was restored";

interface Upload {
  readonly tree: DataTree;
  /** Whether the tree matches the digest in its snapshot. */
  readonly isExact: boolean;
}

/**
 * A server without an ensemble. Startup opens the data directories, recovers the tree, starts serving and opens the
 * client port. Shutdown reverses that.
 *
 * If the log cannot be written, no further write is acknowledged: the server stops, and `stopped` rejects with the
 * cause.
 */
export class StandaloneServer extends BaseServer implements RunningServer {
  /** Authentication state. It lasts for the lifetime of the server, even across a restore. */
  #auth: ServerAuth | null = null;
  #clusterId: ClusterId | null = null;
  #sessionSecret: SessionSecret | null = null;
  #server: ZooKeeperServer | null = null;
  #expiry: SessionExpiry | null = null;
  #reaper: ContainerReaper | null = null;
  #removedTenants: RemovedTenants | null = null;
  #hasServed = false;
  /** The restore that is writing its files, if any. */
  #restoring: Promise<void> | null = null;
  readonly #shutdown = new AbortController();

  status(): ServerStatus {
    return {
      ...this.commonStatus(),
      server: this.port.listener.service === null ? null : this.#server,
      serverState: "standalone",
      serverId: 0,
      clusterId: this.#clusterId,
      sessionPasswords: this.#sessionSecret?.status,
    };
  }

  get server(): ZooKeeperServer {
    if (this.#server === null) throw new Error("the server is not running");
    return this.#server;
  }

  async start(): Promise<void> {
    const { config, logger, environment } = this.options;
    const database = await Database.open({
      ...this.options,
      stats: this.stats,
      pausedMs: () => this.diskMonitor.pausedMs,
      onFlushed: supervised((zxid) => this.#commit(zxid), this.termination.fault),
      onFatal: (message, error) => this.termination.fail(message, error),
      isServer: true,
      checkBeforePurge: async (_, { snapshots }) => void (await readClusterId(environment.disk, snapshots)),
    });
    this.openDatabase = database;
    await refuseUnfinishedRepair(environment.disk, database.storage.directories);
    const { needsSnapshot } = await database.load({ isOnlyCopy: true });
    database.computesDigests = true;
    await database.adoptFuzzyTree();
    if (needsSnapshot) await database.takeSnapshot();
    this.#clusterId = await loadStandaloneId(database, environment);
    const auth = await buildAuth({ config, environment, logger });
    this.#auth = auth;
    this.#sessionSecret = await SessionSecret.load({ ...this.options, database, passwords: auth.sessionPasswords });
    this.#clusterId = (await continueAfterRollback(database, this.options)) ?? this.#clusterId;
    database.tree.markExact();
    this.audit = await openAudit({ ...this.options, auth: auth.registry });
    await database.limitLogsSinceSnapshot();
    await this.#serve(database, auth);
    await this.port.listen();
    await database.storage.startPurging();
    database.resumeSnapshots();
    this.#hasServed = true;
    logger.info("serving clients", this.port.logFields);
    environment.onEvent?.({ type: "serving" });
  }

  /** Commits the transactions up to this zxid, which are now on disk. */
  #commit(zxid: Zxid): void {
    if (this.#server === null) return;
    const { committer, tree } = this.#server;
    invariant(tree.lastProcessedZxid < zxid, "a standalone server applies a transaction only after its flush");
    committer.commit(zxid);
    committer.applyCommitted();
  }

  /** Starts serving clients from the database's current tree. */
  async #serve(database: Database, auth: ServerAuth): Promise<void> {
    const firstId = firstSessionId(STANDALONE_SERVER_ID, this.options.environment.clock.wallMs());
    await this.#sessionSecret?.beginStandalone(this.#clusterId, firstId);
    const server = this.#beginService(database, auth, firstId);
    server.sessionCloser.closeOrphaned();
    await database.storage.flushAll();
    this.#expiry = new SessionExpiry(server);
    this.#expiry.start();
    this.#reaper = new ContainerReaper(server);
    this.#reaper.start();
    this.#removedTenants = new RemovedTenants(server, { isLeader: true });
    this.#removedTenants.start();
    this.port.listener.service = server;
  }

  async restore(snapshot: AsyncIterable<Uint8Array>): Promise<Zxid> {
    const database = this.openDatabase;
    const auth = this.#auth;
    if (this.#server === null || database === null || auth === null) throw new Error("the server is not running");
    const mismatchesBefore = this.stats.digestMismatches;
    const tree = await database.read(snapshot);
    const zxid = tree.lastProcessedZxid;
    const isExact = this.stats.digestMismatches === mismatchesBefore;
    if (this.isStopping) throw new Error(RESTORE_CANCELLED);
    if (this.#restoring !== null) throw new Error("another restore is in progress; try again when it has finished");
    this.#restoring = this.#replaceData(database, auth, { tree, isExact }).finally(() => {
      this.#restoring = null;
    });
    await this.#restoring;
    return zxid;
  }

  /** See "Restoring an uploaded snapshot" in docs/internals/file-formats.md. */
  async #replaceData(database: Database, auth: ServerAuth, { tree, isExact }: Upload): Promise<void> {
    const { storage } = database;
    const { disk } = this.options.environment;
    const upload = { id: clusterIdOf(tree), zxid: tree.lastProcessedZxid };
    const zxidAfter = async (lastStored: Zxid): Promise<Zxid> =>
      upload.zxid > lastStored ? upload.zxid : nextEpochStart(disk, storage, lastStored);
    tree.lastProcessedZxid = await zxidAfter(storage.lastDurable);
    const staged = await storage.stageRestore(tree.snapshotSource(), {
      expectedBytes: tree.snapshotBytes,
      signal: this.#shutdown.signal,
    });
    if (staged === null || this.isStopping) throw new Error(RESTORE_CANCELLED);
    try {
      this.#expiry?.stop();
      this.#reaper?.stop();
      this.#removedTenants?.stop();
      this.port.listener.endService("the data is being restored from a snapshot");
      await database.quiesce();
      database.tree = tree;
      await database.commitRestore(staged, async (lastStored) => {
        // The server may have overtaken the upload meanwhile.
        const zxid = await zxidAfter(lastStored);
        if (zxid !== upload.zxid) await raiseEpochFiles(disk, storage, zxidEpoch(zxid));
        tree.lastProcessedZxid = zxid;
        return zxid;
      });
      this.#clusterId = await renewStandaloneId(database, this.options.environment, upload);
      tree.markExact();
      if (isExact) database.digestAlarm.close("a snapshot was restored");
      await this.#serve(database, auth);
      database.resumeSnapshots();
    } catch (error) {
      // Only a recovery can tell whether the files hold the old tree or the new one.
      this.termination.fail("a snapshot could not be restored", error as Error);
      throw error;
    }
  }

  #beginService(database: Database, auth: ServerAuth, firstId: bigint): ZooKeeperServer {
    const { config, logger, environment } = this.options;
    const { tree } = database;
    const ids = new SessionIds({
      first: firstId,
      isTaken: (id) => tree.sessions.has(id),
    });
    const sessions = new SessionTracker({ ...config, ids, listening: this.port.listener.listening });
    sessions.adopt(tree.sessions, environment.clock.monotonicMs());
    const server = new ZooKeeperServer({
      ...environment,
      config,
      tree,
      auth,
      audit: this.audit.trail,
      listener: this.port.listener,
      stats: this.stats,
      logger,
      clusterId: () => this.#clusterId,
      outcomes: database.outcomes,
      support: { hasCapableLeader: true, hasIncapableVoter: () => false },
      // As in Apache ZooKeeper, localSessionsEnabled has no effect on a standalone server.
      sessions: new Sessions({ local: null, global: sessions, canUpgrade: false }),
    });
    const path = new LeaderPath(server, { replication: standaloneReplication(database), sessions, crc32 });
    server.path = new FencedPath(path, { sessions, stats: this.stats });
    this.#server = server;
    return server;
  }

  protected async shutDown(): Promise<void> {
    this.#shutdown.abort();
    // A restore must not change files after the directories are unlocked. Its caller reports its failure.
    if (this.#restoring !== null) await this.#restoring.catch(() => {});
    this.#expiry?.stop();
    this.#reaper?.stop();
    this.#removedTenants?.stop();
    await this.port.close(async () => {
      await this.openDatabase?.storage.flushAll();
      this.#server?.committer.flush();
    });
    if (this.#hasServed && this.needsStopSnapshot) await this.openDatabase?.writeStopSnapshot();
    await this.closeFiles({ finishesSnapshot: this.#hasServed });
  }
}

/** Replication for a single server: a transaction is committed once it is on the local disk. */
function standaloneReplication({ storage, tree }: Database): Replication {
  let zxid: Zxid = tree.lastProcessedZxid;
  return {
    nextZxid: () => ++zxid,
    // The log copies each entry when it is appended.
    released: () => tree.lastProcessedZxid,
    propose: (entry, txn) => storage.append(entry, txn.header.zxid),
  };
}
