import { isProgrammingError } from "@vivarium/core/base";
import { type MemberAddress, type Member as Peer, Role } from "@vivarium/core/protocol";
import type { Logger, LogThrottle } from "@vivarium/core/runtime";
import type { ServerConfig } from "../../config/index.ts";
import {
  dialLeader,
  isHostName,
  listenWithRetry,
  type PacketStream,
  QuorumListener,
  UNLIMITED_ATTEMPTS,
} from "../../quorum-transport/index.ts";
import type { ServerEnvironment } from "../../service/index.ts";
import type { Membership } from "../../zab/index.ts";
import { CONNECT_ATTEMPT_INTERVAL_MS, type EnsembleSettings } from "../ensemble-settings.ts";
import type { PeerHandshakes } from "../peer-handshakes.ts";
import type { ObserverMasters } from "./observer-masters.ts";

interface ObserverListening {
  readonly onStream: (stream: PacketStream) => void;
  /** Returns true once the caller no longer needs the port. */
  readonly isCancelled: () => boolean;
}

/** The server that a learner syncs from: the leader, or a follower that serves observers. */
interface LearnerMaster {
  readonly id: number;
  readonly stream: PacketStream;
}

export interface LearnerConnectionsOptions {
  readonly config: ServerConfig;
  readonly environment: ServerEnvironment;
  readonly handshakes: PeerHandshakes;
  readonly logger: Logger;
  readonly log: LogThrottle;
  readonly settings: EnsembleSettings;
  readonly membership: Membership;
  readonly observerMasters: ObserverMasters;
  /** Returns the IP address at which a server last answered on its election port. */
  knownIp(serverId: number): string | undefined;
}

/**
 * The retry policy for connecting to the leader. A leader opens its quorum port within milliseconds of the election, so
 * a learner that connects too early retries quickly.
 */
const LEADER_RETRIES = { attempts: 200, pauseMs: 5 };
/**
 * The retry policy for connecting to an observer master. An observer tries each follower once per round, because a
 * follower serves observers as soon as it is synced. After `ROUNDS` rounds the observer starts a new election, because
 * the leader may have changed.
 */
const SINGLE_ATTEMPT = { attempts: 1, pauseMs: 0 };
const ROUNDS = 10;
const ROUND_PAUSE_MS = 100;
/**
 * The size limit for a learner's first packet, FOLLOWERINFO or OBSERVERINFO, which normally takes a few hundred bytes.
 */
const MAX_LEARNER_INFO_BYTES = 4096;

/**
 * Opens both ends of learner connections: the listeners of a leader or observer master, and a learner's outgoing
 * connection.
 */
export class LearnerConnections {
  readonly #options: LearnerConnectionsOptions;

  constructor(options: LearnerConnectionsOptions) {
    this.#options = options;
  }

  /** Listens on the quorum port, or on `port` at the same addresses. */
  listen(onStream: (stream: PacketStream) => void, port?: number): Promise<QuorumListener> {
    const { config, environment, handshakes, logger, settings, membership } = this.#options;
    const { addresses } = membership.self;
    return QuorumListener.listen({
      ...environment,
      handshake: handshakes.quorum,
      logger,
      addresses: port === undefined ? addresses : atPort(addresses, port),
      onAllAddresses: config.quorumListenOnAllIps,
      initTimeoutMs: settings.timeouts.initTimeoutMs,
      maxPacketBytes: settings.maxPacketBytes,
      maxFirstPacketBytes: MAX_LEARNER_INFO_BYTES,
      onStream,
    });
  }

  /**
   * Opens the observerMasterPort. Retries while the port is in use, which does not prevent this server from following.
   */
  listenForObservers(port: number, { onStream, isCancelled }: ObserverListening): Promise<QuorumListener | null> {
    const { environment, log } = this.#options;
    return listenWithRetry(() => this.listen(onStream, port), {
      clock: environment.clock,
      attempts: UNLIMITED_ATTEMPTS,
      onFailure: ({ message }) => log.warn("cannot listen on observerMasterPort yet; retrying", { problem: message }),
      isCancelled,
    });
  }

