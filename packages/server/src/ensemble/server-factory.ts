/**
 * Makes what a member serves its clients with: a server for each term, and one for reads alone while there is no quorum.
 * What outlives terms is kept here: the ids that were given to sessions, and the sessions that no other server knows.
 */

import { firstSessionId, makeZxid } from "@vivarium/core/protocol";
import type { Logger } from "@vivarium/core/runtime";
import type { AuditTrail, ServerAuth } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import {
  type ClientListener,
  type Database,
  ReadOnlyPath,
  type ServerPorts,
  type ServerStats,
  SessionIds,
  type SessionPolicy,
  Sessions,
  SessionTracker,
  UnreachableSessions,
  ZooKeeperServer,
} from "../service/index.ts";
import type { Membership } from "../zab/index.ts";

export interface ServerFactoryOptions {
  readonly config: ServerConfig;
  readonly ports: ServerPorts;
  readonly logger: Logger;
  readonly stats: ServerStats;
  readonly listener: ClientListener;
  readonly auth: ServerAuth;
  readonly audit: AuditTrail | null;
  readonly database: Database;
  readonly membership: Membership;
}

export class ServerFactory {
  readonly sessionIds: SessionIds;
  readonly #options: ServerFactoryOptions;
  readonly #localSessions: SessionTracker | null;

  constructor(options: ServerFactoryOptions) {
    const { config, ports, database, membership } = options;
    this.#options = options;
    this.sessionIds = new SessionIds({
      first: firstSessionId(membership.id, ports.clock.wallMs()),
      isTaken: (id) => database.tree.sessions.has(id),
    });
    this.#localSessions = config.localSessionsEnabled ? this.#newLocalSessions() : null;
  }

  #newLocalSessions(): SessionTracker {
    const { config, listener } = this.#options;
    return new SessionTracker({ ...config, ids: this.sessionIds, listening: listener.listening, isLocal: true });
  }

  /**
   * The server for a term of this epoch.
   * @param global how the term's role tracks the sessions that all members know
   * @param writeWindowBytes the most that its clients' writes in flight may take
   */
  forTerm(epoch: number, global: SessionPolicy, writeWindowBytes: number): ZooKeeperServer {
    const { config, database, membership, ports } = this.#options;
    const { localSessionsUpgradingEnabled: canUpgrade } = config;
    // Each server does this for itself, on whatever tree it has now. @see ZKDatabase.initConfigInZKDatabase
    database.tree.setConfig(Buffer.from(membership.text), membership.version, ports.clock.wallMs());
    return this.#newServer(epoch, new Sessions({ local: this.#localSessions, global, canUpgrade }), {
      writeWindowBytes,
    });
  }

  /**
   * For clients that are content to read what this member knew last. Their sessions are local ones whatever
   * localSessionsEnabled says, for nobody could be told of others.
   */
  forReading(): ZooKeeperServer {
    const { database } = this.#options;
    const global = new UnreachableSessions((id) => database.tree.sessions.has(id));
    const local = this.#localSessions ?? this.#newLocalSessions();
    const sessions = new Sessions({ local, global, canUpgrade: false });
    const server = this.#newServer(database.storage.epochs.currentEpoch, sessions, { isReadOnly: true });
    server.path = new ReadOnlyPath(server);
    return server;
  }

  #newServer(
    epoch: number,
    sessions: Sessions,
    { isReadOnly = false, writeWindowBytes = Number.POSITIVE_INFINITY } = {},
  ): ZooKeeperServer {
    const { config, ports, logger, stats, listener, auth, audit, database } = this.#options;
    const { clock } = ports;
    const { tree } = database;
    sessions.local?.renew(clock.monotonicMs());
    return new ZooKeeperServer({
      ...ports,
      config,
      tree,
      auth,
      audit,
      listener,
      stats,
      logger,
      sessions,
      isReadOnly,
      writeWindowBytes,
      establishedZxid: makeZxid(epoch, 0),
    });
  }
}
