import { invariant } from "@vivarium/core/base";
import {
  CLUSTER_ID_BYTES,
  formatClusterId,
  ownCapabilities,
  QuorumPacketType,
  type Zxid,
} from "@vivarium/core/protocol";
import type { ClientListener } from "../../connections/index.ts";
import type { QuorumListener } from "../../quorum-transport/index.ts";
import type { DiskMonitor, LeaderMetrics, ObserverLink, ZooKeeperServer } from "../../service/index.ts";
import type { Session } from "../../sessions/index.ts";
import type { StepKind } from "../../tree/index.ts";
import { Leader, type LeaderInput, type LeaderOutput, type LeaderWait, type Link } from "../../zab/index.ts";
import type { ElectionDriver } from "../election/election-driver.ts";
import { LeaderFailover } from "../failover/leader-failover.ts";
import { MachineDriver } from "../machine-driver.ts";
import { machineOptions, storeEpoch } from "../term/machine-epochs.ts";
import { ProposalSizes, ProposalTimes } from "../term/proposal-metrics.ts";
import type { Term, TermOptions } from "../term/term.ts";
import { leaveIfDiskIsBehind } from "../term/term-guards.ts";
import { TermWork } from "../term/term-work.ts";
import { LeaderFlow } from "./leader-flow.ts";
import { LearnerStreams, withCopiedPacket } from "./learner-streams.ts";
import { ServingLeader } from "./serving-leader.ts";

export interface LeaderTermOptions extends TermOptions {
  readonly listener: ClientListener;
  readonly diskMonitor: DiskMonitor;
  readonly election: Pick<
    ElectionDriver,
    "historyOf" | "hasAnnounced" | "hasHeardFrom" | "otherMembers" | "hasApacheMember" | "isStopping"
  >;
  /** See `LeaderOptions.drainTimeoutMs`. */
  drainTimeoutMs(): number;
}

/**
 * One term as leader. Connects the Leader state machine to the learners' links, the transaction log and, once a
 * quorum follows, the {@link ServingLeader}.
 *
 *   learners ⇄ links ⇄ Leader machine ─► log, epochs
 *                          ▲    └─ commit ─► Committer ─► tree, replies
 *                          └─ propose ◄─ ServingLeader ◄─ local clients, forwarded requests
 */
export class LeaderTerm implements Term {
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
  readonly #work: TermWork;
  readonly #sizes = new ProposalSizes();
  readonly #sessionSecret: string | undefined;
  readonly #times: ProposalTimes;
  #isEnded = false;
  #canTransfer = true;
  /** Set during a leadership transfer. See {@link LeaderTerm.transferLeadership}. */
  #transfer: { onLeaving(successor: number | undefined): void; onEnded(): void } | null = null;
  #listener: QuorumListener | null = null;
  /** Null until a quorum has acknowledged NEWLEADER. */
  #serving: ServingLeader | null = null;

