import {
  DEFAULT_HANDSHAKE_LIMITS,
  type Handshake,
  type HandshakeLimits,
  HandshakeStage,
  type Listener,
  type Logger,
  LogThrottle,
  maxOpenFiles,
} from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import { type ClientConnection, ClientListener, sizeBufferPools } from "../connections/index.ts";
import { MemoryMonitor } from "../memory/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import type { ServerEnvironment } from "./server-environment.ts";
import type { ServerStatus } from "./server-status.ts";

/** File descriptors that client connections must leave free, for this server's files and for other servers. */
const SPARE_DESCRIPTORS = 64;
/** The share of all file descriptors for the connections that wait for a handshake on one port. */
const WAITING_DESCRIPTOR_SHARE = 1 / 4;
/** One connection may wait for a handshake for each this many bytes of the memory budget. It takes less than that with the largest ClientHello. */
const BUDGET_BYTES_PER_WAITING = 16 << 10;
/** A request and its reply can hold this many times their size in the memory budget. */
const COPIES_OF_REQUEST = 4;

/** Answers the four-letter word encoded in `word`. Returns false if it is none, but the length of a ConnectRequest. */
export type FourLetterWordHandler = (
  readStatus: () => ServerStatus,
  connection: ClientConnection,
  word: number,
) => boolean;

export interface ClientPortOptions {
  config: ServerConfig;
  environment: ServerEnvironment;
  logger: Logger;
  stats: ServerStats;
  /** Returns the current server status. Called for each four-letter word. */
  status: () => ServerStatus;
  answerFourLetterWord: FourLetterWordHandler;
  /** Returns the memory that the current tree takes. */
  treeBytes: () => number;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** The plaintext and TLS client ports of a server. They share one listener and its limits. */
export class ClientPort {
  readonly listener: ClientListener;
  /** The bound addresses of the plaintext and TLS ports; null for a port that is not open. */
  plain: Address | null = null;
  secure: Address | null = null;
  /** Set by `close` if there are I/O threads. Resolves when they have sent the remaining output and stopped. */
  closed: Promise<void> | undefined;
  readonly #options: ClientPortOptions;
  readonly #plainHandshakes: HandshakeStage;
  readonly #secureHandshakes: HandshakeStage;
  readonly #memoryMonitor: MemoryMonitor;
  #inProcess: Listener | undefined;

