/** The client ports of a server, with TLS and without, on one listener with the limits of its configuration. */

import {
  DEFAULT_HANDSHAKE_LIMITS,
  type Handshake,
  type HandshakeLimits,
  HandshakeStage,
  type Listener,
  type Logger,
  LogThrottle,
} from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import { answerFourLetterWord } from "../four-letter-words/index.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import { MemoryKeeper } from "../service/memory-keeper.ts";
import type { ServerFacts } from "../service/server-facts.ts";
import type { ServerPorts } from "../service/server-ports.ts";
import type { ClientConnection } from "./client-connection.ts";
import { ClientListener } from "./client-listener.ts";

export interface ClientPortOptions {
  config: ServerConfig;
  ports: ServerPorts;
  logger: Logger;
  stats: ServerStats;
  /** What four-letter words tell; asked at each. */
  facts: () => ServerFacts;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export class ClientPort {
  readonly listener: ClientListener;
  /** Where clients speak plainly, and where they speak TLS; null where they do not. */
  plain: Address | null = null;
  secure: Address | null = null;
  readonly #options: ClientPortOptions;
  readonly #plainHandshakes: HandshakeStage;
  readonly #secureHandshakes: HandshakeStage;
  readonly #memoryKeeper: MemoryKeeper;
  #inside: Listener | undefined;

  constructor(options: ClientPortOptions) {
    const { config, ports, logger, stats } = options;
    const { clock } = ports;
    this.#options = options;
    const log = new LogThrottle({ logger, now: () => clock.monotonicMs() });
    this.#memoryKeeper = new MemoryKeeper({ config, budget: ports.budget, gauge: ports.memory, clock, log });
    const handshakes = (handshake: Handshake) =>
      new HandshakeStage({ handshake, limits: clientHandshakeLimits(config), clock, log, figures: stats });
    this.#plainHandshakes = handshakes(ports.handshakes.clients);
    this.#secureHandshakes = handshakes(ports.handshakes.secureClients);
    this.listener = new ClientListener({
      clock,
      stats,
      log,
      memoryBudget: ports.budget,
      limits: {
        maxClientCnxns: config.maxClientCnxns,
        maxCnxns: config.maxCnxns,
        sessionlessTimeoutMs: config.sessionlessCnxnTimeoutMs,
        detector: config.connectionDetector,
        maxFrameBytes: config.maxBufferBytes,
        tickTimeMs: config.tickTimeMs,
      },
      fourLetterWord: (connection, word) => this.#fourLetterWord(connection, word),
    });
  }

  /** The plain port's, or the only one's. */
  get address(): Address {
    return this.plain ?? this.secure ?? { host: "", port: 0 };
  }

  /** As settings call them; -1 where there is none. */
  get numbers(): { readonly clientPort: number; readonly secureClientPort: number } {
    return { clientPort: this.plain?.port ?? -1, secureClientPort: this.secure?.port ?? -1 };
  }

  /** For log lines. */
  get where(): Readonly<Record<string, string | number>> {
    return { ...this.address, ...(this.secure && { securePort: this.secure.port }) };
  }

  /**
   * Opens the ports of the configuration. With `door` the plain one moves there, and those who are connected stay.
   * @throws the error of listening, such as EADDRINUSE
   */
  async listen(door?: Address): Promise<void> {
    const { clientPort, clientPortAddress, secureClientPort, secureClientPortAddress } = this.#options.config;
    const { inside } = this.#options.ports;
    this.#memoryKeeper.start();
    if (inside !== undefined)
      this.#inside ??= await inside.listen({ port: 0 }, (socket) => this.listener.accept(socket, false));
    // A server that waits for its own name tries again, and may have one of them already.
    if (door !== undefined) this.plain = await this.#open(this.#plainHandshakes, door);
    else if (clientPort !== undefined) {
      this.plain ??= await this.#open(this.#plainHandshakes, { host: clientPortAddress, port: clientPort });
    }
    if (secureClientPort === undefined) return;
    this.secure ??= await this.#open(this.#secureHandshakes, { host: secureClientPortAddress, port: secureClientPort });
  }

  /** Takes no more requests, waits for `done` with those that it has, and closes all connections. */
  async close(done: () => Promise<unknown>): Promise<void> {
    this.#memoryKeeper.stop();
    void this.#inside?.close();
    await this.listener.close();
    this.listener.stopReading();
    await done();
    this.listener.endService("the server is stopping");
  }

  #open(handshakes: HandshakeStage, to: { host: string | undefined; port: number }): Promise<Address> {
    const { config, ports } = this.#options;
    const { clientPortListenBacklog: backlog, clientTcpKeepAlive: keepAlive, reusePort } = config;
    const { busyPollMicros, spareFileDescriptors: spareDescriptors } = config;
    const { host, port } = to;
    const at = { host, port, backlog, keepAlive, reusePort, spareDescriptors, busyPollMs: busyPollMicros / 1000 };
    const isSecure = handshakes === this.#secureHandshakes;
    return this.listener.listen({ network: ports.network, handshakes, isSecure }, at);
  }

  #fourLetterWord(connection: ClientConnection, word: number): boolean {
    const { config, facts } = this.#options;
    const context = { ...facts(), asking: connection, allowed: config.fourLetterWords };
    return answerFourLetterWord(context, connection, word);
  }
}

function clientHandshakeLimits({ maxHandshakes, maxClientCnxns, clientTls }: ServerConfig): HandshakeLimits {
  return {
    ...DEFAULT_HANDSHAKE_LIMITS,
    maxHandshakes: maxHandshakes === -1 ? DEFAULT_HANDSHAKE_LIMITS.maxHandshakes : maxHandshakes,
    maxHandshakesPerAddress: maxClientCnxns,
    raisedBy: { all: "netty.server.outstandingHandshake.limit", perAddress: "maxClientCnxns" },
    handshakeTimeoutMs: clientTls.handshakeTimeoutMs || DEFAULT_HANDSHAKE_LIMITS.handshakeTimeoutMs,
  };
}
