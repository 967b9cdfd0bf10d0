import { Fifo, invariant, type MemoryBudget } from "@vivarium/core/base";
import { copyOf, Reader } from "@vivarium/core/jute";
import {
  assertEntryZxid,
  ErrorCode,
  ExtendedOp,
  isStreamMarker,
  MARKER_CXID,
  OpCode,
  StreamMarker,
  sessionHex,
  type Txn,
  type Zxid,
  zxidCounter,
} from "@vivarium/core/protocol";
import type { Clock, LogThrottle, MemoryGauge } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/receive-buffer.ts";
import { prepareKeeperWrite, StreamFence } from "../extensions/index.ts";
import { SampledTimer } from "../metrics/sampled-timer.ts";
import type { Scheduler } from "../scheduler/index.ts";
import type { SessionTracker } from "../sessions/session-tracker.ts";
import {
  type AuthRegistry,
  type Crc32,
  type Hints,
  Prepare,
  type Prepared,
  type TxnResult,
  type WriteRequest,
} from "../tree/index.ts";
import { LIGHT_WRITE_BYTES } from "./heavy-writes.ts";
import { MemoryLimit } from "./memory-limit.ts";
import { replyToWrite } from "./reply-to-write.ts";
import type { OwnedWrite, WriteHost, WritePath } from "./write-path.ts";

/** The fraction of the Node.js heap that distinct ACLs and quotas may take. */
const TREE_HEAP_SHARE = 0.25;

/** The number of transactions applied between checks of the time budget. */
const APPLY_SLICE = 16;

/**
 * One in this many transactions is applied without hints, as on a follower. Hints are values precomputed by the prepare
 * step, such as node digests. A wrong hint would corrupt both the predicted and the actual digest, and would otherwise
 * go unnoticed.
 */
const SAMPLE_INTERVAL = 64;

/** Commits transactions: through the log on a standalone server, through Zab in an ensemble. */
export interface Replication {
  /** Called in zxid order. `LeaderPath.committed` is called later, never from within this call. */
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
  readonly auth: AuthRegistry;
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly memory: MemoryGauge;
  readonly log: LogThrottle;
  readonly listener: {
    readonly turn: { readonly wallMs: number };
    readonly scheduler: Scheduler;
    readonly memoryBudget: MemoryBudget;
  };
}

export interface LeaderPathOptions {
  replication: Replication;
  /** The global sessions. */
  sessions: SessionTracker;
  /** Returns OK if the session may write, otherwise an error code. Default: checks it against `sessions`. */
  checkSession?(write: OwnedWrite, isEphemeral: boolean): number;
  /** Computes the digests that transactions carry. */
  crc32: Crc32;
  /** Called once per turn with the last zxid applied to the tree. */
  applied?(zxid: Zxid): void;
}

interface Proposal {
  readonly prepared: Prepared;
  /** The connection that waits for the reply; null for internal requests and requests forwarded by other servers. */
  readonly connection: ClientConnection | null;
  readonly request: PendingRequest | null;
}

/**
 * The write path of a leader or a standalone server.
 *
 *   submit ─► prepare ─► propose (log, followers) ─► committed ─► apply ─► reply + watch events
 *
 * Proposals are committed in zxid order, and nothing is applied or answered before it is committed. On a standalone
 * server, committed means durable on disk. A large batch of commits is applied in slices, so that no event-loop turn
 * exceeds its budget.
 */
export class LeaderPath implements WritePath {
  readonly #server: LeaderPathHost;
  readonly #replication: Replication;
  readonly #sessions: SessionTracker;
  readonly #onApplied: (zxid: Zxid) => void;
  readonly #prepare: Prepare;
  readonly #fence: StreamFence;
  readonly #proposals = new Fifo<Proposal>();
  /** Callbacks that wait until everything up to a zxid is applied. */
  readonly #waiters = new Fifo<{ zxid: Zxid; action: () => void }>();
  readonly #prepareTimer: SampledTimer;
  readonly #proposeTimer: SampledTimer;
  /** When the transactions that are being applied were committed. */
  #committedMs = 0;
  /** Commits that arrived while earlier ones were still being applied: those after `afterZxid` arrived at `atMs`. */
  readonly #laterCommits = new Fifo<{ afterZxid: Zxid; atMs: number }>();
  #proposedZxid: Zxid = -1;
  #inFlightBytes = 0;
  #committedZxid: Zxid = -1;
  #isApplying = false;
  /** Whether committed transactions are left for a later turn because the time budget ran out. */
  #hasDeferred = false;
  #isStopped = false;

