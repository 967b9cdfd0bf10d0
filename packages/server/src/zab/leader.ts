import { invariant, unreachable } from "@vivarium/core/base";
import { encode, int, number } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  Capability,
  type ClusterId,
  MAX_COUNTER,
  MAX_EPOCH,
  makeZxid,
  QuorumPacketType,
  quorumPacket,
  type Zxid,
  zxidCounter,
} from "@vivarium/core/protocol";
import { LeaderAdmission } from "./admission.ts";
import { ClusterIdAgreement } from "./cluster-id-agreement.ts";
import { isSuccessor, type LogEntry } from "./committed-log.ts";
import { Discovery } from "./discovery.ts";
import { Drain } from "./drain.ts";
import type { LeaderInput, LeaderOptions, LeaderOutput } from "./leader-io.ts";
import { LeadershipTransfer } from "./leadership-transfer.ts";
import { LinkPhase } from "./learner-link.ts";
import { type ConnectedLearners, LearnerLinks } from "./learner-links.ts";
import { OwnLog } from "./own-log.ts";
import { type PendingSync, PendingSyncs } from "./pending-syncs.ts";
import { Proposals } from "./proposals.ts";
import { quorumVerifier } from "./quorum-verifier.ts";
import type { RequestedMembership } from "./reconfiguration.ts";
import { Succession } from "./succession.ts";
import type { LearnerProgress } from "./term-watch.ts";

const LeaderPhase = { discovery: 0, epochAcks: 1, newLeaderAcks: 2, active: 3, leaving: 4, ended: 5 } as const;
type LeaderPhase = (typeof LeaderPhase)[keyof typeof LeaderPhase];

/** What the leader waits for in each phase, for the message when `initLimit` expires. */
const waitingFor = [
  "a quorum to send FOLLOWERINFO",
  "a quorum to accept the new epoch",
  "a quorum to acknowledge NEWLEADER",
];

const SHUTTING_DOWN = "this server is shutting down";
const RECONFIGURED = "a reconfiguration transfers leadership to another server";
const DISK_STALLED =
  "this server's disk has completed no write to the log for syncLimit ticks, and a quorum can continue without it";

/** A change of the leader that keeps the membership: first a {@link Drain}, then a {@link LeadershipTransfer}. */
interface Handover {
  readonly reason: typeof SHUTTING_DOWN | typeof RECONFIGURED | typeof DISK_STALLED;
  /** The successor that a reconfig has named; undefined if the next term must do without this server. */
  readonly named: number | undefined;
  /** The time to find the successor, and again the time for the followers to leave. */
  readonly timeoutMs: number;
  readonly startMs: number;
  /** The PING round with which it began. */
  readonly round: number;
  /** Null if there is no drain. */
  readonly drain: Drain | null;
}

/**
 * The ZAB leader. It establishes a new epoch, syncs every learner to its history, and then orders transactions.
 *
 *   discovery:        FOLLOWERINFO from a quorum ─► store acceptedEpoch ─► LEADERINFO ─► ACKEPOCH from a quorum
 *   synchronization:  store currentEpoch ─► sync each learner ─► NEWLEADER ─► ACK from a quorum ─► activate
 *   broadcast:        PROPOSAL ─► ACK from a quorum ─► COMMIT, in zxid order
 *
 * The quorum that acknowledges NEWLEADER commits the leader's entire initial history. A leader that loses its quorum
 * steps down, and the instance is never reused. A leader that a reconfiguration replaces first waits for its followers
 * to disconnect. LearnerLinks handles the exchange with each learner. A follower may commit a proposal before the leader
 * does; see EarlyCommits.
 *
 * @see Apache's Leader
 */