  constructor(options: ClientPortOptions) {
    const { config, environment, logger, stats, status, answerFourLetterWord } = options;
    const { clock } = environment;
    this.#options = options;
    const log = new LogThrottle({ logger, clock });
    this.#memoryMonitor = new MemoryMonitor({
      config,
      budget: environment.budget,
      gauge: environment.memory,
      treeBytes: options.treeBytes,
      clock,
      log,
    });
    sizeBufferPools(environment.budget.floorBytes);
    warnOfLargeRequests(config, environment.budget.floorBytes, logger);
    const limits = clientHandshakeLimits(config, environment.budget.floorBytes);
    const handshakes = (handshake: Handshake) => new HandshakeStage({ handshake, limits, clock, log, metrics: stats });
    this.#plainHandshakes = handshakes(environment.handshakes.clients);
    this.#secureHandshakes = handshakes(environment.handshakes.secureClients);
    this.listener = new ClientListener({
      clock,
      stats,
      log,
      memoryBudget: environment.budget,
      network: environment.ioThreads?.network,
      limits: {
        maxClientCnxns: config.maxClientCnxns,
        maxCnxns: config.maxCnxns,
        sessionlessTimeoutMs: config.sessionlessCnxnTimeoutMs,
        detector: config.connectionDetector,
        maxFrameBytes: config.maxBufferBytes,
        tickTimeMs: config.tickTimeMs,
      },
      fourLetterWord: (connection, word) => answerFourLetterWord(status, connection, word),
    });
  }

  /** The address of the plaintext port, or of the TLS port if there is no other. */
  get address(): Address {
    return this.plain ?? this.secure ?? { host: "", port: 0 };
  }

  /** The port numbers under their setting names; -1 for a port that is not open. */
  get portNumbers(): { readonly clientPort: number; readonly secureClientPort: number } {
    return { clientPort: this.plain?.port ?? -1, secureClientPort: this.secure?.port ?? -1 };
  }

  /** The addresses as log fields. */
  get logFields(): Readonly<Record<string, string | number>> {
    return { ...this.address, ...(this.secure && { securePort: this.secure.port }) };
  }

  /**
   * Opens the configured ports.
   * @throws the listen error, such as EADDRINUSE
   */
  async listen(): Promise<void> {
    const { clientPort, clientPortAddress, secureClientPort, secureClientPortAddress } = this.#options.config;
    const { inProcess } = this.#options.environment;
    this.#memoryMonitor.start();
    if (inProcess !== undefined)
      this.#inProcess ??= await inProcess.listen({ port: 0 }, (socket) => this.listener.accept(socket, false));
    // The caller retries while its host name does not resolve, so one of the ports may already be open.
    if (clientPort !== undefined) {
      this.plain ??= await this.#open(this.#plainHandshakes, { host: clientPortAddress, port: clientPort });
    }
    if (secureClientPort === undefined) return;
    this.secure ??= await this.#open(this.#secureHandshakes, { host: secureClientPortAddress, port: secureClientPort });
  }

  /**
   * Opens or rebinds one port, or closes it if `address` is null. Existing connections stay open.
   * @throws the listen error, such as EADDRINUSE
   */
  async move(kind: "plain" | "secure", address: Address | null): Promise<void> {
    const isSecure = kind === "secure";
    if (address === null) {
      this[kind] = null;
      return this.listener.closePort({ isSecure });
    }
    this[kind] = await this.#open(isSecure ? this.#secureHandshakes : this.#plainHandshakes, address);
  }

  /** Stops reading requests, waits for `done` to finish those in flight, and closes all connections. */
  async close(done: () => Promise<unknown>): Promise<void> {
    this.#memoryMonitor.stop();
    void this.#inProcess?.close();
    try {
      await this.listener.close();
      this.listener.stopReading();
      await done();
      this.listener.endService("the server is stopping");
    } finally {
      // Not awaited here, so that a client that does not read cannot delay the next election.
      this.closed = this.#options.environment.ioThreads?.close();
    }
  }

  #open(handshakes: HandshakeStage, address: { host: string | undefined; port: number }): Promise<Address> {
    const { config, environment } = this.#options;
    const { clientPortListenBacklog: backlog, clientTcpKeepAlive: keepAlive, reusePort } = config;
    const { host, port } = address;
    const listenOptions = {
      host,
      port,
      backlog,
      keepAlive,
      reusePort,
      spareDescriptors: SPARE_DESCRIPTORS,
      busyPollMs: config.busyPollMicros / 1000,
    };
    const isSecure = handshakes === this.#secureHandshakes;
    const network = environment.ioThreads?.network ?? environment.network;
    return this.listener.listen({ network, handshakes, isSecure }, listenOptions);
  }
}

function warnOfLargeRequests({ maxBufferBytes }: ServerConfig, budgetBytes: number, logger: Logger): void {
  const fittingBytes = Math.floor(budgetBytes / COPIES_OF_REQUEST);
  if (maxBufferBytes <= fittingBytes) return;
  logger.warn(
    "jute.maxbuffer is too large for the memory limit, so a client with a large request may be disconnected",
    {
      maxBufferBytes,
      budgetBytes,
      advice: `lower jute.maxbuffer to ${fittingBytes}, give the server more memory, or raise bufferMemoryLimit to ${COPIES_OF_REQUEST * maxBufferBytes}`,
    },
  );
}

function clientHandshakeLimits(
  { maxHandshakes, maxClientCnxns, clientTls }: ServerConfig,
  budgetBytes: number,
): HandshakeLimits {
  const files = maxOpenFiles();
  const descriptors = files === -1 ? Number.POSITIVE_INFINITY : WAITING_DESCRIPTOR_SHARE * files;
  return {
    ...DEFAULT_HANDSHAKE_LIMITS,
    maxHandshakes: maxHandshakes === -1 ? DEFAULT_HANDSHAKE_LIMITS.maxHandshakes : maxHandshakes,
    maxHandshakesPerAddress: maxClientCnxns,
    maxWaiting: Math.ceil(Math.min(descriptors, budgetBytes / BUDGET_BYTES_PER_WAITING)),
    settingNames: { all: "netty.server.outstandingHandshake.limit", perAddress: "maxClientCnxns" },
    handshakeTimeoutMs: clientTls.handshakeTimeoutMs || DEFAULT_HANDSHAKE_LIMITS.handshakeTimeoutMs,
  };
}
