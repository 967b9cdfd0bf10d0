import type { MemberAddress } from "@vivarium/core/protocol";
import type { Clock, Connection, Handshake, Network } from "@vivarium/core/runtime";
import { FairPool, IDLE_CONNECTION_MS, type Logger, LogThrottle } from "@vivarium/core/runtime";
import { quorumAddresses, remoteEnd } from "./dial.ts";
import { listenForPeers, type PeerListeners } from "./listen-for-peers.ts";
import { PacketStream, type PacketStreamLimits } from "./packet-stream.ts";

export interface QuorumListenerOptions extends PacketStreamLimits {
  network: Network;
  /** Runs before the first packet, for example TLS and SASL. Default: none. */
  handshake?: Handshake;
  clock: Clock;
  logger: Logger;
  /** This server's addresses. */
  addresses: readonly MemberAddress[];
  /** Whether to listen on all local addresses (`quorumListenOnAllIPs`). */
  onAllAddresses?: boolean;
  /** Each stream's initial read timeout, in milliseconds: initLimit × tickTime. */
  initTimeoutMs: number;
  /**
   * The maximum number of connections. At the limit, the listener evicts an idle connection, or a connection from the
   * address that has the most connections. Default 1000.
   */
  maxConnections?: number;
  /** Called for each accepted connection. It must set the stream's callbacks before it returns. */
  onStream: (stream: PacketStream) => void;
}

const DEFAULT_MAX_CONNECTIONS = 1000;

/**
 * The leader's quorum port. It wraps each learner connection in a PacketStream. The Leader state machine identifies and
 * admits the learner from its first packet.
 */
export class QuorumListener {
  readonly #options: QuorumListenerOptions;
  readonly #warnings: LogThrottle;
  #listeners: PeerListeners | null = null;
  readonly #pool = new FairPool<{ readonly stream: PacketStream; readonly sinceMs: number }>();
  #isClosed = false;

  private constructor(options: QuorumListenerOptions) {
    const { logger, clock } = options;
    this.#options = options;
    this.#warnings = new LogThrottle({ logger, clock });
  }

  /** Opens the quorum port. @throws Error if no address can be bound, in which case this server cannot lead */
  static async listen(options: QuorumListenerOptions): Promise<QuorumListener> {
    const listener = new QuorumListener(options);
    listener.#listeners = await listenForPeers({
      ...options,
      log: listener.#warnings,
      addresses: quorumAddresses(options.addresses),
      zeroCopyReads: true,
      onConnection: (connection) => listener.#accept(connection),
      onError: (error) => listener.#warnings.warn("could not accept a learner", { error }),
    });
    return listener;
  }

  /** The bound ports. */
  get ports(): number[] {
    return this.#listeners?.ports ?? [];
  }

  #accept(connection: Connection): void {
    const { maxConnections = DEFAULT_MAX_CONNECTIONS, initTimeoutMs, onStream } = this.#options;
    if (this.#isClosed) return connection.destroy();
    if (this.#pool.size >= maxConnections && !this.#evictFor(connection)) {
      const peer = remoteEnd(connection);
      this.#warnings.warn("refused a learner: too many connections on the quorum port", { peer, maxConnections });
      return connection.destroy();
    }
    const onBeforeClose = (): void => this.#pool.delete(entry);
    const stream = new PacketStream({ ...this.#options, logger: this.#warnings, connection, onBeforeClose });
    const entry = { stream, sinceMs: this.#options.clock.monotonicMs() };
    this.#pool.add(entry, connection.remoteAddress);
    stream.setReadTimeout(initTimeoutMs);
    onStream(stream);
  }

  #evictFor({ remoteAddress }: Connection): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const victim = this.#pool.evictFor(remoteAddress, {
      isIdle: ({ stream, sinceMs }) => stream.packetsReceived === 0 && nowMs - sinceMs >= IDLE_CONNECTION_MS,
    });
    if (victim === undefined) return false;
    const reason = "the quorum port is full, and this connection is idle or from the address with the most connections";
    this.#warnings.warn("closed a connection to admit another learner", { peer: victim.stream.name, reason });
    victim.stream.abort(reason);
    return true;
  }

  /** Stops accepting connections. Existing streams stay open until their owner closes them. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#listeners?.close();
  }
}
