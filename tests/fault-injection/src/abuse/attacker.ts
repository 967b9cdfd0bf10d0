import { connect, type Socket } from "node:net";
import { encode } from "@vivarium/core/jute";
import { ConnectRequest } from "@vivarium/core/protocol";
import { type Request, requestFrame } from "@vivarium/test-support";

/** The ports of the attacked server. */
export interface Target {
  /** Whether `securePort` is open, and all ports but `port` and `metricsPort` use TLS. */
  readonly tls: boolean;
  readonly port: number;
  readonly securePort: number;
  readonly electionPort: number;
  readonly quorumPort: number;
  readonly adminPort: number;
  readonly metricsPort: number;
  readonly gatewayPort: number;
}

export type PortName = Exclude<keyof Target, "tls">;

/** The superuser's name and password. */
export const SUPERUSER = "super:secret";

/** How the servers are configured. */
export type Setup = "plain" | "TLS" | "TLS and ioThreads";

export interface Attack {
  readonly name: string;
  /** Default: "plain". */
  readonly setup?: Setup;
  /** How long the connections of a round stay open. An attack that runs alone ends sooner if the server is idle. */
  readonly holdMs: number;
  /**
   * If true, the attack comes from 127.0.0.1 like the well-behaved clients. Otherwise it uses separate loopback
   * addresses.
   */
  readonly sharesAddress?: boolean;
  /** Whether single requests may take long. They cannot be split, and the unchanged epoch shows that they send heartbeats. */
  readonly hasLongRequests?: boolean;
  round(attacker: Attacker): unknown;
}

/** Holds the connections of one attack round, which are closed when the round ends. */
export class Attacker {
  /** Total number of connections that the server has accepted. */
  connections = 0;
  readonly target: Target;
  /** Names the step of the attack that follows, for the report. */
  readonly step: (name: string) => void;
  readonly #addresses: readonly string[];
  readonly #sockets: Socket[] = [];

  /** @param addresses the loopback addresses to connect from, in turn */
  constructor(target: Target, addresses: readonly string[], step: (name: string) => void = () => {}) {
    this.target = target;
    this.step = step;
    this.#addresses = addresses;
  }

  /** Opens a connection that sends these bytes and reads nothing until it is unpaused. */
  send(port: number, ...chunks: (Uint8Array | string)[]): Socket {
    const localAddress = this.#addresses[this.#sockets.length % this.#addresses.length] as string;
    const socket = connect({ port, host: "127.0.0.1", localAddress }, () => this.connections++);
    // Ignore errors, because the server is expected to disconnect the attacker.
    socket.on("error", () => {}).pause();
    for (const chunk of chunks) socket.write(chunk);
    this.#sockets.push(socket);
    return socket;
  }

  /** Like `send`, but first opens a new session on the client port. */
  session(...chunks: Uint8Array[]): Socket {
    return this.send(this.target.port, connectFrame(0n), ...chunks);
  }

  /** Closes the connections for which `isChosen` returns true. */
  closeSome(isChosen: () => boolean): void {
    for (const socket of this.#sockets) if (isChosen()) socket.destroy();
  }

  endRound(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }
}

export function connectFrame(sessionId: bigint, timeOut = 10_000): Uint8Array {
  const request = { protocolVersion: 0, lastZxidSeen: 0, timeOut, sessionId, passwd: new Uint8Array(16) };
  const record = encode(ConnectRequest, request);
  const length = Buffer.alloc(4);
  length.writeInt32BE(record.length);
  return Buffer.concat([length, record]);
}

export function http(method: string, path: string, { headers = [] as string[], body = "" } = {}): string {
  const lines = [`${method} ${path} HTTP/1.1`, "Host: localhost", `Content-Length: ${body.length}`, ...headers];
  return `${lines.join("\r\n")}\r\n\r\n${body}`;
}

export const frame = (request: Request): Uint8Array => requestFrame(request, request.xid ?? 1);

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => make(i));
}

/** Resolves at the first of these events, or when the socket closes. */
export function untilEvent(socket: Socket, ...events: string[]): Promise<unknown> {
  return new Promise((resolve) => {
    if (socket.destroyed) resolve(undefined);
    for (const event of [...events, "close"]) socket.once(event, resolve);
  });
}
