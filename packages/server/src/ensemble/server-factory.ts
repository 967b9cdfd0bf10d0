import { type ClusterId, firstSessionId, makeZxid } from "@vivarium/core/protocol";
import type { Logger } from "@vivarium/core/runtime";
import type { AuditTrail, ServerAuth } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import type { ClientListener } from "../connections/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import { ReadOnlyPath, type WriteGate } from "../requests/index.ts";
import { type Database, type ServerEnvironment, ZooKeeperServer } from "../service/index.ts";
import { SessionIds, type SessionPolicy, Sessions, SessionTracker, UnreachableSessions } from "../sessions/index.ts";
import type { Membership } from "../zab/index.ts";

export interface ServerFactoryOptions {
  readonly config: ServerConfig;
  readonly environment: ServerEnvironment;
  readonly logger: Logger;
  readonly stats: ServerStats;
  readonly listener: ClientListener;
  readonly auth: ServerAuth;
  readonly audit: AuditTrail | null;
  readonly database: Database;
  readonly membership: Membership;
  clusterId(): ClusterId | null;
  hasVoterWithoutExtensions(): boolean;
}

interface TermOptions {
  /** The maximum size of in-flight writes from this server's clients. */
  readonly writeWindowBytes: number;
  /** Whether the leader accepts the protocol extensions' writes. */
  readonly hasCapableLeader: boolean;
  /** Default false, as on a leader, which almost always logs a write as soon as it submits it. */
  readonly replaysWrites?: boolean;
  readonly writeGate?: WriteGate | undefined;
}

/**
 * Creates the ZooKeeperServer for each term, and for read-only mode while there is no quorum. It owns the state that
 * outlives a term: the session ID generator and the local sessions.
 */
export class ServerFactory {
  readonly sessionIds: SessionIds;
  readonly #options: ServerFactoryOptions;
  readonly #localSessions: SessionTracker | null;

  constructor(options: ServerFactoryOptions) {
    const { config, environment, database, membership } = options;
    this.#options = options;
    this.sessionIds = new SessionIds({
      first: firstSessionId(membership.id, environment.clock.wallMs()),
      isTaken: (id) => database.tree.sessions.has(id),
    });
    this.#localSessions = config.localSessionsEnabled ? this.#newLocalSessions() : null;
  }

  #newLocalSessions(): SessionTracker {
    const { config, listener } = this.#options;
    return new SessionTracker({ ...config, ids: this.sessionIds, listening: listener.listening, isLocal: true });
  }

  /**
   * Creates the server for a term.
   *
   * @param global the tracker of global sessions for the term's role
   */
  forTerm(epoch: number, global: SessionPolicy, options: TermOptions): ZooKeeperServer {
    const { config, database, membership, environment } = this.#options;
    const { localSessionsUpgradingEnabled: canUpgrade } = config;
    // Each server sets /zookeeper/config locally, without a transaction. @see Apache's
    // ZKDatabase.initConfigInZKDatabase
    database.tree.setConfig(Buffer.from(membership.text), membership.version, environment.clock.wallMs());
    return this.#newServer(epoch, new Sessions({ local: this.#localSessions, global, canUpgrade }), options);
  }

  /**
   * Creates the server for read-only mode. Its sessions are local regardless of localSessionsEnabled, because a global
   * session needs a quorum.
   */
  forReadOnlyMode(): ZooKeeperServer {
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
    { hasCapableLeader = false, ...options }: Partial<TermOptions> & { readonly isReadOnly?: boolean },
  ): ZooKeeperServer {
    const { config, environment, logger, stats, listener, auth, audit, database } = this.#options;
    const { clock } = environment;
    const { tree } = database;
    sessions.local?.renew(clock.monotonicMs());
    return new ZooKeeperServer({
      ...environment,
      ...options,
      config,
      tree,
      auth,
      audit,
      listener,
      stats,
      logger,
      sessions,
      outcomes: database.outcomes,
      support: { hasCapableLeader, hasIncapableVoter: () => this.#options.hasVoterWithoutExtensions() },
      clusterId: () => this.#options.clusterId(),
      establishedZxid: makeZxid(epoch, 0),
    });
  }
}
