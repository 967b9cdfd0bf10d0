import { FrameBuffer, Reader, Writer } from "@vivarium/core/jute";
import {
  ConnectRequest,
  ErrorCode,
  opName,
  SpecialXid,
  type Stat,
  Stat as StatCodec,
  sessionPassword,
} from "@vivarium/core/protocol";
import type { Connection, Listener, MemoryNetwork } from "@vivarium/core/runtime";
import { FEATURES_PATH } from "../extensions/features.ts";

export interface ReceivedRequest {
  xid: number;
  op: string;
  /** The bytes after the request header. */
  body: Uint8Array;
}

export type Body = (writer: Writer) => void;

export interface ScriptedServerOptions {
  network: MemoryNetwork;
  address?: string;
  port?: number;
  /** The session timeout to negotiate, regardless of the requested one. */
  timeoutMs?: number;
}

export const sampleStat: Stat = {
  czxid: 1,
  mzxid: 1,
  ctime: 0,
  mtime: 0,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0n,
  dataLength: 0,
  numChildren: 0,
  pzxid: 1,
};

/** A fake server on an in-memory network. It has no data tree: it records requests and responds as scripted. */
export class ScriptedServer {
  /** The zxid to put in responses. */
  zxid = 0;
  /** How to respond to a connect request. */
  handshake: "grants" | "expires" | "hangs" | "closes" | "closesBehind" | "garbage" | "http" = "grants";
  readOnly = false;
  /** The response to the four-letter word `isro`. */
  isro = "rw";
  /** The response to the four-letter word `srvr`. */
  srvr = "Zxid: 0x0\nMode: follower\nNode count: 5\n";
  /** If false, requests are recorded but get no response. */
  responds = true;
  respondsToPings = true;
  /** The protocol extensions to announce. Undefined answers as an Apache server does. */
  features: string[] | undefined = undefined;
  /** The number of discovery reads. They get a response even if `responds` is false, unless "discovery" has a script. */
  discoveries = 0;
  readonly connects: ConnectRequest[] = [];
  /** All requests except pings and discovery reads, across all connections. */
  readonly received: ReceivedRequest[] = [];
  pings = 0;
  readonly connections: ServerConnection[] = [];
  readonly #timeoutMs: number;
  readonly #scripts = new Map<string, (request: ReceivedRequest, connection: ServerConnection) => void>();
  #listener: Listener | undefined;
  #isFrozen = false;
  #nextSession = 0x100000000000001n;

  private constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  static async start(options: ScriptedServerOptions): Promise<ScriptedServer> {
    const { network, address = "10.0.0.1", port = 2181, timeoutMs = 6000 } = options;
    const server = new ScriptedServer(timeoutMs);
    server.#listener = await network.host(address).listen({ port }, (connection) => {
      server.connections.push(new ServerConnection(server, connection));
      if (server.#isFrozen) connection.pause();
    });
    return server;
  }

  /** The most recently accepted connection. */
  get last(): ServerConnection {
    const last = this.connections.at(-1);
    if (last === undefined) throw new Error("no client has connected");
    return last;
  }

  get ops(): string[] {
    return this.received.map((request) => request.op);
  }

  /** Overrides the response to one operation. */
  on(op: string, script: (request: ReceivedRequest, connection: ServerConnection) => void): void {
    this.#scripts.set(op, script);
  }

  /** A frozen server reads nothing, like a stopped process whose operating system still accepts connections. */
  setFrozen(isFrozen: boolean): void {
    this.#isFrozen = isFrozen;
    for (const connection of this.connections) connection.setPaused(isFrozen);
  }

  stop(): Promise<void> {
    return this.#listener?.close() ?? Promise.resolve();
  }

  handleConnect(connection: ServerConnection, request: ConnectRequest): void {
    this.connects.push(request);
    switch (this.handshake) {
      case "hangs":
        return;
      case "closes":
        connection.close();
        return;
      case "closesBehind":
        // Real servers close the connection of a client whose last zxid is ahead of theirs.
        if (request.lastZxidSeen > this.zxid) connection.close();
        else connection.sendConnectResponse(this.#timeoutMs, this.#nextSession++, this.readOnly);
        return;
      case "garbage":
        connection.writeRaw(new TextEncoder().encode("SSH-2.0-OpenSSH\r\n"));
        return;
      case "http":
        connection.writeRaw(new TextEncoder().encode("HTTP/1.1 400 Bad Request\r\n\r\n"));
        return;
      case "expires":
        connection.sendConnectResponse(0, 0n, this.readOnly);
        return;
      case "grants":
        connection.sendConnectResponse(
          this.#timeoutMs,
          request.sessionId === 0n ? this.#nextSession++ : request.sessionId,
          this.readOnly,
        );
    }
  }

  handleRequest(connection: ServerConnection, request: ReceivedRequest): void {
    if (request.op === "ping") {
      this.pings++;
      if (this.respondsToPings) connection.reply(SpecialXid.ping);
      return;
    }
    if (request.op === "getData" && new Reader(request.body).ustring() === FEATURES_PATH) {
      this.#handleDiscovery(connection, request);
      return;
    }
    this.received.push(request);
    const script = this.#scripts.get(request.op);
    if (script !== undefined) script(request, connection);
    else if (this.responds) connection.reply(request.xid, 0, defaultResponse(request));
  }

  #handleDiscovery(connection: ServerConnection, request: ReceivedRequest): void {
    this.discoveries++;
    const script = this.#scripts.get("discovery");
    if (script !== undefined) return script(request, connection);
    connection.reply(request.xid, this.features === undefined ? ErrorCode.NONODE : 0, (writer) => {
      writer.ustring(this.features?.join("\n") ?? "");
      StatCodec.write(writer, { ...sampleStat, czxid: -1 });
    });
  }
}

