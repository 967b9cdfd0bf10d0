import { Fifo } from "@vivarium/core/base";
import { encode, ProtocolError, Reader, vector } from "@vivarium/core/jute";
import {
  Capability,
  type ClusterId,
  ForwardedRequestHeader,
  hasCapability,
  makeZxid,
  OpCode,
  type QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  type Refusal,
  Role,
  readTxn,
  SessionTouch,
  type Txn,
  type Zxid,
  zxidHex,
} from "@vivarium/core/protocol";
import type { PacketStream } from "../../quorum-transport/index.ts";
import { SampledTimer, SessionExpiry, type ZooKeeperServer } from "../../service/index.ts";
import { DamagedDataError } from "../../storage/index.ts";
import { EntryMemory } from "../../tree/index.ts";
import {
  aliasOf,
  type CommittedEntry,
  Learner,
  type LearnerInput,
  type LearnerOutput,
  type LearnerWait,
  type LogEntry,
  RepairSync,
  type Vote,
} from "../../zab/index.ts";
import type { ElectionDriver } from "../election/election-driver.ts";
import { HistoryMarks } from "../integrity/history-marks.ts";
import { LearnerDigests } from "../integrity/learner-digests.ts";
import { SEPARATE_HISTORIES_ADVICE } from "../integrity/member-identity.ts";
import type { MemberRepair } from "../integrity/member-repair.ts";
import { MachineDriver } from "../machine-driver.ts";
import { proposedMembership } from "../membership/membership-applier.ts";
import { IncomingSync } from "../sync/incoming-sync.ts";
import { assertDurableBeforeSent } from "../term/durable-before-sent.ts";
import { HeartbeatSchedule } from "../term/heartbeat-schedule.ts";
import { machineOptions, storeEpoch } from "../term/machine-epochs.ts";
import { FlushTimes } from "../term/proposal-metrics.ts";
import { NOTHING_RELEASED, releaseWatermark } from "../term/release-watermark.ts";
import type { Term, TermOptions } from "../term/term.ts";
import { leaveIfDiskIsBehind } from "../term/term-guards.ts";
import { TermWork } from "../term/term-work.ts";
import { TurnSlice } from "../term/turn-slice.ts";
import type { ForwardedCxids } from "./forwarded-cxids.ts";
import { Lag } from "./lag.ts";
import { LearnerFlow } from "./learner-flow.ts";
import { type Forwarding, LearnerPath } from "./learner-path.ts";
import { LearnerSessions } from "./learner-sessions.ts";
import { ObserverPort } from "./observer-port.ts";

type Repair = Pick<MemberRepair, "isWaiting" | "minLeaderEpoch" | "isLeaderCurrent" | "verifyCluster">;

export interface LearnerTermOptions extends TermOptions {
  /** The vote that elected the leader. */
  readonly vote: Vote;
  readonly role: Role;
  /** Set if this term only copies the data for a repair or a join. The role is then observer, and no client is served. */
  readonly repair: Repair | null;
  /** See `LearnerOptions.wantsSnapshot`. */
  readonly wantsSnapshot: boolean;
  /** The confirmed cluster ID that the leader is expected to have, if it is known. */
  readonly electedCluster: ClusterId | undefined;
  readonly cxids: ForwardedCxids;
  readonly election: Pick<ElectionDriver, "decline">;
}

/**
 * One term as follower or observer. Connects the Learner state machine to the leader's connection, the transaction log
 * and this server's clients.
 */
