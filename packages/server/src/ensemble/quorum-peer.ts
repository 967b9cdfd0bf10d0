import { invariant, isProgrammingError, type MemoryAccount, unreachable } from "@vivarium/core/base";
import { Role, ServerState } from "@vivarium/core/protocol";
import { type Logger, LogThrottle, type Timer } from "@vivarium/core/runtime";
import { buildAuth, NO_AUDIT, openAudit } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import { listenWithRetry } from "../quorum-transport/index.ts";
import {
  type Address,
  ClientPort,
  Database,
  DiskMonitor,
  type RunningServer,
  type ServerEnvironment,
  ServerStats,
  type ServerStatus,
  SessionSecret,
  type StopOptions,
  supervised,
  supervisedEnvironment,
  Termination,
  type ZooKeeperServer,
} from "../service/index.ts";
import { CommittedLog, type LogEntry, type Membership, TermWatch, type Vote } from "../zab/index.ts";
import { Abstention } from "./election/abstention.ts";
import { ElectionBackoff } from "./election/election-backoff.ts";
import { ElectionDriver } from "./election/election-driver.ts";
import type { EnsembleSettings } from "./ensemble-settings.ts";
import { HistoryMarks } from "./integrity/history-marks.ts";
import { MemberIdentity } from "./integrity/member-identity.ts";
import { MemberRepair } from "./integrity/member-repair.ts";
import { loadWithoutUnusedStandaloneData } from "./integrity/unused-standalone-data.ts";
import { LeaderTerm } from "./leader/leader-term.ts";
import { ForwardedCxids } from "./learner/forwarded-cxids.ts";
import { LearnerConnections } from "./learner/learner-connections.ts";
import { LearnerTerm } from "./learner/learner-term.ts";
import { ObserverMasters } from "./learner/observer-masters.ts";
import { checkAgainstData } from "./membership/configured-membership.ts";
import { MembershipApplier } from "./membership/membership-applier.ts";
import { membershipFiles } from "./membership/membership-files.ts";
import { PeerHandshakes } from "./peer-handshakes.ts";
import { peerStatus } from "./peer-status.ts";
import { ReadOnlyService } from "./read-only-service.ts";
import { type ReplicationLimits, replicationLimits } from "./replication-limits.ts";
import { ServerFactory } from "./server-factory.ts";
import { loadCommittedLog, readLogForLearner } from "./sync/log-window.ts";
import type { EndOfTerm, PeerContext, Term } from "./term/term.ts";
import { watchHandover, watchTerm } from "./term/term-guards.ts";
import { UnappliedTail } from "./term/unapplied-tail.ts";

export interface QuorumPeerOptions {
  readonly config: ServerConfig;
  readonly logger: Logger;
  readonly environment: ServerEnvironment;
  readonly settings: EnsembleSettings;
  readonly membership: Membership;
}

/**
 * A member of an ensemble. It alternates between leader election and terms as leader, follower or observer, and keeps
 * the same database and client port throughout.
 *
 *        ┌────────── endTerm ───────────┐
 *        ▼                              │
 *   LOOKING ─ elected ─► LEADING · FOLLOWING · OBSERVING
 *
 * A role change is a barrier. Before the next election, the peer disconnects its clients, drains the log, and applies
 * the entries that are logged but not yet in the tree. Every vote therefore reflects exactly what is on disk.
 */
