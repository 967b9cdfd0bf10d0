/**
 * The quorum port of a server that leads: every learner that connects becomes a PacketStream. Who it is and whether it
 * is welcome, its first packet tells the Leader machine.
 */
import type { MemberAddress } from "@vivarium/core/protocol";
import type { Clock, Connection, Handshake, Network } from "@vivarium/core/runtime";
import { FairPool, IDLE_CONNECTION_MS, type Logger, LogThrottle } from "@vivarium/core/runtime";
import { quorumAddresses, remoteEnd } from "./dial.ts";
import { listenForPeers, type PeerListeners } from "./listen-for-peers.ts";
import { PacketStream, type PacketStreamLimits } from "./packet-stream.ts";

export interface QuorumListenerOptions extends PacketStreamLimits {
  network: Network;
  /** What comes before the first packet. Default: nothing. */
  handshake?: Handshake;
  clock: Clock;
  logger: Logger;
  /** This server's own. */
  addresses: readonly MemberAddress[];
  /** `quorumListenOnAllIPs` */
  onAllAddresses?: boolean;
  keepAlive?: boolean;
  /** initLimit × tickTime: the longest silence of a learner until its owner says otherwise, in milliseconds. */
  initTimeoutMs: number;
  /** Connections at a time. Beyond that, an idle one or one of the address with the most yields. Default 1000. */
  maxConnections?: number;
  /** Within this call the stream's callbacks are set. */
  onStream: (stream: PacketStream) => void;
}

const DEFAULT_MAX_CONNECTIONS = 1000;

export class QuorumListener {
  readonly #options: QuorumListenerOptions;
  readonly #warnings: LogThrottle;
  #listeners: PeerListeners | null = null;
  readonly #pool = new FairPool<{ readonly stream: PacketStream; readonly sinceMs: number }>();
  #isClosed = false;

  private constructor(options: QuorumListenerOptions) {
    const { logger, clock } = options;
    this.#options = options;
    this.#warnings = new LogThrottle({ logger, now: () => clock.monotonicMs() });
  }

  /** @throws Error when none of the addresses can be listened on: this server cannot lead. */
  static async listen(options: QuorumListenerOptions): Promise<QuorumListener> {
    const listener = new QuorumListener(options);
    listener.#listeners = await listenForPeers({
      ...options,
      log: listener.#warnings,
      addresses: quorumAddresses(options.addresses),
      lendsInput: true,
      onConnection: (connection) => listener.#accept(connection),
      onError: (error) => listener.#warnings.warn("could not accept a learner", { error }),
    });
    return listener;
  }

  /** Those listened on now. */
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
    const onOver = (): void => this.#pool.delete(entry);
    const stream = new PacketStream({ ...this.#options, logger: this.#warnings, connection, onOver });
    const entry = { stream, sinceMs: this.#options.clock.monotonicMs() };
    this.#pool.add(entry, connection.remoteAddress);
    stream.setReadTimeout(initTimeoutMs);
    onStream(stream);
  }

  #evictFor({ remoteAddress }: Connection): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const victim = this.#pool.evictFor(
      remoteAddress,
      ({ stream, sinceMs }) => stream.packetsReceived === 0 && nowMs - sinceMs >= IDLE_CONNECTION_MS,
    );
    if (victim === undefined) return false;
    const reason = "the quorum port is full, and this connection is idle or its address has the most";
    this.#warnings.warn("closed a connection to admit another learner", { peer: victim.stream.name, reason });
    victim.stream.abort(reason);
    return true;
  }

  /** Accepts no more; the streams that exist are their owner's. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#warnings.flush();
    await this.#listeners?.close();
  }
}