export class LearnerTerm implements Term {
  readonly name: "follower" | "observer";
  readonly #peer: LearnerTermOptions;
  readonly leaderId: number;
  readonly #lag = new Lag();
  readonly #marks: HistoryMarks;
  readonly #machine: Learner;
  readonly #driver: MachineDriver<LearnerInput, LearnerOutput>;
  #stream: PacketStream | null = null;
  #flow: LearnerFlow | null = null;
  /** Null until the leader is connected, and from UPTODATE on. */
  #incomingSync: IncomingSync | null = null;
  masterId: number | null = null;
  /** Set only on a follower that serves observers. */
  #observerPort: ObserverPort | null = null;
  #server: ZooKeeperServer | null = null;
  #path: LearnerPath | null = null;
  /** Null until this learner serves clients. */
  #slice: TurnSlice | null = null;
  #isYielding = false;
  #digests: LearnerDigests | null = null;
  #sessions: LearnerSessions | null = null;
  #expiry: SessionExpiry | null = null;
  /** The callbacks of the syncs that wait for the leader's response, by sync ID. */
  readonly #syncs = new Map<number, () => void>();
  #nextSync = 1;
  readonly #work: TermWork;
  readonly #flushTimes: FlushTimes;
  readonly #relayTimer: SampledTimer;
  readonly #entries: EntryMemory;
  readonly #reader = new Reader(new Uint8Array(0));
  /** Transactions that are logged but not yet committed. */
  readonly #uncommittedTxns = new Fifo<Txn>();
  /** True while the tree holds the leader's snapshot but the files on disk still hold the old history. */
  #hasUnstoredSnapshot = false;
  /** True from UPTODATE until the tree is marked as exact. */
  #isExactDue = false;
  #isEnded = false;
  #hasSentInfo = false;
  /** Aborted when the term ends. */
  readonly #dialling = new AbortController();
  readonly #heartbeats: HeartbeatSchedule;
  /**
   * Decides when the copy is complete, if this term only copies the data for a repair or a join. Null in other terms,
   * and until UPTODATE is received.
   */
  #repairSync: RepairSync | null = null;
  /** The epoch of the leader; 0 until UPTODATE is received. */
  #epoch = 0;
  #connectedMs = 0;