export class Leader {
  readonly #options: LeaderOptions;
  readonly #discovery: Discovery;
  readonly #admission: LeaderAdmission;
  readonly #agreement: ClusterIdAgreement | null;
  readonly #links: LearnerLinks;
  readonly #proposals: Proposals;
  readonly #syncs: PendingSyncs;
  /** The `checkQuorum` inputs. Each is like a sync that waits for no proposal, so it must not wait behind the syncs. */
  readonly #quorumChecks: PendingSyncs;
  readonly #succession: Succession;
  readonly #ownLog: OwnLog;
  #phase: LeaderPhase = LeaderPhase.discovery;
  #epoch = 0;
  #acceptedStored = false;
  #currentStored = false;
  #yieldingToEpoch = 0;
  #holdsCommits = false;
  /** The zxid of the last membership change that this leader committed; -1 if there was none. */
  #lastChange: Zxid = -1;
  /**
   * The end of the grace period after a reconfiguration. Learners whose role has changed may be reconnecting until
   * then, and their absence does not end the term.
   */
  #reconnectingUntilMs = 0;
  /** The designated next leader, if any. Used only in the `leaving` phase. */
  #successor: number | undefined;
  #handover: Handover | null = null;
  /** Set after the drain of a handover. The leader then commits its outstanding proposals, but makes no new ones. */
  #transfer: LeadershipTransfer | null = null;
  /** The `confirm` input that waits for a quorum to answer a PING round, if any. */
  #confirmation: { readonly id: number; readonly round: number } | null = null;
  /** Whether a follower has timed out since the last check of the quorum. */
  #hasFollowerTimedOut = false;
  #lastProposed: Zxid;
  #phaseDeadlineMs = Number.POSITIVE_INFINITY;
  /** When initLimit expired for the ACKs of NEWLEADER; null until then. */
  #syncOverdueMs: number | null = null;
  #nextHalfTickMs = Number.POSITIVE_INFINITY;
  #halfTicks = 0;
  #nowMs = 0;
  #outputs: LeaderOutput[] = [];

