import { ProtocolError } from "@vivarium/core/jute";
import {
  Capability,
  type ClusterId,
  decodeNotification,
  encodeNotification,
  hasCapability,
  type Notification,
  ownCapabilities,
  type QuorumExtension,
  Role,
  ServerState,
} from "@vivarium/core/protocol";
import { type Clock, type Logger, LogThrottle, type Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../../config/index.ts";
import { ElectionTransport, isHostName, UNLIMITED_ATTEMPTS } from "../../quorum-transport/index.ts";
import type { OtherMembers, ServerEnvironment } from "../../service/index.ts";
import {
  type ElectionBasis,
  type ElectionInput,
  type ElectionOutput,
  FastLeaderElection,
  type History,
  type Membership,
  misdirection,
  Reachability,
  type Vote,
  type Voter,
  VoteScreen,
} from "../../zab/index.ts";
import { CONNECT_ATTEMPT_INTERVAL_MS, type EnsembleSettings } from "../ensemble-settings.ts";
import { SEPARATE_HISTORIES_ADVICE } from "../integrity/member-identity.ts";
import { MachineDriver } from "../machine-driver.ts";
import type { PeerHandshakes } from "../peer-handshakes.ts";
import { OracleFile } from "./oracle-file.ts";

/** How often servers that have not answered are dialled again, independently of the election's own backoff. */
const REDIAL_INTERVAL_MS = 1000;

/** How often an observer asks the voters without protocol extensions whether they have been upgraded. */
const UPGRADE_POLL_INTERVAL_MS = 30_000;

export interface ElectionDriverOptions {
  readonly config: ServerConfig;
  readonly environment: ServerEnvironment;
  readonly handshakes: PeerHandshakes;
  readonly logger: Logger;
  readonly settings: EnsembleSettings;
  readonly membership: Membership;
  /** Returns this server's current state, against which incoming votes are screened. */
  voter(): Voter;
  /** Returns how far this server's data reaches, even if it abstains; undefined if it cannot tell. */
  history(): History | undefined;
  /** Whether this server's vote is restricted only because it is empty. */
  isNew(): boolean;
  elected(state: Exclude<ServerState, 0>, vote: Vote): void;
  /** Called when the election has adopted a newer membership from another server. */
  membershipChanged(): void;
  /** Called for each notification from a member, before the election handles it. */
  received(from: number, notification: Notification): void;
  /** Called for each notification from a server whose history is compatible with this server's. */
  notified(from: number, notification: Notification): void;
  /** Returns what a notification to that server says about this server's disk and term. */
  termFields(
    to: number,
  ): Pick<
    QuorumExtension,
    "isDiskStalled" | "hasLearner" | "isBusy" | "isEstablished" | "isLeaderSilent" | "isStopping"
  >;
}

/**
 * Connects the leader election state machine to the election port. It runs for the lifetime of the server, because a
 * server that already has a leader must still respond to notifications from LOOKING servers.
 *
 *   ElectionTransport ⇄ notifications ⇄ FastLeaderElection ─ elected ─► TermCycle
 */
export class ElectionDriver {
  readonly #options: ElectionDriverOptions;
  readonly #transport: ElectionTransport;
  readonly #machine: FastLeaderElection;
  readonly #driver: MachineDriver<ElectionInput, ElectionOutput>;
  readonly #membership: Membership;
  readonly #screen = new VoteScreen();
  readonly #declineMs: number;
  #foreignLeader: string | undefined;
  readonly #oracle: OracleFile | null;
  readonly #config: ServerConfig;
  readonly #clock: Clock;
  /** Null until the election port is open. */
  #reachability: Reachability | null = null;
  #redialTimer: Timer | null = null;
  /** The extension of each member's latest notification; null if that had none. */
  readonly #extensions = new Map<number, QuorumExtension | null>();
  /** The voters whose next notification from this server asks for a reply. */
  readonly #polled = new Set<number>();
  /** The members that have been asked for a reply, and have sent nothing since. */
  readonly #unanswered = new Set<number>();
  /** The server whose request for a reply is being answered. See `surveyMembers`. */
  #askingServer: number | null = null;
  #isQuerying = false;
  #upgradePollTimer: Timer | null = null;

  constructor(options: ElectionDriverOptions) {
    const { config, environment, handshakes, logger, settings, membership } = options;
    this.#options = options;
    this.#config = config;
    this.#clock = environment.clock;
    this.#membership = membership;
    // How long a declined vote is ignored: long enough for that leader to time out, and for another leader to be
    // established.
    this.#declineMs = 2 * settings.timeouts.initTimeoutMs;
    const log = new LogThrottle({ logger, clock: environment.clock });
    this.#transport = new ElectionTransport({
      ...environment,
      handshake: handshakes.election,
      ...(handshakes.electionLogin && { login: handshakes.electionLogin }),
      log,
      id: membership.id,
      members: membership.members,
      onAllAddresses: config.quorumListenOnAllIps,
      redialAfterMs: config.reachabilityCheckTimeoutMs,
      maxRedialAfterMs: settings.timeouts.syncTimeoutMs,
      bindAttempts: config.electionPortBindRetry,
      cnxTimeoutMs: config.cnxTimeoutMs,
      attemptIntervalMs: CONNECT_ATTEMPT_INTERVAL_MS,
      usesSourceAddress: config.quorumUseSourceAddress,
      greetingTimeoutMs: settings.timeouts.syncTimeoutMs,
      onDisconnected: () => this.#driver.input({ type: "disconnected" }),
      onMessage: (from, payload) => this.#onNotification(from, payload, log),
    });
    this.#machine = new FastLeaderElection({
      id: membership.id,
      // A getter, because a reconfiguration can change the role.
      get participant() {
        return membership.role !== Role.observer;
      },
      membership,
      isReachable: (id) => this.#transport.mayBeReachable(id),
      minNotificationIntervalMs: config.minNotificationIntervalMs,
      maxNotificationIntervalMs: settings.maxNotificationIntervalMs,
      rollCallTimeoutMs: settings.timeouts.initTimeoutMs,
    });
    this.#driver = new MachineDriver<ElectionInput, ElectionOutput>({
      machine: this.#machine,
      clock: environment.clock,
      tick: { type: "tick" },
      perform: (output) => this.#perform(output),
    });
    const changed = () => this.#driver.input({ type: "oracle" });
    const { oraclePath: path } = config;
    const { oracle } = membership;
    this.#oracle =
      path === undefined || oracle === null ? null : new OracleFile({ ...environment, path, oracle, logger, changed });
  }

  /** Returns the history that a voter reported in its latest LOOKING notification. */
  historyOf(serverId: number): History | undefined {
    return this.#machine.historyOf(serverId);
  }

  /** The other voters that have not named `leader` in an election notification. Used while this server abstains. */
  votersNotReporting(leader: number): number[] {
    return this.#machine.votersNotReporting(leader);
  }

  /** Asks the {@link votersNotReporting} for their leader again. */
  queryVoters(): void {
    // A voter that abstains too responds only if it is asked to.
    this.#isQuerying = true;
    this.#driver.input({ type: "queryVoters" });
    this.#isQuerying = false;
  }

  /** Whether this server abstains, or has found its leader that way. */
  get abstains(): boolean {
    return this.#machine.abstains;
  }

  /** The voters that this server waits for, because it may have lost writes. */
  get missingVoters(): number[] {
    return this.#machine.missingVoters(this.#clock.monotonicMs());
  }

  /** The confirmed cluster ID in a server's latest notification. */
  clusterIdOf(serverId: number): ClusterId | undefined {
    return this.#screen.clusterIdOf(serverId);
  }

  /** Whether a voter runs Apache ZooKeeper or has the protocol extensions disabled, according to its latest notification. */
  get hasVoterWithoutExtensions(): boolean {
    return this.#membership.voters.some((id) => this.#lacksExtensions(id));
  }

  /** Whether a voter or an observer runs Apache ZooKeeper, according to its latest notification. */
  get hasApacheMember(): boolean {
    return [...this.#membership.members.keys()].some((id) => this.#extensions.get(id) === null);
  }

  #lacksExtensions(serverId: number): boolean {
    return this.hasHeardFrom(serverId) && !this.hasAnnounced(serverId, Capability.protocolExtensions);
  }

  /** Whether a member has sent a notification since this server started. */
  hasHeardFrom(serverId: number): boolean {
    return this.#extensions.has(serverId);
  }

  /** Whether a member's latest notification has announced this capability. */
  hasAnnounced(serverId: number, capability: number): boolean {
    return hasCapability(this.#extensions.get(serverId), capability);
  }

  /** Whether a member's latest notification says that it is about to stop. */
  isStopping(serverId: number): boolean {
    return this.#extensions.get(serverId)?.isStopping === true;
  }

  /** What the other listed members run, according to their latest notifications. */
  get otherMembers(): OtherMembers {
    const { id, members } = this.#membership;
    const others = [...members.keys()].filter((member) => member !== id);
    if (others.length === 0) return "none";
    return others.every((member) => this.hasAnnounced(member, Capability.clusterIdentity))
      ? "vivarium"
      : "maybe Apache";
  }

  /** Asks the observers for a notification. An observer that started earlier may otherwise send none for a minute. */
  pollObservers(): void {
    const membership = this.#membership;
    if (!membership.isVoter(membership.id)) return;
    for (const id of membership.members.keys()) if (!membership.isVoter(id)) this.poll(id);
  }

  /** A voter that restarts notifies only the other voters, so an observer has to ask. */
  #scheduleUpgradePoll(): void {
    const isNeeded = this.#config.extensionsEnabled && this.#membership.role === Role.observer;
    if (this.#upgradePollTimer !== null || !isNeeded || !this.hasVoterWithoutExtensions) return;
    const poll = (): void => {
      this.#upgradePollTimer = null;
      for (const to of this.#membership.voters.filter((id) => this.#lacksExtensions(id))) this.poll(to);
      this.#scheduleUpgradePoll();
    };
    this.#upgradePollTimer = this.#clock.setTimer(UPGRADE_POLL_INTERVAL_MS, poll, { background: true });
  }

  /** Sends this server's notification to another server. */
  announce(to: number): void {
    this.#driver.input({ type: "announce", to });
  }

  /** Sends this server's notification to another server, and asks for one in return. */
  poll(to: number): void {
    this.#polled.add(to);
    this.announce(to);
  }

  /** Whether a server responds to `poll`. True if it has sent no notification yet. */
  isPollable(serverId: number): boolean {
    return this.#extensions.get(serverId) !== null;
  }

  /** Stops reporting the leader of the term that has ended. */
  withdraw(): void {
    this.#driver.input({ type: "withdraw" });
    this.#transport.endElection();
  }

  /** The IP address at which a server last answered, if it can be dialled there. */
  knownIp(serverId: number): string | undefined {
    return this.#transport.knownIp(serverId);
  }

  /** The voters that readiness still waits for. See {@link Reachability}. */
  awaitedVoters(isServing: boolean): number[] {
    return this.#reachability?.awaited(this.#clock.monotonicMs(), isServing) ?? [];
  }

  /** Opens the election port. @throws Error if the port cannot be bound */
  async listen(): Promise<void> {
    await this.#transport.listen();
    this.#reachability = new Reachability(
      this.#membership,
      this.#clock.monotonicMs() + this.#config.adminReachabilityTimeoutMs,
    );
    this.#oracle?.start();
  }

  /** Enters LOOKING and starts an election. `zxid` is the last zxid on this server's disk. */
  lookForLeader(basis: ElectionBasis): void {
    this.#driver.input({ type: "look", ...basis });
    this.#scheduleRedial();
  }

  /** Whether this server keeps contacting voters that have never answered, even outside an election. */
  get #probesVoters(): boolean {
    return this.#config.quorumUseSourceAddress || this.#config.adminReachabilityTimeoutMs > 0;
  }

  /** The other voters that have not answered since this server started; undefined if it does not probe them. */
  get unreachedVoters(): number[] | undefined {
    return this.#probesVoters ? this.#reachability?.unreached : undefined;
  }

  /**
   * The election resends its vote at intervals of up to a minute, which is enough if a server that starts can dial this
   * one. With host names, both directions can fail until a DNS cache expires, and nothing announces that.
   */
  #scheduleRedial(): void {
    const addresses = [...this.#membership.members.values()].flatMap((member) => member.addresses);
    const isLookingByName =
      this.#machine.state === ServerState.LOOKING && addresses.some(({ host }) => isHostName(host));
    if (this.#redialTimer !== null || !(isLookingByName || this.#probesVoters)) return;
    const redial = (): void => {
      this.#redialTimer = null;
      for (const to of this.unreachedVoters ?? []) this.announce(to);
      if (this.#machine.state === ServerState.LOOKING) this.#transport.connectByName();
      this.#scheduleRedial();
    };
    this.#redialTimer = this.#clock.setTimer(REDIAL_INTERVAL_MS, redial, { background: true });
  }

  /**
   * The reason why this server ignores a leader of another cluster in the current election; undefined if there is no
   * such leader.
   */
  get foreignLeader(): string | undefined {
    return this.#foreignLeader;
  }

  /** Ignores this vote for twice initLimit, because this server could not follow the elected leader. */
  decline(vote: Vote): void {
    this.#screen.decline(vote, this.#clock.monotonicMs() + this.#declineMs);
  }

  /** Accepts the leader that a reconfiguration has designated, without an election. */
  appoint(leader: number, basis: { zxid: number; peerEpoch: number }): void {
    this.#driver.input({ type: "appointed", leader, ...basis });
  }

  /** Rebinds the election port after this server's address has changed, and retries until that succeeds. */
  async rebind(): Promise<void> {
    await this.#transport.listen(UNLIMITED_ATTEMPTS);
  }

  /** Records the epoch of the established leader, which is reported to servers that start an election later. */
  established(epoch: number): void {
    this.#driver.input({ type: "established", epoch });
  }

  async close(): Promise<void> {
    this.#driver.stop();
    this.#redialTimer?.cancel();
    this.#upgradePollTimer?.cancel();
    this.#oracle?.stop();
    await this.#transport.close();
  }

  /** Handles a notification from another server. A malformed notification is dropped, and the connection stays open. */
  #onNotification(from: number, payload: Uint8Array, log: LogThrottle): void {
    if (!this.#membership.members.has(from)) {
      const message = this.#membership.mayChange
        ? "a server that no server.N line lists is looking for the leader; it has no vote until it is added with reconfig. If it is not joining, correct its myid"
        : "ignored an election notification from a server that no server.N line lists; correct its myid, or add a server.N line for it";
      log.warn(message, { server: from });
    }
    let notification: Notification;
    try {
      notification = decodeNotification(payload);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      log.warn("dropped a malformed election notification", { server: from, problem: error.message });
      return;
    }
    const wrongServer = misdirection(from, notification, {
      members: this.#membership.members,
      clusterId: this.#options.voter().clusterId,
      sharesHostNames: this.#config.quorumUseSourceAddress,
    });
    if (wrongServer !== null) return this.#transport.closeMisdirected(from, wrongServer);
    const { problem, ...screened } = this.#screen.screen(
      from,
      notification,
      this.#options.voter(),
      this.#clock.monotonicMs(),
    );
    if (problem !== null) {
      log.warn(
        `ignored the vote of a server whose history is incompatible with this server's. ${SEPARATE_HISTORIES_ADVICE}`,
        {
          problem,
        },
      );
    }
    if (problem !== null && notification.state === ServerState.LEADING && this.#machine.state === ServerState.LOOKING) {
      this.#foreignLeader = `server ${from} leads a cluster with a different history (${problem}). If that cluster's data is correct, run \`vivarium repair\` on this server; see docs/operations/repair.md#diverged-histories`;
    }
    const unreadable = this.#membership.problemIn(screened.notification.config);
    if (unreadable !== undefined) {
      const fields = { server: from, problem: unreadable };
      log.warn("cannot read the membership in an election notification; upgrade this server", fields);
    }
    if (problem === null) this.#transport.confirm(from);
    this.#reachability?.recordAnswer(from);
    this.#unanswered.delete(from);
    if (this.#membership.members.has(from)) this.#extensions.set(from, notification.extension ?? null);
    else this.#extensions.delete(from);
    this.#scheduleUpgradePoll();
    if (this.#membership.members.has(from)) this.#options.received(from, notification);
    if (problem === null) this.#options.notified(from, screened.notification);
    this.#driver.input({ type: "notification", from, ...screened });
    // This reply cannot ask for another one, because its recipient has now answered.
    if (!notification.extension?.wantsReply) return;
    this.#askingServer = from;
    this.announce(from);
    this.#askingServer = null;
  }

  #notify(to: number, notification: Notification): void {
    const { isRestricted } = this.#machine;
    const isNew = isRestricted && this.#options.isNew();
    const extension = {
      capabilities: ownCapabilities(this.#config),
      clusterId: this.#options.voter().clusterId ?? undefined,
      serverId: this.#membership.id,
      history: isRestricted || to === this.#askingServer ? this.#options.history() : undefined,
      isRestricted: (isRestricted && !isNew) || undefined,
      isNew: isNew || undefined,
      wantsReply: this.#polled.delete(to) || this.#isQuerying || this.unreachedVoters?.includes(to) || undefined,
      ...this.#options.termFields(to),
    };
    this.#transport.send(to, encodeNotification({ ...notification, extension }));
    if (!extension.wantsReply) return;
    // Idle connections are silent too, so only a repeated request is a reason to redial.
    if (this.#unanswered.has(to)) this.#transport.redialIfSilent(to);
    else if (this.#membership.members.has(to)) this.#unanswered.add(to);
  }

  #perform(output: ElectionOutput): void {
    switch (output.type) {
      case "notify":
        return this.#notify(output.to, output.notification);
      case "membershipChanged":
        return this.#options.membershipChanged();
      case "reconnect":
        for (const id of this.#membership.allKnownVoters) this.#transport.redialIfSilent(id);
        return this.#transport.connectAll();
      case "elected":
        this.#foreignLeader = undefined;
        this.#transport.endElection();
        return this.#options.elected(output.state, output.vote);
    }
  }
}
