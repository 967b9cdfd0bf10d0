/** Attacks with input that is cheap to send and costly to read. All connections of an attack send it at the same moment. */
import type { Socket } from "node:net";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, createSecureContext, type SecureContext, type SecureVersion } from "node:tls";
import { encodeElectionGreeting } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { exists, getData, ping, setData } from "@vivarium/test-support";
import { certificates } from "../fuzz/certificates.ts";
import { clientHello, handshakeMessage, tlsRecord } from "../fuzz/client-hello.ts";
import { type Attack, type Attacker, connectFrame, frame, http, type PortName, times, untilEvent } from "./attacker.ts";
import {
  type Chain,
  constrainedChain,
  distributionPointChain,
  explicitCurveChain,
  slowSignatureChain,
} from "./costly-chains.ts";
import { CIPHER_SUITE, ContentType, holdHandshake, RecordWriter } from "./tls-forgery.ts";
import { LARGE_NODE } from "./well-behaved-clients.ts";

const HOLD_MS = 1000;
/** A server accepts one connection in each turn, so input that comes too soon would be spread over many. */
const ACCEPT_MS = 300;
const FLOOD_BYTES = 1 << 20;
const MAX_RECORD_BYTES = 16 << 10;
/** The records of one connection fill about `FLOOD_BYTES`. */
const TINY_RECORDS = 45_000;
const TRUSTED = { secureContext: createSecureContext({ ...certificates("bob"), ciphers: CIPHER_SUITE }) };

const PORT_LABELS: Readonly<Record<PortName, string>> = {
  port: "client port",
  securePort: "client port",
  electionPort: "election port",
  quorumPort: "quorum port",
  adminPort: "admin port",
  metricsPort: "metrics port",
  gatewayPort: "gateway port",
};

/** Prepares a new connection, and returns what it will send. Returns undefined if the server has closed it. */
type Prepare = (socket: Socket) => Uint8Array | Promise<Uint8Array | undefined>;

function flood(connections: number, prepare: Prepare): (attacker: Attacker, port: number) => Promise<void> {
  return async (attacker, port) => {
    const prepared = await Promise.all(
      times(connections, async () => {
        const socket = attacker.send(port).resume();
        await untilEvent(socket, "connect");
        return { socket, bytes: await prepare(socket) };
      }),
    );
    if (prepared.every(({ bytes }) => bytes === undefined)) throw new Error("no connection became ready to attack");
    await sleep(ACCEPT_MS);
    for (const { socket, bytes } of prepared) if (bytes !== undefined) socket.write(bytes);
  };
}

/** Returns the attack for each of the ports, and with TLS on the client port also for I/O threads. */
function onPorts(
  name: string,
  setup: "plain" | "TLS",
  ports: readonly PortName[],
  run: (attacker: Attacker, port: number) => Promise<unknown>,
): Attack[] {
  return ports.flatMap((port) =>
    (port === "securePort" ? (["TLS", "TLS and ioThreads"] as const) : [setup]).map((setup) => ({
      name: `${name}, ${PORT_LABELS[port]}, ${setup}`,
      setup,
      holdMs: HOLD_MS,
      round: (attacker: Attacker) => run(attacker, attacker.target[port]),
    })),
  );
}

/** Returns `head`, followed by copies of `unit` up to about this size. */
function repeated(head: Uint8Array | string, unit: Uint8Array | string, bytes = FLOOD_BYTES): Buffer {
  return Buffer.concat([Buffer.from(head), Buffer.alloc(bytes - (bytes % unit.length), unit)]);
}

/** Completes a handshake as a client with a valid certificate, and then sends the records that `write` returns. */
function afterHandshake(write: (writer: RecordWriter) => Uint8Array[]): Prepare {
  return async (socket) => {
    const handshake = await holdHandshake(socket, TRUSTED);
    if (handshake === null) return undefined;
    socket.write(handshake.lastFlight);
    // Let the well-behaved clients run between the connections.
    await nextTurn();
    return Buffer.concat(write(new RecordWriter(handshake.secret)));
  };
}

