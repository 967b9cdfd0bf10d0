import { ErrorCode, OpCode, sessionHex, type Txn, type Zxid } from "@vivarium/core/protocol";
import type { Clock, LogThrottle } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import type { Extensions } from "../extensions/index.ts";
import type { MemoryBudget, MemoryGauge } from "../memory/index.ts";
import { MemoryLimit } from "../memory/index.ts";
import { SampledTimer, type ServerStats } from "../metrics/index.ts";
import type { SessionTracker } from "../sessions/index.ts";
import {
  type AuthRegistry,
  type Crc32,
  type DataTree,
  Prepare,
  type Prepared,
  type WriteRequest,
} from "../tree/index.ts";
import type { OwnedWrite, WriteHost, WritePath } from "./write-path.ts";

/** The fraction of the Node.js heap that distinct ACLs and quotas may take. */
const TREE_HEAP_SHARE = 0.25;

/** Commits transactions: through the log on a standalone server, through Zab in an ensemble. */
export interface Replication {
  /** Called in zxid order. The transaction is committed later, never from within this call. */
  propose(entry: Uint8Array, txn: Txn): void;
  /** The zxid up to which entries are no longer needed once they are applied, so that their memory can be reused. */
  released(): Zxid;
  /** The zxid of the next transaction. */
  nextZxid(): Zxid;
  /**
   * Calls `done` once the leader has confirmed that it knows everything committed so far. Absent on a standalone
   * server.
   */
  sync?(done: () => void): void;
  /** See the `reconfig` option of `Prepare`. Absent on a standalone server. */
  reconfig?(request: WriteRequest, zxid: Zxid): Uint8Array | number;
}

/** The parts of the server that a leader's write path needs in addition to `WriteHost`. */
export interface LeaderPathHost extends WriteHost {
  readonly tree: DataTree;
  readonly stats: ServerStats;
  readonly extensions: Pick<Extensions, "prepareWrite">;
  readonly auth: AuthRegistry;
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly memory: MemoryGauge;
  readonly log: LogThrottle;
  readonly listener: {
    readonly turn: { readonly wallMs: number };
    readonly memoryBudget: MemoryBudget;
  };
}

export interface LeaderPathOptions {
  replication: Replication;
  /** The global sessions. */
  sessions: SessionTracker;
  /** Returns OK if the session may write, otherwise an error code. Default: checks it against `sessions`. */
  checkSession?(write: OwnedWrite, isEphemeral: boolean): number;
  /** Whether a member is known to run Apache ZooKeeper. Absent on a standalone server. */
  hasApacheMember?(): boolean;
  /** See `WriteRules`. Absent on a standalone server. */
  memberWithoutTenants?(): number | undefined;
  /** Computes the digests that transactions carry. */
  crc32: Crc32;
}

/**
 * The write path of a leader or a standalone server. It turns each write into a transaction, and proposes it.
 *
 *   submit ─► prepare ─► propose ─┬► replication (log, followers) ─► commit ─┐
 *                                 └► the committer's queue ◄─────────────────┘
 */
export class LeaderPath implements WritePath {
  readonly #server: LeaderPathHost;
  readonly #replication: Replication;
  readonly #sessions: SessionTracker;
  readonly #prepare: Prepare;
  readonly #prepareTimer: SampledTimer;
  readonly #proposeTimer: SampledTimer;
  #proposedZxid: Zxid = -1;