  constructor(peer: LeaderTermOptions) {
    this.#peer = peer;
    this.leaderId = peer.membership.id;
    this.leaderCapabilities = ownCapabilities(peer.config);
    this.#work = new TermWork(peer.termination);
    this.#times = new ProposalTimes(peer.stats);
    const { config, environment, database } = peer;
    const { clock } = environment;
    this.#sessionSecret = peer.sessionSecret.propose(peer.identity.clusterId, peer.election.otherMembers);
    this.#leader = new Leader({
      ...machineOptions(peer),
      sessionSecret: this.#sessionSecret,
      maxEpochJump: config.maxEpochJump,
      drainTimeoutMs: peer.drainTimeoutMs,
      transferTimeoutMs: config.leaderTransferTimeoutMs,
      identity: {
        clusterId: peer.identity.clusterId,
        freshId: formatClusterId(environment.random.bytes(CLUSTER_ID_BYTES)),
      },
      historyOf: (serverId) => peer.election.historyOf(serverId),
      isStopping: (serverId) => peer.election.isStopping(serverId),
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
    const streamOptions = { ...peer, clock, work: this.#work };
    this.#streams = new LearnerStreams(streamOptions, {
      input: (input) => this.#driver.input(input),
      learners,
      reportedSessions: { disconnected: (link, nowMs) => this.#serving?.learnerDisconnected(link, nowMs) },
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
      forwardedBytes: () => this.#serving?.forwardedBytes ?? 0,
      throttleCommits: (isThrottled) => this.#driver.input({ type: "throttleCommits", isThrottled }),
    });
    const { heartbeatMs } = peer.settings;
    const confirm = (id: number): void => this.#driver.input({ type: "confirm", id });
    const parts = { ...peer, clock, leader: this.#leader, streams: this.#streams, confirm };
    this.#failover = heartbeatMs === null ? null : new LeaderFailover({ ...parts, heartbeatMs });
  }

  async begin(): Promise<void> {
    const listener = await this.#peer.connections.listen((stream) => this.#streams.connected(stream));
    if (this.#isEnded) return listener.close();
    this.#listener = listener;
    this.#driver.input({ type: "start" });
  }

  /** Pings the learners while a long synchronous operation blocks the event loop. */
  sendHeartbeat(kind: StepKind): void {
    this.#driver.interrupt({ type: "busy" }, kind);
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

  /** Whether a follower could take over if this server were shutting down. */
  get hasPossibleSuccessor(): boolean {
    return this.#leader.hasPossibleSuccessor(this.#peer.environment.clock.monotonicMs());
  }

  /** Whether this term is about to end because of a leadership transfer or a membership change. */
  get isHandingOver(): boolean {
    return this.#leader.isTransferring || this.#leader.isLeaving;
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
    this.#peer.database.digestAlarm.onOpened = () => {};
    this.#serving?.stop();
    this.#streams.end("this server is no longer the leader");
    await this.#listener?.close();
    await this.#work.end();
  }

  #onIdle(): void {
    this.server?.committer.applyCommitted();
    this.server?.endOfTurn();
    if (this.#leader.isLeaving) this.#transfer?.onLeaving(this.#leader.successor);
    if (this.#leader.isLeaving) this.#peer.listener.awaitSuccessor();
    else leaveIfDiskIsBehind(this.#peer);
    if (!this.#isEnded) this.#flow.check();
  }

  flushed(zxid: Zxid): void {
    invariant(zxid <= this.#peer.database.storage.lastFlushed, "a proposal is durable before its leader counts it");
    this.#serving?.flushed(zxid);
    this.#times.acked(this.#peer.membership.id, zxid, this.#turnMs);
    this.#driver.input({ type: "flushed", zxid });
  }

  get server(): ZooKeeperServer | null {
    return this.#serving?.server ?? null;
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
      pendingSyncs: this.#serving?.pendingSyncs ?? 0,
      proposalSizes: this.#sizes,
    };
  }

  /** The start time of the current event-loop turn; 0 until the leader serves. */
  get #turnMs(): number {
    return this.server?.listener.turn.monotonicMs ?? 0;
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
        this.server?.committer.commit(output.zxid);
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
        return this.#serve();
      case "request":
      case "revalidate":
      case "touch":
        // A leader that does not serve knows no sessions, so an answer could only tell a client that its own has ended.
        return this.#serving?.receive(output);
      case "drain":
        return this.server?.beginDrain(output.forMs, () => this.#driver.input({ type: "drained" }));
      case "confirmed":
        return this.#failover?.check.onConfirmed(output.id);
      case "quorumChecked":
        return this.#serving?.quorumChecked();
      case "synced":
        return this.#serving?.completeSync(output.id);
      case "send":
        if (output.packet.type === QuorumPacketType.UPTODATE) this.#serving?.learnerJoined();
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

  #serve(): void {
    this.#serving = new ServingLeader({
      ...this.#peer,
      machine: this.#leader,
      driver: this.#driver,
      streams: this.#streams,
      failover: this.#failover,
      isTransferRequested: () => this.#transfer !== null,
      hasApacheMember: () => this.#peer.election.hasApacheMember,
      hasHeardFrom: (serverId) => this.#peer.election.hasHeardFrom(serverId),
      hasAnnounced: (serverId, capability) => this.#peer.election.hasAnnounced(serverId, capability),
    });
    this.#serving.begin();
  }
}