const inFullRecords = (bytes: Buffer): Prepare =>
  afterHandshake((writer) =>
    times(Math.ceil(bytes.length / MAX_RECORD_BYTES), (i) =>
      writer.record(bytes.subarray(i * MAX_RECORD_BYTES, (i + 1) * MAX_RECORD_BYTES)),
    ),
  );

/** What an attacker without a certificate can send. */
function handshakeAttacks(): Attack[] {
  const ports = ["securePort", "electionPort", "quorumPort", "adminPort", "gatewayPort"] as const;
  const present = (create: () => Chain, connections: number, maxVersion: SecureVersion = "TLSv1.3") => {
    let secureContext: SecureContext | undefined;
    const run = flood(connections, async (socket) => (await holdHandshake(socket, { secureContext }))?.lastFlight);
    return (attacker: Attacker, port: number) => {
      secureContext ??= createSecureContext({ ...create(), maxVersion });
      return run(attacker, port);
    };
  };
  const hello = clientHello(new SeededRandom(1));
  const longHello = [...handshakeMessage(1, new Uint8Array(60_000))];
  const inputs = {
    "a ClientHello in one-byte records": Buffer.concat(longHello.map((byte) => tlsRecord(Uint8Array.of(byte)))),
    "empty handshake records": repeated("", tlsRecord(new Uint8Array(0))),
    "ChangeCipherSpec records": repeated(hello, tlsRecord(Uint8Array.of(1), ContentType.changeCipherSpec)),
    "warning alerts": repeated(hello, tlsRecord(Uint8Array.of(1, 90), ContentType.alert)),
  };
  const floods = {
    "long untrusted chains": present(() => slowSignatureChain(99), 20),
    "long untrusted chains with name constraints": present(() => constrainedChain(39_000), 8),
    // These are just within the limit on a chain's certificates, or the default limit on a handshake's size.
    "medium untrusted chains": present(() => slowSignatureChain(15), 40),
    "medium untrusted chains in TLS 1.2": present(() => slowSignatureChain(15), 8, "TLSv1.2"),
    "medium untrusted chains with name constraints": present(() => constrainedChain(15_000), 20),
    "medium untrusted chains with relative distribution points": present(() => distributionPointChain(15_000), 20),
    "medium untrusted chains with explicit curves": present(() => explicitCurveChain(24), 8),
    // These have the size of real chains, so a limit in bytes does not stop them.
    "short untrusted chains": present(() => slowSignatureChain(6), 120),
    "short untrusted chains with name constraints": present(() => constrainedChain(8000), 60),
    "ClientHello messages": flood(400, () => hello),
    ...Object.fromEntries(Object.entries(inputs).map(([name, bytes]) => [name, flood(60, () => bytes)])),
  };
  return Object.entries(floods).flatMap(([name, run]) => onPorts(name, "TLS", ports, run));
}

const chunked = (method: string, path: string) =>
  `${method} ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n`;

/** For each HTTP port, a cheap route and one that reads a body if the port has one. */
const HTTP_ROUTES = [
  { port: "adminPort", cheap: "/commands/ruok", upload: chunked("POST", "/commands/shed_connections") },
  { port: "metricsPort", cheap: "/metrics", upload: chunked("POST", "/metrics") },
  { port: "gatewayPort", cheap: "/v1/nodes/abuse", upload: chunked("POST", "/v1/multi") },
] as const;

function httpAttacks(): Attack[] {
  return HTTP_ROUTES.flatMap(({ port, cheap, upload }) => {
    const inputs = {
      "one-byte chunks in a GET": repeated(chunked("GET", cheap), "1\r\nx\r\n"),
      "one-byte chunks in a POST": repeated(upload, "1\r\nx\r\n"),
      "pipelined requests": repeated("", http("GET", cheap)),
      "pipelined requests with tiny headers": repeated("", http("GET", "/", { headers: times(95, () => "a:") })),
      "empty lines": repeated("", "\r\n"),
    };
    return Object.entries(inputs).flatMap(([name, bytes]) => {
      const [plain, secure] = [flood(120, () => bytes), flood(120, inFullRecords(bytes))];
      return [
        ...onPorts(name, "plain", [port], plain),
        ...onPorts(name, "TLS", port === "metricsPort" ? [] : [port], secure),
      ];
    });
  });
}