  constructor(server: LeaderPathHost, options: LeaderPathOptions) {
    const { replication, sessions, crc32, applied = () => {} } = options;
    const check = options.checkSession ?? (({ sessionId, owner }: OwnedWrite) => sessions.check(sessionId, owner));
    this.#server = server;
    this.#replication = replication;
    this.#sessions = sessions;
    // Not `check`, which accepts a closed session of another server because it could be a local one.
    this.#fence = new StreamFence((sessionId, owner) => sessions.check(sessionId, owner));
    this.#onApplied = applied;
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
        onBadRoles: (problem) => log.warn("refused an invalid roles document", { problem }),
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
      extendedWrite: config.extensionsEnabled
        ? (context, request) => prepareKeeperWrite(context, request, config)
        : undefined,
      crc32,
      released: () => replication.released(),
      stats,
    });
  }

  /** Transactions proposed and not yet applied. */
  get length(): number {
    return this.#proposals.length;
  }

  /** The size of the transactions that are proposed and not yet applied. */
  get inFlightBytes(): number {
    return this.#inFlightBytes;
  }

  submit(submitted: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    if (submitted.type === ExtendedOp.openStream) return this.#openStream(submitted, connection, request);
    const write = this.#passFence(submitted, connection, request);
    if (write === null) return;
    // Client requests can use the wall time cached for the current turn. Forwarded requests arrive outside such turns.
    const nowMs = connection === null ? this.#server.clock.wallMs() : this.#server.listener.turn.wallMs;
    // Later requests of a closing session must fail.
    if (write.type === OpCode.closeSession) this.#sessions.setClosing(write.sessionId);
    const prepared = this.#prepareTimed(write, nowMs);
    if (prepared === undefined && connection !== null && request !== null) {
      this.#server.dispatcher.answer(connection, request, ErrorCode.MARSHALLINGERROR);
      return;
    }
    if (prepared === undefined) return this.#proposeError(write, ErrorCode.MARSHALLINGERROR);
    invariant(!isStreamMarker(prepared.err), "no write fails with the error code of a marker");
    this.#propose({ prepared: prepared, connection, request });
  }

  /** Logs the OPEN marker that starts a write stream and fences the session's previous one. */
  #openStream(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    const err = this.#sessions.check(write.sessionId, write.owner);
    const prepared = this.#prepareError(write, err === ErrorCode.OK ? StreamMarker.open : err);
    if (err === ErrorCode.OK) this.#fence.open(write.sessionId, prepared.txn.header.zxid);
    this.#propose({ prepared, connection, request });
  }

  /**
   * Applies the rules of write streams, exactly once per write. Returns the write to prepare, or null if an error
   * transaction was proposed for it.
   */
  #passFence(submitted: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null) {
    const marker = this.#fence.markerBefore(submitted);
    // Proposing the marker can close the client's connection, which frees the buffer that holds the record.
    const write = marker === undefined ? submitted : withCopiedRecord(submitted);
    if (marker !== undefined) this.#proposeError({ ...write, cxid: MARKER_CXID }, marker);
    if (write.stream === null) return write;
    const err = this.#fence.admit(write, this.#proposedZxid + 1);
    if (err === ErrorCode.OK) return write;
    this.#server.stats.writesFenced++;
    const prepared = this.#prepareError({ ...write, cxid: write.stream.refusalCxid }, err);
    this.#propose({ prepared, connection, request });
    return null;
  }

  /** Called when a learner starts serving, so that it is told of the existing write streams. */
  learnerJoined(): void {
    this.#fence.learnerJoined();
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

  /**
   * Refuses a write with an error transaction. That is the only way to answer a server that has forwarded the write.
   */
  refuse(write: OwnedWrite, err: number): void {
    if (this.#passFence(write, null, null) !== null) this.#proposeError(write, err);
  }

  #proposeError(write: WriteRequest, err: number): void {
    this.#propose({ prepared: this.#prepareError(write, err), connection: null, request: null });
  }

  #prepareError(write: WriteRequest, err: number): Prepared {
    return this.#prepare.refuse(write, this.#server.clock.wallMs(), err);
  }

  #propose(proposal: Proposal): void {
    this.#proposals.push(proposal);
    this.#inFlightBytes += proposal.prepared.entry.length;
    this.#proposedZxid = proposal.prepared.txn.header.zxid;
    this.#proposeTimer.begin();
    this.#replication.propose(proposal.prepared.entry, proposal.prepared.txn);
    this.#proposeTimer.end(this.#server.stats.pipeline.proposeTime);
  }

  /**
   * Starts a sync, and returns whether it has to wait. On a standalone server it waits for all proposals, because the
   * session may have sent some of them on a lost connection and may now be checking whether they took effect.
   */
  sync(connection: ClientConnection, request: PendingRequest): boolean {
    const done = (): void => {
      if (connection.state === "open") this.#server.dispatcher.synced(connection, request);
      this.#server.endOfTurn();
    };
    if (this.#replication.sync !== undefined) this.#replication.sync(done);
    else if (this.#proposals.length === 0) return false;
    else this.#waiters.push({ zxid: this.#proposedZxid, action: done });
    return true;
  }

  catchUp(done: () => void): void {
    if (this.#replication.sync === undefined) done();
    else this.#replication.sync(done);
  }

  /** Applies the transactions up to this zxid, which are now committed. */
  committed(zxid: Zxid): void {
    const nowMs = this.#server.clock.monotonicMs();
    if (this.#isApplying) this.#laterCommits.push({ afterZxid: this.#committedZxid, atMs: nowMs });
    this.#committedZxid = Math.max(this.#committedZxid, zxid);
    if (this.#isApplying || this.#isStopped) return;
    const { scheduler } = this.#server.listener;
    this.#committedMs = nowMs;
    scheduler.begin(nowMs);
    this.#applyTurn();
    scheduler.end();
    this.#server.endOfTurn();
  }

  /** Calls `action` once everything committed so far is applied. */
  whenApplied(action: () => void): void {
    this.#waiters.push({ zxid: this.#committedZxid, action });
    if (!this.#isApplying) this.#notifyWaiters();
  }

  /**
   * Stops applying transactions when this server stops leading. Whatever remains in the log is handled in its next
   * role.
   */
  stop(): void {
    this.#isStopped = true;
  }

  #applyTurn(): void {
    const { scheduler } = this.#server.listener;
    let isOutOfTime = false;
    let applied = 0;
    this.#isApplying = true;
    const commits = this.#committedZxid + 1 - (this.#proposals.peek()?.prepared.txn.header.zxid ?? Infinity);
    if (commits > 0) this.#server.meter.beginBatch(commits | 0);
    while (!isOutOfTime) {
      const bytes = this.#applyNext();
      if (bytes === 0) break;
      applied++;
      isOutOfTime = (applied % APPLY_SLICE === 0 || bytes > LIGHT_WRITE_BYTES) && scheduler.isExhausted();
    }
    if (commits > 0) this.#server.meter.endBatch();
    this.#hasDeferred = isOutOfTime;
    if (isOutOfTime) this.#server.clock.defer(() => this.#applyLater());
    if (applied > 0) this.#onApplied(this.#server.tree.lastProcessedZxid);
    this.#isApplying = isOutOfTime;
    this.#notifyWaiters();
  }

  applyDeferred(): boolean {
    if (!this.#hasDeferred) return false;
    this.#applyLater();
    return true;
  }

  #applyLater(): void {
    if (!this.#hasDeferred) return;
    this.#hasDeferred = false;
    if (this.#isStopped) return;
    this.#server.listener.scheduler.beginSlice(this.#server.clock.monotonicMs());
    this.#applyTurn();
    this.#server.endOfTurn();
  }

  #notifyWaiters(): void {
    const next = this.#proposals.peek()?.prepared.txn.header.zxid ?? Number.POSITIVE_INFINITY;
    for (let waiter = this.#waiters.peek(); waiter !== undefined; waiter = this.#waiters.peek()) {
      if (waiter.zxid >= next) return;
      this.#waiters.shift();
      waiter.action();
    }
  }

  /** Sets `#committedMs` to the time at which this transaction was committed. */
  #advanceCommitTime(zxid: Zxid): void {
    for (let next = this.#laterCommits.peek(); next && next.afterZxid < zxid; next = this.#laterCommits.peek()) {
      this.#committedMs = Math.max(this.#committedMs, next.atMs);
      this.#laterCommits.shift();
    }
  }

  #nextCommitted(): Proposal | undefined {
    const proposal = this.#proposals.peek();
    return proposal !== undefined && proposal.prepared.txn.header.zxid <= this.#committedZxid ? proposal : undefined;
  }

  /** Applies the next committed transaction and returns its size; 0 if there is none. */
  #applyNext(): number {
    const proposal = this.#nextCommitted();
    const { tree, meter } = this.#server;
    if (proposal === undefined) return 0;
    this.#proposals.shift();
    const { txn, entry } = proposal.prepared;
    const result = tree.apply(txn, this.#beginApply(proposal));
    meter.endApply();
    this.#prepare.applied(txn.header.zxid);
    this.#reply(proposal, result);
    return entry.length;
  }

  /** Checks and measures the transaction that is about to be applied. Returns the hints to apply it with. */
  #beginApply({ prepared, connection }: Proposal): Hints | undefined {
    const { zxid } = prepared.txn.header;
    const { tree, meter } = this.#server;
    invariant(zxid > tree.lastProcessedZxid, "transactions are applied once, in the order of their zxids");
    assertEntryZxid(prepared.entry, zxid, "that is applied");
    if (this.#laterCommits.length > 0) this.#advanceCommitTime(zxid);
    const weight = meter.beginApply();
    if (weight > 0) meter.recordCommitWait(this.#committedMs, connection !== null, weight);
    return zxidCounter(zxid) % SAMPLE_INTERVAL === 0 ? undefined : prepared.hints;
  }

  #reply(proposal: Proposal, result: TxnResult): void {
    const { txn, entry } = proposal.prepared;
    this.#inFlightBytes -= entry.length;
    this.#server.applied(txn, proposal.connection);
    replyToWrite(this.#server, proposal, { zxid: txn.header.zxid, result });
  }
}

function withCopiedRecord(write: OwnedWrite): OwnedWrite {
  const { bytes, offset, end } = write.reader;
  return { ...write, reader: new Reader(copyOf(bytes, offset, end)) };
}
