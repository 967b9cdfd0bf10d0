import { internalSizes, invariant, unreachable } from "@vivarium/core/base";
import { type BorrowedBytes, BorrowedReader, ProtocolError } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  CLUSTER_ID_BYTES,
  ErrorCode,
  ExtendedOp,
  ForwardedRequestHeader,
  formatClusterId,
  formatMembership,
  OpCode,
  ownCapabilities,
  QuorumPacketType,
  ReconfigRequest,
  readSessionTouches,
  type SessionTouch,
  sessionHex,
  type Txn,
  type Zxid,
  zxidEpoch,
} from "@vivarium/core/protocol";
import type { ClientConnection, ClientListener, PendingRequest } from "../../connections/index.ts";
import { FencedPath, readForwardedWrite } from "../../extensions/index.ts";
import { type QuorumListener, SKIPPED_IDENTITIES } from "../../quorum-transport/index.ts";
import { LeaderPath, type OwnedWrite } from "../../requests/index.ts";
import {
  ContainerReaper,
  crc32,
  type DiskMonitor,
  type LeaderMetrics,
  type ObserverLink,
  type ZooKeeperServer,
} from "../../service/index.ts";
import { leaderSessionCheck, type Session, SessionExpiry, SessionTracker } from "../../sessions/index.ts";
import type { WriteRequest } from "../../tree/index.ts";
import {
  applyReconfig,
  Leader,
  type LeaderInput,
  type LeaderOutput,
  type LeaderWait,
  type Link,
  type NamedLeader,
} from "../../zab/index.ts";
import type { ElectionDriver } from "../election/election-driver.ts";
import { LeaderFailover } from "../failover/leader-failover.ts";
import { MachineDriver } from "../machine-driver.ts";
import { proposedMembership } from "../membership/membership-applier.ts";
import { machineOptions, storeEpoch } from "../term/machine-epochs.ts";
import { FlushTimes, ProposalSizes, ProposalTimes } from "../term/proposal-metrics.ts";
import { reusableThroughZxid } from "../term/reusable-through-zxid.ts";
import type { Term, TermOptions } from "../term/term.ts";
import { leaveIfDiskIsBehind } from "../term/term-guards.ts";
import { TermWork } from "../term/term-work.ts";
import { canRefuse, exceedsWriteLimit, RELAYED_FOR_APACHE, TOO_MANY_IDENTITIES } from "./forwarded-limits.ts";
import { type Forwarded, ForwardedQueue } from "./forwarded-queue.ts";
import { LeaderFlow } from "./leader-flow.ts";
import { LearnerStreams, withCopiedPacket } from "./learner-streams.ts";
import { ReportedSessions } from "./reported-sessions.ts";
import { ResumptionLog } from "./resumption-log.ts";

/** The forwarded request types that the leader turns into transactions. `sync` is handled separately. */
const FORWARDED_TYPES: ReadonlySet<number> = new Set([
  OpCode.create,
  OpCode.create2,
  OpCode.createContainer,
  OpCode.createTTL,
  OpCode.delete,
  OpCode.deleteContainer,
  OpCode.setData,
  OpCode.setACL,
  OpCode.reconfig,
  OpCode.multi,
  OpCode.createSession,
  OpCode.closeSession,
  ExtendedOp.extendedWrite,
]);

/** The limit on queued forwarded requests, as a multiple of the bytes that one learner may have in flight. */
const QUEUE_LIMIT_FACTOR = 4;

const EMPTY = new Uint8Array(0);

export interface LeaderTermOptions extends TermOptions {
  readonly listener: ClientListener;
  readonly diskMonitor: DiskMonitor;
  readonly election: Pick<ElectionDriver, "historyOf" | "hasAnnounced">;
  /** See `LeaderOptions.drainTimeoutMs`. */
  drainTimeoutMs(): number;
}

/**
 * One term as leader. Connects the Leader state machine to the learners' links, the transaction log and this server's
 * clients.
 *
 *   learners ⇄ links ⇄ Leader machine ─► log, epochs
 *                          ▲    └─ commit ─► Committer ─► tree, replies
 *                          └─ propose ◄─ LeaderPath ◄─ local clients, forwarded requests
 */