  constructor(options: LeaderOptions) {
    const { id, membership, committedLog, lastZxid } = options;
    invariant(committedLog.last === lastZxid, "the committed log ends where the log does");
    this.#options = options;
    this.#lastProposed = lastZxid;
    this.#discovery = new Discovery(id, options, membership);
    this.#proposals = new Proposals(membership);
    const isBootstrap = options.currentEpoch === 0 && lastZxid <= 0;
    this.#agreement = options.identity === undefined ? null : new ClusterIdAgreement(options.identity, { isBootstrap });
    this.#admission = new LeaderAdmission({
      discovery: this.#discovery,
      options,
      proposals: this.#proposals,
      agreement: this.#agreement,
      pings: () => this.#links.pings,
    });
    this.#links = new LearnerLinks(options, this.#proposals, this.#admission);
    this.#syncs = new PendingSyncs(this.#links.pings);
    this.#quorumChecks = new PendingSyncs(this.#links.pings);
    this.#succession = new Succession(options, this.#links, this.#proposals);
    this.#ownLog = new OwnLog(options.syncLimit * options.tickTimeMs);
    committedLog.keepAfter = lastZxid;
    // Do not count as alone for the oracle yet, because the other voter may have elected this leader and be about to
    // connect.
    if (membership.oracle !== null) membership.oracle.isAlone = false;
  }

  /** The leader's epoch, or 0 until discovery has chosen it. */
  get epoch(): number {
    return this.#epoch;
  }

  /** The cluster ID of this term. It is known once the epoch is. */
  get clusterId(): ClusterId | null {
    return this.#admission.clusterId;
  }

  get isActive(): boolean {
    return this.#phase === LeaderPhase.active;
  }

  /** Whether a quorum has yet to acknowledge NEWLEADER. */
  get isEstablishing(): boolean {
    return this.#phase < LeaderPhase.active;
  }

  /** Whether the leader waits for its acceptedEpoch or currentEpoch to become durable. */
  get isStoringEpoch(): boolean {
    if (this.#phase === LeaderPhase.discovery) return this.#epoch !== 0;
    return this.#phase === LeaderPhase.newLeaderAcks && !this.#currentStored;
  }

  /** The progress of a server's connection; undefined before its FOLLOWERINFO or OBSERVERINFO. */
  progressOf(serverId: number): LearnerProgress | undefined {
    const link = this.#links.linkOf(serverId);
    if (link === undefined) return undefined;
    const hasSentAck = this.#phase === LeaderPhase.epochAcks && link.phase === LinkPhase.accepted;
    return {
      activity: link.lastReceivedMs + link.syncBytes,
      isPollable: link.extension !== null,
      canComplete: !hasSentAck || this.#discovery.hasAcknowledged(serverId),
    };
  }

  /** Whether the leader is handing over to another server and has stopped committing. */
  get isLeaving(): boolean {
    return this.#phase === LeaderPhase.leaving;
  }

  /** Whether a handover has begun, during which the membership must not change. */
  get isHandingOver(): boolean {
    return this.#handover !== null;
  }

  /** The designated next leader; undefined until the handover begins, and if there is none. */
  get successor(): number | undefined {
    return this.#successor;
  }

  /** The zxid of the next proposal. */
  get nextZxid(): Zxid {
    return this.#lastProposed + 1;
  }

  get lastCommitted(): Zxid {
    return this.#options.committedLog.last;
  }

  get outstandingBytes(): number {
    return this.#proposals.bytes;
  }

  /** Whether a quorum has acknowledged a proposal that waits only because commits are held. */
  get hasHeldCommit(): boolean {
    return this.#holdsCommits && this.#proposals.length > 0 && this.#proposals.isAcknowledged(this.#proposals.first);
  }

  /**
   * Whether a change to that membership can be committed now: a quorum of its voters, and the leader that it names, are
   * synced, responsive and able to acknowledge it.
   */
  canCommit(requestedMembership: RequestedMembership, nowMs: number): boolean {
    const { id: ownId, membership } = this.#options;
    const links = this.#links;
    // A follower that was just demoted may still be connected as one, but logs nothing more.
    const canAcknowledge = (id: number): boolean =>
      id === ownId ||
      (membership.isObserver(id) ? links.isPromotableObserver(id, nowMs) : links.isResponsiveFollower(id, nowMs));
    return (
      this.isActive &&
      quorumVerifier(requestedMembership).hasQuorum(canAcknowledge) &&
      canAcknowledge(requestedMembership.leader?.id ?? ownId)
    );
  }

  /** Whether every quorum of the connected followers has one that has sent nothing since a PING at or before `sinceMs`. */
  isQuorumSilent(sinceMs: number): boolean {
    const { id: ownId, membership } = this.#options;
    const isConnected = (id: number): boolean => id === ownId || this.#links.isLiveFollower(id);
    const responds = (id: number): boolean => isConnected(id) && !this.#links.linkOf(id)?.isSilentSince(sinceMs);
    return membership.hasQuorum(isConnected) && !membership.hasQuorum(responds);
  }

  get learners(): ConnectedLearners {
    return this.#links;
  }

  /** When the next `tick` is due. */
  get deadlineMs(): number {
    const successionMs = this.isActive && !this.#holdsCommits ? this.#succession.deadlineMs : Number.POSITIVE_INFINITY;
    const handoverStep = this.isActive ? (this.#transfer ?? this.#handover?.drain) : undefined;
    const transferMs = handoverStep?.deadlineMs ?? Number.POSITIVE_INFINITY;
    const joinerMs = this.isActive ? this.#links.earlyCommits.deadlineMs : Number.POSITIVE_INFINITY;
    return Math.min(this.#phaseDeadlineMs, this.#nextHalfTickMs, successionMs, transferMs, joinerMs);
  }

  step(input: LeaderInput, nowMs: number): LeaderOutput[] {
    if (this.#phase === LeaderPhase.ended) return [];
    this.#nowMs = nowMs;
    this.#outputs = [];
    this.#links.begin(this.#outputs, nowMs);
    this.#handle(input);
    // "busy" arrives in the middle of a transaction, so it must not end the term.
    if (input.type === "busy") return this.#outputs;
    if (this.#handover !== null && this.isActive) this.#continueHandover(this.#handover);
    if (this.#confirmation !== null && this.isActive) this.#continueConfirmation(this.#confirmation);
    return this.#outputs;
  }

  #handle(input: LeaderInput): void {
    const links = this.#links;
    switch (input.type) {
      case "start":
        return this.#start();
      case "packet":
        links.packet(input.link, input.packet);
        if (this.isActive && !this.#mayCompleteQuorum(input.packet)) return;
        this.#yieldToHigherEpoch();
        if (this.#hasSyncedPeer) this.#updateOracle({ alone: false });
        else this.#advance();
        return;
      case "disconnected":
        links.disconnected(input.link);
        this.#commit();
        return this.#finishHandoverIfDone();
      case "acceptedEpochStored":
        if (input.epoch > this.#epoch) {
          return this.#stepDown(
            `a voter has accepted epoch ${input.epoch}, so a leader with a later epoch must be elected`,
          );
        }
        this.#acceptedStored = true;
        return this.#advance();
      case "currentEpochStored":
        this.#currentStored = true;
        return this.#advance();
      case "propose":
        if (input.successor !== undefined) this.#succession.setNamedLeader(input.successor);
        for (const proposal of input.proposals) this.#propose(proposal);
        return;
      case "flushed":
        return this.#flushed(input.zxid);
      case "applied":
        invariant(input.zxid <= this.lastCommitted, "a leader applies only what is committed");
        this.#options.committedLog.keepAfter = input.zxid;
        return;
      case "holdCommits":
        this.#holdsCommits = input.isHeld;
        return this.#commit();
      case "sync":
        return this.#sync(this.#syncs, { zxid: this.#lastProposed, link: input.link, id: input.id });
      case "checkQuorum":
        return this.#sync(this.#quorumChecks, { zxid: -1, link: null, id: 0 });
      case "transfer":
        return this.#shutDown(input.timeoutMs);
      case "confirm":
        links.ping(this.#lastProposed);
        this.#confirmation = { id: input.id, round: links.pings.round };
        return;
      case "drained":
        if (this.#handover?.drain) this.#handover.drain.isLeaderDrained = true;
        return;
      case "busy":
        return links.ping(this.#lastProposed);
      case "tick":
        return this.#tick();
      default:
        return links.handle(input);
    }
  }

  /**
   * Whether an active leader must count acknowledgements again after this packet. Two frequent packets need no recount:
   * a forwarded request, and the ACK of a proposal that is already committed. An ACK whose zxid has counter 0
   * acknowledges NEWLEADER, and does need one.
   */
  #mayCompleteQuorum({ type, zxid }: BorrowedPacket): boolean {
    if (type === QuorumPacketType.ACK) return zxid > this.lastCommitted || zxidCounter(zxid) === 0;
    return type !== QuorumPacketType.REQUEST;
  }

  #start(): void {
    this.#nextHalfTickMs = this.#nowMs + this.#options.tickTimeMs / 2;
    this.#enter(LeaderPhase.discovery);
    this.#discovery.decide();
    this.#advance();
  }

  #enter(phase: LeaderPhase): void {
    const { tickTimeMs, initLimit } = this.#options;
    this.#phase = phase;
    const waits = phase < LeaderPhase.active;
    this.#phaseDeadlineMs = waits ? this.#nowMs + initLimit * tickTimeMs : Number.POSITIVE_INFINITY;
  }

  /**
   * A voter that has accepted a later epoch cannot join during this term. The leader therefore accepts that epoch too
   * and steps down, so that the next leader chooses a higher one.
   */
  #yieldToHigherEpoch(): void {
    const { higherEpoch } = this.#links;
    if (higherEpoch <= this.#yieldingToEpoch) return;
    this.#yieldingToEpoch = higherEpoch;
    this.#outputs.push({ type: "storeAcceptedEpoch", epoch: higherEpoch });
  }

  /** Advances through the phases as far as the received packets and completed disk writes allow. */
  #advance(): void {
    if (this.#phase === LeaderPhase.active) return this.#commit();
    if (this.#phase === LeaderPhase.discovery && this.#epoch === 0 && this.#discovery.epoch !== null) {
      if (this.#discovery.epoch > MAX_EPOCH) return this.#stepDown(`no epoch can follow the limit of ${MAX_EPOCH}`);
      this.#epoch = this.#discovery.epoch;
      invariant(this.#epoch > this.#options.acceptedEpoch, "a leader starts a new epoch");
      this.#agreement?.propose(this.#epoch);
      this.#lastProposed = makeZxid(this.#epoch, this.#options.initialCounter ?? 0);
      this.#outputs.push({ type: "storeAcceptedEpoch", epoch: this.#epoch });
    }
    if (this.#phase === LeaderPhase.discovery && this.#acceptedStored) {
      this.#enter(LeaderPhase.epochAcks);
      this.#links.announceEpoch(this.#epoch);
    }
    if (this.#phase === LeaderPhase.epochAcks && this.#discovery.acknowledged) {
      this.#enter(LeaderPhase.newLeaderAcks);
      if (this.#options.membership.beginEpoch(makeZxid(this.#epoch, 0))) this.#reportMembershipChange();
      this.#outputs.push({ type: "storeCurrentEpoch", epoch: this.#epoch });
    }
    if (this.#phase === LeaderPhase.newLeaderAcks && this.#currentStored) {
      const links = this.#links;
      links.syncAll();
      const { id: ownId, membership } = this.#options;
      if (membership.hasQuorum((id) => id === ownId || links.isSynced(id))) this.#activate();
    }
  }

  #activate(): void {
    const { id, membership, committedLog } = this.#options;
    const staysLeader = membership.keepsLeader(id) || !membership.mayChange;
    if (membership.established({ epoch: this.#epoch, delivered: committedLog.last })) this.#reportMembershipChange();
    this.#enter(LeaderPhase.active);
    this.#admission.isEstablished = true;
    if (staysLeader) this.#outputs.push({ type: "activate", epoch: this.#epoch });
    this.#links.activateAll();
    this.#confirmClusterId();
    if (!staysLeader) this.#leave();
  }

  #reportMembershipChange(): void {
    this.#outputs.unshift({ type: "membershipChanged" });
  }

  #confirmClusterId(): void {
    const { id: ownId, membership } = this.#options;
    const clusterId = this.#agreement?.confirm(membership, (id) => id === ownId || this.#links.hasStoredClusterId(id));
    if (clusterId) this.#outputs.push({ type: "clusterIdConfirmed", clusterId });
    this.#links.announceClusterId();
  }

  #propose(proposal: LogEntry): void {
    if (this.#phase >= LeaderPhase.leaving || this.#transfer !== null) return;
    const { zxid, entry } = proposal;
    if (this.#phase !== LeaderPhase.active || zxid !== this.nextZxid) {
      unreachable(`an active leader proposes consecutive zxids: expected ${this.nextZxid}, got ${zxid}`);
    }
    this.#lastProposed = zxid;
    this.#proposals.push(proposal);
    this.#ownLog.appended(zxid, this.#nowMs);
    this.#outputs.push({ type: "append", zxid, entry });
    this.#links.feed.propose(zxid, entry);
    const { proposed } = this.#options.membership;
    if (proposed?.version === zxid) this.#links.promoteObservers(proposed.voters);
    // The counter would overflow into the epoch bits. A new leader starts a new epoch with counter 1.
    if (zxidCounter(zxid) === MAX_COUNTER)
      this.#stepDown("the zxid counter of this epoch is exhausted; a new epoch is needed");
  }

  #flushed(zxid: Zxid): void {
    invariant(zxid <= this.#lastProposed, "a leader logs only what it has proposed");
    this.#proposals.ack(this.#options.id, zxid);
    this.#ownLog.flushed(zxid, this.#nowMs);
    this.#commit();
    if (!this.isActive || this.#holdsCommits || zxid < this.#proposals.first) return;
    this.#links.earlyCommits.announce(zxid, this.#links.feed.followers);
  }

  #commit(): void {
    const before = this.lastCommitted;
    this.#commitAcknowledged();
    if (this.lastCommitted === before) return;
    this.#links.feed.flushCommits();
    this.#links.earlyCommits.admitJoiners();
    invariant(this.#proposals.isAcknowledged(this.lastCommitted), "a commit has the acknowledgements of a quorum");
  }

  #commitAcknowledged(): void {
    const { committedLog, membership } = this.#options;
    while (this.#phase === LeaderPhase.active) {
      const waits = this.#succession.shouldDelayCommit(this.#nowMs) || this.#holdsCommits;
      const next = waits ? undefined : this.#proposals.nextCommitted();
      if (next === undefined) return this.#completeSyncs(this.#proposals.first);
      const { zxid, entry } = next;
      const isNext = isSuccessor(zxid, committedLog.last) || this.#options.initialCounter !== undefined;
      invariant(isNext, "a leader commits without gaps");
      this.#answerSyncs(zxid, true);
      committedLog.add(zxid, entry);
      if (membership.proposed?.version === zxid) this.#commitMembership(next);
      else this.#links.feed.commit(zxid, entry);
      this.#outputs.push({ type: "commit", zxid, entry });
      this.#completeSyncs(zxid + 1);
    }
  }

  /**
   * Commits a reconfiguration. From now on a quorum of the new membership is enough. If the leader changes, its
   * successor decides the outstanding proposals. A change that only names the next leader begins a handover instead.
   */
  #commitMembership({ zxid, entry }: LogEntry): void {
    const { id, membership, tickTimeMs } = this.#options;
    const canHandOver = this.#succession.isLeaderOnlyChange && this.#drainTimeoutMs > 0;
    const successor = this.#succession.choose(zxid, this.#nowMs);
    this.#lastChange = zxid;
    this.#reconnectingUntilMs = this.#nowMs + tickTimeMs;
    membership.commit(zxid);
    this.#reportMembershipChange();
    this.#links.feed.commitMembership(zxid, entry, canHandOver ? id : (successor ?? id));
    if (successor === null) return;
    if (canHandOver) this.#beginHandover({ reason: RECONFIGURED, named: successor, timeoutMs: tickTimeMs });
    else this.#leave(successor);
  }

  get #drainTimeoutMs(): number {
    return this.#options.drainTimeoutMs?.() ?? 0;
  }

  /** Starts a handover, or takes over the one that a reconfig has started. */
  #shutDown(timeoutMs: number): void {
    if (!this.isActive) return this.#stepDown(SHUTTING_DOWN);
    const plan = { reason: SHUTTING_DOWN, named: undefined, timeoutMs } as const;
    if (this.#handover === null) return this.#beginHandover(plan);
    this.#handover = { ...this.#handover, ...plan };
    if (this.#transfer !== null) this.#transfer = this.#beginTransfer(this.#handover);
  }

  /** Starts a handover, unless one is in progress. */
  #beginHandover({ reason, named, timeoutMs }: Pick<Handover, "reason" | "named" | "timeoutMs">): void {
    if (this.#handover !== null) return;
    const links = this.#links;
    const drainMs = this.#drainTimeoutMs;
    const { membership } = this.#options;
    const startMs = this.#nowMs;
    links.ping(this.#lastProposed);
    const { round } = links.pings;
    const drain = drainMs === 0 ? null : new Drain({ membership, links, round, startMs, timeoutMs: drainMs });
    this.#handover = { reason, named, timeoutMs, startMs, round, drain };
    if (drain === null) return;
    const forMs = drainMs + 2 * timeoutMs;
    const packet = quorumPacket(QuorumPacketType.DRAIN, -1, encode(int, forMs));
    for (const link of links.activeWith(Capability.heldConnections)) links.send(link, packet);
    this.#outputs.push({ type: "drain", forMs });
  }

  #beginTransfer({ named, timeoutMs, startMs, round }: Handover): LeadershipTransfer {
    const { id, membership } = this.#options;
    // The drain counts towards the timeout, but leaves at least half of it to commit the last proposals.
    const deadlineMs = Math.max(startMs + timeoutMs, this.#nowMs + timeoutMs / 2);
    const parts = { id, membership, links: this.#links, proposals: this.#proposals };
    return new LeadershipTransfer({ ...parts, round, deadlineMs, named });
  }

  /** Ends the term after a handover or a change of the leader by a reconfig, with or without a successor. */
  #endHandover(): void {
    const reason = this.#handover?.reason ?? RECONFIGURED;
    // A server with a stalled disk can serve no held connection, and its successor may be gone when the disk responds.
    if (reason === DISK_STALLED) return this.#stepDown(reason, { hasTimedOut: true });
    this.#stepDown(reason, this.#successor === undefined ? {} : { successor: this.#successor });
  }

  #continueHandover(handover: Handover): void {
    if (this.#transfer === null && handover.drain?.isOver(this.#nowMs) === false) return;
    this.#transfer ??= this.#beginTransfer(handover);
    const successor = this.#transfer.decide(this.#nowMs);
    if (successor === "wait") return;
    if (successor === "election") return this.#endHandover();
    const packet = quorumPacket(QuorumPacketType.HANDOVER, -1, encode(number, successor));
    for (const link of this.#links.activeWith(Capability.leadershipTransfer)) this.#links.send(link, packet);
    this.#leave(successor);
  }

  /**
   * Stops committing and starts the handover. Connections stay open so that the followers can receive
   * COMMITANDACTIVATE or HANDOVER.
   */
  #leave(successor?: number): void {
    this.#phase = LeaderPhase.leaving;
    this.#successor = successor;
    this.#phaseDeadlineMs = this.#nowMs + (this.#handover?.timeoutMs ?? this.#options.tickTimeMs);
    this.#finishHandoverIfDone();
  }

  /**
   * Ends the handover early once every follower that acknowledged the reconfiguration has disconnected. The leader does
   * not wait for the other followers, because the successor may need this server for its quorum.
   */
  #finishHandoverIfDone(): void {
    if (this.#phase !== LeaderPhase.leaving) return;
    const { followers } = this.#links.feed;
    const isLeaving = (serverId: number): boolean =>
      this.#transfer?.isParticipating(serverId) ?? this.#proposals.ackedBy(serverId) >= this.#lastChange;
    if (followers.some(({ serverId }) => isLeaving(serverId))) return;
    this.#phaseDeadlineMs = this.#nowMs;
  }

  #sync(queue: PendingSyncs, sync: Omit<PendingSync, "round">): void {
    if (this.#phase === LeaderPhase.leaving || this.#transfer !== null) return;
    // This leader may have been deposed without knowing it, so a quorum must confirm it before it answers.
    queue.push({ ...sync, round: this.#links.pings.round + 1 });
    this.#completeSyncs(this.#proposals.first);
  }

  /**
   * Responds to the sync requests and quorum checks that are complete, and starts a PING round if a request needs one.
   *
   * @param outstanding the first zxid that is not committed
   */
  #completeSyncs(outstanding: Zxid): void {
    if (this.#syncs.needsRound()) this.#links.ping(this.#lastProposed);
    if (this.#quorumChecks.needsRound()) this.#links.ping(this.#lastProposed);
    this.#answerSyncs(outstanding, false);
    while (this.#quorumChecks.next(outstanding, false) !== undefined) this.#outputs.push({ type: "quorumChecked" });
  }

  /** @param isAcknowledged whether a quorum has acknowledged the proposal `outstanding` */
  #answerSyncs(outstanding: Zxid, isAcknowledged: boolean): void {
    for (;;) {
      const sync = this.#syncs.next(outstanding, isAcknowledged);
      if (sync === undefined) return;
      this.#links.feed.flushCommits();
      if (sync.link === null) this.#outputs.push({ type: "synced", id: sync.id });
      else this.#links.send(sync.link, quorumPacket(QuorumPacketType.SYNC, 0));
    }
  }

  #tick(): void {
    if (this.#phase === LeaderPhase.leaving && this.#nowMs >= this.#phaseDeadlineMs) return this.#endHandover();
    if (this.#nowMs >= this.#phaseDeadlineMs && !this.#extendSyncPhase()) {
      return this.#stepDown(
        `timed out after initLimit (${this.#options.initLimit} ticks) waiting for ${waitingFor[this.#phase]}`,
      );
    }
    if (this.#nowMs >= this.#succession.deadlineMs) this.#commit();
    const joiner = this.#links.earlyCommits.overdueJoiner;
    if (joiner !== undefined) {
      return this.#stepDown(
        `server ${joiner} has reconnected, and may have committed transactions that this leader has not`,
      );
    }
    if (this.#nowMs < this.#nextHalfTickMs) return;
    this.#nextHalfTickMs = this.#nowMs + this.#options.tickTimeMs / 2;
    this.#halfTicks++;
    if (this.#links.closeTimedOut(this.#ownLog.flushedThrough)) this.#hasFollowerTimedOut = true;
    this.#links.ping(this.#lastProposed);
    this.#updateOracle({ alone: !this.#hasSyncedPeer });
    if (this.isActive) this.#confirmClusterId();
    if (this.isActive && this.#ownLog.shouldStepDown(this.#nowMs, (zxid) => this.#haveOthersLogged(zxid))) {
      const timeoutMs = this.#options.transferTimeoutMs ?? 0;
      if (timeoutMs === 0) return this.#stepDown(DISK_STALLED, { hasTimedOut: true });
      this.#beginHandover({ reason: DISK_STALLED, named: undefined, timeoutMs });
    }
    if (this.#halfTicks % 2 !== 0 || this.#phase !== LeaderPhase.active) return;
    if (this.#nowMs < this.#reconnectingUntilMs) return;
    this.#stepDownWithoutQuorum("too few followers are left for a quorum");
    this.#hasFollowerTimedOut = false;
  }

  #stepDownWithoutQuorum(reason: string): void {
    const { id: ownId, membership } = this.#options;
    if (membership.hasQuorum((id) => id === ownId || this.#links.isLiveFollower(id))) return;
    this.#stepDown(reason, this.#hasFollowerTimedOut ? { hasTimedOut: true } : {});
  }

  /**
   * Followers that disconnect after a pause or a silence have probably elected another leader. The leader therefore does not
   * give them until the next tick to reconnect, because its clients' writes wait meanwhile. With an oracle, only the tick
   * finds out whether the leader may continue alone.
   */
  #continueConfirmation({ id, round }: { id: number; round: number }): void {
    if (this.#links.pings.isAnswered(round)) {
      this.#confirmation = null;
      this.#outputs.push({ type: "confirmed", id });
    } else if (this.#nowMs >= this.#reconnectingUntilMs && this.#options.membership.oracle === null) {
      this.#stepDownWithoutQuorum("this server has paused or was cut off, and too few followers are left for a quorum");
    }
  }

  /** Whether the responsive followers that have logged all proposals up to `zxid` are a quorum without the leader. */
  #haveOthersLogged(zxid: Zxid): boolean {
    // A follower that has reconnected got the committed proposals in its sync, and does not acknowledge them.
    const hasLogged = (id: number): boolean => zxid <= this.lastCommitted || this.#proposals.ackedBy(id) >= zxid;
    return this.#options.membership.hasQuorum(
      (id) => this.#links.isResponsiveFollower(id, this.#nowMs) && hasLogged(id),
    );
  }

  /**
   * Waits another half tick for the ACKs of NEWLEADER, if the syncs that are making progress would complete a quorum.
   * Syncs that began after initLimit do not count, so a learner cannot prolong the wait by reconnecting.
   *
   * @returns whether the phase was extended
   */
  #extendSyncPhase(): boolean {
    if (this.#phase !== LeaderPhase.newLeaderAcks) return false;
    const { id: ownId, membership, tickTimeMs } = this.#options;
    const links = this.#links;
    this.#syncOverdueMs ??= this.#phaseDeadlineMs;
    const overdueMs = this.#syncOverdueMs;
    const counts = (id: number): boolean => id === ownId || links.isSynced(id) || links.isSyncAdvancing(id, overdueMs);
    if (!this.#currentStored || !membership.hasQuorum(counts)) return false;
    this.#phaseDeadlineMs = this.#nowMs + tickTimeMs / 2;
    return true;
  }

  /** Whether the ensemble has an oracle and another voter is synced. */
  get #hasSyncedPeer(): boolean {
    const { id, membership } = this.#options;
    return (
      membership.oracle !== null && membership.voters.some((voterId) => voterId !== id && this.#links.isSynced(voterId))
    );
  }

  /**
   * Updates whether the leader is alone for the oracle, and advances. A lost follower may reconnect immediately, so the
   * leader counts as alone only from the next half tick.
   */
  #updateOracle({ alone }: { alone: boolean }): void {
    const { oracle } = this.#options.membership;
    if (oracle === null) return;
    oracle.isAlone = alone;
    this.#discovery.decide();
    this.#advance();
  }

  #stepDown(reason: string, details: { successor?: number; hasTimedOut?: true } = {}): void {
    this.#phase = LeaderPhase.ended;
    this.#nextHalfTickMs = Number.POSITIVE_INFINITY;
    this.#phaseDeadlineMs = Number.POSITIVE_INFINITY;
    this.#options.committedLog.keepAfter = Number.POSITIVE_INFINITY;
    this.#outputs.push({ type: "stepDown", reason, ...details });
  }
}
