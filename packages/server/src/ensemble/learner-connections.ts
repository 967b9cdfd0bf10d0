/** The connections between learners and whom they learn from, as each of them opens its side. */
import { isFault } from "@vivarium/core/base";
import { type MemberAddress, type Member as Peer, Role } from "@vivarium/core/protocol";
import type { Logger, LogThrottle } from "@vivarium/core/runtime";
import { dialLeader, listenPersistently, type PacketStream, QuorumListener } from "../quorum-transport/index.ts";
import type { ServerPorts } from "../service/index.ts";
import type { Membership } from "../zab/index.ts";
import type { EnsembleSettings } from "./ensemble-settings.ts";
import type { ObserverMasters } from "./observer-masters.ts";
import type { LearnerMaster, ObserverListening } from "./peer-context.ts";
import type { PeerHandshakes } from "./peer-handshakes.ts";

export interface LearnerConnectionsOptions {
  readonly ports: ServerPorts;
  readonly handshakes: PeerHandshakes;
  readonly logger: Logger;
  readonly log: LogThrottle;
  readonly settings: EnsembleSettings;
  readonly membership: Membership;
  readonly observerMasters: ObserverMasters;
}

/** A leader opens its port within milliseconds of being elected; whoever is faster does not wait long for it. */
const DIALING = { attempts: 200, pauseMs: 5 };
/** A follower serves observers as soon as it is in step itself. After so many rounds there may be another leader by now. */
const ONCE = { attempts: 1, pauseMs: 0 };
const ROUNDS = 10;
const ROUND_PAUSE_MS = 100;
/** Tries to listen. */
const WITHOUT_END = 0;
/** FOLLOWERINFO and OBSERVERINFO take a few hundred bytes. */
const MAX_INTRODUCTION_BYTES = 4096;

export class LearnerConnections {
  readonly #options: LearnerConnectionsOptions;

  constructor(options: LearnerConnectionsOptions) {
    this.#options = options;
  }

  /** Opens the quorum port, or another one on the same addresses. */
  listen(onStream: (stream: PacketStream) => void, port?: number): Promise<QuorumListener> {
    const { ports, handshakes, logger, settings, membership } = this.#options;
    const { addresses } = membership.self;
    return QuorumListener.listen({
      ...ports,
      handshake: handshakes.quorum,
      logger,
      addresses: port === undefined ? addresses : atPort(addresses, port),
      onAllAddresses: settings.listenOnAllAddresses,
      keepAlive: settings.keepAlive,
      initTimeoutMs: settings.timeouts.initTimeoutMs,
      maxPacketBytes: settings.maxPacketBytes,
      maxFirstPacketBytes: MAX_INTRODUCTION_BYTES,
      onStream,
    });
  }

  /** The port may be somebody else's: that is no reason not to follow. */
  listenForObservers(port: number, { onStream, isOver }: ObserverListening): Promise<QuorumListener | null> {
    const { ports, log } = this.#options;
    return listenPersistently(() => this.listen(onStream, port), {
      clock: ports.clock,
      attempts: WITHOUT_END,
      onFailure: ({ message }) => log.warn("cannot serve observers yet, and tries again", { problem: message }),
      isOver,
    });
  }

  /** @throws Error when nobody can be reached in time, or the leader is none of the members */
  async dial(leaderId: number): Promise<LearnerMaster> {
    const { membership, observerMasters } = this.#options;
    if (membership.role === Role.observer) {
      if (observerMasters.under(leaderId).length > 0) return this.#dialMasters(leaderId, observerMasters.port);
      await this.#pause(this.#reconnectDelayMs);
    }
    return { id: leaderId, stream: await this.#dialOne(this.#member(leaderId), DIALING) };
  }

  async #dialMasters(leaderId: number, port = 0): Promise<LearnerMaster> {
    const { observerMasters } = this.#options;
    const problems = new Map<number, string>();
    for (let round = 1; round <= ROUNDS; round++) {
      for (const id of observerMasters.under(leaderId)) {
        const member = this.#member(id);
        try {
          const master = { ...member, addresses: atPort(member.addresses, port) };
          const stream = await this.#dialOne(master, ONCE);
          observerMasters.found(id, leaderId);
          return { id, stream };
        } catch (error) {
          if (isFault(error)) throw error;
          problems.set(id, (error as Error).message);
        }
      }
      await this.#pause(Math.max(ROUND_PAUSE_MS, this.#reconnectDelayMs));
    }
    throw new Error(`no follower serves observers on port ${port}: ${[...problems.values()].join("; ")}`);
  }

  /** Observers that have lost the same master do not come back all at once. */
  get #reconnectDelayMs(): number {
    const { settings, ports } = this.#options;
    return settings.observerReconnectDelayMs && ports.random.int(settings.observerReconnectDelayMs);
  }

  async #pause(delayMs: number): Promise<void> {
    if (delayMs > 0) await new Promise<void>((resolve) => this.#options.ports.clock.setTimer(delayMs, resolve));
  }

  #member(id: number): Peer {
    const member = this.#options.membership.members.get(id);
    if (member === undefined) throw new Error(`server ${id} was elected but is not in the configuration`);
    return member;
  }

  #dialOne(leader: Peer, tries: { attempts: number; pauseMs: number }): Promise<PacketStream> {
    const { ports, handshakes, logger, settings } = this.#options;
    const { maxPacketBytes, timeouts } = settings;
    const { initTimeoutMs, dialTimeoutMs, cnxTimeoutMs } = timeouts;
    // Whoever has others to try does not wait for one that is gone.
    const budgetMs = tries === ONCE ? Math.min(dialTimeoutMs, cnxTimeoutMs) : dialTimeoutMs;
    return dialLeader({
      redialMs: timeouts.redialMs,
      ...ports,
      handshake: handshakes.quorum,
      logger,
      leader,
      initTimeoutMs,
      budgetMs,
      maxPacketBytes,
      ...tries,
    });
  }
}

/** The same hosts, each once, at that port in place of the quorum port. */
function atPort(addresses: readonly MemberAddress[], quorumPort: number): MemberAddress[] {
  const hosts = new Map(addresses.map((address) => [address.host, { ...address, quorumPort }]));
  return [...hosts.values()];
}
