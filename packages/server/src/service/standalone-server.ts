import { type ClusterId, firstSessionId, type Zxid } from "@vivarium/core/protocol";
import type { Logger } from "@vivarium/core/runtime";
import { buildAuth, NO_AUDIT, openAudit, type ServerAuth } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import { type Address, ClientPort } from "../connections/client-port.ts";
import { ServerStats } from "../metrics/server-stats.ts";
import { type Agreement, LeaderPath } from "../requests/leader-path.ts";
import { SessionExpiry } from "../sessions/session-expiry.ts";
import { SessionIds } from "../sessions/session-ids.ts";
import { SessionSecret } from "../sessions/session-secret.ts";
import { SessionTracker } from "../sessions/session-tracker.ts";
import { Sessions } from "../sessions/sessions.ts";
import { refuseUnfinishedRepair } from "../storage/index.ts";
import { crc32, Database } from "./database.ts";
import { Housekeeping } from "./housekeeping.ts";
import { Outcome } from "./outcome.ts";
import type { RunningServer } from "./running-server.ts";
import type { ServerFacts } from "./server-facts.ts";
import type { ServerPorts } from "./server-ports.ts";
import { loadStandaloneId, renewStandaloneId } from "./standalone-identity.ts";
import { supervised, supervisedPorts } from "./supervised-ports.ts";
import { ZooKeeperServer } from "./zookeeper-server.ts";

/** A standalone server has no myid. Like Apache ZooKeeper, it issues session IDs as server 1. */
const STANDALONE_SERVER_ID = 1;

export interface StandaloneServerOptions {
  config: ServerConfig;
  logger: Logger;
  ports: ServerPorts;
}

/**
 * A server without an ensemble. Startup opens the data directories, recovers the tree, starts serving and opens the
 * client port. Shutdown reverses that.
 *
 * If the log cannot be written, no further write is acknowledged: the server stops, and `stopped` rejects with the
 * cause.
 */
export class StandaloneServer implements RunningServer {
  readonly #options: StandaloneServerOptions;
  readonly #stats = new ServerStats();
  readonly #outcome: Outcome;
  readonly #port: ClientPort;
  #database: Database | null = null;
  /** Authentication and audit state. It lasts for the lifetime of the server, even across a restore. */
  #auth: ServerAuth | null = null;
  #clusterId: ClusterId | null = null;
  #sessionSecret: SessionSecret | null = null;
  #audit = NO_AUDIT;
  #server: ZooKeeperServer | null = null;
  #path: LeaderPath | null = null;
  #expiry: SessionExpiry | null = null;
  #housekeeping: Housekeeping | null = null;
  #stopping: Promise<void> | null = null;

