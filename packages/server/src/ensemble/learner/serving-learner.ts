import { internalSizes } from "@vivarium/core/base";
import { encode } from "@vivarium/core/jute";
import {
  Capability,
  ForwardedRequestHeader,
  hasCapability,
  makeZxid,
  OpCode,
  ownCapabilities,
  QuorumPacketType,
  quorumPacket,
  Role,
  type SessionTouch,
  type Txn,
  type Zxid,
} from "@vivarium/core/protocol";
import { SampledTimer } from "../../metrics/index.ts";
import type { PacketStream } from "../../quorum-transport/index.ts";
import { RemovedTenants, type ZooKeeperServer } from "../../service/index.ts";
import { type Session, SessionExpiry } from "../../sessions/index.ts";
import type { StepKind } from "../../tree/index.ts";
import type { CommittedEntry, Learner, LearnerInput, LearnerOutput } from "../../zab/index.ts";
import type { ElectionDriver } from "../election/election-driver.ts";
import { LearnerFailover } from "../failover/learner-failover.ts";
import { DigestAlarmCloser } from "../integrity/digest-alarm-closer.ts";
import type { MachineDriver } from "../machine-driver.ts";
import { FlushTimes } from "../term/proposal-metrics.ts";
import type { TermOptions } from "../term/term.ts";
import { leaveIfDiskIsBehind } from "../term/term-guards.ts";
import type { TermWork } from "../term/term-work.ts";
import type { ForwardedCxids } from "./forwarded-cxids.ts";
import { Lag } from "./lag.ts";
import { type Forwarding, LearnerPath } from "./learner-path.ts";
import { LearnerSessions, type Revalidation } from "./learner-sessions.ts";
import { ObserverPort } from "./observer-port.ts";

/**
 * The time after which a turn stops logging the leader's transactions. It is twice the scheduler's largest budget, which this
 * server's clients can use up: they must not be able to hold up replication.
 */
const MAX_TURN_MS = 50;

export interface ServingLearnerOptions extends TermOptions {
  readonly role: Role;
  readonly cxids: ForwardedCxids;
  readonly work: TermWork;
  readonly machine: Learner;
  readonly driver: MachineDriver<LearnerInput, LearnerOutput>;
  readonly election: Pick<ElectionDriver, "poll" | "isPollable">;
  readonly leaderId: number;
  /** The leader or observer master, and the connection to it. */
  readonly masterId: number;
  readonly stream: PacketStream;
}

/**
 * The phase of a learner's term from UPTODATE on. It serves this server's clients and, on a follower, observers, and
 * forwards their requests to the leader.
 */
export class ServingLearner {
  readonly name = "serving";
  readonly server: ZooKeeperServer;
  /** Null unless both this server and its master have `fastFailover` enabled. */
  readonly failover: LearnerFailover | null;
  readonly #options: ServingLearnerOptions;
  readonly #sessions: LearnerSessions;
  readonly #forwarding: Forwarding;
  readonly #path: LearnerPath;
  readonly #alarmCloser: DigestAlarmCloser;
  readonly #removedTenants: RemovedTenants;
  /** Expires local sessions; null if they are disabled. */
  readonly #expiry: SessionExpiry | null;
  readonly #flushTimes: FlushTimes;
  readonly #relayTimer: SampledTimer;
  readonly #lag = new Lag();
  /** The callbacks of the syncs that wait for the leader's response, by sync ID. */
  readonly #syncs = new Map<number, () => void>();
  #nextSync = 1;
  #observerPort: ObserverPort | null = null;
  /** True until the tree is marked as exact, if no sync with the leader is needed for that. */
  #isExactDue = false;