export class LeaderTerm implements Term {
  readonly #reader = new BorrowedReader(EMPTY);
  readonly name = "leader";
  readonly leaderId: number;
  readonly leaderCapabilities: number;
  readonly lagMs = 0;
  readonly #peer: LeaderTermOptions;
  readonly #leader: Leader;
  readonly #driver: MachineDriver<LeaderInput, LeaderOutput>;
  readonly #streams: LearnerStreams;
  readonly #flow: LeaderFlow;
  /** Null without `fastFailover`. */
  readonly #failover: LeaderFailover | null;
  readonly #sessions: SessionTracker;
  readonly #reportedSessions: ReportedSessions;
  readonly #syncs = new Map<number, () => void>();
  readonly #work: TermWork;
  readonly #sizes = new ProposalSizes();
  readonly #sessionSecret: string | undefined;
  readonly #times: ProposalTimes;
  readonly #flushTimes: FlushTimes;
  #isEnded = false;
  #canTransfer = true;
  /** Set during a leadership transfer. See {@link LeaderTerm.transferLeadership}. */
  #transfer: { onLeaving(successor: number | undefined): void; onEnded(): void } | null = null;
  #listener: QuorumListener | null = null;
  #server: ZooKeeperServer | null = null;
  #path: FencedPath<ClientConnection, PendingRequest> | null = null;
  #forwardedQueue: ForwardedQueue | null = null;
  /** Null until the leader serves. */
  #resumptions: ResumptionLog | null = null;
  #expiry: SessionExpiry | null = null;
  #containerReaper: ContainerReaper | null = null;
  #nextSync = 1;
  /**
   * The successor named by the most recently validated reconfig. A reconfig is proposed immediately after its
   * validation, so `#propose` reads the matching value.
   */
  #namedLeader: NamedLeader | undefined;
  /** The last zxid assigned to a transaction. */
  #zxid: Zxid = -1;

