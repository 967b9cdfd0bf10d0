import { internalSizes } from "@vivarium/core/base";
import { type BorrowedBytes, BorrowedReader, ProtocolError } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  Capability,
  ErrorCode,
  ExtendedOp,
  ForwardedRequestHeader,
  formatMembership,
  hasCapability,
  OpCode,
  ownCapabilities,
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
import { SKIPPED_IDENTITIES } from "../../quorum-transport/index.ts";
import { LeaderPath, type OwnedWrite } from "../../requests/index.ts";
import { ContainerReaper, crc32, RemovedTenants, type ZooKeeperServer } from "../../service/index.ts";
import { leaderSessionCheck, type Session, SessionExpiry, SessionTracker } from "../../sessions/index.ts";
import type { WriteRequest } from "../../tree/index.ts";
import {
  applyReconfig,
  type Leader,
  type LeaderInput,
  type LeaderOutput,
  type Link,
  type NamedLeader,
  reconfigObstacle,
} from "../../zab/index.ts";
import type { LeaderFailover } from "../failover/leader-failover.ts";
import type { MachineDriver } from "../machine-driver.ts";
import { proposedMembership } from "../membership/membership-applier.ts";
import { FlushTimes } from "../term/proposal-metrics.ts";
import { reusableThroughZxid } from "../term/reusable-through-zxid.ts";
import type { TermOptions } from "../term/term.ts";
import { canRefuse, exceedsWriteLimit, RELAYED_FOR_APACHE, TOO_MANY_IDENTITIES } from "./forwarded-limits.ts";
import { type Forwarded, ForwardedQueue } from "./forwarded-queue.ts";
import type { LearnerStreams } from "./learner-streams.ts";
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

/** A message that a learner sends about its clients. */
type LearnerMessage = LeaderOutput & { type: "request" | "revalidate" | "touch" };

export interface ServingLeaderOptions extends TermOptions {
  readonly listener: ClientListener;
  readonly machine: Leader;
  readonly driver: MachineDriver<LeaderInput, LeaderOutput>;
  readonly streams: LearnerStreams;
  /** Null without `fastFailover`. */
  readonly failover: LeaderFailover | null;
  /** Whether this server has asked for a leadership transfer, even if the machine has not seen that yet. */
  isTransferRequested(): boolean;
  hasApacheMember(): boolean;
  /** Whether a member has sent an election notification since this server started. */
  hasHeardFrom(serverId: number): boolean;
  /** Whether a member's latest election notification has announced this capability. */
  hasAnnounced(serverId: number, capability: number): boolean;
}

/**
 * The phase of a leader's term from the moment that a quorum has acknowledged NEWLEADER. It turns the writes of this
 * server's clients and of the learners' clients into proposals, and owns the global sessions.
 */
export class ServingLeader {
  readonly server: ZooKeeperServer;
  readonly #options: ServingLeaderOptions;
  readonly #machine: Leader;
  readonly #driver: MachineDriver<LeaderInput, LeaderOutput>;
  readonly #streams: LearnerStreams;
  readonly #reader = new BorrowedReader(EMPTY);
  readonly #sessions: SessionTracker;
  readonly #reportedSessions: ReportedSessions;
  readonly #resumptions: ResumptionLog;
  readonly #expiry: SessionExpiry;
  readonly #path: FencedPath<ClientConnection, PendingRequest>;
  readonly #forwardedQueue: ForwardedQueue;
  readonly #containerReaper: ContainerReaper;
  readonly #removedTenants: RemovedTenants;
  readonly #flushTimes: FlushTimes;
  /** The callbacks of the local clients' syncs that wait for a quorum, by sync ID. */
  readonly #syncs = new Map<number, () => void>();
  #nextSync = 1;
  /**
   * The successor named by the most recently validated reconfig. A reconfig is proposed immediately after its
   * validation, so `#propose` reads the matching value.
   */
  #namedLeader: NamedLeader | undefined;
  /** The last zxid assigned to a transaction. */
  #zxid: Zxid;