  /**
   * Connects to the leader, or to an observer master if this server is an observer and followers serve observers.
   *
   * @throws Error if no server can be reached in time, if the leader is not in the membership, or if `signal` is
   *   aborted
   */
  async dial(leaderId: number, signal: AbortSignal): Promise<LearnerMaster> {
    const { membership, observerMasters } = this.#options;
    if (membership.role === Role.observer) {
      if (observerMasters.candidates(leaderId).length > 0)
        return this.#dialMasters(leaderId, signal, observerMasters.port);
      await this.#pause(this.#reconnectDelayMs);
    }
    return { id: leaderId, stream: await this.#dialOne(this.#member(leaderId), LEADER_RETRIES, signal) };
  }

  async #dialMasters(leaderId: number, signal: AbortSignal, port = 0): Promise<LearnerMaster> {
    const { observerMasters } = this.#options;
    const problems = new Map<number, string>();
    for (let round = 1; round <= ROUNDS; round++) {
      for (const id of observerMasters.candidates(leaderId)) {
        const member = this.#member(id);
        try {
          const master = { ...member, addresses: atPort(member.addresses, port) };
          const stream = await this.#dialOne(master, SINGLE_ATTEMPT, signal);
          observerMasters.recordMaster(id, leaderId);
          return { id, stream };
        } catch (error) {
          if (isProgrammingError(error) || signal.aborted) throw error;
          problems.set(id, (error as Error).message);
        }
      }
      await this.#pause(Math.max(ROUND_PAUSE_MS, this.#reconnectDelayMs));
    }
    throw new Error(`no follower serves observers on port ${port}: ${[...problems.values()].join("; ")}`);
  }

  /** A random delay, so that observers that have lost the same master do not all reconnect at once. */
  get #reconnectDelayMs(): number {
    const { config, environment } = this.#options;
    return config.observerReconnectDelayMs && environment.random.int(config.observerReconnectDelayMs);
  }

  async #pause(delayMs: number): Promise<void> {
    if (delayMs > 0) await new Promise<void>((resolve) => this.#options.environment.clock.setTimer(delayMs, resolve));
  }

  #member(id: number): Peer {
    const member = this.#options.membership.members.get(id);
    if (member === undefined) throw new Error(`server ${id} was elected but is not in the configuration`);
    return member;
  }

  #dialOne(
    leader: Peer,
    retryPolicy: { attempts: number; pauseMs: number },
    signal: AbortSignal,
  ): Promise<PacketStream> {
    const { config, environment, handshakes, logger, settings } = this.#options;
    const { maxPacketBytes, timeouts } = settings;
    const { initTimeoutMs, dialTimeoutMs } = timeouts;
    const { tickTimeMs, cnxTimeoutMs } = config;
    // An observer that has other masters to try uses a shorter timeout for each.
    const budgetMs = retryPolicy === SINGLE_ATTEMPT ? Math.min(dialTimeoutMs, cnxTimeoutMs) : dialTimeoutMs;
    const hasHostName = leader.addresses.some(({ host }) => isHostName(host));
    return dialLeader({
      redialMs: tickTimeMs,
      ...(hasHostName && { redialMs: CONNECT_ATTEMPT_INTERVAL_MS, attemptTimeoutMs: cnxTimeoutMs }),
      knownIp: () => this.#options.knownIp(leader.id),
      ...environment,
      handshake: handshakes.quorum,
      logger,
      leader,
      initTimeoutMs,
      budgetMs,
      maxPacketBytes,
      signal,
      ...retryPolicy,
    });
  }
}

/** Returns one address per distinct host, with the quorum port replaced by `quorumPort`. */
function atPort(addresses: readonly MemberAddress[], quorumPort: number): MemberAddress[] {
  const hosts = new Map(addresses.map((address) => [address.host, { ...address, quorumPort }]));
  return [...hosts.values()];
}