  constructor(peer: LeaderTermOptions) {
    this.#peer = peer;
    this.leaderId = peer.membership.id;
    this.leaderCapabilities = ownCapabilities(peer.config);
    this.#work = new TermWork(peer.termination);
    this.#times = new ProposalTimes(peer.stats);
    this.#flushTimes = new FlushTimes(peer.stats);
    const { config, environment, database } = peer;
    const { clock } = environment;
    this.#sessions = new SessionTracker({
      ...config,
      ids: peer.servers.sessionIds,
      listening: peer.listener.listening,
      logResumption: (id, done) => this.#resumptionLog.log(id, done),
    });
    this.#sessionSecret = peer.sessionSecret.propose(peer.identity.clusterId);
    this.#leader = new Leader({
      ...machineOptions(peer),
      sessionSecret: this.#sessionSecret,
      maxEpochJump: config.maxEpochJump,
      drainTimeoutMs: peer.drainTimeoutMs,
      identity: {
        clusterId: peer.identity.clusterId,
        freshId: formatClusterId(environment.random.bytes(CLUSTER_ID_BYTES)),
      },
      historyOf: (serverId) => peer.election.historyOf(serverId),
    });
    this.#driver = new MachineDriver<LeaderInput, LeaderOutput>({
      machine: this.#leader,
      clock,
      tick: { type: "tick" },
      perform: (output) => this.#perform(output),
      onIdle: () => this.#onIdle(),
      copyInput: withCopiedPacket,
    });
    const { learners } = this.#leader;
    this.#reportedSessions = new ReportedSessions({
      tickTimeMs: config.tickTimeMs,
      exists: (id) => this.#sessions.get(id) !== undefined,
      keepAlive: (id, { remainingMs }) => {
        const session = this.#sessions.get(id);
        if (session !== undefined) this.#sessions.keepAlive(session, remainingMs, this.#nowMs);
      },
    });
    const streamOptions = { ...peer, clock, work: this.#work };
    this.#streams = new LearnerStreams(streamOptions, {
      input: (input) => this.#driver.input(input),
      learners,
      reportedSessions: this.#reportedSessions,
      onPacket: (link, { type, zxid }) => {
        if (type === QuorumPacketType.ACK) this.#recordAck(link, zxid);
        if (type === QuorumPacketType.ACKEPOCH) database.digestAlarm.learnerSyncs(zxid);
      },
      onWrite: (link, packets, waitedMs) => {
        const serverId = learners.serverOf(link);
        // Any peer can claim any ID, so only members get a series.
        if (serverId === undefined || !peer.membership.members.has(serverId)) return;
        peer.stats.recordLearnerWrite(serverId, packets, waitedMs);
      },
    });
    database.digestAlarm.onOpened = () =>
      this.#streams.abandonSnapshots("a digest alarm has opened, which the next sync will report");
    this.#flow = new LeaderFlow({
      ...peer,
      clock,
      leader: this.#leader,
      streams: this.#streams,
      forwardedBytes: () => this.#forwardedQueue?.waitingBytes ?? 0,
      holdCommits: (isHeld) => this.#driver.input({ type: "holdCommits", isHeld }),
    });
    const { heartbeatMs } = peer.settings;
    const stepDown = (reason: string): void => this.abandon(reason);
    const parts = { ...peer, clock, leader: this.#leader, streams: this.#streams, stepDown };
    this.#failover = heartbeatMs === null ? null : new LeaderFailover({ ...parts, heartbeatMs });
  }

  async begin(): Promise<void> {
    const listener = await this.#peer.connections.listen((stream) => this.#streams.connected(stream));
    if (this.#isEnded) return listener.close();
    this.#listener = listener;
    this.#driver.input({ type: "start" });
  }

  /** Pings the learners while a long synchronous operation blocks the event loop. */
  sendHeartbeat(): void {
    this.#driver.interrupt({ type: "busy" });
    this.#streams.flush();
  }

  /**
   * Hands leadership to a follower, because this server is shutting down. Call it only while this leader serves.
   *
   * @returns `successor`, which resolves when the leader has stopped committing (to undefined if the other servers must
   *   hold an election), and `ended`, which resolves when the followers have left. Each takes at most `timeoutMs`,
   *   and the first half as long again if the requests in progress are slow.
   */
  transferLeadership(timeoutMs: number): { successor: Promise<number | undefined>; ended: Promise<void> } {
    const transfer = { onLeaving: (_successor: number | undefined) => {}, onEnded: () => {} };
    const successor = new Promise<number | undefined>((resolve) => {
      transfer.onLeaving = resolve;
    });
    const ended = new Promise<void>((resolve) => {
      transfer.onEnded = resolve;
    });
    this.#transfer = transfer;
    if (!this.#canTransfer) this.endTransfer();
    else this.#driver.input({ type: "transfer", timeoutMs });
    return { successor, ended };
  }

  /** Releases the caller of `transferLeadership`, now or later. Also called if the server fails. */
  endTransfer(): void {
    this.#canTransfer = false;
    this.#transfer?.onLeaving(this.#leader.successor);
    this.#transfer?.onEnded();
  }

  async end(): Promise<void> {
    this.#isEnded = true;
    this.#driver.stop();
    this.#flow.stop();
    this.#failover?.stop();
    this.#peer.database.computesDigests = false;
    this.#peer.database.digestAlarm.onOpened = () => {};
    this.#server?.committer.stop();
    this.#forwardedQueue?.stop();
    this.#expiry?.stop();
    this.#containerReaper?.stop();
    this.#streams.end("this server is no longer the leader");
    await this.#listener?.close();
    await this.#work.end();
  }

  #onIdle(): void {
    this.#server?.committer.applyCommitted();
    this.#server?.endOfTurn();
    if (this.#leader.isLeaving) this.#transfer?.onLeaving(this.#leader.successor);
    if (this.#leader.isLeaving) this.#peer.listener.awaitSuccessor();
    else leaveIfDiskIsBehind(this.#peer);
    if (!this.#isEnded) this.#flow.check();
  }

  flushed(zxid: Zxid): void {
    invariant(zxid <= this.#peer.database.storage.lastFlushed, "a proposal is durable before its leader counts it");
    this.#flushTimes.flushed(zxid, this.#peer.environment.clock.wallMs());
    this.#times.acked(this.#peer.membership.id, zxid, this.#turnMs);
    this.#driver.input({ type: "flushed", zxid });
  }

  get server(): ZooKeeperServer | null {
    return this.#server;
  }

  get epoch(): number {
    return this.#leader.epoch;
  }

  get wait(): LeaderWait | null {
    const leader = this.#leader;
    const { diskMonitor, membership } = this.#peer;
    const isBlockedByDisk =
      diskMonitor.isStalled &&
      (leader.isStoringEpoch || membership.voters.some((id) => this.#streams.isReadingLogFor(id)));
    if (!leader.isEstablishing && !isBlockedByDisk) return null;
    return { role: "leader", isBlockedByDisk, learner: (serverId) => leader.progressOf(serverId) };
  }

  abandon(reason: string): void {
    this.#peer.endTerm({ reason, reload: false });
  }

  /** The held connections of the leader are continued at the moment at which it gives every session a full timeout. */
  reportSessions(_sessions: readonly Session[], done: () => void): void {
    done();
  }

  hasLearner(serverId: number): boolean {
    return this.#streams.hasLearner(serverId);
  }

  get hasShortTimeouts(): boolean {
    return this.#failover?.hasShortTimeouts ?? false;
  }

  get masterId(): number {
    return this.leaderId;
  }

  get observers(): ObserverLink[] {
    return this.#streams.observerStats();
  }

  get metrics(): LeaderMetrics {
    return {
      ...this.#leader.learners.counts,
      pendingSyncs: this.#syncs.size,
      proposalSizes: this.#sizes,
    };
  }

  get #resumptionLog(): ResumptionLog {
    return this.#resumptions ?? unreachable("only a serving leader resumes sessions");
  }

  /** The start time of the current event-loop turn; 0 until the leader serves. */
  get #turnMs(): number {
    return this.#server?.listener.turn.monotonicMs ?? 0;
  }

  #recordAck(link: Link, zxid: Zxid): void {
    const serverId = this.#leader.learners.serverOf(link);
    if (serverId !== undefined) this.#times.acked(serverId, zxid, this.#turnMs);
  }

  #perform(output: LeaderOutput): void {
    switch (output.type) {
      case "append":
        this.#sizes.add(output.entry.length);
        this.#peer.stats.proposals++;
        this.#times.proposed(output.zxid, this.#turnMs);
        return this.#peer.memberLog.append(output);
      case "commit":
        this.#server?.committer.commit(output.zxid);
        return this.#times.committed(output.zxid, this.#turnMs);
      case "storeAcceptedEpoch":
      case "storeCurrentEpoch":
        return storeEpoch(output, this.#peer, {
          work: this.#work,
          isRepair: false,
          clusterId: this.#leader.clusterId,
          sessionSecret: this.#sessionSecret,
          done: (stored) => this.#driver.input(stored),
        });
      case "membershipChanged":
        return this.#peer.membershipApplier.apply();
      case "clusterIdConfirmed":
        return this.#peer.identity.confirm(output.clusterId, this.#leader.epoch);
      case "activate":
        return this.#activate(output.epoch);
      case "request":
      case "revalidate":
        return this.#forward(output);
      case "touch":
        return this.#handleLearnerMessage(output);
      case "drain":
        return this.#server?.prepareHandover(output.forMs, () => this.#driver.input({ type: "drained" }));
      case "synced":
        return this.#completeSync(output.id);
      case "send":
        if (output.packet.type === QuorumPacketType.UPTODATE) this.#path?.learnerJoined();
        return this.#streams.perform(output);
      case "sendSnapshot":
        this.#peer.database.digestAlarm.treeCopied();
        return this.#streams.perform(output);
      case "stepDown":
        this.endTransfer();
        return this.#peer.endTerm({ ...output, reload: false });
      default:
        return this.#streams.perform(output);
    }
  }

  #forward(forwarded: Forwarded): void {
    // An earlier request of the same batch may have closed the connection.
    if (!this.#streams.isOpen(forwarded.link)) return;
    if (forwarded.type === "revalidate") {
      // The client is active now, even if its revalidation has to wait in the queue.
      const session = this.#sessions.get(forwarded.sessionId);
      if (session !== undefined) this.#sessions.keepAlive(session, forwarded.timeOut, this.#nowMs);
    }
    if (this.#forwardedQueue === null) this.#handleLearnerMessage(forwarded);
    else this.#forwardedQueue.push(forwarded);
  }

  /** Decodes and handles a learner's message. Closes the learner's connection if the message is malformed. */
  #handleLearnerMessage(output: LeaderOutput & { type: "request" | "revalidate" | "touch" }): void {
    try {
      if (output.type === "request") this.#request(output.link, output.packet);
      else if (output.type === "revalidate") this.#revalidate(output);
      else this.#touch(output.link, output.data);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#streams.close(output.link, error.message);
    }
  }

  /** Starts serving once a quorum has acknowledged NEWLEADER. */
  #activate(epoch: number): void {
    const sessions = this.#sessions;
    const { servers, limits, database, memberLog, settings } = this.#peer;
    const server = servers.forTerm(epoch, sessions, {
      writeWindowBytes: limits.writeWindowBytes,
      hasCapableLeader: true,
    });
    const { clock } = server;
    const { local } = server.sessions;
    this.#zxid = this.#leader.nextZxid - 1;
    const checkSession: (write: OwnedWrite, isEphemeral: boolean) => number =
      local === null
        ? ({ sessionId, owner }) => sessions.check(sessionId, owner)
        : leaderSessionCheck({ local, global: sessions, serverId: this.leaderId });
    const path = new LeaderPath(server, {
      crc32,
      sessions,
      checkSession,
      replication: {
        nextZxid: () => ++this.#zxid,
        released: () => reusableThroughZxid(database, memberLog.committed),
        propose: (entry, txn) => this.#propose(entry, txn),
        sync: (done) => this.#sync(done),
        reconfig: (request, zxid) => this.#validateReconfig(request, zxid),
      },
    });
    const { storage } = database;
    this.#resumptions = new ResumptionLog({
      path,
      isLogged: this.#peer.config.connectionHoldMs > 0,
      lastEarlyCommit: () => (storage.lastFlushed > server.lastProcessedZxid ? storage.lastFlushed : -1),
      keepAlive: (id) => this.#keepAlive(id),
    });
    server.committer.onBatchApplied = (zxid) => {
      this.#driver.inputFirst({ type: "applied", zxid });
      this.#resumptions?.applied(zxid);
    };
    // Not `checkSession`, which accepts a closed session of another server because it could be a local one.
    this.#path = new FencedPath(path, { sessions, stats: server.stats });
    server.path = this.#path;
    this.#forwardedQueue = new ForwardedQueue({
      clock,
      stats: server.stats,
      scheduler: server.scheduler,
      turn: server.listener.turn,
      limitBytes: Math.min(
        QUEUE_LIMIT_FACTOR * internalSizes.heavyWriteWindowBytes,
        this.#peer.limits.outstandingBytes,
      ),
      handle: (forwarded) => this.#handleLearnerMessage(forwarded),
      isConnected: ({ link }) => this.#streams.isOpen(link),
      endOfTurn: () => server.endOfTurn(),
    });
    // An earlier leader and its learners may still answer clients, until their syncLimit runs out.
    sessions.adopt(server.tree.sessions, this.#nowMs, this.#failover === null ? 0 : settings.timeouts.syncTimeoutMs);
    server.tree.markExact();
    this.#peer.database.resumeSnapshots();
    database.computesDigests = true;
    this.#server = server;
    this.#expiry = new SessionExpiry(server, () => {
      this.#reportedSessions.creditStalls(this.#nowMs);
      this.#resumptions?.keepWaitingAlive();
    });
    this.#expiry.start();
    this.#containerReaper = new ContainerReaper(server);
    this.#containerReaper.start();
    this.#failover?.start();
    server.sessionCloser.closeOrphaned();
    this.#peer.serve(server, epoch);
  }

  /**
   * Proposes a transaction. A reconfig is recorded as pending here, so that a second reconfig is refused even while the
   * first is still queued in the driver.
   */
  #propose(entry: Uint8Array, txn: Txn): void {
    const membership = proposedMembership(txn);
    // The leader drops the rest of a batch that exhausts the zxid counter.
    if (membership !== null && zxidEpoch(txn.header.zxid) !== this.epoch) return;
    if (membership !== null) {
      this.#peer.membership.propose(membership);
      this.#peer.membershipApplier.apply();
    }
    const successor = membership === null ? undefined : this.#namedLeader;
    this.#flushTimes.appended(txn.header);
    const proposal = { zxid: txn.header.zxid, entry };
    // The proposals for a batch of forwarded requests become one input.
    const queued = this.#driver.lastQueued;
    if (queued?.type === "propose" && successor === undefined) queued.proposals.push(proposal);
    else this.#driver.input({ type: "propose", proposals: [proposal], successor });
  }

  #validateReconfig({ reader }: WriteRequest, zxid: Zxid): Uint8Array | number {
    const { membership, config } = this.#peer;
    const result = applyReconfig(ReconfigRequest.read(reader), {
      lastSeen: membership.lastSeen,
      // The leader drops proposals at the end of a handover, so a reconfig would stay pending forever.
      isInProgress: membership.proposed !== null || this.#transfer !== null || this.#leader.isHandingOver,
      zxid,
      standaloneEnabled: config.standaloneEnabled,
      multiAddressEnabled: config.multiAddressEnabled,
      hasSyncedQuorum: (requested) => this.#leader.canCommit(requested, this.#nowMs),
    });
    if (typeof result === "number") return result;
    this.#namedLeader = result.leader;
    return Buffer.from(formatMembership(result));
  }

  /** Handles a client request that a learner has forwarded in a REQUEST packet. */
  #request(link: Link, packet: BorrowedPacket): void {
    const reader = this.#reader;
    reader.resetTo(packet.data ?? EMPTY);
    const { sessionId, cxid, type } = ForwardedRequestHeader.read(reader);
    if (type === OpCode.sync) {
      if (sessionId === 0n) this.#touchHeld(link, reader.bytes.subarray(reader.offset, reader.end));
      this.#driver.input({ type: "sync", link, id: this.#nextSync++ });
      return;
    }
    const owner = this.#streams.get(link);
    const write = { sessionId, cxid, type, owner, stream: null, authInfo: packet.authinfo ?? [], reader };
    const streamWrite = this.#peer.config.extensionsEnabled ? readForwardedWrite(write, FORWARDED_TYPES) : null;
    if (streamWrite !== null) return this.#submitForwarded(streamWrite);
    if (!FORWARDED_TYPES.has(type)) return this.#path?.refuse(write, ErrorCode.UNIMPLEMENTED);
    const refusal = this.#refusalOf(link, packet, write);
    if (refusal !== ErrorCode.OK) return this.#path?.refuse(write, refusal);
    if (type === OpCode.createSession) this.#trackNewSession(link, sessionId, reader);
    this.#submitForwarded(write);
  }

  /** Returns OK, or logs why a write from a client of an Apache server is refused and returns the error code. */
  #refusalOf(link: Link, packet: BorrowedPacket, { sessionId, type }: OwnedWrite): number {
    if (!canRefuse(type)) return ErrorCode.OK;
    const { log, stats } = this.#peer;
    if (packet.authinfo === SKIPPED_IDENTITIES) {
      log.warn(TOO_MANY_IDENTITIES, { session: `0x${sessionHex(sessionId)}` });
      return ErrorCode.AUTHFAILED;
    }
    if (packet.zxid !== RELAYED_FOR_APACHE && this.#leader.learners.hasExtension(link)) return ErrorCode.OK;
    const load = {
      inFlightBytes: this.#server?.committer.queuedBytes ?? 0,
      limitBytes: this.#peer.limits.inFlightBytes,
      isFromVoter: this.#leader.learners.statusOf(link)?.isVoter === true,
    };
    if (!exceedsWriteLimit(packet, load)) return ErrorCode.OK;
    stats.throttledOps++;
    log.warn("refused a write that an Apache server forwarded: too many writes are in flight", {
      session: `0x${sessionHex(sessionId)}`,
      inFlightBytes: load.inFlightBytes,
      limitBytes: load.limitBytes,
      advice: "lower globalOutstandingLimit on the Apache servers, or raise replicationMemoryLimit",
    });
    return ErrorCode.THROTTLEDOP;
  }

  #submitForwarded(write: OwnedWrite): void {
    // A recursive delete can take milliseconds, however small its request is.
    if (write.type === ExtendedOp.extendedWrite) this.#forwardedQueue?.markSlow();
    this.#path?.submit(write, null, null);
  }

  get #nowMs(): number {
    return this.#peer.environment.clock.monotonicMs();
  }

  #trackNewSession(link: Link, sessionId: bigint, reader: BorrowedReader): void {
    if (this.#server === null || reader.remaining < 4) return;
    const timeoutMs = reader.view.getInt32(reader.offset);
    const session = this.#sessions.track(sessionId, timeoutMs, this.#nowMs);
    session.owner = this.#streams.get(link);
    this.#recordSessionActivity(link, session, this.#nowMs);
  }

  #touch(link: Link, data: BorrowedBytes | null): void {
    const nowMs = this.#nowMs;
    this.#reportedSessions.onPingResponse(link, nowMs);
    for (const touch of readSessionTouches(data)) this.#touchSession(link, touch, nowMs);
  }

  /** Handles the sessions that a learner lists in a sync before it continues their connections. */
  #touchHeld(link: Link, data: BorrowedBytes): void {
    const nowMs = this.#nowMs;
    for (const touch of readSessionTouches(data)) {
      this.#touchSession(link, touch, nowMs);
      // A large closeSession may not be proposed yet, so the sync would not cover it. This record ends the hold instead.
      if (this.#sessions.get(touch.sessionId)?.closing) this.#resumptions?.log(touch.sessionId, () => {});
    }
  }

  #touchSession(link: Link, { sessionId, timeOut }: SessionTouch, nowMs: number): void {
    const session = this.#sessions.get(sessionId);
    if (session !== undefined && this.#sessions.touch(session, timeOut, nowMs))
      this.#recordSessionActivity(link, session, nowMs);
  }

  #keepAlive(sessionId: bigint): void {
    const session = this.#sessions.get(sessionId);
    if (session !== undefined) this.#sessions.keepAlive(session, session.timeoutMs, this.#nowMs);
  }

  #recordSessionActivity(link: Link, { id, maxSilenceMs }: Session, nowMs: number): void {
    this.#reportedSessions.recordActiveSession(link, { id, timeoutMs: maxSilenceMs }, nowMs);
  }

  #revalidate({ link, sessionId, timeOut }: { link: Link; sessionId: bigint; timeOut: number }): void {
    this.#peer.stats.revalidationsReceived++;
    const owner = this.#streams.get(link);
    const session = this.#sessions.claim({ id: sessionId, timeoutMs: timeOut, nowMs: this.#nowMs, owner });
    if (session !== null) this.#recordSessionActivity(link, session, this.#nowMs);
    // The session is checked again, because a reply that calls it valid must not follow the commit of its end.
    const reply = (zxid: Zxid = -1): void =>
      this.#driver.input({ type: "revalidated", link, sessionId, valid: session?.closing === false, zxid });
    if (this.#resumptions === null) reply();
    else if (this.#sessions.get(sessionId) === undefined) this.#resumptions.inOrder(() => reply());
    else this.#resumptions.log(sessionId, reply);
  }

  #sync(done: () => void): void {
    const id = this.#nextSync++;
    this.#syncs.set(id, done);
    this.#driver.input({ type: "sync", link: null, id });
  }

  /** Completes a local client's sync once the leader's tree has applied all transactions that precede it. */
  #completeSync(id: number): void {
    const done = this.#syncs.get(id);
    this.#syncs.delete(id);
    if (done !== undefined) this.#server?.committer.whenApplied(done);
  }
}