  constructor(options: ServingLeaderOptions) {
    const { config, servers, limits, database, machine, driver, streams } = options;
    this.#options = options;
    this.#machine = machine;
    this.#driver = driver;
    this.#streams = streams;
    this.#zxid = machine.nextZxid - 1;
    this.#flushTimes = new FlushTimes(options.stats);
    const sessions = new SessionTracker({
      ...config,
      ids: servers.sessionIds,
      listening: options.listener.listening,
      logResumption: (id, done) => this.#resumptions.log(id, { acceptsEarlyReply: true }, done),
    });
    this.#sessions = sessions;
    this.#reportedSessions = new ReportedSessions({
      tickTimeMs: config.tickTimeMs,
      exists: (id) => sessions.get(id) !== undefined,
      keepAlive: (id, { remainingMs }) => this.#keepAlive(id, remainingMs),
    });
    const server = servers.forTerm(machine.epoch, sessions, {
      writeWindowBytes: limits.writeWindowBytes,
      hasCapableLeader: true,
      writeGate: options.failover?.check,
    });
    this.server = server;
    const path = this.#newLeaderPath();
    const { storage } = database;
    this.#resumptions = new ResumptionLog({
      path,
      isLogged: config.connectionHoldMs > 0,
      lastEarlyCommit: () => (storage.lastFlushed > server.lastProcessedZxid ? storage.lastFlushed : -1),
      keepAlive: (id) => this.#keepAlive(id),
      isLive: (id) => sessions.get(id)?.closing === false,
      checkQuorum: () => driver.input({ type: "checkQuorum" }),
    });
    server.committer.onBatchApplied = (zxid) => {
      driver.inputFirst({ type: "applied", zxid });
      this.#resumptions.applied(zxid);
    };
    // Not the session check of `path`, which accepts a closed session of another server because it could be a local one.
    this.#path = new FencedPath(path, { sessions, stats: server.stats });
    server.path = this.#path;
    this.#forwardedQueue = new ForwardedQueue({
      clock: server.clock,
      stats: server.stats,
      scheduler: server.scheduler,
      turn: server.listener.turn,
      writeGate: server.writeGate,
      limitBytes: Math.min(QUEUE_LIMIT_FACTOR * internalSizes.heavyWriteWindowBytes, limits.outstandingBytes),
      handle: (forwarded) => this.#handleLearnerMessage(forwarded),
      isConnected: ({ link }) => streams.isOpen(link),
      endOfTurn: () => server.endOfTurn(),
    });
    this.#expiry = new SessionExpiry(server, () => {
      this.#reportedSessions.creditStalls(this.#nowMs);
      this.#resumptions.keepWaitingAlive();
    });
    this.#containerReaper = new ContainerReaper(server);
    this.#removedTenants = new RemovedTenants(server, { isLeader: true });
  }

  #newLeaderPath(): LeaderPath {
    const { membership, database, memberLog } = this.#options;
    const sessions = this.#sessions;
    const { local } = this.server.sessions;
    const checkSession: (write: OwnedWrite, isEphemeral: boolean) => number =
      local === null
        ? ({ sessionId, owner }) => sessions.check(sessionId, owner)
        : leaderSessionCheck({
            local,
            global: sessions,
            inherited: new Set(database.tree.sessions.keys()),
            serverId: membership.id,
          });
    return new LeaderPath(this.server, {
      crc32,
      sessions,
      checkSession,
      hasApacheMember: () => this.#options.hasApacheMember(),
      memberWithoutTenants: () => [...membership.members.keys()].find((id) => this.#ignoresTenants(id)),
      replication: {
        nextZxid: () => ++this.#zxid,
        released: () => reusableThroughZxid(database, memberLog.committed),
        propose: (entry, txn) => this.#propose(entry, txn),
        sync: (done) => this.#sync(done),
        reconfig: (request, zxid) => this.#validateReconfig(request, zxid),
      },
    });
  }

  /** Takes over the sessions, and starts accepting clients. */
  begin(): void {
    const { server } = this;
    const { database, settings, failover, serve } = this.#options;
    // An earlier leader and its learners may still answer clients, until their syncLimit runs out.
    const extraMs = failover === null ? 0 : settings.timeouts.syncTimeoutMs;
    this.#sessions.adopt(server.tree.sessions, this.#nowMs, extraMs);
    server.tree.markExact();
    database.resumeSnapshots();
    database.computesDigests = true;
    this.#expiry.start();
    this.#containerReaper.start();
    this.#removedTenants.start();
    failover?.start();
    server.sessionCloser.closeOrphaned();
    serve(server, this.#machine.epoch);
  }

  stop(): void {
    this.#options.database.computesDigests = false;
    this.server.committer.stop();
    this.#forwardedQueue.stop();
    this.#expiry.stop();
    this.#containerReaper.stop();
    this.#removedTenants.stop();
  }

  /** The size of the forwarded requests that wait to be proposed. */
  get forwardedBytes(): number {
    return this.#forwardedQueue.waitingBytes;
  }

  get pendingSyncs(): number {
    return this.#syncs.size;
  }

  get #nowMs(): number {
    return this.#options.environment.clock.monotonicMs();
  }

  flushed(zxid: Zxid): void {
    this.#flushTimes.flushed(zxid, this.#options.environment.clock.wallMs());
  }

  learnerJoined(): void {
    this.#path.learnerJoined();
  }

  learnerDisconnected(link: Link, nowMs: number): void {
    this.#reportedSessions.disconnected(link, nowMs);
  }

  /** Handles a learner's ping response at once, and its clients' messages in their order of arrival. */
  receive(message: LearnerMessage): void {
    if (message.type === "touch") this.#handleLearnerMessage(message);
    else this.#forward(message);
  }

  #forward(forwarded: Forwarded): void {
    // An earlier request of the same batch may have closed the connection.
    if (!this.#streams.isOpen(forwarded.link)) return;
    // The client is active now, even if its revalidation has to wait in the queue.
    if (forwarded.type === "revalidate") {
      const { sessionId, timeOut } = forwarded;
      this.server.writeGate.whenOpen(() => this.#keepAlive(sessionId, timeOut));
    }
    this.#forwardedQueue.push(forwarded);
  }

  /** Decodes and handles a learner's message. Closes the learner's connection if the message is malformed. */
  #handleLearnerMessage(output: LearnerMessage): void {
    try {
      if (output.type === "request") this.#request(output.link, output.packet);
      else if (output.type === "revalidate") this.#revalidate(output);
      else this.#touch(output.link, output.data);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#streams.close(output.link, error.message);
    }
  }

  /**
   * Proposes a transaction. A reconfig is recorded as pending here, so that a second reconfig is refused even while the
   * first is still queued in the driver.
   */
  #propose(entry: Uint8Array, txn: Txn): void {
    const membership = proposedMembership(txn);
    // The leader drops the rest of a batch that exhausts the zxid counter.
    if (membership !== null && zxidEpoch(txn.header.zxid) !== this.#machine.epoch) return;
    if (membership !== null) {
      this.#options.membership.propose(membership);
      this.#options.membershipApplier.apply();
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
    const { membership, membershipApplier, config, log } = this.#options;
    const result = applyReconfig(ReconfigRequest.read(reader), {
      lastSeen: membership.lastSeen,
      // The leader drops proposals at the end of a leadership transfer, so a reconfig would stay pending forever.
      isInProgress: membership.proposed !== null || this.#options.isTransferRequested() || this.#machine.isTransferring,
      zxid,
      standaloneEnabled: config.standaloneEnabled,
      multiAddressEnabled: config.multiAddressEnabled,
      hasSyncedQuorum: (requested) => this.#machine.canCommit(requested, this.#nowMs),
    });
    if (typeof result === "number") return result;
    const { obstacle: problem } = membershipApplier;
    // A leadership transfer changes no member, so a restart has nothing to undo.
    if (problem !== undefined && !result.leader?.isOnlyChange) {
      log.warn("refused a reconfig, because this server cannot store it; make zoo.cfg replaceable, and restart", {
        problem,
      });
      return ErrorCode.RECONFIGDISABLED;
    }
    const supports = (serverId: number, capability: number) => this.#supports(serverId, capability);
    const obstacle = reconfigObstacle(result, { current: membership.lastSeen, supports });
    if (obstacle !== undefined) {
      log.warn(`refused a reconfig, because ${obstacle.reason}`, { servers: obstacle.servers.join() });
      return obstacle.code;
    }
    const joiner = result.members.find(({ id }) => !membership.members.has(id) && this.#ignoresTenants(id));
    if (joiner !== undefined && !this.server.tree.tenants.isEmpty) {
      log.warn("refused a reconfig, because a new member cannot enforce tenants; upgrade it", { server: joiner.id });
      return ErrorCode.BADARGUMENTS;
    }
    const own = result.members.find(({ id }) => id === membership.id);
    const isTlsOnly = own?.secureClient !== undefined && own.client === undefined;
    if (isTlsOnly && membership.self.client !== undefined && !config.mayOpenSecurePort) {
      log.warn("refused a reconfig, because it leaves this server only a TLS port; set ssl.keyStore.location first");
      return ErrorCode.BADARGUMENTS;
    }
    this.#namedLeader = result.leader;
    return Buffer.from(formatMembership(result));
  }

  /** Trusts only an open connection, because a server that is down may come back with another version. */
  #supports(serverId: number, capability: number): boolean {
    const { membership, config, settings } = this.#options;
    const { learners } = this.#machine;
    if (serverId === membership.id) return hasCapability({ capabilities: ownCapabilities(config) }, capability);
    if (learners.linkOf(serverId) !== undefined) return learners.supports(serverId, capability);
    // An observer that syncs from a follower has no connection, and counts in no quorum.
    const mayBeRelayed = settings.observerMasterPort !== undefined && membership.isObserver(serverId);
    return mayBeRelayed && this.#options.hasAnnounced(serverId, capability);
  }

  /** Whether a server is known to run Apache ZooKeeper or Vivarium 1.0. One that is down must not block new tenants. */
  #ignoresTenants(serverId: number): boolean {
    const { learners } = this.#machine;
    if (serverId === this.#options.membership.id) return false;
    if (learners.linkOf(serverId) !== undefined) return !learners.supports(serverId, Capability.tenants);
    return this.#options.hasHeardFrom(serverId) && !this.#options.hasAnnounced(serverId, Capability.tenants);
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
    const streamWrite = this.#options.config.extensionsEnabled ? readForwardedWrite(write, FORWARDED_TYPES) : null;
    if (streamWrite !== null) return this.#submitForwarded(streamWrite);
    if (!FORWARDED_TYPES.has(type)) return this.#path.refuse(write, ErrorCode.UNIMPLEMENTED);
    const refusal = this.#refusalOf(link, packet, write);
    if (refusal !== ErrorCode.OK) return this.#path.refuse(write, refusal);
    if (type === OpCode.createSession) this.#trackNewSession(link, sessionId, reader);
    this.#submitForwarded(write);
  }

  /** Returns OK, or logs why a write from a client of an Apache server is refused and returns the error code. */
  #refusalOf(link: Link, packet: BorrowedPacket, { sessionId, type }: OwnedWrite): number {
    if (!canRefuse(type)) return ErrorCode.OK;
    const { log, stats } = this.#options;
    if (packet.authinfo === SKIPPED_IDENTITIES) {
      log.warn(TOO_MANY_IDENTITIES, { session: `0x${sessionHex(sessionId)}` });
      return ErrorCode.AUTHFAILED;
    }
    if (packet.zxid !== RELAYED_FOR_APACHE && this.#machine.learners.hasExtension(link)) return ErrorCode.OK;
    const load = {
      inFlightBytes: this.server.committer.queuedBytes,
      limitBytes: this.#options.limits.inFlightBytes,
      isFromVoter: this.#machine.learners.statusOf(link)?.isVoter === true,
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
    if (write.type === ExtendedOp.extendedWrite) this.#forwardedQueue.markSlow();
    this.#path.submit(write, null, null);
  }

  #trackNewSession(link: Link, sessionId: bigint, reader: BorrowedReader): void {
    if (reader.remaining < 4) return;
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
      if (this.#sessions.get(touch.sessionId)?.closing)
        this.#resumptions.log(touch.sessionId, { acceptsEarlyReply: false }, () => {});
    }
  }

  #touchSession(link: Link, { sessionId, timeOut }: SessionTouch, nowMs: number): void {
    const session = this.#sessions.get(sessionId);
    if (session !== undefined && this.#sessions.touch(session, timeOut, nowMs))
      this.#recordSessionActivity(link, session, nowMs);
  }

  /** Keeps a session from expiring within `forMs`. Default: its timeout. */
  #keepAlive(sessionId: bigint, forMs?: number): void {
    const session = this.#sessions.get(sessionId);
    if (session !== undefined) this.#sessions.keepAlive(session, forMs ?? session.timeoutMs, this.#nowMs);
  }

  #recordSessionActivity(link: Link, { id, maxSilenceMs }: Session, nowMs: number): void {
    this.#reportedSessions.recordActiveSession(link, { id, timeoutMs: maxSilenceMs }, nowMs);
  }

  #revalidate({ link, sessionId, timeOut, acceptsEarlyReply }: LeaderOutput & { type: "revalidate" }): void {
    this.#options.stats.revalidationsReceived++;
    const owner = this.#streams.get(link);
    const session = this.#sessions.claim({ id: sessionId, timeoutMs: timeOut, nowMs: this.#nowMs, owner });
    if (session !== null) this.#recordSessionActivity(link, session, this.#nowMs);
    // The session is checked again, because a reply that calls it valid must not follow the commit of its end.
    const reply = (zxid: Zxid): void =>
      this.#driver.input({ type: "revalidated", link, sessionId, valid: session?.closing === false, zxid });
    if (this.#sessions.get(sessionId) !== undefined) this.#resumptions.log(sessionId, { acceptsEarlyReply }, reply);
    else if (acceptsEarlyReply) reply(-1);
    else this.#resumptions.inOrder(reply);
  }

  quorumChecked(): void {
    this.#resumptions.quorumChecked();
  }

  #sync(done: () => void): void {
    const id = this.#nextSync++;
    this.#syncs.set(id, done);
    this.#driver.input({ type: "sync", link: null, id });
  }

  /** Completes a local client's sync once the leader's tree has applied all transactions that precede it. */
  completeSync(id: number): void {
    const done = this.#syncs.get(id);
    this.#syncs.delete(id);
    // The answer releases the writes behind the sync.
    if (done !== undefined) this.server.committer.whenApplied(() => this.server.writeGate.whenOpen(done));
  }
}