export class QuorumPeer implements RunningServer {
  readonly #options: QuorumPeerOptions & { readonly handshakes: PeerHandshakes };
  readonly #settings: EnsembleSettings;
  readonly #membership: Membership;
  readonly #membershipApplier: MembershipApplier;
  readonly #stats = new ServerStats();
  readonly #termination: Termination;
  readonly #diskMonitor: DiskMonitor;
  readonly #directorySizes: ServerStatus["directorySizes"];
  readonly #port: ClientPort;
  readonly #election: ElectionDriver;
  readonly #log: LogThrottle;
  readonly #alarms: LogThrottle;
  readonly #observerMasters: ObserverMasters;
  readonly #connections: LearnerConnections;
  readonly #backoff: ElectionBackoff;
  /**
   * The memory account of all replication buffers. The buffers enforce `#limits` themselves, so the memory budget never
   * closes their connections.
   */
  readonly #buffers: MemoryAccount;
  #servers: ServerFactory | null = null;
  #database: Database | null = null;
  #memberRepair: MemberRepair | null = null;
  #sessionSecret: SessionSecret | null = null;
  #memberIdentity: MemberIdentity | null = null;
  /** True if this server abstained in the last election because the cluster refused it, its epoch is implausible, or it could not lead. */
  #isExcluded = false;
  readonly #abstention: Abstention;
  #audit = NO_AUDIT;
  /** The most recent log entries. Votes and new terms take their last zxid from here. */
  #committedLog = new CommittedLog(NO_HISTORY);
  readonly #tail = new UnappliedTail();
  readonly #cxids: ForwardedCxids;
  /**
   * True if the tree cannot be trusted, because there are no data files or a repair is unfinished. The server then
   * claims no history, so its vote is ignored and the leader sends it a snapshot.
   */
  #hasNoTrustedData = false;
  /** Whether this server has ever synced with a leader, even if the history has no transactions. */
  #hasSynced = false;
  #term: Term | null = null;
  /** Ends the current term if its wait is futile; null between terms. */
  #termWatch: { readonly watch: TermWatch; readonly timer: Pick<Timer, "cancel"> } | null = null;
  /** Serves read-only clients during leader election; null if read-only mode is disabled or a term is running. */
  #readOnly: ReadOnlyService | null = null;
  /** True if the previous leader designated the next one, so that no election takes place. */
  #isHandover = false;
  /** True if the previous term ended with a TRUNC that this server could not carry out. */
  #wantsSnapshot = false;
  /** A generation counter, used to ignore callbacks from earlier terms. */
  #termGeneration = 0;
  /** The start of the current election, and the time since which no clients are served (null while serving). */
  #lookingSinceMs = 0;
  #unavailableSinceMs: number | null = null;
  /** Resolves when the cleanup after the previous term has finished. */
  #termCleanup: Promise<void> = Promise.resolve();
  #stopping: Promise<void> | null = null;