  constructor(peer: LearnerTermOptions) {
    const { vote, repair, database, memberLog } = peer;
    this.#peer = peer;
    this.#work = new TermWork(peer.termination);
    this.#flushTimes = new FlushTimes(peer.stats);
    this.#relayTimer = new SampledTimer(peer.environment.clock);
    this.leaderId = vote.leader;
    this.#marks = new HistoryMarks(peer.environment.disk, database.storage, memberLog.committed);
    this.#entries = new EntryMemory(() =>
      this.#machine.isSynced ? releaseWatermark(database, memberLog.committed) : NOTHING_RELEASED,
    );
    this.name = peer.role === Role.observer ? "observer" : "follower";
    this.#heartbeats = new HeartbeatSchedule(peer.config.tickTimeMs);
    this.#machine = new Learner({
      ...machineOptions(peer),
      ...(repair && {
        id: aliasOf(peer.membership.id),
        acceptedEpoch: repair.minLeaderEpoch,
        currentEpoch: repair.minLeaderEpoch,
      }),
      role: peer.role,
      configVersion: peer.membership.version,
      maxEpoch: peer.identity.maxEpoch(vote.peerEpoch),
      electedCluster: peer.electedCluster,
      verifiesLeader: true,
      wantsSnapshot: peer.wantsSnapshot,
    });
    this.#driver = new MachineDriver<LearnerInput, LearnerOutput>({
      machine: this.#machine,
      clock: peer.environment.clock,
      tick: { type: "tick" },
      perform: (output) => this.#perform(output),
      onIdle: () => this.#onIdle(),
    });
  }

  #onIdle(): void {
    const isForwardingBehind = (this.#stream?.queuedBytes ?? 0) > this.#peer.limits.outstandingBytes;
    this.#flow?.check(this.#observerPort?.limitBuffers(isForwardingBehind) ?? 0);
    if (this.#server === null || this.#isEnded) return;
    this.#markExactIfDue();
    this.#server.endOfTurn();
    leaveIfDiskIsBehind(this.#peer);
  }

  /**
   * Arranges for the tree to be marked as exact. Its snapshot may contain parts of later transactions (it is fuzzy). The
   * leader sends all of those before UPTODATE. An observer master may not have them yet, because the snapshot may have
   * come from another server in an earlier term, so its observer first syncs with the leader.
   */
  #awaitExactTree(path: LearnerPath): void {
    const { tree } = this.#peer.database;
    if (this.masterId === this.leaderId || !tree.exactness.isLoading) this.#isExactDue = true;
    else path.catchUp(() => tree.markExact());
  }

  /** Called after the step that handled UPTODATE, which applies the commits that arrived before that packet. */
  #markExactIfDue(): void {
    if (!this.#isExactDue || !this.#driver.isIdle) return;
    this.#isExactDue = false;
    this.#peer.database.tree.markExact();
  }

  readonly metrics = undefined;

  async begin(): Promise<void> {
    const { config, settings, environment, log, limits, buffers, memberLog, database, connections } = this.#peer;
    const { id, stream } = await connections.dial(this.leaderId, this.#dialling.signal);
    if (this.#isEnded) return stream.close("this server is starting a new election");
    this.masterId = id;
    this.#stream = stream;
    this.#flow = new LearnerFlow({ limits, buffers, memberLog, machine: this.#machine, stream });
    this.#incomingSync = new IncomingSync({
      clock: environment.clock,
      log,
      tickTimeMs: config.tickTimeMs,
      initTimeoutMs: settings.timeouts.initTimeoutMs,
      database,
      machine: this.#machine,
      stream,
      masterId: id,
      onReceived: (bytes) => this.#driver.input({ type: "syncProgress", bytes }),
    });
    this.#connectedMs = environment.clock.monotonicMs();
    stream.onPacket = (packet) => {
      this.#markExactIfDue();
      if (packet.type === QuorumPacketType.DIGEST) this.#digestReceived(packet);
      else this.#driver.input({ type: "packet", packet: this.#retain(packet) });
    };
    stream.batching = {
      types: [QuorumPacketType.PROPOSAL, QuorumPacketType.INFORM],
      onBatch: (packets) => {
        this.#markExactIfDue();
        for (const packet of packets) this.#retain(packet);
        this.#driver.input({ type: "packets", packets });
      },
    };
    stream.onPartialPacket = () => this.#driver.input({ type: "alive" });
    stream.onClose = (reason) => this.#onDisconnected(reason);
    this.#sendLearnerInfo();
  }

  /** Copies a packet's borrowed data, because the packet may be queued. */
  #retain(packet: QuorumPacket): QuorumPacket {
    const { type, zxid, data } = packet;
    if (data === null) return packet;
    const isEntry = type === QuorumPacketType.PROPOSAL || type === QuorumPacketType.INFORM;
    if (isEntry) this.#flow?.received(data.length);
    packet.data = isEntry ? this.#entries.keep(data, zxid) : Uint8Array.prototype.slice.call(data);
    return packet;
  }

  #digestReceived(packet: QuorumPacket): void {
    if (this.#digests === null) return;
    try {
      this.#digests.fromMaster(packet);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#stream?.close(error.message);
    }
  }

  #onDisconnected(reason: string): void {
    if (!this.#isEnded) {
      const follower = this.masterId === this.leaderId ? {} : { follower: this.masterId };
      this.#peer.log.warn("lost the leader", { leader: this.leaderId, ...follower, reason });
    }
    this.#driver.input({ type: "disconnected" });
  }

  /**
   * Sends a heartbeat as an ACK of the epoch's first zxid (counter 0), which leaders ignore. An unsolicited PING would
   * be mistaken for the response to the leader's next ping.
   */
  sendHeartbeat(): void {
    this.#incomingSync?.onTxnStep();
    const isDue = this.#server !== null && this.#heartbeats.isDue(this.#peer.environment.clock.monotonicMs());
    if (!isDue) return;
    this.#stream?.send(quorumPacket(QuorumPacketType.ACK, makeZxid(this.#epoch, 0)));
    this.#stream?.flush();
    this.#observerPort?.sendHeartbeat();
  }

  async end(): Promise<void> {
    this.#isEnded = true;
    this.#dialling.abort();
    this.#driver.stop();
    this.#incomingSync?.stop();
    this.#digests?.end();
    this.#digests = null;
    this.#expiry?.stop();
    this.#stream?.close("this server is starting a new election");
    await this.#observerPort?.end();
    await this.#work.end();
  }

  flushed(zxid: Zxid): void {
    this.#flushTimes.flushed(zxid, this.#peer.environment.clock.wallMs());
    this.#driver.input({ type: "flushed", zxid });
  }

  get epoch(): number {
    return this.#machine.epoch;
  }

  get wait(): LearnerWait | null {
    // From the ACK of NEWLEADER on, the state machine's own timeout is syncLimit.
    if (this.#machine.isSynced) return null;
    return {
      role: "learner",
      masterId: this.masterId ?? this.leaderId,
      hasSentInfo: this.#hasSentInfo,
      receivedBytes: this.#stream?.totalReceivedBytes ?? 0,
    };
  }

  abandon(reason: string): void {
    this.#driver.input({ type: "abandon", reason });
  }

  hasLearner(serverId: number): boolean {
    return this.#observerPort?.hasLearner(serverId) ?? false;
  }

  get syncDescription(): string | undefined {
    return this.#incomingSync?.description;
  }

  get observers() {
    return this.#observerPort?.observers;
  }

  get server(): ZooKeeperServer | null {
    return this.#server;
  }

  #perform(output: LearnerOutput): void {
    switch (output.type) {
      case "send":
        assertDurableBeforeSent(
          output.packet,
          this.#peer.database.storage,
          this.#machine.epoch,
          this.#peer.repair !== null,
        );
        return this.#stream?.send(output.packet);
      case "append":
      case "commit":
        return this.#handleEntry(output);
      case "storeAcceptedEpoch":
      case "storeCurrentEpoch":
        return storeEpoch(output, this.#peer, {
          work: this.#work,
          isRepair: this.#peer.repair !== null,
          clusterId: this.#machine.leaderExtension?.clusterId ?? null,
          sessionSecret: this.#machine.leaderExtension?.sessionSecret ?? undefined,
          done: (stored) => this.#driver.input(stored),
        });
      case "clusterIdConfirmed":
        return this.#peer.identity.confirm(output.clusterId, this.#machine.epoch);
      case "verifyLeader":
        return this.#verifyLeader();
      case "declined":
        return this.#peer.election.decline(this.#peer.vote);
      case "truncate":
        return this.#truncate(output.zxid);
      case "receiveSnapshot":
        return this.#receiveSnapshot(output.zxid);
      case "storeSnapshot":
        return this.#storeSnapshot(output.zxid);
      case "membership":
        this.#peer.membership.onNewLeader(output.text);
        return this.#peer.membershipApplier.apply();
      case "refused":
        return this.#onRefused(output.refusal, { isAlarm: true });
      case "serve":
        return this.#serve(output.epoch);
      case "yield":
        return this.#peer.environment.clock.defer(() => this.#driver.input({ type: "resumed" }));
      case "answerPing":
        return this.#respondToPing(output.zxid);
      case "revalidated":
        return this.#completeRevalidation(output);
      case "synced":
        return this.#completeSync(output.id);
      case "stepDown":
        return this.#peer.endTerm(output);
    }
  }

  /**
   * Logs or commits an entry from the leader. A malformed entry ends the term before it is logged, so the log stays
   * readable.
   */
  #handleEntry(output: CommittedEntry | (LearnerOutput & { type: "append" })): void {
    try {
      this.#slice?.begin();
      if (output.type === "append") this.#append(output);
      else this.#commit(output);
      this.#incomingSync?.onTxnStep();
      if (this.#slice?.isExhaustedAfter(output.entry.length)) this.#yieldToClients();
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#peer.endTerm({ reason: error.message, reload: this.#hasUnstoredSnapshot });
    }
  }

  /**
   * Stops reading from the leader for one event-loop turn, so that clients are served. The pause does not count towards
   * the leader's timeout.
   */
  #yieldToClients(): void {
    if (this.#isYielding) return;
    this.#isYielding = true;
    this.#stream?.pause();
    this.#driver.input({ type: "alive" });
    this.#peer.environment.clock.defer(() => {
      this.#isYielding = false;
      this.#driver.input({ type: "alive" });
      if (this.#flow?.isPaused !== true) this.#stream?.resume();
    });
  }

  #append(entry: LogEntry): void {
    const { stats } = this.#peer;
    const txn = this.#txnOf(entry.zxid, entry.entry);
    stats.proposalsReceived++;
    this.#measureAge(txn, stats.proposalLatency);
    if (this.#server !== null) this.#flushTimes.appended(txn.header);
    this.#uncommittedTxns.push(txn);
    this.#peer.memberLog.append(entry);
  }

  #commit(committed: CommittedEntry): void {
    const { zxid, entry } = committed;
    const { stats } = this.#peer;
    stats.commitsReceived++;
    this.#flow?.applied(entry.length);
    const logged = this.#uncommittedTxns.peek()?.header.zxid === zxid ? this.#uncommittedTxns.shift() : undefined;
    const txn = logged ?? this.#txnOf(zxid, entry);
    this.#measureAge(txn, stats.commitLatency);
    // Until UPTODATE, the leader may not be established, and then its COMMIT is not final.
    if (this.#epoch === 0) this.#peer.database.applyUncommitted(txn);
    else if (this.#path === null) this.#peer.database.tree.apply(txn);
    else this.#path.committed(txn);
    if (this.#observerPort !== null) {
      this.#relayTimer.begin();
      this.#observerPort.committed(committed);
      this.#relayTimer.end(stats.observerRelay);
    }
    this.#activateMembership(committed);
  }

  #completeRevalidation({ sessionId, valid }: { sessionId: bigint; valid: boolean }): void {
    this.#sessions?.revalidated(sessionId, valid);
    this.#server?.endOfTurn();
  }

  #completeSync(id: number): void {
    const done = this.#syncs.get(id);
    this.#syncs.delete(id);
    done?.();
  }

  /**
   * Records the time since the leader created the transaction, according to the wall clocks. Transactions received
   * during the sync are not measured.
   */
  #measureAge({ header }: Txn, summary: { add(ageMs: number): void }): void {
    if (this.#server !== null) summary.add(Math.max(0, this.#server.listener.turn.wallMs - header.time));
  }

  #truncate(zxid: Zxid): void {
    const { database } = this.#peer;
    this.#work.track(database.truncate(zxid), {
      done: (isTruncated) => {
        if (isTruncated) return this.#driver.input({ type: "truncated", zxid: database.tree.lastProcessedZxid });
        const reason = `this server cannot go back to 0x${zxidHex(zxid)} from its own files, so it asks for a snapshot`;
        // Reconnect without an election, which would find no leader if the leader needs this server for its quorum.
        this.#peer.endTerm({ reason, reload: false, wantsSnapshot: true, successor: this.leaderId });
      },
      failed: (error) => {
        if (!(error instanceof DamagedDataError))
          return this.#peer.termination.fail("the log cannot be truncated", error);
        this.#peer.endTerm({ reason: "this server's files are damaged", reload: true, damage: error });
      },
    });
  }

  #receiveSnapshot(zxid: Zxid): void {
    const stream = this.#stream;
    if (stream === null) return;
    this.#peer.database.discardTree();
    const loader = this.#peer.database.loader(zxid);
    const received = stream.receiveSnapshot(loader).then(() => loader.finish());
    this.#work.track(received, {
      done: (tree) => {
        this.#peer.database.tree = tree;
        this.#hasUnstoredSnapshot = true;
        this.#driver.input({ type: "snapshotReceived" });
      },
      failed: (error) => stream.close(`the leader's snapshot is invalid: ${error.message}`),
    });
  }

  #storeSnapshot(zxid: Zxid): void {
    this.#work.trackWrite(this.#peer.database.replaceFiles(), "the leader's snapshot cannot be written", () => {
      this.#hasUnstoredSnapshot = false;
      this.#driver.input({ type: "snapshotStored", zxid });
    });
  }

  #sendLearnerInfo(): void {
    const { identity, repair } = this.#peer;
    // A member that only checks the leader must not lend it an epoch or a cluster ID with which it passes the check.
    if (repair?.isWaiting) return this.#driver.input({ type: "start", fields: {}, maxReportedEpoch: 0 });
    const maxReportedEpoch = identity.exclusion === undefined ? Number.POSITIVE_INFINITY : this.#peer.vote.peerEpoch;
    this.#work.track(identity.learnerInfoFields(this.#marks), {
      done: (fields) => {
        this.#hasSentInfo = true;
        this.#driver.input({ type: "start", fields, maxReportedEpoch });
      },
    });
  }

  /**
   * Checks the leader's history against this server's. A conflict is recorded as a permanent refusal only if a quorum
   * already follows the leader. Until then, the leader may be the server whose history has diverged.
   */
  #verifyLeader(): void {
    const { identity, repair } = this.#peer;
    if (repair?.isWaiting) return this.#checkLeaderForRepair(repair);
    const leader = this.#machine.leaderExtension;
    const conflict = this.#peer.repair?.verifyCluster(leader?.clusterId) ?? null;
    if (conflict !== null) return this.#peer.endTerm({ reason: `this server ${conflict}`, reload: false });
    this.#work.track(identity.verifyLeader(leader, this.#marks), {
      done: (reason) => {
        if (reason === null) return this.#driver.input({ type: "leaderVerified" });
        this.#onRefused(
          { reason, isFinal: leader?.isEstablished ?? false },
          { isAlarm: leader?.isEstablished ?? false },
        );
        this.#peer.endTerm({ reason: `this server ${reason}`, reload: false });
      },
      failed: (error) => this.#peer.termination.fail("the cluster ID cannot be written", error),
    });
  }

  /**
   * Ends the term of a damaged member at LEADERINFO, before anything is stored, and reports whether the repair may start.
   *
   * An Apache leader does not say whether it is established. But servers put a new epoch into their election
   * notifications only after a quorum has acknowledged its NEWLEADER (see Apache's `QuorumPeer.updateElectionVote`).
   */
  #checkLeaderForRepair(repair: Repair): void {
    const { leaderExtension: leader, epoch } = this.#machine;
    const conflict = repair.verifyCluster(leader?.clusterId);
    if (conflict !== null) return this.#peer.endTerm({ reason: `this server ${conflict}`, reload: false });
    const isEstablished = leader?.isEstablished ?? this.#peer.vote.peerEpoch === epoch;
    const reason = isEstablished ? "the repair can start" : "the leader is not established yet";
    this.#peer.endTerm({ reason, reload: false, startsRepair: isEstablished });
  }

  /**
   * Handles a conflict between this server's history and the leader's. Records a final refusal, or ignores this leader
   * for a limited time if the refusal is not final. Logs an error if `isAlarm` is set.
   *
   * @param refusal undefined if the leader gave no reason, which is the case for Apache and older Vivarium servers
   */
  #onRefused(refusal: Refusal | undefined, { isAlarm }: { isAlarm: boolean }): void {
    const { identity, alarms, database, memberLog } = this.#peer;
    const { leader, peerEpoch, zxid } = this.#peer.vote;
    if (refusal?.isFinal) identity.refuse(refusal.reason);
    else if (refusal !== undefined) this.#peer.election.decline(this.#peer.vote);
    if (!isAlarm) {
      const fields = { reason: `this server ${refusal?.reason}`, leader };
      return alarms.warn(`did not follow a new leader whose history differs. ${SEPARATE_HISTORIES_ADVICE}`, fields);
    }
    alarms.error(
      "this server's history differs from the ensemble's, so it does not serve clients. If the ensemble's data is correct, run `vivarium repair` on this server, which keeps a copy of its files. If this server's data is correct, stop the other servers and run `vivarium recover` on this one. See docs/operations/cluster-identity.md",
      {
        ...(refusal && { reason: `this server ${refusal.reason}` }),
        epoch: database.storage.epochs.currentEpoch,
        zxid: `0x${zxidHex(Math.max(0, memberLog.committed.last))}`,
        leader,
        leaderEpoch: peerEpoch,
        leaderZxid: `0x${zxidHex(Math.max(0, zxid))}`,
      },
    );
  }

  /** Activates a committed reconfig. Ends the term immediately if this server's role or the leader has changed. */
  #activateMembership({ zxid, designatedLeader }: CommittedEntry): void {
    if (designatedLeader === undefined) return;
    const { membership, role } = this.#peer;
    membership.commit(zxid);
    this.#peer.membershipApplier.apply();
    // During the sync, the role is not checked here; `#serve` checks it when the sync completes.
    if (!membership.mayChange || this.#server === null) return;
    if (designatedLeader === this.leaderId && membership.role === role) return;
    this.#peer.endTerm({ reason: "the membership has changed", reload: false, successor: designatedLeader });
  }

  #serve(epoch: number): void {
    this.#epoch = epoch;
    this.#incomingSync?.finish();
    this.#incomingSync = null;
    const { membership, role, database, servers, limits } = this.#peer;
    database.resumeSnapshots();
    const { version } = membership;
    const keepsLeader = membership.keepsLeader(this.leaderId);
    membership.established({ epoch, delivered: database.tree.lastProcessedZxid });
    this.#peer.membershipApplier.apply();
    if (this.#peer.repair !== null) return this.#awaitRepair(this.#peer.repair);
    if ((membership.version !== version && !keepsLeader) || membership.role !== role) {
      return this.#peer.endTerm({ reason: "the membership has changed", reload: false });
    }
    const driver = this.#driver;
    const sessions = new LearnerSessions({
      ids: servers.sessionIds,
      sendRevalidate: (sessionId, timeOut) => driver.input({ type: "revalidate", sessionId, timeOut }),
    });
    const server = servers.forTerm(epoch, sessions, {
      writeWindowBytes: limits.writeWindowBytes,
      hasCapableLeader: this.#hasCapableLeader,
    });
    const forwarding: Forwarding = {
      get consumesImmediately() {
        return driver.isIdle;
      },
      request: (data, authinfo, zxid) => driver.input({ type: "request", data, authinfo, zxid }),
      sync: (data, authinfo, done) => {
        const id = this.#nextSync++;
        this.#syncs.set(id, done);
        driver.input({ type: "sync", id, data, authinfo });
      },
    };
    this.#path = new LearnerPath(server, forwarding, this.#peer.cxids);
    server.path = this.#path;
    this.#slice = new TurnSlice(server.clock, server.listener.turn);
    this.#sessions = sessions;
    if (server.sessions.local !== null) {
      this.#expiry = new SessionExpiry(server);
      this.#expiry.start();
    }
    const supportsDigestComparison = hasCapability(this.#machine.leaderExtension, Capability.digestComparison);
    this.#digests = new LearnerDigests({
      ...this.#peer,
      clock: this.#peer.environment.clock,
      epoch,
      send: supportsDigestComparison ? (packet) => this.#stream?.send(packet) : null,
      relay: (packet) => this.#observerPort?.relayDigest(packet),
    });
    this.#server = server;
    this.#awaitExactTree(this.#path);
    const { stats, environment } = this.#peer;
    const syncMs = environment.clock.monotonicMs() - this.#connectedMs;
    (this.name === "observer" ? stats.observerSync : stats.followerSync).add(syncMs);
    this.#peer.serve(server, epoch, () => {
      if (this.name === "follower") this.#serveObservers({ epoch, forwarding, sessions });
    });
    if (!supportsDigestComparison && database.digestAlarm.state !== "closed") this.#requestLeaderDigest(forwarding);
  }

  /**
   * Makes a leader that runs no comparisons log a transaction, because an idle one would never send a digest that can
   * close the alarm. Closing a session that never existed changes nothing.
   */
  #requestLeaderDigest(forwarding: Forwarding): void {
    const { servers, cxids } = this.#peer;
    const header = { sessionId: servers.sessionIds.next(), cxid: cxids.next(), type: OpCode.closeSession };
    forwarding.request(encode(ForwardedRequestHeader, header), []);
  }

  /** Whether the leader, and the observer master if there is one, accepts the protocol extensions' writes. */
  get #hasCapableLeader(): boolean {
    return hasCapability(this.#machine.leaderExtension, Capability.protocolExtensions);
  }

  #awaitRepair(repair: Repair): void {
    const { settings, environment } = this.#peer;
    this.#repairSync = new RepairSync({
      nowMs: environment.clock.monotonicMs(),
      probationMs: settings.timeouts.initTimeoutMs + settings.timeouts.syncTimeoutMs,
      isLeaderCurrent: () => repair.isLeaderCurrent(this.leaderId, this.#epoch),
    });
  }

  #serveObservers(options: { epoch: number; forwarding: Forwarding; sessions: LearnerSessions }): void {
    const { settings, environment, termination } = this.#peer;
    const port = settings.observerMasterPort;
    if (port === undefined) return;
    this.#observerPort = new ObserverPort({
      ...this.#peer,
      ...options,
      hasExtensions: this.#peer.config.extensionsEnabled && this.#hasCapableLeader,
      hasDigestComparison: hasCapability(this.#machine.leaderExtension, Capability.digestComparison),
      port,
      clock: environment.clock,
      marks: this.#marks,
      work: this.#work,
      digestReceived: (packet) => this.#digests?.fromObserver(packet),
    });
    this.#observerPort.open().catch(termination.fault);
  }

  get lagMs(): number {
    return this.#server === null ? 0 : this.#lag.ms(this.#server.lastZxid, this.#server.nowMs);
  }

  #respondToPing(zxid: Zxid): void {
    if (this.#server !== null) this.#lag.onPing(zxid, this.#server.lastZxid, this.#server.nowMs);
    this.#observerPort?.creditStalls();
    const touches = this.#sessions?.takeTouches() ?? [];
    const touchBytes = encode(vector(SessionTouch), touches).subarray(4);
    this.#stream?.send(quorumPacket(QuorumPacketType.PING, zxid, touchBytes));
    const { memberLog, environment } = this.#peer;
    if (this.#repairSync?.onPing(zxid, memberLog.committed.last, environment.clock.monotonicMs())) {
      this.#peer.endTerm({ reason: "the data has been copied", reload: false, repairedInEpoch: this.#epoch });
    }
  }

  /**
   * Decodes a log entry from the leader, and records a proposed reconfig. @throws ProtocolError if the entry is
   * malformed or has a different zxid
   */
  #txnOf(zxid: Zxid, entry: Uint8Array): Txn {
    this.#reader.resetTo(entry);
    const txn = readTxn(this.#reader);
    if (txn.header.zxid !== zxid) {
      throw new ProtocolError(
        `the leader sent a transaction with zxid ${zxidHex(txn.header.zxid)} in a packet with zxid ${zxidHex(zxid)}`,
      );
    }
    const membership = proposedMembership(txn);
    if (membership !== null) {
      this.#peer.membership.propose(membership);
      this.#peer.membershipApplier.apply();
    }
    return txn;
  }
}
