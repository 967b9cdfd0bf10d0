/**
 * Runs the election machine for as long as the server lives: also who has a leader answers those who look for one.
 *
 *   ElectionTransport ⇄ notifications ⇄ FastLeaderElection ─ elected ─► QuorumPeer
 */

import { ProtocolError } from "@vivarium/core/jute";
import {
  decodeNotification,
  encodeNotification,
  type Notification,
  OWN_CAPABILITIES,
  Role,
  ServerState,
} from "@vivarium/core/protocol";
import { type Logger, LogThrottle } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import { ElectionTransport } from "../quorum-transport/index.ts";
import type { ServerPorts } from "../service/index.ts";
import {
  type ElectionInput,
  type ElectionOutput,
  FastLeaderElection,
  type History,
  type Membership,
  type Vote,
  type Voter,
  VoteScreen,
} from "../zab/index.ts";
import type { EnsembleSettings } from "./ensemble-settings.ts";
import { MachineDriver } from "./machine-driver.ts";
import { OracleFile } from "./oracle-file.ts";
import type { PeerHandshakes } from "./peer-handshakes.ts";

/** Tries to listen. */
const WITHOUT_END = 0;

export interface ElectionDriverOptions {
  readonly config: ServerConfig;
  readonly ports: ServerPorts;
  readonly handshakes: PeerHandshakes;
  readonly logger: Logger;
  readonly settings: EnsembleSettings;
  readonly membership: Membership;
  /** What this server compares other servers' votes with, at this moment. */
  voter(): Voter;
  elected(state: Exclude<ServerState, 0>, vote: Vote): void;
}

export class ElectionDriver {
  readonly #transport: ElectionTransport;
  readonly #machine: FastLeaderElection;
  readonly #driver: MachineDriver<ElectionInput, ElectionOutput>;
  readonly #elected: ElectionDriverOptions["elected"];
  readonly #membership: Membership;
  readonly #voter: () => Voter;
  readonly #screen = new VoteScreen();
  readonly #now: () => number;
  readonly #declineMs: number;
  #foreignLeader: string | undefined;
  readonly #oracle: OracleFile | null;

  constructor({ config, ports, handshakes, logger, settings, membership, voter, elected }: ElectionDriverOptions) {
    this.#elected = elected;
    this.#membership = membership;
    this.#voter = voter;
    this.#now = () => ports.clock.monotonicMs();
    // Long enough for the declined leader to give up, and for another one to be established.
    this.#declineMs = 2 * settings.timeouts.initTimeoutMs;
    const log = new LogThrottle({ logger, now: () => ports.clock.monotonicMs() });
    const { timeouts } = settings;
    this.#transport = new ElectionTransport({
      ...ports,
      handshake: handshakes.election,
      ...(handshakes.electionLogin && { login: handshakes.electionLogin }),
      log,
      id: membership.id,
      members: membership.members,
      onAllAddresses: settings.listenOnAllAddresses,
      keepAlive: settings.keepAlive,
      redialAfterMs: settings.redialAfterMs,
      bindAttempts: settings.bindAttempts,
      cnxTimeoutMs: timeouts.cnxTimeoutMs,
      greetingTimeoutMs: timeouts.syncTimeoutMs,
      onDisconnected: () => this.#driver.input({ type: "disconnected" }),
      onMessage: (from, payload) => this.#heard(from, payload, log),
    });
    this.#machine = new FastLeaderElection({
      id: membership.id,
      // Asked for each time, as the membership may change.
      get participant() {
        return membership.role !== Role.observer;
      },
      membership,
      rules: settings.rules,
      isReachable: (id) => this.#transport.mayBeHeard(id),
      minNotificationIntervalMs: settings.minNotificationIntervalMs,
      maxNotificationIntervalMs: settings.maxNotificationIntervalMs,
    });
    this.#driver = new MachineDriver<ElectionInput, ElectionOutput>({
      machine: this.#machine,
      clock: ports.clock,
      tick: { type: "tick" },
      perform: (output) => this.#perform(output),
    });
    const changed = () => this.#driver.input({ type: "oracle" });
    this.#oracle = OracleFile.of({ ...ports, path: config.oraclePath, logger, membership, changed });
  }

  /** What a voter said of its own history when it last looked for a leader. */
  historyOf(serverId: number): History | undefined {
    return this.#machine.historyOf(serverId);
  }

  /** Whether every other voter has reported this leader while this server abstains. */
  isUnanimous(leader: number): boolean {
    return this.#machine.isUnanimous(leader);
  }

  /** Opens the election port. @throws the error of listening */
  async listen(): Promise<void> {
    await this.#transport.listen();
    this.#oracle?.start();
  }

  /** Begins an election; `zxid` is the last on this server's disk. */
  look(basis: { zxid: number; peerEpoch: number; abstains?: boolean }): void {
    this.#driver.input({ type: "look", ...basis });
  }

  /** Why this server does not follow a leader that it has heard of in this election; undefined if there is none. */
  get foreignLeader(): string | undefined {
    return this.#foreignLeader;
  }

  /** Ignores this vote for a while, because this server could not follow the leader that it elected. */
  decline(vote: Vote): void {
    this.#screen.decline(vote, this.#now() + this.#declineMs);
  }

  /** A change of the membership has named the leader, and nobody needs an election. */
  appoint(leader: number, basis: { zxid: number; peerEpoch: number }): void {
    this.#driver.input({ type: "appointed", leader, ...basis });
  }

  /** This server's own address has changed: it listens there as soon as it can. */
  async move(): Promise<void> {
    await this.#transport.listen(WITHOUT_END);
  }

  /** The elected leader leads: latecomers are told its epoch. */
  established(epoch: number): void {
    this.#driver.input({ type: "established", epoch });
  }

  async close(): Promise<void> {
    this.#driver.stop();
    this.#oracle?.stop();
    await this.#transport.close();
  }

  /** A notification that makes no sense is dropped, and its sender heard again next time. */
  #heard(from: number, payload: Uint8Array, log: LogThrottle): void {
    // Observers of old, which have no id, are given negative ones.
    if (from >= 0 && !this.#membership.members.has(from)) {
      log.warn(
        "a server that no server.N line lists takes part in an election, and counts for nothing: correct its myid, add its line, or join it with reconfig",
        { server: from },
      );
    }
    let notification: Notification;
    try {
      notification = decodeNotification(payload);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      log.warn("dropped a notification that makes no sense", { server: from, problem: error.message });
      return;
    }
    const { problem, ...screened } = this.#screen.screen(from, notification, this.#voter(), this.#now());
    if (problem !== null) {
      log.warn("ignored the vote of a server whose data is not this server's; see docs/cluster-identity.md", {
        problem,
      });
    }
    if (problem !== null && notification.state === ServerState.LEADING && this.#machine.state === ServerState.LOOKING) {
      this.#foreignLeader = `server ${from} leads another history (${problem}); see docs/cluster-identity.md`;
    }
    this.#driver.input({ type: "notification", from, ...screened });
  }

  #notify(to: number, notification: Notification): void {
    const { clusterId } = this.#voter();
    const extension = clusterId === null ? {} : { extension: { capabilities: OWN_CAPABILITIES, clusterId } };
    this.#transport.send(to, encodeNotification({ ...notification, ...extension }));
  }

  #perform(output: ElectionOutput): void {
    switch (output.type) {
      case "notify":
        return this.#notify(output.to, output.notification);
      case "reconnect":
        return this.#transport.connectAll();
      case "elected":
        this.#foreignLeader = undefined;
        this.#transport.forgetVotes();
        return this.#elected(output.state, output.vote);
    }
  }
}