  constructor(server: LeaderPathHost, options: LeaderPathOptions) {
    const { replication, sessions, crc32 } = options;
    const check = options.checkSession ?? (({ sessionId, owner }: OwnedWrite) => sessions.check(sessionId, owner));
    this.#server = server;
    this.#replication = replication;
    this.#sessions = sessions;
    this.#prepareTimer = new SampledTimer(server.clock);
    this.#proposeTimer = new SampledTimer(server.clock);
    const { tree, auth, config, log, stats } = server;
    const memory = new MemoryLimit({
      gauge: server.memory,
      settings: config,
      budget: server.listener.memoryBudget,
      tree,
      log,
    });
    const pathBytes = config.ephemeralNodesTotalByteLimit;
    this.#prepare = new Prepare({
      tree,
      auth,
      rules: {
        extendedTypes: config.extendedTypesEnabled,
        emulate353Ttl: config.emulate353TtlNodes,
        enforceQuota: config.enforceQuota,
        aclBytes: config.maxBufferBytes,
        ephemeralPathBytes: pathBytes === -1 ? undefined : pathBytes,
        onTooManyEphemerals: (sessionId) =>
          log.warn("refused an ephemeral node: its session has too many", {
            session: `0x${sessionHex(sessionId)}`,
            advice: "spread them over more sessions, or raise ephemeralNodes.total.byte.limit",
          }),
        hasApacheMember: options.hasApacheMember,
        onBadRoles: (problem) => log.warn("refused an invalid roles document", { problem }),
        memberWithoutTenants: options.memberWithoutTenants,
        onBadTenant: (path, problem) => log.warn("refused an invalid change of a tenant", { path, problem }),
        isOutOfMemory: (bytes) => memory.refuses(bytes),
        heapBytes: Math.floor(TREE_HEAP_SHARE * server.memory.heapBytes),
        onOutOfHeap: () =>
          log.warn("refused a new ACL or quota: delete some, or raise --max-old-space-size in NODE_OPTIONS"),
        onQuotaExceeded: (path, kind) => {
          if (kind === "hard") stats.recordQuotaExceeded(path);
          log.warn(`a ${kind} quota is exceeded`, { path });
        },
        checkSession: (request, isEphemeral) => check(request as OwnedWrite, isEphemeral),
      },
      nextZxid: () => replication.nextZxid(),
      reconfig: config.reconfigEnabled
        ? (request, zxid) => replication.reconfig?.(request, zxid) ?? ErrorCode.UNIMPLEMENTED
        : undefined,
      extendedWrite: server.extensions.prepareWrite,
      crc32,
      released: () => replication.released(),
      stats,
    });
    // The change records of a transaction are needed until the tree shows its changes.
    server.committer.onApplied = (zxid) => this.#prepare.applied(zxid);
  }

  /** The zxid of the last transaction that was proposed; -1 if there is none. */
  get proposedZxid(): Zxid {
    return this.#proposedZxid;
  }

  /** @returns OK, or the error code with which the write will fail */
  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): number {
    // Client requests can use the wall time cached for the current turn. Forwarded requests arrive outside such turns.
    const nowMs = connection === null ? this.#server.clock.wallMs() : this.#server.listener.turn.wallMs;
    // Later requests of a closing session must fail.
    if (write.type === OpCode.closeSession) this.#sessions.setClosing(write.sessionId);
    const prepared = this.#prepareTimed(write, nowMs);
    const err = prepared?.err ?? ErrorCode.MARSHALLINGERROR;
    if (prepared !== undefined) this.propose(prepared, connection, request);
    else if (connection !== null && request !== null) this.#server.dispatcher.answer(connection, request, err);
    else this.propose(this.prepareError(write, err), null, null);
    return err;
  }

  #prepareTimed(write: OwnedWrite, nowMs: number): Prepared | undefined {
    const { clock, stats } = this.#server;
    stats.pipeline.writesSubmitted++;
    const isClose = write.type === OpCode.closeSession;
    const closeStartMs = isClose ? clock.monotonicMs() : 0;
    this.#prepareTimer.begin();
    const prepared = this.#prepare.prepare(write, nowMs);
    this.#prepareTimer.end(stats.pipeline.prepareTime);
    if (isClose) stats.pipeline.closeSessionPrepareTime.add(clock.monotonicMs() - closeStartMs);
    return prepared;
  }

  /** Returns an error transaction for a write. It takes the next zxid, so the caller must `propose` it next. */
  prepareError(write: WriteRequest, err: number): Prepared {
    return this.#prepare.refuse(write, this.#server.clock.wallMs(), err);
  }

  propose({ txn, entry, hints }: Prepared, connection: ClientConnection | null, request: PendingRequest | null): void {
    this.#server.committer.add({ txn, entry, hints, connection, request });
    this.#proposedZxid = txn.header.zxid;
    this.#proposeTimer.begin();
    this.#replication.propose(entry, txn);
    this.#proposeTimer.end(this.#server.stats.pipeline.proposeTime);
  }

  /**
   * Starts a sync, and returns whether it has to wait. On a standalone server it waits for all proposals, because the
   * session may have sent some of them on a lost connection and may now be checking whether they took effect.
   */
  sync(connection: ClientConnection, request: PendingRequest): boolean {
    const done = (): void => {
      this.#server.dispatcher.synced(connection, request);
      this.#server.endOfTurn();
    };
    if (this.#replication.sync !== undefined) this.#replication.sync(done);
    else if (this.#server.committer.length === 0) return false;
    else this.#server.committer.whenApplied(done, this.#proposedZxid);
    return true;
  }

  catchUp(done: () => void): void {
    if (this.#replication.sync === undefined) done();
    else this.#replication.sync(done);
  }
}
