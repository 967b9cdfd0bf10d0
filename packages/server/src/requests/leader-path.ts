/**
 * The path of a write where it is decided: on a standalone server and on a leader.
 *
 *   submit ─► prepare ─► propose (log, and in an ensemble the followers) ─► committed ─► apply ─► reply + watch events
 *
 * Proposals are committed in the order of their zxids, and nothing is applied or answered before it is committed:
 * on a standalone server, before it is on disk. Many that are committed together are applied in slices, so that no
 * turn of the event loop takes longer than its budget.
 */

import { Fifo, invariant, limitInBytes, type MemoryBudget } from "@vivarium/core/base";
import {
  assertEntryZxid,
  ErrorCode,
  OpCode,
  sessionHex,
  type Txn,
  type Zxid,
  zxidCounter,
} from "@vivarium/core/protocol";
import type { Clock, LogThrottle, MemoryGauge } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/intake.ts";
import type { TurnBudget } from "../connections/turn-budget.ts";
import type { SessionTracker } from "../sessions/session-tracker.ts";
import { type AuthRegistry, type Crc32, Prepare, type Prepared, type WriteRequest } from "../tree/index.ts";
import { LIGHT_WRITE_BYTES } from "./heavy-writes.ts";
import { MemoryLimit } from "./memory-limit.ts";
import { replyToWrite } from "./reply-to-write.ts";
import type { OwnedWrite, WriteHost, WritePath } from "./write-path.ts";

/** How many transactions are applied between looks at the clock. */
const APPLY_SLICE = 16;

/**
 * What deciding has found out travels beside a transaction here, the digests of its nodes too, so that comparing the tree's
 * digest with the predicted one would only show that both are the same mistake. One transaction in so many is therefore
 * applied as followers do it, without that.
 */
const SAMPLE_INTERVAL = 64;

/** What carries transactions to durability: the log of a standalone server, Zab in an ensemble. */
export interface Agreement {
  /** Called in zxid order. `LeaderPath.committed` follows, never within this call. */
  propose(entry: Uint8Array, txn: Txn): void;
  /** Up to which zxid nobody looks at entries any more, once they are applied: their memory is used again. */
  released(): Zxid;
  /** The zxid of the next transaction. */
  nextZxid(): Zxid;
  /**
   * Calls back once a leader has made sure that it knows everything committed before now. Left out where the server is
   * its own quorum.
   */
  sync?(done: () => void): void;
  /** See the same of Prepare. Left out where there is no membership to change. */
  reconfig?(request: WriteRequest, zxid: Zxid): Uint8Array | number;
}

/** What deciding needs of the server beyond what every path of writes does. */
export interface DecidingHost extends WriteHost {
  readonly auth: AuthRegistry;
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly memory: MemoryGauge;
  readonly log: LogThrottle;
  readonly listener: {
    readonly turn: { readonly wallMs: number };
    readonly budget: TurnBudget;
    readonly memoryBudget: MemoryBudget;
  };
}

export interface LeaderPathOptions {
  agreement: Agreement;
  /** All sessions that the whole ensemble knows. */
  sessions: SessionTracker;
  /** Whether a session may write. Default: if it is one of those. */
  checkSession?(write: OwnedWrite, isEphemeral: boolean): number;
  /** For the digests that transactions carry. */
  crc32: Crc32;
  /** The tree has applied everything up to this zxid: once per turn. */
  applied?(zxid: Zxid): void;
}

interface Proposal {
  readonly prepared: Prepared;
  /** Who waits for the reply; null for the server's own requests and those of other servers. */
  readonly connection: ClientConnection | null;
  readonly request: PendingRequest | null;
}

export class LeaderPath implements WritePath {
  readonly #server: DecidingHost;
  readonly #agreement: Agreement;
  readonly #sessions: SessionTracker;
  readonly #onApplied: (zxid: Zxid) => void;
  readonly #prepare: Prepare;
  readonly #proposals = new Fifo<Proposal>();
  /** Who waits until all up to a zxid is applied. */
  readonly #waiters = new Fifo<{ zxid: Zxid; action: () => void }>();
  #proposedZxid: Zxid = -1;
  #committedZxid: Zxid = -1;
  #isApplying = false;
  #isStopped = false;

