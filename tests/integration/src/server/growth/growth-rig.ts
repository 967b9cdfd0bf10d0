import { createHash } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { Agent, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Admin, openAdmin } from "@vivarium/admin";
import { errorName } from "@vivarium/core/protocol";
import { createLogger, NodeNetwork, textFormat } from "@vivarium/core/runtime";
import { type Gateway, openGateway } from "@vivarium/gateway";
import { parseConfig } from "@vivarium/server/internal/config";
import type { RunningServer } from "@vivarium/server/internal/service";
import { startServer } from "@vivarium/server/internal/startup";
import { auth, getData, RawClient, type Request } from "@vivarium/test-support";
import { freePorts } from "@vivarium/test-support/processes";

/** A raised `jute.maxbuffer`. A regular expression needs several megabytes to overflow the stack of V8. */
const MAX_BUFFER_BYTES = 16 << 20;
const SUPERUSER = "super:secret";
const GATEWAY_AUTHORIZATION = `Basic ${Buffer.from(SUPERUSER).toString("base64")}`;
const HOST = "127.0.0.1";

/** What a request resulted in. */
export interface Outcome {
  /** An error name such as "OK", an HTTP status, or "closed". */
  readonly result: string;
  readonly outputBytes: number;
}

export interface HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
}

/**
 * An ensemble of one server with its admin server and a gateway, all in this process. It counts the bytes that it
 * sends, which are the input that growth is compared with. All requests come from the superuser, so that no permission
 * check hides the code behind it.
 */
export class GrowthRig {
  sentBytes = 0;
  /** The errors that were logged, and the error that stopped the server. */
  readonly errors: string[] = [];
  /** The ID of a gateway session. */
  gatewaySession = "";
  readonly #agent = new Agent({ keepAlive: true });
  readonly #network = new NodeNetwork();
  #parts: { directory: string; server: RunningServer; admin: Admin; gateway: Gateway } | undefined;
  #client: RawClient | undefined;

  static async start(): Promise<GrowthRig> {
    const rig = new GrowthRig();
    await rig.#start();
    return rig;
  }

