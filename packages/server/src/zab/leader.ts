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
import { LinkPhase } from "./learner-link.ts";
import { type ConnectedLearners, LearnerLinks } from "./learner-links.ts";
import { OwnLog } from "./own-log.ts";
import { type PendingSync, PendingSyncs } from "./pending-syncs.ts";
import { Proposals } from "./proposals.ts";
import { quorumVerifier } from "./quorum-verifier.ts";
import { ReconfigSuccessor } from "./reconfig-successor.ts";
import type { RequestedMembership } from "./reconfiguration.ts";
import { possibleSuccessors, SuccessorSearch } from "./successor-search.ts";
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

/** A planned change of the leader that keeps the membership. See {@link Leader} for its steps. */
interface LeadershipTransfer {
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
 * steps down, and the instance is never reused. LearnerLinks handles the exchange with each learner. A follower may
 * commit a proposal before the leader does; see EarlyCommits.
 *
 * A leader can name a successor in two ways, and so spare the ensemble an election:
 *
 *   leadership transfer:  {@link Drain} ─► {@link SuccessorSearch} ─► HANDOVER ─► leaving ─► step down
 *   membership change:    {@link ReconfigSuccessor} ─► COMMITANDACTIVATE ─► leaving ─► step down
 *
 * A shutdown, a stalled disk, or a reconfig that only names the next leader starts a leadership transfer. In the
 * `leaving` phase, the leader commits nothing and waits for its followers to disconnect.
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
  readonly #reconfigSuccessor: ReconfigSuccessor;
  readonly #ownLog: OwnLog;
  #phase: LeaderPhase = LeaderPhase.discovery;
  #epoch = 0;
  #acceptedStored = false;
  #currentStored = false;
  #yieldingToEpoch = 0;
  #throttlesCommits = false;
  /** The zxid of the last membership change that this leader committed; -1 if there was none. */
  #lastChange: Zxid = -1;
  /**
   * The end of the grace period after a reconfiguration. Learners whose role has changed may be reconnecting until
   * then, and their absence does not end the term.
   */
  #reconnectingUntilMs = 0;
  /** The designated next leader, if any. Used only in the `leaving` phase. */
  #successor: number | undefined;
  #transfer: LeadershipTransfer | null = null;
  /** Set after the drain of a transfer. The leader then commits its outstanding proposals, but makes no new ones. */
  #successorSearch: SuccessorSearch | null = null;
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
    this.#reconfigSuccessor = new ReconfigSuccessor(options, this.#links, this.#proposals);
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

  /** Whether the leader has stopped committing, and waits for its followers to leave for the next leader. */
  get isLeaving(): boolean {
    return this.#phase === LeaderPhase.leaving;
  }

  /** Whether a leadership transfer has begun, during which the membership must not change. */
  get isTransferring(): boolean {
    return this.#transfer !== null;
  }

  /** The designated next leader; undefined until the leader is leaving, and if there is none. */
  get successor(): number | undefined {
    return this.#successor;
  }

