import { strict as assert } from "node:assert";
import {
  formatMembership,
  type QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  Role,
  ServerState,
  type VersionedMembership,
  type Zxid,
} from "@vivarium/core/protocol";
import { CommittedLog, type LogEntry } from "../committed-log.ts";
import type { ElectionOutput } from "../election-io.ts";
import { FastLeaderElection } from "../fast-leader-election.ts";
import { Leader } from "../leader.ts";
import type { LeaderInput, LeaderOutput } from "../leader-io.ts";
import { Learner } from "../learner.ts";
import type { CommittedEntry, LearnerInput, LearnerOutput } from "../learner-io.ts";
import type { Link, LinkInput, LinkOutput } from "../link-io.ts";
import { Membership } from "../membership.ts";
import { ObserverMaster, type ObserverMasterInput } from "../observer-master.ts";
import type { Checker } from "./checker.ts";
import { TestDisk } from "./disk.ts";
import { versioned } from "./membership-of.ts";
import { testEntry, textOfEntry } from "./test-entry.ts";

export type Message = { readonly packet: QuorumPacket } | { readonly snapshot: readonly LogEntry[] };

/** The clock and network that a test server uses. */
export interface TestEnvironment {
  readonly nowMs: number;
  readonly checker: Checker;
  notify(from: number, output: ElectionOutput & { type: "notify" }): void;
  /** @returns false if server `to` does not accept learners of that role */
  connect(from: number, to: number, role: Role): boolean;
  toLearner(leader: number, link: Link, message: Message): void;
  toLeader(learner: number, packet: QuorumPacket): void;
  closeLink(link: Link): void;
  /** Closes all links of this server. */
  closeAllLinks(id: number): void;
  trace(id: number, text: string): void;
}

export interface ServerOptions {
  readonly id: number;
  /** The initially configured membership. */
  readonly membership: VersionedMembership;
  readonly mayChange: boolean;
  readonly world: TestEnvironment;
  readonly commitLogCount: number;
  readonly initialCounter?: number;
  /** Followers serve observers. */
  readonly observerMasters?: boolean;
}

const DIAL_ATTEMPTS = 10;
const DIAL_PAUSE_MS = 50;
const timing = { tickTimeMs: 100, initLimit: 10, syncLimit: 5 };

/**
 * One server of a test ensemble. It has the ZAB state machines, a disk that loses unflushed writes in a crash, and a
 * list of transactions as its tree. It performs the machines' outputs in order. Slow operations wait in `diskWork`
 * until the scheduler picks them.
 */
export class TestServer {
  readonly id: number;
  readonly #options: ServerOptions;
  readonly #world: TestEnvironment;
  readonly disk: TestDisk;
  membership: Membership;
  /** Entries that are appended but not yet flushed. */
  #unsynced: LogEntry[] = [];
  #flushQueued = false;
  /** Pending disk operations. The scheduler may complete them in any order. */
  diskWork: (() => void)[] = [];
  tree: LogEntry[] = [];
  /** Transactions that the leader has committed but not yet applied to its tree. */
  #toApply: LogEntry[] = [];
  readonly #committedLog: CommittedLog;
  election: FastLeaderElection;
  leader: Leader | null = null;
  learner: Learner | null = null;
  /** Set while this follower serves observers. */
  #master: ObserverMaster | null = null;
  isUp = true;
  #expectsSnapshot = false;
  /** The current leader and this server's role. Each term gets a new object. */
  term = { leader: -1, role: Role.participant as Role };
  #dial: { leader: number; attemptsLeft: number; atMs: number } | null = null;

  constructor(options: ServerOptions) {
    this.#options = options;
    this.#world = options.world;
    this.#committedLog = new CommittedLog(0, options.commitLogCount);
    this.id = options.id;
    this.disk = new TestDisk(options.membership);
    this.membership = this.#newMembership();
    this.election = this.#newElection();
  }