  async #start(): Promise<void> {
    const directory = await mkdtemp(join(tmpdir(), "vivarium-growth-"));
    const [quorumPort, electionPort, clientPort] = await freePorts(3);
    const settings = {
      dataDir: directory,
      "server.1": `${HOST}:${quorumPort}:${electionPort};${HOST}:${clientPort}`,
      standaloneEnabled: false,
      reconfigEnabled: true,
      initLimit: 100,
      syncLimit: 100,
      minSessionTimeout: 600_000,
      maxSessionTimeout: 600_000,
      maxClientCnxns: 0,
      forceSync: "no",
      preAllocSize: 64,
      extendedTypesEnabled: true,
      "jute.maxbuffer": MAX_BUFFER_BYTES,
      "auth.bytesPerSecond": 1 << 30,
      "authProvider.x509": "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
      "authProvider.sasl": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
      "java.security.auth.login.config": "jaas.conf",
      "DigestAuthenticationProvider.superDigest": `super:${createHash("sha1").update(SUPERUSER).digest("base64")}`,
      "4lw.commands.whitelist": "*",
      "admin.serverAddress": HOST,
      "admin.serverPort": 0,
      "admin.rateLimiterIntervalInMS": 0,
    };
    const file = join(directory, "zoo.cfg");
    const text = Object.entries(settings)
      .map(([name, value]) => `${name}=${value}\n`)
      .join("");
    await writeFile(file, text);
    const { config } = parseConfig({
      file,
      text,
      myid: { file: "myid", text: "1" },
      jaas: { file: "jaas.conf", text: 'Server { a.DigestLoginModule required user_bob="password"; };' },
    });
    // Formatting a log line is part of the work that a request causes.
    const format = textFormat();
    const logger = createLogger({
      now: Date.now,
      write: (record) => {
        const line = format(record);
        if (record.level === "error") this.errors.push(line.slice(0, 300));
      },
    });
    let admin: Admin | undefined;
    const server = await startServer({
      config,
      logger,
      onCreated: async (created, traffic) => {
        admin = await openAdmin(created, logger, traffic);
      },
    });
    server.stopped.catch((error) => this.errors.push(`the server stopped: ${error}`));
    const commands = admin?.commands;
    if (admin === undefined || commands === undefined) throw new Error("the admin server did not start");
    while (server.status().server === null) await new Promise(setImmediate);
    const gateway = await openGateway({
      connectString: `${HOST}:${server.address.port}`,
      client: { requestTimeoutMs: 600_000 },
      port: 0,
      logger,
      maxBodyBytes: MAX_BUFFER_BYTES,
      admin: (request) => commands.run(request),
      console: { folder: directory, isWritable: true },
    });
    this.#parts = { directory, server, admin, gateway };
    const headers = { authorization: GATEWAY_AUTHORIZATION };
    const opened = await fetch(this.urlOf("/v1/sessions"), { method: "POST", headers, body: '{"timeoutMs":600000}' });
    this.gatewaySession = ((await opened.json()) as { id: string }).id;
  }

  get #started() {
    if (this.#parts === undefined) throw new Error("the rig has not started");
    return this.#parts;
  }

  get gateway(): Gateway {
    return this.#started.gateway;
  }

  urlOf(path: string): string {
    return `http://${HOST}:${this.gateway.port}${path}`;
  }

  async stop(): Promise<void> {
    const { directory, server, admin, gateway } = this.#started;
    this.#agent.destroy();
    this.#client?.connection.destroy();
    await gateway.close();
    await server.stop().catch(() => undefined);
    await admin.close();
    await rm(directory, { recursive: true, force: true });
  }

  /** Returns the client of the rig, and replaces it first if the server has closed its connection. */
  async client(): Promise<RawClient> {
    if (this.#client?.isClosed === false) return this.#client;
    const client = new RawClient(this.#network.connect({ host: HOST, port: this.#started.server.address.port }));
    this.#client = client;
    client.sendConnectRequest();
    await this.#call(client, auth("digest", SUPERUSER));
    // This read enables the extended operations in a multi.
    await this.#call(client, getData("/zookeeper/extensions"));
    return client;
  }

  /** Closes the connection, which removes its watches and identities. */
  async disconnect(): Promise<void> {
    this.#client?.connection.destroy();
    this.#client = undefined;
  }

  async call(request: Request): Promise<Outcome> {
    this.sentBytes += request.record.length;
    return this.#call(await this.client(), request);
  }

  #call(client: RawClient, request: Request): Promise<Outcome> {
    return new Promise((resolve) => {
      let outputBytes = 0;
      const xid = client.send(request);
      client.connection.onClose = () => {
        client.isClosed = true;
        resolve({ result: "closed", outputBytes });
      };
      client.onPacket = (packet) => {
        outputBytes += packet.kind === "event" ? packet.path.length : packet.body.length;
        if (packet.kind === "reply" && packet.xid === xid) resolve({ result: errorName(packet.err), outputBytes });
      };
    });
  }

  /** Sends bytes on a new connection to the client port, and reads until the server closes it. */
  sendBytes(bytes: Uint8Array): Promise<Outcome> {
    this.sentBytes += bytes.length;
    return new Promise((resolve) => {
      let outputBytes = 0;
      connect(this.#started.server.address.port, HOST)
        .on("data", (chunk) => (outputBytes += chunk.length))
        .on("error", () => undefined)
        .on("close", () => resolve({ result: "closed", outputBytes }))
        .end(bytes);
    });
  }

  http(to: "gateway" | "admin", { method, url: path, headers, body }: HttpRequest): Promise<Outcome> {
    this.sentBytes += path.length + JSON.stringify(headers).length + (body?.length ?? 0);
    const port = to === "gateway" ? this.gateway.port : this.#started.admin.adminPort;
    const authorization = to === "gateway" ? GATEWAY_AUTHORIZATION : `digest ${SUPERUSER}`;
    return new Promise((resolve) => {
      let outputBytes = 0;
      httpRequest({ host: HOST, port, method, path, headers: { authorization, ...headers }, agent: this.#agent })
        .on("response", (response) => {
          response.on("data", (chunk) => {
            outputBytes += chunk.length;
            if (response.headers["content-type"] === "text/event-stream") response.destroy();
          });
          response.on("error", () => undefined);
          response.on("close", () => resolve({ result: String(response.statusCode), outputBytes }));
        })
        .on("error", () => resolve({ result: "closed", outputBytes }))
        .end(body);
    });
  }
}