  constructor(options: StandaloneServerOptions) {
    this.#outcome = new Outcome({
      logger: options.logger,
      abandonClients: () => this.#port.listener.abandon(),
      stop: () => this.stop(),
    });
    this.#options = { ...options, ports: supervisedPorts(options.ports, this.#outcome.fault) };
    this.#port = new ClientPort({
      ...this.#options,
      stats: this.#stats,
      facts: () => this.facts(),
    });
  }

  facts(): ServerFacts {
    return {
      server: this.#port.listener.service === null ? null : this.#server,
      stats: this.#stats,
      budget: this.#options.ports.budget,
      digestAlarm: this.#database?.digestAlarm.state ?? "closed",
      serverState: "standalone",
      serverId: 0,
      clusterId: this.#clusterId,
      sessionPasswords: this.#sessionSecret?.status,
      ...this.#port.numbers,
      config: this.#options.config,
      lastSnapshot: this.#database?.lastSnapshot ?? null,
      lastSafe: this.#database?.lastSafe ?? 0,
      directorySizes: async () => (await this.#database?.storage.sizes()) ?? { dataDirBytes: 0, dataLogDirBytes: 0 },
      takeSnapshot: async () => (await this.#database?.takeSnapshot()) ?? null,
    };
  }

  get address(): Address {
    return this.#port.address;
  }

  get secureAddress(): Address | null {
    return this.#port.secure;
  }

  get stopped(): Promise<void> {
    return this.#outcome.promise;
  }

  get server(): ZooKeeperServer {
    if (this.#server === null) throw new Error("the server is not running");
    return this.#server;
  }

  async start(): Promise<void> {
    const { config, logger, ports } = this.#options;
    const database = await Database.open({
      ...this.#options,
      stats: this.#stats,
      onFlushed: supervised((zxid) => this.#path?.committed(zxid), this.#outcome.fault),
      onFatal: (message, error) => this.#outcome.fail(message, error),
    });
    this.#database = database;
    await refuseUnfinishedRepair(ports.disk, database.storage.directories);
    const { needsSnapshot } = await database.load();
    database.digestAlarm.refuseIfQuarantined();
    database.tree.digests.settled();
    if (needsSnapshot) await database.takeSnapshot();
    this.#clusterId = await loadStandaloneId(database, ports);
    const auth = await buildAuth({ config, ports, logger });
    this.#auth = auth;
    this.#sessionSecret = await SessionSecret.load({ ...this.#options, database, passwords: auth.sessionPasswords });
    this.#audit = await openAudit({ ...this.#options, auth: auth.registry });
    await this.#serve(database, auth);
    await this.#port.listen();
    database.storage.startPurging();
    logger.info("serving clients", this.#port.where);
  }

  /** Starts serving clients from the database's current tree. */
  async #serve(database: Database, auth: ServerAuth): Promise<void> {
    const firstId = firstSessionId(STANDALONE_SERVER_ID, this.#options.ports.clock.wallMs());
    await this.#sessionSecret?.beginStandalone(this.#clusterId, firstId);
    const server = this.#beginService(database, auth, firstId);
    server.sessionEnds.closeOrphaned();
    await database.storage.drained();
    this.#expiry = new SessionExpiry(server);
    this.#expiry.start();
    this.#housekeeping = new Housekeeping(server);
    this.#housekeeping.start();
    this.#port.listener.service = server;
  }

  async restore(snapshot: AsyncIterable<Uint8Array>): Promise<Zxid> {
    const database = this.#database;
    const auth = this.#auth;
    if (this.#server === null || database === null || auth === null) throw new Error("the server is not running");
    const mismatchesBefore = this.#stats.digestMismatches;
    const tree = await database.read(snapshot);
    try {
      this.#expiry?.stop();
      this.#housekeeping?.stop();
      this.#port.listener.endService("the data is being restored from a snapshot");
      await database.atRest();
      database.tree = tree;
      this.#clusterId = await renewStandaloneId(database, this.#options.ports);
      await database.replaceFiles();
      tree.digests.settled();
      if (this.#stats.digestMismatches === mismatchesBefore) database.digestAlarm.close("a snapshot was restored");
      await this.#serve(database, auth);
    } catch (error) {
      // A partial restore leaves a mix of old and new data, so the server must stop.
      this.#outcome.fail("a snapshot could not be restored", error as Error);
      throw error;
    }
    return tree.lastProcessedZxid;
  }

  #beginService(database: Database, auth: ServerAuth, firstId: bigint): ZooKeeperServer {
    const { config, logger, ports } = this.#options;
    const { clock, random, memory, traffic } = ports;
    const { tree } = database;
    const ids = new SessionIds({
      first: firstId,
      isTaken: (id) => tree.sessions.has(id),
    });
    const sessions = new SessionTracker({ ...config, ids, listening: this.#port.listener.listening });
    sessions.adopt(tree.sessions, clock.monotonicMs());
    const server = new ZooKeeperServer({
      config,
      tree,
      auth,
      audit: this.#audit.trail,
      listener: this.#port.listener,
      stats: this.#stats,
      clock,
      random,
      memory,
      traffic,
      logger,
      // As in Apache ZooKeeper, localSessionsEnabled has no effect on a standalone server.
      sessions: new Sessions({ local: null, global: sessions, canUpgrade: false }),
    });
    this.#path = new LeaderPath(server, { agreement: ownQuorum(database), sessions, crc32 });
    server.path = this.#path;
    this.#server = server;
    return server;
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#outcome.of(this.#shutDown());
    return this.#stopping;
  }

  async #shutDown(): Promise<void> {
    this.#expiry?.stop();
    this.#housekeeping?.stop();
    await this.#port.close(async () => this.#database?.storage.drained());
    this.#options.ports.handshakes.close();
    this.#server?.log.flush();
    await this.#database?.digestAlarm.saved();
    await this.#database?.storage.close();
    await this.#audit.close();
    this.#outcome.done();
  }
}

/** Replication for a single server: a transaction is committed once it is on the local disk. */
function ownQuorum({ storage, tree }: Database): Agreement {
  let zxid: Zxid = tree.lastProcessedZxid;
  return {
    nextZxid: () => ++zxid,
    // The log copies each entry when it is appended.
    released: () => tree.lastProcessedZxid,
    propose: (entry, txn) => storage.append(entry, txn.header.zxid),
  };
}