  constructor(options: QuorumPeerOptions) {
    const { config, logger, settings, membership } = options;
    this.#termination = new Termination({
      logger,
      abandonClients: () => this.#port.listener.abandon(),
      stop: () => {
        if (this.#term instanceof LeaderTerm) this.#term.endTransfer();
        return this.stop();
      },
    });
    this.#termination.watch(options.environment.ioThreads);
    const { disk, ...supervisedParts } = supervisedEnvironment(options.environment, this.#termination.fault);
    this.#diskMonitor = new DiskMonitor({
      config,
      logger,
      clock: supervisedParts.clock,
      onFault: this.#termination.fault,
    });
    this.#directorySizes = this.#diskMonitor.directorySizes(() => this.#database?.storage);
    const environment = { ...supervisedParts, disk: this.#diskMonitor.monitored(disk) };
    this.#log = new LogThrottle({ logger, clock: environment.clock });
    const handshakes = new PeerHandshakes({ config, environment, membership, log: this.#log });
    this.#options = { ...options, environment, handshakes };
    this.#settings = settings;
    this.#membership = membership;
    this.#alarms = new LogThrottle({ logger, clock: environment.clock, burst: 1, intervalMs: ALARM_INTERVAL_MS });
    this.#observerMasters = new ObserverMasters({ ...environment, membership, port: settings.observerMasterPort });
    this.#connections = new LearnerConnections({
      ...this.#options,
      log: this.#log,
      observerMasters: this.#observerMasters,
      knownIp: (serverId) => this.#election.knownIp(serverId),
    });
    this.#backoff = new ElectionBackoff({ ...environment, ...settings, membership });
    this.#abstention = new Abstention(config.tickTimeMs);
    this.#cxids = new ForwardedCxids(membership.id, environment.random);
    this.#port = new ClientPort({ config, environment, logger, stats: this.#stats, status: () => this.status() });
    this.#buffers = environment.budget.open({ kind: "replication" });
    this.#election = new ElectionDriver({
      ...this.#options,
      voter: () => ({
        clusterId: this.#identity.fencingId,
        lastZxid: this.#committedLog.last,
        maxEpoch: this.#identity.maxEpoch(),
      }),
      history: () => {
        const lastZxid = this.#repair.isActive ? this.#repair.storedZxid : this.#committedLog.last;
        return lastZxid === undefined
          ? undefined
          : { currentEpoch: this.database.storage.epochs.currentEpoch, lastZxid };
      },
      elected: (state, vote) => this.#onElected(state, vote),
      membershipChanged: () => this.#membershipApplier.apply(),
      notified: (from, notification) => this.#termWatch?.watch.onNotification(from, notification),
      termFields: (to) => ({
        isDiskStalled: this.#diskMonitor.isStalled || undefined,
        hasLearner: this.#term?.hasLearner(to),
      }),
    });
    this.#membershipApplier = new MembershipApplier({
      membership,
      logger,
      files: membershipFiles(config, environment.disk),
      clientAddress: { host: config.clientPortAddress ?? "0.0.0.0", port: config.clientPort ?? 0 },
      append: ({ entry, zxid }) => this.database.storage.append(entry, zxid),
      moveClientPort: () => this.#listenForClients({ hasMoved: true }),
      moveElectionPort: () => this.#election.rebind(),
      fail: (message, error) => this.#termination.fail(message, error),
    });
  }

  status(): ServerStatus {
    return peerStatus({
      config: this.#options.config,
      settings: this.#settings,
      membership: this.#membership,
      storedConfigVersion: this.#membershipApplier.storedVersion,
      stats: this.#stats,
      ...this.#port.portNumbers,
      term: this.#term,
      database: this.#database,
      diskMonitor: this.#diskMonitor,
      directorySizes: this.#directorySizes,
      budget: this.#options.environment.budget,
      repair: this.#memberRepair,
      identity: this.#memberIdentity,
      sessionPasswords: this.#sessionSecret?.status,
      foreignLeader: this.#election.foreignLeader,
      awaitedVoters: this.#election.awaitedVoters(this.role !== null),
      unreachedVoters: this.#election.unreachedVoters,
      isStopping: this.#stopping !== null,
      server: this.#port.listener.service === null ? null : this.server,
    });
  }

  get address(): Address {
    return this.#port.address;
  }

  get secureAddress(): Address | null {
    return this.#port.secure;
  }

  get stopped(): Promise<void> {
    return this.#termination.promise;
  }

  /** This server's role while it serves; null during leader election and sync. */
  get role(): Term["name"] | null {
    return this.#term !== null && this.#term.server !== null ? this.#term.name : null;
  }

  get server(): ZooKeeperServer {
    const server = this.#term?.server ?? this.#readOnly?.server ?? null;
    if (server === null) throw new Error("this server has no quorum and is not serving clients");
    return server;
  }

  get database(): Database {
    return this.#database ?? unreachable("the database is open before it is used");
  }

  get #repair(): MemberRepair {
    return this.#memberRepair ?? unreachable("the database is open before it is repaired");
  }

  get #identity(): MemberIdentity {
    return this.#memberIdentity ?? unreachable("the cluster ID is loaded before the first election");
  }

  async #loadIdentity(): Promise<void> {
    const identity = new MemberIdentity({
      ...this.#options,
      database: this.database,
      log: this.#log,
      alarms: this.#alarms,
      committedLog: () => this.#committedLog,
      fail: (message, error) => this.#termination.fail(message, error),
    });
    await identity.load();
    this.#memberIdentity = identity;
  }

  async start(): Promise<void> {
    const { config, environment, logger } = this.#options;
    await this.#options.handshakes.open();
    const auth = await buildAuth({ config, environment, logger });
    const database = await Database.open({
      ...this.#options,
      stats: this.#stats,
      onFlushed: supervised((zxid) => this.#term?.flushed(zxid), this.#termination.fault),
      whileBusy: () => this.#term?.sendHeartbeat(),
      onFatal: (message, error) => this.#termination.fail(message, error),
      checkBeforePurge: async (tree) => checkAgainstData(config, tree),
    });
    this.#database = database;
    this.#memberRepair = new MemberRepair({
      ...this.#options,
      database,
      hasLeader: () => this.#term !== null,
      isUnanimous: (leader) => this.#election.isUnanimous(leader),
    });
    const { lastProcessedZxid, needsSnapshot } = await loadWithoutUnusedStandaloneData(
      { environment, logger, database },
      () => this.#repair.open(),
    );
    checkAgainstData(config, database.tree);
    this.#hasNoTrustedData = lastProcessedZxid < 0;
    if (needsSnapshot && !this.#hasNoTrustedData) await database.takeSnapshot();
    // Epoch files without a snapshot are left over from data that is gone.
    this.#hasSynced = !needsSnapshot && !this.#hasNoTrustedData && database.storage.epochs.currentEpoch > 0;
    // These write files, so they follow the load, which purges.
    this.#membershipApplier.begin();
    this.#audit = await openAudit({ ...this.#options, auth: auth.registry });
    const { listener } = this.#port;
    const audit = this.#audit.trail;
    this.#servers = new ServerFactory({
      ...this.#options,
      clusterId: () => this.#identity.clusterId,
      hasVoterWithoutExtensions: () => this.#election.hasVoterWithoutExtensions,
      stats: this.#stats,
      listener,
      auth,
      audit,
      database,
    });
    await this.#loadCommittedLog();
    await this.#loadIdentity();
    this.#sessionSecret = await SessionSecret.load({ ...this.#options, database, passwords: auth.sessionPasswords });
    if (!this.#hasNoTrustedData) await database.limitLogsSinceSnapshot();
    // Open the client port first, so that four-letter words work while the election port is still being bound.
    await this.#listenForClients();
    if (this.#isQuarantined) return this.#leaveElections();
    await database.storage.startPurging();
    await this.#election.listen();
    // Do not start an election if the server was stopped while it waited for its ports.
    if (this.#stopping !== null) return;
    const { id } = this.#membership;
    logger.info("looking for a leader", { server: id, ...this.#port.logFields });
    this.#lookForLeader();
  }

  /**
   * Opens the client port. Like the election port, it waits until this server's host name resolves.
   *
   * @param hasMoved true after a reconfig changed the address. Binding is then retried while the port is in use, each
   *   time with the address in the latest membership.
   */
  async #listenForClients({ hasMoved = false } = {}): Promise<void> {
    await listenWithRetry(() => this.#port.listen(hasMoved ? this.#membership.self.client : undefined), {
      clock: this.#options.environment.clock,
      attempts: hasMoved ? 0 : 1,
      onFailure: ({ message: problem }) =>
        this.#log.warn("cannot listen on the client port yet; retrying", { problem }),
      isCancelled: () => this.#stopping !== null,
    });
  }

  async #loadCommittedLog(): Promise<void> {
    const { tree, storage } = this.database;
    const { commitLogCount: limit } = this.#options.config;
    const { catchUpBytes: maxBytes, observerLogBytes } = this.#limits;
    const keptBytes = this.#settings.observerMasterPort === undefined ? 0 : observerLogBytes;
    const last = this.#hasNoTrustedData ? NO_HISTORY : tree.lastProcessedZxid;
    this.#committedLog = await loadCommittedLog(storage, { last, limit, keptBytes, maxBytes });
  }

  get #limits(): ReplicationLimits {
    const { config, environment } = this.#options;
    return replicationLimits(config, environment.budget.limitBytes, this.#membership.members.size);
  }

  get #unflushedBytes(): number {
    return this.#membershipApplier.heldBytes + this.database.storage.waitingBytes;
  }

  get #isQuarantined(): boolean {
    return this.database.digestAlarm.state === "quarantined";
  }

  /**
   * Leaves leader election. A quarantined member looks stopped to its peers, and only responds to four-letter words and
   * health probes.
   */
  async #leaveElections(): Promise<void> {
    const reason = this.database.digestAlarm.outOfServiceReason;
    this.#options.logger.error("this server neither serves clients nor votes; run vivarium repair on it", { reason });
    await this.#election.close();
  }

  /**
   * Enters the LOOKING state.
   *
   * @param leader the next leader, if it is known without an election
   * @param hasLed whether this server led the term that has just ended
   */
  #lookForLeader(leader?: number, hasLed = false): void {
    if (this.#isQuarantined) return void this.#leaveElections().catch(this.#termination.fault);
    this.#buffers.set(this.#committedLog.bytes);
    this.#stats.lookingCount++;
    this.#lookingSinceMs = this.#options.environment.clock.monotonicMs();
    this.#unavailableSinceMs ??= this.#lookingSinceMs;
    const { tree, storage } = this.database;
    const basis = { zxid: this.#committedLog.last, peerEpoch: storage.epochs.currentEpoch };
    this.#isExcluded = !this.#repair.isActive && this.#identity.beginElection();
    if (hasLed && leader === undefined && this.database.digestAlarm.state === "unconfirmed")
      this.#abstention.begin(this.#lookingSinceMs);
    const abstentionMs = this.#abstention.remainingMs(this.#lookingSinceMs);
    if (abstentionMs > 0) this.#abstainFor(abstentionMs);
    const abstains = this.#repair.isActive || this.#isExcluded;
    this.#isHandover = leader !== undefined && !abstains;
    if (abstains) return this.#election.lookForLeader({ ...basis, abstains });
    if (leader !== undefined) return this.#election.appoint(leader, basis);
    // A member that has never synced would report to read-only clients that the ensemble's nodes do not exist.
    const hasData = this.#hasSynced || tree.lastProcessedZxid > 0;
    const mayServe = hasData && this.database.digestAlarm.state !== "unconfirmed";
    if (this.#options.config.readOnlyModeEnabled && mayServe) this.#readOnly = this.#startReadOnlyService();
    this.#election.lookForLeader(basis);
  }

  /** Abstains from the election that begins now, and starts another one when the abstention is over. */
  #abstainFor(remainingMs: number): void {
    const generation = this.#termGeneration;
    this.#isExcluded = true;
    const voteAgain = (): void => {
      if (this.#termGeneration === generation && this.#stopping === null) this.#lookForLeader();
    };
    this.#options.environment.clock.setTimer(remainingMs, voteAgain, { background: true });
  }

  #onElected(state: Exclude<ServerState, 0>, vote: Vote): void {
    const { logger, environment } = this.#options;
    this.#readOnly?.end();
    this.#readOnly = null;
    this.database.pauseSnapshots();
    this.#stats.electionTime.add(environment.clock.monotonicMs() - this.#lookingSinceMs);
    logger.info("elected", { server: this.#membership.id, leader: vote.leader, state: STATE_NAMES[state] });
    const termNumber = ++this.#termGeneration;
    this.#membership.beginTerm({ leads: state === ServerState.LEADING });
    const context = this.#context(termNumber);
    const term = state === ServerState.LEADING ? new LeaderTerm(context) : new LearnerTerm(context, vote);
    this.#term = term;
    if (this.#isHandover) watchHandover(term, context);
    this.#watchTerm(term, vote);
    term.begin().catch((error: Error) => {
      if (isProgrammingError(error)) this.#termination.fault(error);
      else context.endTerm({ reason: error.message, reload: false });
    });
  }

  #watchTerm(term: Term, vote: Vote): void {
    const { config, environment } = this.#options;
    const election = this.#election;
    const watch = new TermWatch({
      membership: this.#membership,
      vote,
      tickTimeMs: config.tickTimeMs,
      syncLimit: this.#settings.syncLimit,
      isPollable: (serverId) => election.isPollable(serverId),
    });
    const timer = watchTerm(term, { watch, clock: environment.clock, poll: (serverId) => election.poll(serverId) });
    this.#termWatch = { watch, timer };
  }

  #context(termNumber: number): PeerContext {
    const { config, environment } = this.#options;
    const settings = this.#settings;
    const membership = this.#membership;
    const { observerMasterPort: port } = settings;
    const limits = this.#limits;
    const isCurrent = () => this.#termGeneration === termNumber && this.#stopping === null;
    return {
      ...settings,
      membership,
      config,
      environment,
      stats: this.#stats,
      role: this.#repair.isActive ? Role.observer : membership.role,
      repair: this.#repair.isActive ? this.#repair : null,
      wantsSnapshot: this.#wantsSnapshot,
      log: this.#log,
      alarms: this.#alarms,
      identity: this.#identity,
      sessionSecret: this.#sessionSecret ?? unreachable("the session secret is loaded before the first election"),
      marks: new HistoryMarks(environment.disk, this.database.storage, this.#committedLog),
      decline: (vote) => this.#election.decline(vote),
      historyOf: (serverId) => this.#election.historyOf(serverId),
      expectedClusterId: (leaderId) =>
        this.#isHandover ? (this.#identity.fencingId ?? undefined) : this.#election.clusterIdOf(leaderId),
      database: this.database,
      diskMonitor: this.#diskMonitor,
      committedLog: this.#committedLog,
      cxids: this.#cxids,
      sessionIds: this.#factory.sessionIds,
      listening: this.#port.listener.listening,
      syncFromDisk: settings.snapshotSizeFactor >= 0,
      append: (entry) => this.#append(entry),
      unflushedBytes: () => this.#unflushedBytes,
      limits,
      chargeBuffers: (termBytes) => void this.#buffers.set(termBytes + this.#committedLog.bytes + this.#unflushedBytes),
      listenForLearners: (onStream) => this.#connections.listen(onStream),
      listenForObservers: port === undefined ? port : (options) => this.#connections.listenForObservers(port, options),
      dialMaster: (leaderId, signal) => this.#connections.dial(leaderId, signal),
      readLog: (from, through) =>
        readLogForLearner(this.database, { from, through, ...settings, maxBytes: limits.catchUpBytes }, (error) =>
          this.#repair.onCorruptLog(error),
        ),
      newServer: (epoch, globalSessions, hasCapableLeader) =>
        this.#factory.forTerm(epoch, globalSessions, { writeWindowBytes: limits.writeWindowBytes, hasCapableLeader }),
      serve: (role, server, epoch, onServing) => {
        if (isCurrent()) this.#serve(role, server, epoch, onServing);
      },
      beginHandover: () => this.#port.listener.awaitSuccessor(),
      membershipApplier: this.#membershipApplier,
      endTerm: (end) => {
        if (isCurrent()) this.#endTerm(end);
      },
      fail: (message, error) => this.#termination.fail(message, error),
      fault: this.#termination.fault,
    };
  }

  #append(entry: LogEntry): void {
    this.#tail.push(entry, this.database.tree.lastProcessedZxid);
    this.#membershipApplier.append(entry);
  }

  get #factory(): ServerFactory {
    return this.#servers ?? unreachable("the database is open before clients are served");
  }

  #startReadOnlyService(): ReadOnlyService {
    const { config, logger, environment } = this.#options;
    return new ReadOnlyService({
      clock: environment.clock,
      tickTimeMs: config.tickTimeMs,
      listener: this.#port.listener,
      newServer: () => this.#factory.forReadOnlyMode(),
      onServing: () => {
        this.database.resumeSnapshots();
        logger.warn("no quorum: serving read-only clients", this.#port.logFields);
      },
    });
  }

  #serve(role: Term["name"], server: ZooKeeperServer, epoch: number, onServing?: () => void): void {
    // After a TRUNC the alarm file is read again, and counts as a quarantine if it has been damaged.
    if (this.#isQuarantined) return this.#endTerm({ reason: "it is quarantined", reload: false });
    invariant(!this.#repair.isActive, "a member under repair serves no clients");
    this.#abstention.end();
    if (this.#isExcluded)
      return this.#endTerm({ reason: "the cluster has accepted this server, so it may vote again", reload: false });
    this.#hasNoTrustedData = false;
    this.#hasSynced = true;
    this.#identity.beginService();
    this.#backoff.reset();
    const { clock } = this.#options.environment;
    if (this.#unavailableSinceMs !== null) {
      const unavailableMs = clock.monotonicMs() - this.#unavailableSinceMs;
      this.#stats.unavailable.add(unavailableMs);
      if (role === "leader") this.#stats.leaderUnavailable.add(unavailableMs);
    }
    this.#unavailableSinceMs = null;
    this.#election.established(epoch);
    const { digestAlarm } = this.database;
    const accept = (): void => {
      this.#acceptClients(role, server, epoch);
      onServing?.();
    };
    if (digestAlarm.state !== "unconfirmed") return accept();
    this.#options.logger.warn("not serving clients until a quorum has confirmed this server's tree", { role, epoch });
    digestAlarm.onClosed = () => {
      digestAlarm.onClosed = () => {};
      if (this.#term?.server === server && this.#stopping === null) accept();
    };
  }

  #acceptClients(role: Term["name"], server: ZooKeeperServer, epoch: number): void {
    this.#options.logger.info("serving clients", { role, epoch, ...this.#port.logFields });
    if (role === "leader" && !this.#settings.leaderServes) return;
    this.#port.listener.service = server;
  }

  #endTerm(end: EndOfTerm): void {
    const { reason, successor } = end;
    const { logger } = this.#options;
    const term = this.#term;
    logger.warn("looking for a leader again", { server: this.#membership.id, reason });
    this.#identity.endService();
    this.#termGeneration++;
    this.#term = null;
    this.#wantsSnapshot = end.wantsSnapshot === true;
    this.#termWatch?.timer.cancel();
    this.#termWatch = null;
    this.#election.withdraw();
    this.#unavailableSinceMs ??= this.#options.environment.clock.monotonicMs();
    this.#port.listener.endService("this server has lost its quorum");
    if (successor !== undefined) this.#port.listener.awaitSuccessor();
    const beginElection = (): void => {
      if (this.#stopping === null) this.#lookForLeader(successor, term instanceof LeaderTerm);
    };
    // A shutdown waits for the cleanup, but not for the backoff, whose timer does not keep the process alive.
    this.#termCleanup = this.#cleanUpTerm(term, end)
      .then(() => this.#backoff.schedule(beginElection))
      .catch((error: Error) =>
        this.#termination.fail("cannot drain the transaction log at the end of the term", error),
      );
  }

  /** Ends the term, and brings the tree and the log to the same zxid. */
  async #cleanUpTerm(term: Term | null, end: EndOfTerm): Promise<void> {
    const { database } = this;
    const { damage, repairedInEpoch } = end;
    await term?.end();
    const reload = !this.#repair.isWaiting && (end.reload || database.isTreeDiscarded);
    await this.#membershipApplier.logged();
    await database.quiesce();
    if (reload) await this.#identity.saved();
    if (end.startsRepair) {
      await this.#repair.start();
      await this.#identity.load();
    }
    if (reload) this.#hasNoTrustedData = (await this.#repair.reload(damage)).lastProcessedZxid < 0;
    else await this.#tail.applyTo(database, this.#committedLog, this.#options.environment.clock);
    this.#tail.clear();
    if (repairedInEpoch !== undefined) await this.#repair.finish(repairedInEpoch);
    if (this.#repair.isActive) this.#hasNoTrustedData = true;
    else if (database.tree.lastProcessedZxid > 0 || repairedInEpoch !== undefined) this.#hasNoTrustedData = false;
    if (this.#hasNoTrustedData || this.#committedLog.last !== database.tree.lastProcessedZxid)
      await this.#loadCommittedLog();
  }

  learnFrom(id: number): string | null {
    const term = this.#term;
    const refusal = this.#observerMasters.prefer(id, this.role === "observer" ? term : null);
    if (refusal !== null || term === null || term.masterId === id) return refusal;
    this.#endTerm({ reason: `switching to observer master ${id}`, reload: false, successor: term.leaderId });
    return null;
  }

  stop({ transferLeadership = false }: StopOptions = {}): Promise<void> {
    this.#stopping ??= this.#termination.awaitShutdown(this.#shutDown(transferLeadership));
    return this.#stopping;
  }

  /** Starts a leadership transfer. Returns null if this server is not an established leader, or transfers are disabled. */
  #beginTransfer(): ReturnType<LeaderTerm["transferLeadership"]> | null {
    const { leaderTransferTimeoutMs: timeoutMs } = this.#options.config;
    const term = this.#term;
    if (!(term instanceof LeaderTerm) || term.server === null || timeoutMs === 0) return null;
    return term.transferLeadership(timeoutMs);
  }

  async #shutDown(transfersLeadership: boolean): Promise<void> {
    this.#term?.server?.barrier.stop();
    this.#memberRepair?.close();
    this.#readOnly?.end();
    this.#termWatch?.timer.cancel();
    await this.#election.close();
    const transfer = transfersLeadership ? this.#beginTransfer() : null;
    if (transfer !== null) {
      const successor = await transfer.successor;
      const { logger } = this.#options;
      if (successor === undefined) logger.info("no follower can take over as leader without an election");
      else logger.info("transferred leadership", { successor });
    }
    await this.#port.close(async () => {
      await this.#membershipApplier.drained();
      await this.#database?.storage.drained();
      this.#term?.server?.applyAllCommitted();
    });
    await transfer?.ended;
    await this.#term?.end();
    this.#options.handshakes.close();
    this.#options.environment.handshakes.close();
    await this.#termCleanup;
    this.#memberIdentity?.endService();
    await this.#memberIdentity?.saved();
    if (!this.#termination.isSettled) await this.#database?.finishCatchUpSnapshot();
    await this.#database?.digestAlarm.saved();
    this.#database?.tree.exactness.end();
    await this.#database?.storage.close();
    await this.#audit.close();
    await this.#port.closed;
    this.#buffers.close();
    LogThrottle.flush(this.#options.logger);
    this.#termination.done();
  }
}

/** The zxid in the vote of a server that has no trusted history. */
const NO_HISTORY = -1;

/** The minimum interval between repeats of an alarm in the log. A refused server retries every second. */
const ALARM_INTERVAL_MS = 60_000;

const STATE_NAMES = { 1: "following", 2: "leading", 3: "observing" } as const;