export class ServerConnection {
  readonly #server: ScriptedServer;
  readonly #connection: Connection;
  readonly #frames = new FrameBuffer(1 << 20);
  #hasConnectRequest = false;
  #bufferedFrames: Uint8Array[] | undefined;

  constructor(server: ScriptedServer, connection: Connection) {
    this.#server = server;
    this.#connection = connection;
    connection.onData = (chunk) => this.#onData(chunk);
  }

  #onData(chunk: Uint8Array): void {
    const frames = this.#frames;
    const word = this.#hasConnectRequest ? "" : Buffer.from(chunk).toString("latin1");
    if (word === "isro" || word === "srvr") {
      this.#connection.write(Buffer.from(this.#server[word]));
      this.#connection.end();
      return;
    }
    frames.append(chunk);
    while (frames.next()) {
      const reader = new Reader(frames.bytes.slice(frames.start, frames.end));
      if (!this.#hasConnectRequest) {
        this.#hasConnectRequest = true;
        this.#server.handleConnect(this, ConnectRequest.read(reader));
        continue;
      }
      const xid = reader.int();
      const op = opName(reader.int());
      this.#server.handleRequest(this, { xid, op, body: reader.bytes.subarray(reader.offset) });
    }
  }

  sendConnectResponse(timeoutMs: number, sessionId: bigint, readOnly: boolean): void {
    this.send((writer) => {
      writer.int(0);
      writer.int(timeoutMs);
      writer.long(sessionId);
      writer.buffer(sessionPassword(sessionId));
      writer.bool(readOnly);
    });
  }

  reply(xid: number, err = 0, body: Body = () => undefined, zxid = this.#server.zxid): void {
    this.send((writer) => {
      writer.int(xid);
      writer.number(zxid);
      writer.int(err);
      if (err === 0) body(writer);
    });
  }

  notify(type: number, path: string, zxid = -1): void {
    this.reply(
      SpecialXid.notification,
      0,
      (writer) => {
        writer.int(type);
        writer.int(3);
        writer.ustring(path);
      },
      zxid,
    );
  }

  send(body: Body): void {
    const writer = new Writer();
    writer.int(0);
    body(writer);
    writer.view.setInt32(0, writer.length - 4);
    if (this.#bufferedFrames === undefined) this.#connection.write(writer.copy());
    else this.#bufferedFrames.push(writer.copy());
  }

  /** Delivers everything that `send` writes as a single chunk. */
  inOneChunk(send: () => void): void {
    this.#bufferedFrames = [];
    send();
    const bytes = Buffer.concat(this.#bufferedFrames);
    this.#bufferedFrames = undefined;
    this.#connection.write(bytes);
  }

  writeRaw(bytes: Uint8Array): void {
    this.#connection.write(bytes);
  }

  get isClosed(): boolean {
    return this.#connection.isClosed === true;
  }

  setPaused(isPaused: boolean): void {
    if (isPaused) this.#connection.pause();
    else this.#connection.resume();
  }

  close(): void {
    this.#connection.destroy();
  }
}

/** Returns a plausible successful response for any operation. */
function defaultResponse({ op, body }: ReceivedRequest): Body {
  const path = (): string => new Reader(body).ustring();
  const stat = (writer: Writer): void => StatCodec.write(writer, sampleStat);
  switch (op) {
    case "create2":
    case "createContainer":
    case "createTTL":
      return (writer) => {
        writer.ustring(path());
        stat(writer);
      };
    case "getData":
      return (writer) => {
        writer.buffer(new TextEncoder().encode(path()));
        stat(writer);
      };
    case "getChildren2":
      return (writer) => {
        writer.int(0);
        stat(writer);
      };
    case "exists":
    case "setData":
    case "setACL":
      return stat;
    case "addWatch":
      return (writer) => writer.int(0);
    default:
      return () => undefined;
  }
}
