import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { connect, TLSSocket } from "node:tls";
import {
  type Connection,
  collectLogs,
  DEFAULT_HANDSHAKE_LIMITS,
  type HandshakeLimits,
  HandshakeStage,
  type Handshakes,
  handshakeExceptions,
  LogThrottle,
  type Network,
  NodeClock,
  NodeNetwork,
  plainHandshakes,
} from "@vivarium/core/runtime";
import { TEST_IO_THREADS } from "@vivarium/test-support";
import { parseConfig } from "../../config/index.ts";
import { startIoThreads } from "../../io-threads/index.ts";
import { openHandshakes } from "../open-handshakes.ts";
import { readTestdata, testdata } from "./testdata.ts";

export const clientSettings = {
  secureClientPort: 2281,
  "ssl.keyStore.location": testdata("server.pem"),
  "ssl.trustStore.location": testdata("ca.pem"),
};

/** Makes a configuration that of member 1 of an ensemble. */
export const ensembleSettings = {
  clientPort: 2181,
  initLimit: 10,
  syncLimit: 5,
  "server.1": "127.0.0.1:1:2",
  "server.2": "127.0.0.1:3:4",
};

export type Settings = Readonly<Record<string, string | number | boolean>>;

export function configOf(settings: Settings) {
  const overrides = Object.entries({ dataDir: "/data", ...settings }).map(([name, value]) => ({
    name,
    value: `${value}`,
  }));
  return parseConfig({ overrides, myid: { file: "myid", text: "1" } }).config;
}

/**
 * An echo server on a real TCP port, behind the TLS handshake of a given configuration. Like a server, it runs the client
 * ports on I/O threads if `ioThreads` or TEST_IO_THREADS is set.
 */
export class SecurePort {
  readonly clock = new NodeClock();
  readonly logs = collectLogs();
  readonly network = new NodeNetwork();
  /** `arrived` has every connection, and `accepted` those that completed the handshake. */
  readonly arrived: Connection[] = [];
  readonly accepted: Connection[] = [];
  port = 0;
  #threads: Network | undefined;
  #stage: HandshakeStage | undefined;
  #close: () => Promise<void> = async () => {};

  /** Opens the echo server. The second parameter selects the port whose handshake is used. */
  static async open(
    settings: Settings,
    portKind: Exclude<keyof Handshakes, "close" | "missingUsages"> = "secureClients",
    limitOverrides: Partial<HandshakeLimits> = {},
  ): Promise<SecurePort> {
    const securePort = new SecurePort();
    const { clock, logs } = securePort;
    const options = { config: configOf({ ioThreads: TEST_IO_THREADS, ...settings }), clock, logger: logs.logger };
    const threads = portKind !== "peers" && options.config.ioThreads > 0 ? await startIoThreads(options) : undefined;
    const network = threads?.network ?? securePort.network;
    securePort.#threads = threads?.network;
    const handshakes = threads ? { ...plainHandshakes, ...threads.handshakes } : await openHandshakes(options);
    const limits = { ...DEFAULT_HANDSHAKE_LIMITS, maxHandshakes: 100, handshakeTimeoutMs: 600_000, ...limitOverrides };
    const log = new LogThrottle({ logger: logs.logger, clock });
    const stage = new HandshakeStage({ handshake: handshakes[portKind], limits, clock, log });
    securePort.#stage = stage;
    // A ClientHello is larger than this, so TLS starts in the middle of a read.
    const pacing = portKind === "peers" && { pacedChunkBytes: 100 };
    const listener = await network.listen(
      { port: 0, host: "127.0.0.1", zeroCopyReads: true, ...pacing },
      (connection) => {
        securePort.arrived.push(connection);
        stage.accept(connection, () => securePort.#echo(connection));
      },
    );
    securePort.port = listener.port;
    securePort.#close = async () => {
      await listener.close();
      stage.close();
      handshakes.close();
      for (const connection of securePort.accepted) connection.destroy();
      await threads?.close();
    };
    return securePort;
  }

  #echo(connection: Connection): void {
    this.accepted.push(connection);
    connection.onData = (chunk) => void connection.write(chunk);
    connection.onClose = () => {};
  }

  close(): Promise<void> {
    return this.#close();
  }

  /** The `problem` fields of the logged warnings. */
  get problems(): unknown[] {
    return this.logs.records.filter(({ level }) => level === "warn").map(({ fields }) => fields["problem"]);
  }

  /** Connects with the key and certificate in the given test file, or without a certificate. */
  connect(certificate: string | null, options: object = {}): TLSSocket {
    const credentials = certificate === null ? {} : { key: readTestdata(certificate), cert: readTestdata(certificate) };
    return connect({
      port: this.port,
      host: "127.0.0.1",
      servername: "localhost",
      ca: readTestdata("ca.pem"),
      ...credentials,
      ...options,
    });
  }

  /** Connects and sends "hello". Returns the echo, or "closed". */
  async sendHello(certificate: string | null, options: object = {}): Promise<string> {
    return this.echoFrom(this.connect(certificate, options));
  }

  /** Like the function `echoFrom`, but also waits until the port, or its I/O thread, has reported why it closed the connection. */
  async echoFrom(socket: Parameters<typeof echoFrom>[0]): Promise<string> {
    const echo = await echoFrom(socket);
    await new Promise<void>((resolve) => {
      if (this.#threads?.afterPendingInput === undefined) resolve();
      else this.#threads.afterPendingInput(resolve);
    });
    // On Windows, the client's close event can precede the server's.
    while ((this.#stage?.size ?? 0) > this.#openHandshakeCount) await setImmediate();
    return echo;
  }

  get #openHandshakeCount(): number {
    return this.arrived.filter((connection) => !connection.isClosed && !this.accepted.includes(connection)).length;
  }
}

/** Sends "hello". Returns the echo, or "closed". */
export function echoFrom(socket: NodeJS.ReadWriteStream & { destroy(): unknown }): Promise<string> {
  return new Promise((resolve) => {
    socket.on("error", () => {});
    socket.on("close", () => resolve("closed"));
    socket.on("data", (chunk: Buffer) => {
      resolve(chunk.toString());
      socket.destroy();
    });
    socket.write("hello");
  });
}

/** Makes Node.js throw once when the server on `port` reads a client's certificate, and excuses that exception. */
export function breakNextVerification(t: TestContext, port: number): void {
  const { getPeerCertificate } = TLSSocket.prototype;
  const method = t.mock.method(
    TLSSocket.prototype,
    "getPeerCertificate",
    function (this: TLSSocket, detailed: boolean) {
      if (this.localPort !== port) return getPeerCertificate.call(this, detailed);
      method.mock.restore();
      throw new TypeError("a bug");
    },
  );
  t.after(() => {
    handshakeExceptions.count = 0;
  });
}
