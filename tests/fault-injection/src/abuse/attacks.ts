/** The attacks of the abuse test. Each defines one round, which is repeated until the test ends. */
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { encode } from "@vivarium/core/jute";
import { AddWatchMode, ConnectRequest } from "@vivarium/core/protocol";
import { addWatch, auth, exists, getData, type Request, requestFrame, setData, watchAll } from "@vivarium/test-support";

export interface Target {
  readonly port: number;
  readonly adminPort: number;
  readonly gatewayPort: number;
  readonly metricsPort?: number;
  /** Whether the admin port and the gateway use TLS. */
  readonly tls?: boolean;
}

/** The znodes that are created before the tree is filled. */
export const LARGE_NODE = "/abuse/large";
export const LARGE_BYTES = 1_000_000;
/** A znode with a very long path, so that every watch event for it is large. */
export const LONG_NODE = `/abuse/events/${"e".repeat(100_000)}`;
export const DEEP_LEVELS = 400;
export const deepNode = (levels: number): string => `/abuse${"/a".repeat(levels)}`;
export const DEEP_BYTES = 65_536;

/** Holds the connections of one attack round. They come from one address and are closed when the round ends. */
export class Attacker {
  /** Total number of connections that the server has accepted. */
  connections = 0;
  readonly target: Target;
  readonly #address: string;
  readonly #sockets: Socket[] = [];

  constructor(target: Target, address: string) {
    this.target = target;
    this.#address = address;
  }

  /** Opens a connection that sends these bytes and reads nothing until it is resumed. */
  send(port: number, ...chunks: (Uint8Array | string)[]): Socket {
    const socket = connect({ port, host: "127.0.0.1", localAddress: this.#address }, () => this.connections++);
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

  endRound(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }
}

export interface Attack {
  readonly name: string;
  /** How long the connections of a round stay open. */
  readonly holdMs: number;
  /**
   * If true, the attack comes from 127.0.0.1 like the well-behaved clients. Otherwise it uses a separate loopback
   * address.
   */
  readonly sharesAddress?: boolean;
  round(attacker: Attacker): unknown;
}

function connectFrame(sessionId: bigint): Uint8Array {
  const request = { protocolVersion: 0, lastZxidSeen: 0, timeOut: 10_000, sessionId, passwd: new Uint8Array(16) };
  const record = encode(ConnectRequest, request);
  const length = Buffer.alloc(4);
  length.writeInt32BE(record.length);
  return Buffer.concat([length, record]);
}

function http(method: string, path: string, { headers = [] as string[], body = "" } = {}): string {
  const lines = [`${method} ${path} HTTP/1.1`, "Host: localhost", `Content-Length: ${body.length}`, ...headers];
  return `${lines.join("\r\n")}\r\n\r\n${body}`;
}

const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const frame = (request: Request): Uint8Array => requestFrame(request, request.xid ?? 1);
let serial = 0;

/** Returns all attacks. Their frames are built once, so that attacking costs the test less than it costs the server. */
export function allAttacks(): Attack[] {
  const overwrite = frame(setData(LARGE_NODE, new Uint8Array(LARGE_BYTES)));
  const read = frame(getData(LARGE_NODE));
  const watchEvents = frame(addWatch("/abuse/events", AddWatchMode.PERSISTENT_RECURSIVE));
  const touch = frame(setData(LONG_NODE, ""));
  const longRead = frame(exists(LONG_NODE));
  const watches = times(12, (set) => frame(watchAll(times(900, (i) => `/${set}-${i}-${"w".repeat(1000)}`))));
  const hugeAuth = frame(auth("digest", `user:${"p".repeat(1_000_000)}`));
  const largeAuth = frame(auth("digest", `${"u".repeat(60_000)}:${"p".repeat(60_000)}`));
  const deepWrite = frame(setData(deepNode(DEEP_LEVELS), new Uint8Array(DEEP_BYTES).fill(1)));
  return [
    {
      name: "unread watch events",
      holdMs: 2000,
      sharesAddress: true,
      async round(attacker) {
        times(12, () => attacker.session(watchEvents));
        await sleep(500);
        attacker.session(...times(300, () => touch)).resume();
      },
    },
    { name: "unread replies", holdMs: 3000, round: (a) => times(25, () => a.session(...times(20, () => read))) },
    {
      name: "reads queued behind a write",
      holdMs: 4000,
      round: (a) => times(8, () => a.session(touch, ...times(30, () => read), longRead)),
    },
    { name: "partial frames", holdMs: 3000, round: (a) => times(50, () => a.session(overwrite.subarray(0, -1))) },
    { name: "watches", holdMs: 4000, round: (a) => times(2, () => a.session(...watches).resume()) },
    { name: "same-size overwrites", holdMs: 1000, round: (a) => a.session(...times(15, () => overwrite)).resume() },
    { name: "auth packets of 1 MB", holdMs: 500, round: (a) => a.session(hugeAuth, hugeAuth).resume() },
    {
      name: "repeated auth packets",
      holdMs: 3000,
      sharesAddress: true,
      round: (a) => times(5, () => a.session(...times(30, () => largeAuth)).resume()),
    },
    {
      name: "wrong session passwords",
      holdMs: 500,
      round: (a) => times(40, () => a.send(a.target.port, connectFrame(BigInt(++serial))).resume()),
    },
    {
      name: "event streams",
      holdMs: 5000,
      async round(attacker) {
        const stream = (level: number) => http("GET", `/v1/events${deepNode(level + 1)}?recursive=true`);
        times(DEEP_LEVELS, (level) => attacker.send(attacker.target.gatewayPort, stream(level)));
        await sleep(1000);
        attacker.session(...times(8, () => deepWrite)).resume();
      },
    },
    {
      name: "unread admin responses",
      holdMs: 5000,
      round: (a) => times(10, () => a.send(a.target.adminPort, http("GET", "/commands/watches"))),
    },
    {
      name: "digest logins with unique users",
      holdMs: 3000,
      round: (a) =>
        times(50, () => {
          const headers = [`Authorization: Basic ${btoa(`user${++serial}:password`)}`];
          return a.send(a.target.gatewayPort, http("GET", "/v1/nodes/abuse", { headers })).resume();
        }),
    },
    {
      name: "sign-ins",
      holdMs: 400,
      round: (a) =>
        times(10, () => {
          const headers = ["Content-Type: application/json"];
          const body = JSON.stringify({ user: `user${++serial}`, password: "password" });
          return a.send(a.target.gatewayPort, http("POST", "/v1/sign-in", { headers, body })).resume();
        }),
    },
  ];
}
