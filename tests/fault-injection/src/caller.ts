/**
 * What trials watch a server with: `probe`'s client, and on it a promise for each request, which the reply with its xid settles, or
 * the end of the connection. It checks what it can: replies in the order of their requests, zxids that never go back. It keeps
 * nothing of what it has heard, for trials are long.
 */
import { connect as connectTls, type SecureContextOptions } from "node:tls";
import { type Codec, encode } from "@vivarium/core/jute";
import { OpCode } from "@vivarium/core/protocol";
import { type Connection, NodeNetwork, startTls } from "@vivarium/core/runtime";
import { type Packet, RawClient, type Reply, type Request, requestFrame } from "@vivarium/test-support";

const network = new NodeNetwork();

/** The connection ended before the reply came: nobody knows whether the request was carried out. */
export class ConnectionLost extends Error {
  override readonly name = "ConnectionLost";
}

/** The server no longer knows the session. */
export class SessionExpired extends Error {
  override readonly name = "SessionExpired";
}

export interface Session {
  readonly id: bigint;
  readonly password: Uint8Array;
}

export interface CallerOptions {
  readonly port: number;
  /** A session to resume; a new one otherwise. */
  readonly session?: Session;
  /** Default 30 s. */
  readonly sessionTimeoutMs?: number;
  /** With these the port is spoken to by TLS; its certificate must be for localhost. */
  readonly tls?: SecureContextOptions;
}

interface Waiter {
  readonly xid: number;
  readonly type: number;
  resolve(reply: Reply): void;
  reject(error: Error): void;
}

export class Caller {
  /** Watch events received. */
  events = 0;
  readonly #client: RawClient;
  readonly #waiting: Waiter[] = [];
  /** Requests of one turn leave together. */
  #leaving: Uint8Array[] = [];
  #closed: Error | null = null;
  #xid = 0;
  /** The largest of any reply. */
  #lastZxid = 0;
  /** Told when the server has answered the ConnectRequest, or will not. */
  #greeted: (error?: Error) => void = () => {};

  private constructor(port: number) {
    const connection = network.connect({ host: "127.0.0.1", port });
    this.#client = new RawClient(connection);
    this.#client.onPacket = (packet) => this.#hear(packet);
    const { onData } = connection;
    connection.onData = (chunk) => {
      try {
        onData(chunk);
        if (this.#client.greeting !== undefined) this.#greeted();
      } catch (error) {
        this.#end(error as Error);
      }
    };
    connection.onClose = (error) => this.#end(new ConnectionLost(error?.message ?? "the server closed the connection"));
  }

  /** @throws ConnectionLost, or SessionExpired if there is no such session to resume */
  static async connect({ port, session, sessionTimeoutMs = 30_000, tls }: CallerOptions): Promise<Caller> {
    const caller = new Caller(port);
    const client = caller.#client;
    const resumed = session === undefined ? {} : { sessionId: session.id, passwd: session.password };
    await new Promise<void>((resolve, reject) => {
      caller.#greeted = (error) => (error === undefined ? resolve() : reject(error));
      const { connection } = client;
      const begin = () => client.sendHello({ timeOut: sessionTimeoutMs, ...resumed });
      connection.onConnect = tls === undefined ? begin : () => secure(connection, tls, begin);
    });
    if ((client.greeting?.timeOut ?? 0) <= 0) {
      caller.destroy();
      throw new SessionExpired("the server says that the session has expired");
    }
    return caller;
  }

  get session(): Session {
    const { sessionId: id, passwd } = this.#client.session;
    return { id, password: passwd ?? new Uint8Array(16) };
  }

  /** Sends one request. Rejects with ConnectionLost, or with an Error if the server broke a promise. */
  request<T>(type: number, codec: Codec<T>, body: T, xid: number = ++this.#xid): Promise<Reply> {
    return this.send({ type, record: encode(codec, body), xid });
  }

  /** As `request`, for a request that `probe` has encoded. */
  send({ type, record, xid = ++this.#xid }: Request): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== null) {
        reject(this.#closed);
        return;
      }
      this.#waiting.push({ xid, type, resolve, reject });
      if (this.#leaving.length === 0) queueMicrotask(() => this.#flush());
      this.#leaving.push(requestFrame({ type, record }, xid));
    });
  }

  /** Cuts the connection; the session lives on. */
  destroy(): void {
    this.#end(new ConnectionLost("cut by the client"));
  }

  #flush(): void {
    const frames = this.#leaving;
    this.#leaving = [];
    if (this.#closed === null) this.#client.sendBytes(Buffer.concat(frames));
  }

  #hear(packet: Packet): void {
    if (this.#closed !== null) return;
    if (packet.kind === "event") {
      this.events++;
      return;
    }
    const waiter = this.#waiting.shift();
    const problem = this.#problemOf(packet, waiter);
    if (problem !== null) {
      waiter?.reject(problem);
      return this.#end(problem);
    }
    this.#lastZxid = Math.max(this.#lastZxid, packet.zxid);
    waiter?.resolve(packet);
  }

  /** What the server must never do. */
  #problemOf({ xid, zxid }: Reply, waiter: Waiter | undefined): Error | null {
    if (xid !== waiter?.xid) return new Error(`a reply with xid ${xid} where ${waiter?.xid ?? "none"} was due`);
    if (waiter.type === OpCode.ping || zxid >= this.#lastZxid) return null;
    return new Error(`zxid 0x${zxid.toString(16)} after 0x${this.#lastZxid.toString(16)}`);
  }

  #end(error: Error): void {
    if (this.#closed !== null) return;
    this.#closed = error;
    this.#client.connection.destroy();
    this.#greeted(error);
    for (const waiter of this.#waiting.splice(0)) waiter.reject(error);
  }
}

function secure(connection: Connection, tls: SecureContextOptions, onSecure: () => void): void {
  connection.onConnect = onSecure;
  const options = { ...tls, servername: "localhost" };
  startTls(connection, {
    wrap: (socket, tellSecure) => connectTls({ ...options, socket }).once("secureConnect", tellSecure),
  });
}