  constructor(options: ServingLearnerOptions) {
    const { config, settings, environment, stats, servers, limits, cxids, machine, driver } = options;
    const { clock } = environment;
    this.#options = options;
    this.#flushTimes = new FlushTimes(stats);
    this.#relayTimer = new SampledTimer(clock);
    this.#sessions = new LearnerSessions({
      ids: servers.sessionIds,
      tickTimeMs: config.tickTimeMs,
      sendRevalidate: (sessionId, timeOut) => driver.input({ type: "revalidate", sessionId, timeOut }),
      whenApplied: (action) => this.server.committer.whenApplied(action),
    });
    const server = servers.forTerm(machine.epoch, this.#sessions, {
      writeWindowBytes: limits.writeWindowBytes,
      hasCapableLeader: this.#hasCapableLeader,
      // An observer master and its observers are one owner, so the leader would accept a request replay after a move between them.
      replaysWrites: config.connectionHoldMs > 0 && settings.observerMasterPort === undefined,
    });
    this.server = server;
    this.#removedTenants = new RemovedTenants(server, { isLeader: false });
    this.failover = this.#newFailover();
    this.#forwarding = {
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
    this.#path = new LearnerPath(server, this.#forwarding, cxids);
    server.path = this.#path;
    this.#expiry = server.sessions.local === null ? null : new SessionExpiry(server);
    this.#expiry?.start();
    this.#alarmCloser = new DigestAlarmCloser({
      ...options,
      clock,
      epoch: machine.epoch,
      requestDigest: () => this.#requestLeaderDigest(),
    });
  }

  #newFailover(): LearnerFailover | null {
    const { settings, environment, machine, driver } = this.#options;
    const { heartbeatMs } = settings;
    if (heartbeatMs === null || !hasCapability(machine.leaderExtension, Capability.fastFailover)) return null;
    return new LearnerFailover({
      ...this.#options,
      clock: environment.clock,
      heartbeatMs,
      epoch: machine.epoch,
      onHeartbeat: (hasShortTimeouts) => this.#observerPort?.relayHeartbeat(hasShortTimeouts),
      leave: (reason) => driver.input({ type: "abandon", reason }),
    });
  }

  /** Set only on a follower that serves observers. */
  get observerPort(): ObserverPort | null {
    return this.#observerPort;
  }

  get lagMs(): number {
    return this.#lag.ms(this.server.lastZxid, this.server.nowMs);
  }

  /** One read from the leader can deliver more transactions than this server can log before its clients time out. */
  get isTurnTooLong(): boolean {
    const startMs = this.server.listener.turn.monotonicMs;
    return this.server.nowMs - startMs > MAX_TURN_MS;
  }

  /** Whether the leader, and the observer master if there is one, accepts the protocol extensions' writes. */
  get #hasCapableLeader(): boolean {
    return hasCapability(this.#options.machine.leaderExtension, Capability.protocolExtensions);
  }

  /** Starts accepting clients. This may end the term instead. */
  begin(): void {
    const { machine, serve } = this.#options;
    this.failover?.start();
    this.#removedTenants.start();
    this.#awaitExactTree();
    serve(this.server, machine.epoch, () => this.#serveObservers());
  }

  /** Applies the remaining committed transactions, and stops the timers. The caller ends {@link observerPort}. */
  stop(): void {
    this.server.committer.flush();
    this.server.committer.stop();
    this.#alarmCloser.end();
    this.#removedTenants.stop();
    this.failover?.stop();
    this.#expiry?.stop();
  }

  /**
   * Arranges for the tree to be marked as exact. Its snapshot may contain parts of later transactions (it is fuzzy). The
   * leader sends all of those before UPTODATE. An observer master may not have them yet, because the snapshot may have
   * come from another server in an earlier term, so its observer first syncs with the leader.
   */
  #awaitExactTree(): void {
    const { database, masterId, leaderId } = this.#options;
    const { tree } = database;
    if (masterId === leaderId || !tree.exactness.isLoading) this.#isExactDue = true;
    else this.#path.catchUp(() => tree.markExact());
  }

  /** Call this after the step that handled UPTODATE, which applies the commits that arrived before that packet. */
  markExactIfDue(): void {
    if (!this.#isExactDue || !this.#options.driver.isIdle) return;
    this.#isExactDue = false;
    this.#options.database.tree.markExact();
  }

  /** Makes the leader log a transaction. Closing a session that never existed changes nothing. */
  #requestLeaderDigest(): void {
    const { servers, cxids } = this.#options;
    const header = { sessionId: servers.sessionIds.next(), cxid: cxids.next(), type: OpCode.closeSession };
    this.#forwarding.request(encode(ForwardedRequestHeader, header), []);
  }

  #serveObservers(): void {
    const { config, settings, environment, termination, role, machine } = this.#options;
    const port = settings.observerMasterPort;
    if (role === Role.observer || port === undefined) return;
    this.#observerPort = new ObserverPort({
      ...this.#options,
      clock: environment.clock,
      port,
      epoch: machine.epoch,
      forwarding: this.#forwarding,
      sessions: this.#sessions,
      capabilities: ownCapabilities({
        extensionsEnabled: config.extensionsEnabled && this.#hasCapableLeader,
        fastFailover: this.failover !== null,
        connectionHoldMs: hasCapability(machine.leaderExtension, Capability.heldConnections)
          ? config.connectionHoldMs
          : 0,
        earlyCommits: config.earlyCommits,
        reconfigEnabled: config.reconfigEnabled,
      }),
      applyCommitted: () => this.server.committer.flush(),
    });
    this.#observerPort.open().catch(termination.fault);
  }

  /** Call this once per turn of the event loop in which the learner had input. */
  onIdle(): void {
    this.markExactIfDue();
    this.server.endOfTurn();
    leaveIfDiskIsBehind(this.#options);
  }

  // Transactions

  appended(txn: Txn): void {
    this.#options.stats.proposalLatency.add(this.#ageMs(txn));
    this.#flushTimes.appended(txn.header);
  }

  flushed(zxid: Zxid): void {
    this.#flushTimes.flushed(zxid, this.#options.environment.clock.wallMs());
  }

  /** Passes a committed transaction to the committer and to the observers. */
  commit(txn: Txn, committed: CommittedEntry): void {
    const { stats } = this.#options;
    stats.commitLatency.add(this.#ageMs(txn));
    this.#queueCommitted(txn, committed.entry);
    if (this.#observerPort === null) return;
    this.#relayTimer.begin();
    this.#observerPort.committed(committed);
    this.#relayTimer.end(stats.observerRelay);
  }

  /**
   * The learner keeps reading from the leader while the committer is behind, in order to answer its pings and
   * acknowledge its proposals. If the queue grows too large, it applies transactions first.
   */
  #queueCommitted(txn: Txn, entry: Uint8Array): void {
    const { committer, tree } = this.server;
    committer.add({ txn, entry, hints: undefined, connection: null, request: null });
    committer.commit(txn.header.zxid);
    // No client may read a tree that still lacks transactions of which its fuzzy snapshot has parts.
    if (this.#isExactDue || tree.exactness.isLoading) committer.flush();
    else committer.shrinkTo(Math.min(internalSizes.heavyWriteWindowBytes, this.#options.limits.outstandingBytes));
  }

  /** The time since the leader created the transaction, according to the wall clocks. */
  #ageMs({ header }: Txn): number {
    return Math.max(0, this.server.listener.turn.wallMs - header.time);
  }

  // Other messages

  /** See `Term.reportSessions`. */
  reportSessions(sessions: readonly Session[], done: () => void): void {
    const touches = sessions.map(({ id, timeoutMs }) => ({ sessionId: id, timeOut: timeoutMs }));
    this.#path.catchUp(done, touches);
  }

  completeRevalidation(reply: Revalidation): void {
    this.#sessions.revalidated(reply);
    this.server.endOfTurn();
  }

  completeSync(id: number): void {
    const done = this.#syncs.get(id);
    this.#syncs.delete(id);
    done?.();
  }

  /** Handles the leader's PING. Returns the sessions that were active since the last one. */
  onPing(zxid: Zxid): SessionTouch[] {
    this.#lag.onPing(zxid, this.server.lastZxid, this.server.nowMs);
    this.#observerPort?.creditStalls();
    return this.#sessions.takeTouches(this.server.nowMs);
  }

  /**
   * Sends a heartbeat as an ACK of the epoch's first zxid (counter 0), which leaders ignore. An unsolicited PING would
   * be mistaken for the response to the leader's next ping.
   */
  sendHeartbeat(kind: StepKind): void {
    const { machine, driver, stream } = this.#options;
    // This server is not reading, so the leader's silence does not count.
    if (kind === "transaction") driver.interrupt({ type: "alive" }, kind);
    stream.send(quorumPacket(QuorumPacketType.ACK, makeZxid(machine.epoch, 0)));
    stream.flush();
    this.#observerPort?.sendHeartbeat(kind);
  }
}