  #newElection(): FastLeaderElection {
    const { id } = this.#options;
    const { membership } = this;
    return new FastLeaderElection({
      id,
      get participant() {
        return membership.role === Role.participant;
      },
      membership,
      maxNotificationIntervalMs: 400,
    });
  }

  #newMembership(): Membership {
    const { id, mayChange } = this.#options;
    const { next } = this.disk;
    return new Membership({ id, active: withObserver(this.disk.active, id), next, mayChange });
  }

  /** A proposed membership is stored before its transaction is logged. The outcome is stored asynchronously. */
  #onMembershipChanged(): void {
    if (this.membership.proposed !== null) this.#storeMembership();
    else this.diskWork.push(() => this.#storeMembership());
  }

  /** Makes a change that no state machine reports, because it is the driver's. */
  #changeMembership(change: () => void): void {
    const { membership } = this;
    const { active, lastSeen } = membership;
    change();
    if (membership.active !== active || membership.lastSeen !== lastSeen) this.#onMembershipChanged();
  }

  #storeMembership(): void {
    const { proposed, lastSeen } = this.membership;
    this.disk.active = this.membership.active;
    this.disk.next = proposed === null ? undefined : lastSeen;
  }

  get state(): string {
    if (!this.isUp) return "down";
    if (this.leader?.isActive) return "leading";
    if (this.learner?.isServing) return "serving";
    return this.leader !== null || this.learner !== null ? "joining" : "looking";
  }

  get lastZxid(): Zxid {
    return this.#unsynced.at(-1)?.zxid ?? this.disk.log.at(-1)?.zxid ?? this.disk.snapshotZxid;
  }

  start(): void {
    this.isUp = true;
    this.#recover();
    this.membership = this.#newMembership();
    this.election = this.#newElection();
    this.startElection();
  }

  /** Stops the server and discards all unflushed writes. */
  crash(): void {
    this.isUp = false;
    this.#unsynced = [];
    this.diskWork = [];
    this.#flushQueued = false;
    this.#toApply = [];
    this.#endTerm();
  }

  #endTerm(): void {
    this.leader = null;
    this.learner = null;
    this.#master = null;
    this.#dial = null;
    this.#expectsSnapshot = false;
    this.#world.closeAllLinks(this.id);
  }

  #recover(): void {
    const { snapshot, snapshotZxid, log } = this.disk;
    this.tree = [...snapshot];
    this.#committedLog.reset(snapshotZxid);
    this.#replay(log.filter(({ zxid }) => zxid > snapshotZxid));
  }

  #replay(entries: readonly LogEntry[]): void {
    for (const { zxid, entry } of entries) {
      this.tree.push({ zxid, entry });
      this.#committedLog.add(zxid, entry);
    }
  }

  startElection(leader?: number): void {
    const basis = { zxid: this.lastZxid, peerEpoch: this.disk.currentEpoch };
    const input =
      leader === undefined ? ({ type: "look", ...basis } as const) : ({ type: "appointed", leader, ...basis } as const);
    this.#electionStep(this.election.step(input, this.#world.nowMs));
  }

  #electionStep(outputs: readonly ElectionOutput[]): void {
    for (const output of outputs) {
      if (output.type === "notify") this.#world.notify(this.id, output);
      else if (output.type === "elected") this.#elected(output);
      else if (output.type === "membershipChanged") this.#onMembershipChanged();
    }
  }

  receiveNotification(from: number, notification: (ElectionOutput & { type: "notify" })["notification"]): void {
    this.#electionStep(this.election.step({ type: "notification", from, notification }, this.#world.nowMs));
  }

  #elected({ state, vote }: ElectionOutput & { type: "elected" }): void {
    const { id, initialCounter } = this.#options;
    const { membership } = this;
    const { acceptedEpoch, currentEpoch } = this.disk;
    const base = { id, ...timing, acceptedEpoch, currentEpoch, lastZxid: this.lastZxid };
    const committedLog = this.#committedLog;
    this.#world.trace(id, `elected ${vote.leader}`);
    membership.beginTerm({ leads: state === ServerState.LEADING });
    const { role, version: configVersion } = membership;
    this.term = { leader: vote.leader, role };
    if (state === ServerState.LEADING) {
      this.leader = new Leader({
        ...base,
        committedLog,
        membership,
        historyOf: (server) => this.election.historyOf(server),
        ...(initialCounter === undefined ? {} : { initialCounter }),
      });
      this.leaderStep({ type: "start" });
    } else {
      this.learner = new Learner({ ...base, committedLog, role, configVersion });
      this.#dial = { leader: this.#masterFor(vote.leader, role), attemptsLeft: DIAL_ATTEMPTS, atMs: this.#world.nowMs };
      this.#tryDial();
    }
  }

  /** Picks the server to connect to. With observer masters, an observer picks a follower based on the current time. */
  #masterFor(leader: number, role: Role): number {
    const { id, membership } = this;
    const masters = membership.voters.filter((voter) => voter !== leader);
    if (!this.#options.observerMasters || role !== Role.observer || membership.allKnownVoters.includes(id))
      return leader;
    return masters[this.#world.nowMs % masters.length] ?? leader;
  }

  /** Accepts or rejects a learner's connection. */
  accept(link: Link, role: Role): boolean {
    if (!this.isUp || (this.leader === null && !this.#mayServe(role))) return false;
    this.learnersStep({ type: "connected", link });
    return true;
  }

  #mayServe(role: Role): boolean {
    const { id, observerMasters } = this.#options;
    const isMaster = observerMasters && this.learner?.isServing && this.term.role === Role.participant;
    if (!isMaster || role !== Role.observer) return false;
    this.#master ??= new ObserverMaster({
      id,
      ...timing,
      epoch: this.disk.currentEpoch,
      committedLog: this.#committedLog,
      membership: this.membership,
    });
    return true;
  }

  learnersStep(input: LinkInput): void {
    if (this.leader !== null) this.leaderStep(input);
    else this.#masterStep(input);
  }

  #masterStep(input: ObserverMasterInput): void {
    for (const output of this.#master?.step(input, this.#world.nowMs) ?? []) this.#performLinkOutput(output);
  }

  /** Connects with retries, because the leader may not have finished its election yet. */
  #tryDial(): void {
    const dial = this.#dial;
    if (dial === null) return;
    this.#dial = null;
    if (this.#world.connect(this.id, dial.leader, this.term.role)) this.learnerStep({ type: "start" });
    else if (dial.attemptsLeft === 0) this.learnerStep({ type: "disconnected" });
    else this.#dial = { ...dial, attemptsLeft: dial.attemptsLeft - 1, atMs: this.#world.nowMs + DIAL_PAUSE_MS };
  }

  tick(): void {
    const { nowMs } = this.#world;
    if (this.#dial !== null && nowMs >= this.#dial.atMs) this.#tryDial();
    if (this.leader !== null) this.leaderStep({ type: "tick" });
    else if (this.learner !== null) {
      this.#masterStep({ type: "tick" });
      this.learnerStep({ type: "tick" });
    } else this.#electionStep(this.election.step({ type: "tick" }, nowMs));
  }

  get deadlineMs(): number {
    if (!this.isUp) return Number.POSITIVE_INFINITY;
    if (this.#dial !== null) return this.#dial.atMs;
    const learnerDeadlineMs =
      this.learner === null
        ? undefined
        : Math.min(this.learner.deadlineMs, this.#master?.deadlineMs ?? Number.POSITIVE_INFINITY);
    return this.leader?.deadlineMs ?? learnerDeadlineMs ?? this.election.deadlineMs;
  }

  propose(text: string, namedLeader?: number): void {
    const { leader } = this;
    if (!leader?.isActive) return;
    const successor = namedLeader === undefined ? undefined : { id: namedLeader, isOnlyChange: false };
    const entry = testEntry(leader.nextZxid, text);
    this.leaderStep({ type: "propose", proposals: [{ zxid: leader.nextZxid, entry }], successor });
  }

  /** Proposes a reconfiguration if this server is the active leader. */
  reconfigure(voters: readonly number[], observers: readonly number[], successor?: number): void {
    const { leader, membership } = this;
    if (!leader?.isActive || membership.proposed !== null) return;
    const next = versioned(voters, leader.nextZxid, observers);
    if (!leader.canCommit(next, this.#world.nowMs)) return;
    this.#world.trace(this.id, `proposes ${leader.nextZxid}: voters ${voters}, observers ${observers}`);
    this.#changeMembership(() => membership.propose(formatMembership(next)));
    this.propose(formatMembership(next), successor);
  }

  /** Applies the next committed transaction to the tree. */
  apply(): void {
    const next = this.#toApply.shift();
    if (next === undefined) return;
    this.tree.push(next);
    this.leaderStep({ type: "applied", zxid: next.zxid });
  }

  get applyLag(): number {
    return this.#toApply.length;
  }

  /** Takes a snapshot if the server is serving and its tree is fully logged. */
  snapshot(): void {
    const last = this.tree.at(-1);
    if (last === undefined || !(this.leader?.isActive || this.learner?.isServing)) return;
    if (last.zxid > (this.disk.log.at(-1)?.zxid ?? 0)) return;
    this.disk.snapshot = [...this.tree];
    this.disk.snapshotZxid = last.zxid;
  }

  receive(message: Message): void {
    if ("packet" in message) {
      assert.ok(!this.#expectsSnapshot, "expected a snapshot, got a packet");
      this.learnerStep({ type: "packet", packet: message.packet });
      return;
    }
    assert.ok(this.#expectsSnapshot, "got a snapshot without a preceding SNAP");
    this.#expectsSnapshot = false;
    this.tree = [...message.snapshot];
    this.learnerStep({ type: "snapshotReceived" });
  }

  leaderStep(input: LeaderInput): void {
    const outputs = this.leader?.step(input, this.#world.nowMs) ?? [];
    for (const output of outputs) this.#performLeaderOutput(output);
  }

  #performLeaderOutput(output: LeaderOutput): void {
    const { id } = this;
    const world = this.#world;
    switch (output.type) {
      case "storeAcceptedEpoch":
      case "storeCurrentEpoch":
        return this.#storeEpoch(output, (input) => this.leaderStep(input));
      case "append":
        return this.#append(output);
      case "commit":
        this.#toApply.push(output);
        return world.checker.checkEntry(
          id,
          [...this.tree, ...this.#toApply],
          this.tree.length + this.#toApply.length - 1,
        );
      case "membershipChanged":
        return this.#onMembershipChanged();
      case "activate":
        world.trace(id, `leads epoch ${output.epoch}`);
        this.#electionStep(this.election.step({ type: "established", epoch: output.epoch }, world.nowMs));
        return world.checker.checkNewLeader(id, output.epoch, this.tree);
      case "stepDown":
        return this.#stepDown({ ...output, reload: false });
      case "confirmed":
      case "quorumChecked":
      case "drain":
      case "synced":
      case "clusterIdConfirmed":
        return;
      default:
        return this.#performLinkOutput(output);
    }
  }

  #performLinkOutput(output: LinkOutput): void {
    const { id } = this;
    const world = this.#world;
    switch (output.type) {
      case "send":
        for (const link of output.to) world.toLearner(id, link, { packet: output.packet });
        return;
      case "sendSnapshot": {
        const snapshot = this.tree.filter(({ zxid }) => zxid <= output.zxid);
        world.toLearner(id, output.to, { snapshot });
        this.diskWork.push(() => this.learnersStep({ type: "snapshotSent", link: output.to }));
        return;
      }
      case "readLog":
        return this.#readLog(output);
      case "refuse":
        assert.fail(`server ${id} refused link ${output.link}, although no disk was tampered with: ${output.reason}`);
        break;
      case "close":
        world.trace(id, `closes ${output.link}: ${output.reason}`);
        return world.closeLink(output.link);
    }
  }

  #readLog({ link, from, through }: LinkOutput & { type: "readLog" }): void {
    this.diskWork.push(() => {
      const { log } = this.disk;
      const start = log.findLastIndex(({ zxid }) => zxid <= from);
      const entries = start === -1 ? null : log.slice(start).filter(({ zxid }) => zxid <= through);
      this.learnersStep({ type: "logRead", link, entries });
    });
  }

  learnerStep(input: LearnerInput): void {
    const { learner } = this;
    // Skip the remaining outputs once the term has ended.
    for (const output of learner?.step(input, this.#world.nowMs) ?? [])
      if (this.learner === learner) this.#performLearnerOutput(output);
  }

  #performLearnerOutput(output: LearnerOutput): void {
    const { id } = this;
    const world = this.#world;
    switch (output.type) {
      case "storeAcceptedEpoch":
      case "storeCurrentEpoch":
        return this.#storeEpoch(output, (input) => this.learnerStep(input));
      case "send":
        return world.toLeader(id, output.packet);
      case "truncate":
        world.trace(id, `truncates to ${output.zxid}`);
        this.diskWork.push(() => {
          this.disk.truncate(output.zxid);
          this.#recover();
          this.learnerStep({ type: "truncated", zxid: this.lastZxid });
        });
        return;
      case "receiveSnapshot":
        this.#expectsSnapshot = true;
        return;
      case "storeSnapshot":
        return this.#storeSnapshot(output.zxid);
      case "append":
        this.#recordProposedMembership(output);
        return this.#append(output);
      case "membership":
        return this.#changeMembership(() => this.membership.onNewLeader(output.text));
      case "commit":
        this.#recordProposedMembership(output);
        this.tree.push(output);
        if (this.learner?.isServing) world.checker.checkEntry(id, this.tree, this.tree.length - 1);
        this.#masterStep({ ...output, type: "committed" });
        return this.#activateMembership(output);
      case "yield":
        this.diskWork.push(() => this.learnerStep({ type: "continued" }));
        return;
      case "answerPing":
        return world.toLeader(id, quorumPacket(QuorumPacketType.PING, output.zxid, new Uint8Array(0)));
      case "serve":
        if (!this.#establishAndKeepRole(output.epoch))
          return this.#stepDown({ reason: "other members", reload: false });
        world.trace(id, `serves epoch ${output.epoch}`);
        this.#electionStep(this.election.step({ type: "established", epoch: output.epoch }, world.nowMs));
        return world.checker.checkTree(id, this.tree);
      case "stepDown":
        return this.#stepDown(output);
    }
  }

  #recordProposedMembership({ entry }: LogEntry): void {
    const text = textOfEntry(entry);
    if (text.startsWith("server.")) this.#changeMembership(() => this.membership.propose(text));
  }

  #establishAndKeepRole(epoch: number): boolean {
    const { membership } = this;
    const { version } = membership;
    const keepsLeader = membership.keepsLeader(this.term.leader);
    if (membership.established({ epoch, delivered: this.tree.at(-1)?.zxid ?? 0 })) this.#onMembershipChanged();
    return (membership.version === version || keepsLeader) && membership.role === this.term.role;
  }

  #activateMembership({ zxid, designatedLeader }: CommittedEntry): void {
    if (designatedLeader === undefined) return;
    const { membership } = this;
    this.#changeMembership(() => membership.commit(zxid));
    if (!this.learner?.isServing) return;
    if (designatedLeader === this.term.leader && membership.role === this.term.role) return;
    this.#stepDown({ reason: "other members", reload: false, successor: designatedLeader });
  }

  #storeSnapshot(zxid: Zxid): void {
    const snapshot = [...this.tree];
    this.diskWork.push(() => {
      this.disk.truncate(zxid);
      this.diskWork.push(() => {
        Object.assign(this.disk, { snapshot, snapshotZxid: zxid, log: [] });
        this.learnerStep({ type: "snapshotStored", zxid });
      });
    });
  }

  #storeEpoch(
    { type, epoch }: { type: "storeAcceptedEpoch" | "storeCurrentEpoch"; epoch: number },
    report: (input: { type: "acceptedEpochStored" | "currentEpochStored"; epoch: number }) => void,
  ): void {
    this.diskWork.push(() => {
      if (type === "storeAcceptedEpoch") this.disk.acceptedEpoch = epoch;
      else this.disk.currentEpoch = epoch;
      assert.ok(this.disk.acceptedEpoch >= this.disk.currentEpoch, "currentEpoch before acceptedEpoch");
      report({ type: type === "storeAcceptedEpoch" ? "acceptedEpochStored" : "currentEpochStored", epoch });
    });
  }

  #append({ zxid, entry }: LogEntry): void {
    this.#unsynced.push({ zxid, entry });
    if (this.#flushQueued) return;
    this.#flushQueued = true;
    this.diskWork.push(() => this.#flush());
  }

  #flush(): void {
    this.#flushQueued = false;
    const last = this.#unsynced.at(-1);
    this.disk.log.push(...this.#unsynced);
    this.#unsynced = [];
    if (last === undefined) return;
    this.leaderStep({ type: "flushed", zxid: last.zxid });
    this.learnerStep({ type: "flushed", zxid: last.zxid });
  }

  /** Ends the term: flushes the log, makes the tree match the disk, and starts an election. */
  #stepDown({ reason, reload, successor }: { reason: string; reload: boolean; successor?: number }): void {
    this.#world.trace(this.id, `steps down: ${reason}`);
    this.#endTerm();
    this.#flush();
    this.diskWork = [];
    this.#storeMembership();
    this.tree.push(...this.#toApply.splice(0));
    // Transactions that were not delivered before the term ended exist only in the log.
    const applied = this.tree.at(-1)?.zxid ?? 0;
    if (!reload && applied === this.#committedLog.last)
      this.#replay(this.disk.log.filter(({ zxid }) => zxid > applied));
    else this.#recover();
    assert.equal(this.#committedLog.last, this.lastZxid, `server ${this.id}: memory and disk differ`);
    this.startElection(successor);
  }
}

/** Adds a removed server to its own membership as an observer, as an operator must do before restarting it. */
function withObserver(membership: VersionedMembership, id: number): VersionedMembership {
  if (membership.members.some((member) => member.id === id)) return membership;
  return { ...membership, members: [...membership.members, ...versioned([], 0, [id]).members] };
}