  /** Whether a follower could take over if this server were shutting down. */
  hasPossibleSuccessor(nowMs: number): boolean {
    return possibleSuccessors({ ...this.#options, links: this.#links, named: undefined }, nowMs).length > 0;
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

  /** Whether a quorum has acknowledged a proposal that waits only because commits are throttled. */
  get hasThrottledCommit(): boolean {
    return (
      this.#throttlesCommits && this.#proposals.length > 0 && this.#proposals.isAcknowledged(this.#proposals.first)
    );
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
    // A reconfig keeps its deadline until it is committed. While commits are throttled, that deadline would stay in the
    // past, and the timer would fire continuously.
    const reconfigMs =
      this.isActive && !this.#throttlesCommits ? this.#reconfigSuccessor.deadlineMs : Number.POSITIVE_INFINITY;
    const transferStep = this.isActive ? (this.#successorSearch ?? this.#transfer?.drain) : undefined;
    const transferMs = transferStep?.deadlineMs ?? Number.POSITIVE_INFINITY;
    const joinerMs = this.isActive ? this.#links.earlyCommits.deadlineMs : Number.POSITIVE_INFINITY;
    return Math.min(this.#phaseDeadlineMs, this.#nextHalfTickMs, reconfigMs, transferMs, joinerMs);
  }

  step(input: LeaderInput, nowMs: number): LeaderOutput[] {
    if (this.#phase === LeaderPhase.ended) return [];
    this.#nowMs = nowMs;
    this.#outputs = [];
    this.#links.begin(this.#outputs, nowMs);
    this.#handle(input);
    // "busy" arrives in the middle of a transaction, so it must not end the term.
    if (input.type === "busy") return this.#outputs;
    if (this.#transfer !== null && this.isActive) this.#continueTransfer(this.#transfer);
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
        // The commit of a reconfig may have been waiting for this follower, as the named successor.
        this.#commit();
        return this.#finishLeavingIfDone();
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
        if (input.successor !== undefined) this.#reconfigSuccessor.setNamedLeader(input.successor);
        for (const proposal of input.proposals) this.#propose(proposal);
        return;
      case "flushed":
        return this.#flushed(input.zxid);
      case "applied":
        invariant(input.zxid <= this.lastCommitted, "a leader applies only what is committed");
        this.#options.committedLog.keepAfter = input.zxid;
        return;
      case "throttleCommits":
        this.#throttlesCommits = input.isThrottled;
        return this.#commit();
      case "sync":
        // Waiting only for what the leader has committed would miss a write that a follower has committed early, and
        // has already acknowledged to its client.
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
        if (this.#transfer?.drain) this.#transfer.drain.isLeaderDrained = true;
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
   * and steps down, so that the next leader chooses a higher one. Without that epoch on its disk, a quorum that lacks
   * the voter could choose another epoch that is too low for it.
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
    // The epoch is announced only once it is durable. Otherwise this server could restart and propose the same epoch
    // again, and one zxid could then name two different transactions.
    if (this.#phase === LeaderPhase.discovery && this.#acceptedStored) {
      this.#enter(LeaderPhase.epochAcks);
      this.#links.announceEpoch(this.#epoch);
    }
    // Votes are compared by currentEpoch first, so it is raised only after a quorum has shown that none of its
    // histories is more recent. Otherwise a server that lacks committed transactions could win the next election with
    // it.
    if (this.#phase === LeaderPhase.epochAcks && this.#discovery.acknowledged) {
      this.#enter(LeaderPhase.newLeaderAcks);
      if (this.#options.membership.beginEpoch(makeZxid(this.#epoch, 0))) this.#reportMembershipChange();
      this.#outputs.push({ type: "storeCurrentEpoch", epoch: this.#epoch });
    }
    // The leader counts itself in the quorum for NEWLEADER, so its currentEpoch must be durable, like a follower's.
    // With the old one, it could restart and be outvoted by a history that lacks what this quorum commits.
    if (this.#phase === LeaderPhase.newLeaderAcks && this.#currentStored) {
      const links = this.#links;
      links.syncAll();
      const { id: ownId, membership } = this.#options;
      // The initial history may end in transactions that only this server has logged. If it served before a quorum had
      // them, a client could read a write that the next leader discards (ZOOKEEPER-3911).
      if (membership.hasQuorum((id) => id === ownId || links.isSynced(id))) this.#activate();
    }
  }

  #activate(): void {
    const { id, membership, committedLog } = this.#options;
    // The initial history may contain a reconfig that removes, demotes or moves this server. The leader then completes
    // it without serving clients, and UPTODATE tells the learners that it is committed. The check comes first, because
    // it compares this server's entries in the old and the new membership.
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
    // The membership has changed in place, so the earlier outputs of this step are also performed under the new one.
    // They may wait for its files or end the term, so the driver must learn of the change first.
    this.#outputs.unshift({ type: "membershipChanged" });
  }

  #confirmClusterId(): void {
    const { id: ownId, membership } = this.#options;
    const clusterId = this.#agreement?.confirm(membership, (id) => id === ownId || this.#links.hasStoredClusterId(id));
    if (clusterId) this.#outputs.push({ type: "clusterIdConfirmed", clusterId });
    this.#links.announceClusterId();
  }

  #propose(proposal: LogEntry): void {
    // A successor needs the whole log, and under load a follower might never catch up with it. A dropped proposal is in
    // no log, so its write is replayed in the next term, or its client loses the connection.
    if (this.#phase >= LeaderPhase.leaving || this.#successorSearch !== null) return;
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
    // The new membership's quorum may need an observer that it promotes. An observer gets only committed transactions,
    // so the reconfig would wait forever for its ACK.
    if (proposed?.version === zxid) this.#links.promoteObservers(proposed.voters);
    // The counter would overflow into the epoch bits. A new leader starts a new epoch with counter 1.
    if (zxidCounter(zxid) === MAX_COUNTER)
      this.#stepDown("the zxid counter of this epoch is exhausted; a new epoch is needed");
  }

  #flushed(zxid: Zxid): void {
    invariant(zxid <= this.#lastProposed, "a leader logs only what it has proposed");
    // The leader's own ACK counts only now. If it counted at the append, a power failure could leave a committed
    // transaction on less than a quorum.
    this.#proposals.ack(this.#options.id, zxid);
    this.#ownLog.flushed(zxid, this.#nowMs);
    this.#commit();
    // DURABLE lets followers commit and admit more writes, which would defeat the throttling.
    if (!this.isActive || this.#throttlesCommits || zxid < this.#proposals.first) return;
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
      const waits = this.#reconfigSuccessor.shouldDelayCommit(this.#nowMs) || this.#throttlesCommits;
      const next = waits ? undefined : this.#proposals.nextCommitted();
      if (next === undefined) return this.#completeSyncs(this.#proposals.first);
      const { zxid, entry } = next;
      const isNext = isSuccessor(zxid, committedLog.last) || this.#options.initialCounter !== undefined;
      invariant(isNext, "a leader commits without gaps");
      // Syncs that arrived before this proposal are answered before its commit, because an Apache learner matches SYNC
      // and COMMIT only with its oldest forwarded request. They need no PING: a quorum has acknowledged a proposal that
      // was sent after they arrived, so this server still led then.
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
   * successor decides the outstanding proposals. A change that only names the next leader begins a leadership transfer
   * instead, if a drain is possible.
   */
  #commitMembership({ zxid, entry }: LogEntry): void {
    const { id, membership, tickTimeMs } = this.#options;
    const canTransfer = this.#reconfigSuccessor.isLeaderOnlyChange && this.#drainTimeoutMs > 0;
    const successor = this.#reconfigSuccessor.choose(zxid, this.#nowMs);
    this.#lastChange = zxid;
    this.#reconnectingUntilMs = this.#nowMs + tickTimeMs;
    membership.commit(zxid);
    this.#reportMembershipChange();
    // A learner ends its term as soon as this packet names another leader. A transfer must drain first, so the packet
    // names this leader, and HANDOVER names the successor later.
    this.#links.feed.commitMembership(zxid, entry, canTransfer ? id : (successor ?? id));
    if (successor === null) return;
    if (canTransfer) this.#beginTransfer({ reason: RECONFIGURED, named: successor, timeoutMs: tickTimeMs });
    else this.#leave(successor);
  }

  get #drainTimeoutMs(): number {
    return this.#options.drainTimeoutMs?.() ?? 0;
  }

  /** Starts a leadership transfer, or takes over the one that a reconfig has started. */
  #shutDown(timeoutMs: number): void {
    if (!this.isActive) return this.#stepDown(SHUTTING_DOWN);
    const plan = { reason: SHUTTING_DOWN, named: undefined, timeoutMs } as const;
    if (this.#transfer === null) return this.#beginTransfer(plan);
    this.#transfer = { ...this.#transfer, ...plan };
    // The search for a named successor counts this server towards the next quorum, which it will now not join.
    if (this.#successorSearch !== null) this.#successorSearch = this.#beginSuccessorSearch(this.#transfer);
  }

  /** Starts a leadership transfer, unless one is in progress. */
  #beginTransfer({ reason, named, timeoutMs }: Pick<LeadershipTransfer, "reason" | "named" | "timeoutMs">): void {
    if (this.#transfer !== null) return;
    const links = this.#links;
    const drainMs = this.#drainTimeoutMs;
    const { membership } = this.#options;
    const startMs = this.#nowMs;
    // A follower that has just failed still counts as responsive for a tick. Only an answer to a new PING shows that
    // the successor and its quorum are alive.
    links.ping(this.#lastProposed);
    const { round } = links.pings;
    const drain = drainMs === 0 ? null : new Drain({ membership, links, round, startMs, timeoutMs: drainMs });
    this.#transfer = { reason, named, timeoutMs, startMs, round, drain };
    if (drain === null) return;
    // The members take no writes for as long as the drain, the search and the `leaving` phase can last together. The
    // limit lets them continue if the transfer never completes.
    const forMs = drainMs + 2 * timeoutMs;
    const packet = quorumPacket(QuorumPacketType.DRAIN, -1, encode(int, forMs));
    for (const link of links.activeWith(Capability.heldConnections)) links.send(link, packet);
    this.#outputs.push({ type: "drain", forMs });
  }

  #beginSuccessorSearch({ named, timeoutMs, startMs, round }: LeadershipTransfer): SuccessorSearch {
    // The drain counts towards the timeout, but leaves at least half of it to commit the last proposals.
    const deadlineMs = Math.max(startMs + timeoutMs, this.#nowMs + timeoutMs / 2);
    const parts = { ...this.#options, links: this.#links, proposals: this.#proposals };
    return new SuccessorSearch({ ...parts, round, deadlineMs, named });
  }

  /** Ends the term after a leadership transfer or a membership change, with or without a successor. */
  #stepDownAsPlanned(): void {
    const reason = this.#transfer?.reason ?? RECONFIGURED;
    // A server with a stalled disk can serve no held connection, and its successor may be gone when the disk responds.
    if (reason === DISK_STALLED) return this.#stepDown(reason, { hasTimedOut: true });
    this.#stepDown(reason, this.#successor === undefined ? {} : { successor: this.#successor });
  }

  #continueTransfer(transfer: LeadershipTransfer): void {
    if (this.#successorSearch === null && transfer.drain?.isOver(this.#nowMs) === false) return;
    this.#successorSearch ??= this.#beginSuccessorSearch(transfer);
    const successor = this.#successorSearch.decide(this.#nowMs);
    if (successor === "wait") return;
    if (successor === "election") return this.#stepDownAsPlanned();
    const packet = quorumPacket(QuorumPacketType.HANDOVER, -1, encode(number, successor));
    for (const link of this.#links.activeWith(Capability.leadershipTransfer)) this.#links.send(link, packet);
    this.#leave(successor);
  }

  /**
   * Stops committing, and waits for the followers to disconnect. If the leader closed the connections now, a follower
   * could miss COMMITANDACTIVATE or HANDOVER, and would start an election instead of joining the successor.
   */
  #leave(successor?: number): void {
    this.#phase = LeaderPhase.leaving;
    this.#successor = successor;
    this.#phaseDeadlineMs = this.#nowMs + (this.#transfer?.timeoutMs ?? this.#options.tickTimeMs);
    this.#finishLeavingIfDone();
  }

  /**
   * Ends the `leaving` phase early once every follower that took part in the transfer, or acknowledged the
   * reconfiguration, has disconnected. The leader does not wait for the other followers, because the successor may need
   * this server for its quorum.
   */
  #finishLeavingIfDone(): void {
    if (this.#phase !== LeaderPhase.leaving) return;
    const { followers } = this.#links.feed;
    const isLeaving = (serverId: number): boolean =>
      this.#successorSearch?.isParticipating(serverId) ?? this.#proposals.ackedBy(serverId) >= this.#lastChange;
    if (followers.some(({ serverId }) => isLeaving(serverId))) return;
    this.#phaseDeadlineMs = this.#nowMs;
  }

  #sync(queue: PendingSyncs, sync: Omit<PendingSync, "round">): void {
    // The leader now drops proposals. A response could overtake an earlier write of that learner that was dropped, and
    // an Apache learner would match it with that write.
    if (this.#phase === LeaderPhase.leaving || this.#successorSearch !== null) return;
    // This leader may have been deposed without knowing it, and would then let the client miss its successor's writes.
    // So a quorum must answer a PING first. A round in flight is not enough: its answers may predate the request.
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
      // If SYNC overtook a batched COMMIT, the client's next read would miss that transaction.
      this.#links.feed.flushCommits();
      if (sync.link === null) this.#outputs.push({ type: "synced", id: sync.id });
      else this.#links.send(sync.link, quorumPacket(QuorumPacketType.SYNC, 0));
    }
  }

  #tick(): void {
    if (this.#phase === LeaderPhase.leaving && this.#nowMs >= this.#phaseDeadlineMs) return this.#stepDownAsPlanned();
    if (this.#nowMs >= this.#phaseDeadlineMs && !this.#extendSyncPhase()) {
      return this.#stepDown(
        `timed out after initLimit (${this.#options.initLimit} ticks) waiting for ${waitingFor[this.#phase]}`,
      );
    }
    if (this.#nowMs >= this.#reconfigSuccessor.deadlineMs) this.#commit();
    // A sync ends at this leader's last commit, so it would truncate a write that the joiner has committed early and
    // acknowledged to its client. The next leader commits that write as part of its initial history.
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
      this.#beginTransfer({ reason: DISK_STALLED, named: undefined, timeoutMs });
    }
    if (this.#halfTicks % 2 !== 0 || this.#phase !== LeaderPhase.active) return;
    if (this.#nowMs < this.#reconnectingUntilMs) return;
    this.#stepDownWithoutQuorum("too few followers are left for a quorum");
    this.#hasFollowerTimedOut = false;
  }

  /** A leader without a quorum can commit nothing, but would keep its clients and serve them ever older data. */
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