function frameAttacks(): Attack[] {
  const session = connectFrame(0n);
  const inputs = {
    pings: repeated(session, frame(ping)),
    "tiny reads": repeated(session, frame(exists("/"))),
    "tiny writes that fail": repeated(session, frame(setData("/-", "")), FLOOD_BYTES / 8),
  };
  // Without TLS, an attacker can claim to be a member. Only a server that is not one must be harmless.
  const greeting = encodeElectionGreeting({ serverId: 99, addresses: [{ host: "127.0.0.1", port: 1 }] });
  const vote = Buffer.alloc(44);
  vote.writeInt32BE(vote.length - 4);
  const [votes, zeros] = [repeated(greeting, vote), Buffer.alloc(FLOOD_BYTES)];
  return [
    ...Object.entries(inputs).flatMap(([name, bytes]) => [
      ...onPorts(
        name,
        "plain",
        ["port"],
        flood(60, () => bytes),
      ),
      ...onPorts(name, "TLS", ["securePort"], flood(60, inFullRecords(bytes))),
    ]),
    ...onPorts(
      "votes of a non-member",
      "plain",
      ["electionPort"],
      flood(20, () => votes),
    ),
    ...onPorts(
      "zeros",
      "plain",
      ["port", "electionPort", "quorumPort"],
      flood(60, () => zeros),
    ),
  ];
}

/** What a client with a valid certificate can send. */
function recordAttacks(): Attack[] {
  const session = connectFrame(0n);
  const largeWrite = frame(setData("/-", new Uint8Array(1_000_000))).subarray(0, TINY_RECORDS);
  const largeBody = (path: string) => Buffer.from(http("PUT", path, { body: "x".repeat(1_000_000) }));
  const largeReads = repeated(session, frame(getData(LARGE_NODE)), 8000);
  const openings = [
    ["securePort", Buffer.concat([session, largeWrite])],
    ["adminPort", largeBody("/commands/ruok")],
    ["gatewayPort", largeBody("/v1/nodes/-/-")],
  ] as const;
  const unread = afterHandshake((writer) => [writer.record(largeReads), writer.oneByteRecords(largeWrite)]);
  return [
    ...openings.flatMap(([port, bytes]) => {
      const [head, rest] = [bytes.subarray(0, 200), bytes.subarray(200, TINY_RECORDS)];
      const writes: Record<string, (writer: RecordWriter) => Uint8Array[]> = {
        "one-byte records": (writer) => [writer.record(head), writer.oneByteRecords(rest)],
        "empty records": (writer) => [writer.record(head), writer.emptyRecords(TINY_RECORDS)],
        "KeyUpdate messages": (writer) => [writer.record(head), ...times(500, () => writer.keyUpdate())],
      };
      return [
        ...Object.entries(writes).flatMap(([name, write]) =>
          onPorts(name, "TLS", [port], flood(60, afterHandshake(write))),
        ),
        ...onPorts("renegotiations", "TLS", [port], renegotiate),
      ];
    }),
    ...onPorts(
      "one-byte records behind unread replies",
      "TLS",
      ["securePort"],
      flood(60, async (socket) => {
        const bytes = await unread(socket);
        socket.pause();
        return bytes;
      }),
    ),
  ];
}

async function renegotiate(attacker: Attacker, port: number): Promise<void> {
  const secureContext = createSecureContext({ ...certificates("bob"), maxVersion: "TLSv1.2" });
  const sockets = times(100, () =>
    connectTls({ secureContext, socket: attacker.send(port), servername: "localhost" }).on("error", () => {}),
  );
  await Promise.all(sockets.map((socket) => untilEvent(socket.resume(), "secureConnect")));
  for (const socket of sockets) {
    const again = (error: Error | null) => {
      if (error === null && !socket.destroyed) socket.renegotiate({}, (result) => setImmediate(again, result));
    };
    again(null);
  }
}

export function inputAttacks(): Attack[] {
  return [...handshakeAttacks(), ...recordAttacks(), ...httpAttacks(), ...frameAttacks()];
}