  constructor(server: DecidingHost, options: LeaderPathOptions) {
    const { agreement, sessions, crc32, applied = () => {} } = options;
    const check = options.checkSession ?? (({ sessionId, owner }: OwnedWrite) => sessions.check(sessionId, owner));
    this.#server = server;
    this.#agreement = agreement;
    this.#sessions = sessions;
    this.#onApplied = applied;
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
          log.warn("refused an ephemeral: its session has too many", { session: `0x${sessionHex(sessionId)}` }),
        onBadRoles: (problem) => log.warn("refused roles that make no sense", { problem }),
        isOutOfMemory: (bytes) => memory.refuses(bytes),
        heapBytes: limitInBytes(config.treeHeapLimit, server.memory.heapBytes),
        onOutOfHeap: () => log.warn("refused a new ACL or quota: delete some, or raise treeHeapLimit"),
        onQuotaExceeded: (path, kind) => {
          if (kind === "hard") stats.quotaRefused(path);
          log.warn(`a ${kind} quota is exceeded`, { path });
        },
        checkSession: (request, isEphemeral) => check(request as OwnedWrite, isEphemeral),
      },
      nextZxid: () => agreement.nextZxid(),
      reconfig: config.reconfigEnabled
        ? (request, zxid) => agreement.reconfig?.(request, zxid) ?? ErrorCode.UNIMPLEMENTED
        : undefined,
      crc32,
      released: () => agreement.released(),
    });
  }

  /** Transactions proposed and not yet applied. */
  get length(): number {
    return this.#proposals.length;
  }

  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    // A client's requests come in turns, which end with an answer; another server's come at any time.
    const nowMs = connection === null ? this.#server.clock.wallMs() : this.#server.listener.turn.wallMs;
    const decided = this.#prepare.prepare(write, nowMs);
    if (decided === undefined && connection !== null && request !== null) {
      this.#server.dispatcher.answer(connection, request, ErrorCode.MARSHALLINGERROR);
      return;
    }
    if (decided === undefined) return this.refuse(write, ErrorCode.MARSHALLINGERROR);
    // The session's end is decided: nothing it asks for after this will be done.
    if (write.type === OpCode.closeSession) this.#sessions.setClosing(write.sessionId);
    this.#propose({ prepared: decided, connection, request });
  }

  /** Another server, which forwards without looking, can be answered by a transaction only. */
  refuse(write: OwnedWrite, err: number): void {
    const prepared = this.#prepare.refuse(write, this.#server.clock.wallMs(), err);
    this.#propose({ prepared, connection: null, request: null });
  }

  #propose(proposal: Proposal): void {
    this.#proposals.push(proposal);
    this.#proposedZxid = proposal.prepared.txn.header.zxid;
    this.#agreement.propose(proposal.prepared.entry, proposal.prepared.txn);
  }

  /**
   * Where a server is its own quorum, a sync waits for all that is proposed. The session may have asked for some of it on
   * a connection that broke, and looks now whether it was done.
   */
  sync(connection: ClientConnection, request: PendingRequest): boolean {
    const done = (): void => {
      if (connection.state === "open") this.#server.dispatcher.synced(connection, request);
      this.#server.endOfTurn();
    };
    if (this.#agreement.sync !== undefined) this.#agreement.sync(done);
    else if (this.#proposals.length === 0) return false;
    else this.#waiters.push({ zxid: this.#proposedZxid, action: done });
    return true;
  }

  catchUp(done: () => void): void {
    if (this.#agreement.sync === undefined) done();
    else this.#agreement.sync(done);
  }

  /** All transactions up to this zxid are committed. */
  committed(zxid: Zxid): void {
    this.#committedZxid = Math.max(this.#committedZxid, zxid);
    if (this.#isApplying || this.#isStopped) return;
    const { budget } = this.#server.listener;
    budget.begin(this.#server.clock.monotonicMs());
    this.#applyTurn();
    budget.end();
    this.#server.endOfTurn();
  }

  /** Calls back once the tree has everything that is committed by now. */
  whenApplied(action: () => void): void {
    this.#waiters.push({ zxid: this.#committedZxid, action });
    if (!this.#isApplying) this.#tellWaiters();
  }

  /** Nothing is applied any more: the term is over, and what is in the log is the next one's business. */
  stop(): void {
    this.#isStopped = true;
  }

  #applyTurn(): void {
    const { budget } = this.#server.listener;
    let isCut = false;
    let applied = 0;
    this.#isApplying = true;
    while (!isCut) {
      const bytes = this.#applyNext();
      if (bytes === 0) break;
      applied++;
      isCut = (applied % APPLY_SLICE === 0 || bytes > LIGHT_WRITE_BYTES) && budget.isOver();
    }
    if (isCut) this.#server.clock.defer(() => this.#applyLater());
    if (applied > 0) this.#onApplied(this.#server.tree.lastProcessedZxid);
    this.#isApplying = isCut;
    this.#tellWaiters();
  }

  #applyLater(): void {
    if (this.#isStopped) return;
    this.#server.listener.budget.beginShare(this.#server.clock.monotonicMs());
    this.#applyTurn();
    this.#server.endOfTurn();
  }

  #tellWaiters(): void {
    const next = this.#proposals.peek()?.prepared.txn.header.zxid ?? Number.POSITIVE_INFINITY;
    for (let waiter = this.#waiters.peek(); waiter !== undefined; waiter = this.#waiters.peek()) {
      if (waiter.zxid >= next) return;
      this.#waiters.shift();
      waiter.action();
    }
  }

  /** Returns the size of the transaction; 0 if there is none. */
  #applyNext(): number {
    const proposal = this.#proposals.peek();
    if (proposal === undefined || proposal.prepared.txn.header.zxid > this.#committedZxid) return 0;
    this.#proposals.shift();
    const { txn, hints } = proposal.prepared;
    const { zxid } = txn.header;
    const { tree } = this.#server;
    invariant(zxid > tree.lastProcessedZxid, "transactions are applied once, in the order of their zxids");
    assertEntryZxid(proposal.prepared.entry, zxid, "that is applied");
    const result = tree.apply(txn, zxidCounter(zxid) % SAMPLE_INTERVAL === 0 ? undefined : hints);
    this.#prepare.applied(zxid);
    this.#server.applied(txn, proposal.connection);
    replyToWrite(this.#server, proposal, { zxid, result });
    return proposal.prepared.entry.length;
  }
}
