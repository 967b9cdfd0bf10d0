/** Tests that a peer can make TLS use only a bounded part of each event-loop turn, and bounded memory. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { mock, type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { TLSSocket } from "node:tls";
import { type Connection, InputQueue, VirtualClock } from "@vivarium/core/runtime";
import { createTempDirectory, slowSteps } from "@vivarium/test-support";
import { HandshakeMemory } from "./handshake-memory.ts";
import { LARGE_PART_BUFFER_BYTES, LargeParts } from "./large-parts.ts";
import { issue, pemOf } from "./testing/certificates.ts";
import { clientSettings, SecurePort, type Settings } from "./testing/secure-port.ts";
import { testdata } from "./testing/testdata.ts";
import { DATA_RECORD, HANDSHAKE_RECORD } from "./tls-records.ts";
import { LARGE_HANDSHAKE_BYTES, TlsTransport } from "./tls-transport.ts";

const ALERT_RECORD = 0x15;
const handshakeLimit = { bytes: 40 << 10, setting: "ssl.maxHandshakeBytes" };
const noop = (): void => {};

const record = (type: number, length: number) =>
  Buffer.from([type, 3, 3, length >> 8, length, ...Buffer.alloc(length)]);
const records = (count: number, type: number, length: number) => Buffer.concat(Array(count).fill(record(type, length)));

/** Each queue has its own clock, so that a test decides which one runs. */
function openQueues() {
  const clocks = { handshakes: new VirtualClock(), large: new VirtualClock(), records: new VirtualClock() };
  const queues = {
    hellos: new InputQueue(clocks.handshakes),
    handshakes: new InputQueue(clocks.handshakes),
    largeHandshakes: new InputQueue(clocks.large),
    records: new InputQueue(clocks.records),
  };
  return { clocks, queues };
}

/** A transport on a socket that is not connected. */
function openTransport({
  problemOf = (): string | null => null,
  hasChain = (): boolean => false,
  memory = new HandshakeMemory(1 << 20),
  largeParts = new LargeParts(),
  port = openQueues(),
} = {}) {
  const { clocks, queues } = port;
  const seen = { starts: 0, bytes: 0, error: "" };
  const socket = new Socket().on("error", ({ message }) => (seen.error = message));
  const onStart = () => seen.starts++;
  const states: string[] = [];
  const onState = (state: string) => states.push(state);
  const transport = new TlsTransport({
    socket,
    queues,
    handshakeLimit,
    memory,
    largeParts,
    onStart,
    onState,
    problemOf,
    hasChain,
  });
  transport.on("data", ({ length }: Uint8Array) => (seen.bytes += length));
  return { clocks, queues, seen, states, socket, transport };
}

test("a handshake counts as queued until all its input is read", async () => {
  const { clocks, states, socket } = openTransport();
  socket.push(record(HANDSHAKE_RECORD, 3000));
  assert.deepEqual(states, ["queued"]);
  await clocks.handshakes.run(0);
  assert.deepEqual(states, ["queued", "unanswered"]);
});

test("no handshake starts for a client that disconnects while it waits", async () => {
  const { clocks, queues, seen, socket } = openTransport();
  assert.equal(socket.push(record(HANDSHAKE_RECORD, 2000)), true, "a paused socket does not report its end");
  socket.push(null);
  assert.equal(queues.hellos.length, 0);
  await clocks.handshakes.run(0);
  assert.deepEqual([seen.starts, socket.destroyed], [0, true]);
});

test("a handshake waits for its turn, continues among the large ones, and ends at its limit", async () => {
  const { clocks, seen, socket } = openTransport();
  assert.equal(socket.push(records(4, HANDSHAKE_RECORD, (16 << 10) - 5)), false);
  assert.deepEqual(seen, { starts: 0, bytes: 0, error: "" });
  await clocks.handshakes.run(0);
  assert.deepEqual([seen.starts, seen.bytes >> 10, seen.error], [1, LARGE_HANDSHAKE_BYTES >> 10, ""]);
  await clocks.large.run(0);
  assert.equal(seen.bytes >> 10, handshakeLimit.bytes >> 10);
  assert.match(seen.error, /more than 40960 bytes in its TLS handshake/);
});

for (const [hasChain, expected] of [
  // The first 4 KiB may be a ClientHello, which is read in one turn.
  [false, "11111222221212"],
  [true, "11111112222222"],
] as const) {
  test(`the parts of two handshakes are read in the order ${expected} ${hasChain ? "after" : "before"} their chains`, async () => {
    const first = openTransport({ hasChain: () => hasChain });
    const second = openTransport({ hasChain: () => hasChain, port: first });
    let order = "";
    first.transport.on("data", () => (order += "1"));
    second.transport.on("data", () => (order += "2"));
    for (const { socket } of [first, second]) socket.push(record(HANDSHAKE_RECORD, 7000));
    await nextTurn();
    assert.equal(order, "", "no part skips the queue");
    await first.clocks.handshakes.run(0);
    assert.equal(order, expected);
  });
}

for (const length of [300, 1019, 1500, 2043, 6000]) {
  test(`no part of a handshake message of ${length} bytes fills the 1 KiB input buffer of a TLS socket`, async () => {
    const { clocks, seen, socket, transport } = openTransport();
    let mostBytes = 0;
    transport.on("data", (part: Uint8Array) => (mostBytes = Math.max(mostBytes, part.length)));
    socket.push(record(HANDSHAKE_RECORD, length));
    await clocks.handshakes.run(0);
    assert.equal(seen.bytes, length + 5);
    assert.ok(mostBytes < 1024, `a part has ${mostBytes} bytes`);
  });
}

test("a handshake stays in the queue in which its chain was decoded", async () => {
  const { clocks, seen, socket } = openTransport({ hasChain: () => true });
  socket.push(record(HANDSHAKE_RECORD, 12_000));
  await clocks.handshakes.run(0);
  assert.equal(seen.bytes, 12_005);
});

for (const [outcome, expected] of [
  ["waits", /did not finish its large TLS handshake/],
  ["has finished", /^$/],
  ["has been closed", /^$/],
] as const) {
  test(`a large ClientHello ${outcome === "waits" ? "counts" : "does not count"} as memory if its handshake ${outcome}`, async () => {
    const memory = new HandshakeMemory(6 << 10);
    const answerHello = async () => {
      const opened = openTransport({ memory });
      opened.socket.write = () => true;
      opened.socket.push(record(HANDSHAKE_RECORD, 7000));
      await opened.clocks.handshakes.run(0);
      opened.transport.write(Buffer.alloc(100));
      return opened;
    };
    const first = await answerHello();
    if (outcome === "has finished") first.transport.onSecure(new Socket());
    if (outcome === "has been closed") first.transport.destroy();
    const evict = mock.method(first.transport, "evict");
    await answerHello();
    await nextTurn();
    assert.match(first.seen.error, expected);
    assert.equal(evict.mock.callCount(), outcome === "waits" ? 1 : 0);
  });
}

test("a part of a handshake that has a problem does not reach OpenSSL", async () => {
  const { clocks, seen, socket } = openTransport({ problemOf: () => "a problem" });
  socket.push(record(HANDSHAKE_RECORD, 2000));
  await clocks.handshakes.run(0);
  assert.deepEqual(seen, { starts: 1, bytes: 0, error: "a problem" });
});

for (const [type, expected] of [
  [DATA_RECORD, /^$/],
  [HANDSHAKE_RECORD, /keeps trying to renegotiate/],
] as const) {
  test(`after the handshake, many records of type ${type} in small chunks give the error ${expected}`, async () => {
    const { clocks, seen, socket, transport } = openTransport();
    transport.onSecure(new Socket());
    const input = records(200, type, 300);
    for (let start = 0; start < input.length; start += 7) socket.push(input.subarray(start, start + 7));
    await clocks.records.run(0);
    assert.match(seen.error, expected);
  });
}

test("no record reaches OpenSSL while the TLS socket shuts its stream down", async () => {
  const { clocks, seen, socket, transport } = openTransport();
  let finish = noop;
  const secured = new Duplex({ read: noop, final: (done) => (finish = done) });
  transport.onSecure(secured as Socket);
  secured.end();
  socket.push(record(DATA_RECORD, 40));
  await clocks.records.run(0);
  assert.equal(seen.bytes, 0);
  finish();
  await once(secured, "finish");
  await clocks.records.run(0);
  assert.equal(seen.bytes, 45);
});

for (const count of [1, 2]) {
  test(`an invalid record after ${count} empty writes gets an alert`, async () => {
    const { clocks, socket, transport } = openTransport();
    const sentTypes: (number | undefined)[] = [];
    socket.write = (chunk: Uint8Array) => sentTypes.push(chunk[0]) > 0;
    const secured = new TLSSocket(transport, { isServer: true }).on("error", noop);
    transport.onSecure(secured);
    await nextTurn();
    secured.cork();
    for (let written = 0; written < count; written++) secured.write("");
    secured.uncork();
    socket.push(record(DATA_RECORD, 32));
    await clocks.records.run(0);
    assert.deepEqual(sentTypes, [ALERT_RECORD]);
  });
}

test("large output is in transit only while TLS keeps passing it on", async () => {
  const { socket, transport } = openTransport();
  socket.write = (_chunk, callback) => {
    process.nextTick(callback as unknown as () => void);
    return true;
  };
  // It stops after the first part, as OpenSSL does while it waits for the rest of a KeyUpdate message.
  const secured = new Duplex({ write: (chunk) => transport.write(Buffer.from(chunk)) });
  transport.onSecure(secured as Socket);
  secured.write(Buffer.alloc(1 << 20));
  assert.equal(transport.isOutputInTransit, true);
  await nextTurn();
  await nextTurn();
  assert.deepEqual([transport.isOutputInTransit, secured.writableLength], [false, 1 << 20]);
});

test("the copy of large output is freed only after it has been sent", () => {
  const { socket, transport } = openTransport();
  let onSent = noop;
  socket.write = (_chunk, callback) => {
    onSent = callback as unknown as () => void;
    return true;
  };
  const chunk = Buffer.alloc(16 << 10);
  transport.write(chunk, noop);
  assert.equal(chunk.length, 16 << 10);
  onSent();
  assert.equal(chunk.length, 0);
});

test("output that the client does not read is held, and is not in transit", () => {
  const { socket, transport } = openTransport();
  // A corked socket keeps its output, as one does whose peer has stopped reading.
  socket.cork();
  const secured = new Duplex({ write: (chunk) => transport.write(Buffer.from(chunk)) });
  transport.onSecure(secured as Socket);
  secured.write(Buffer.alloc(16 << 20));
  assert.notEqual(socket.writableLength, 0);
  assert.equal(transport.heldBytes, socket.writableLength + LARGE_PART_BUFFER_BYTES);
  assert.equal(transport.isOutputInTransit, false);
});

/** An established connection. `send` writes a reply, and returns the size of the largest part that was encrypted. */
function openReader(largeParts: LargeParts) {
  const { transport } = openTransport({ largeParts });
  let mostBytes = 0;
  const secured = new Duplex({
    write(part: Uint8Array, _encoding, done) {
      mostBytes = Math.max(mostBytes, part.length);
      done();
    },
  });
  transport.onSecure(secured as Socket);
  const send = (length: number): number => {
    mostBytes = 0;
    secured.write(Buffer.allocUnsafe(length));
    return mostBytes;
  };
  return { transport, send };
}

test("of many clients that read a large value once, few get large parts, and those report the buffer", () => {
  const largeParts = new LargeParts();
  const outcomes = Array.from({ length: 500 }, () => {
    const { transport, send } = openReader(largeParts);
    return [send(100_000), transport.heldBytes];
  });
  const large = Array(43).fill([65_536, LARGE_PART_BUFFER_BYTES]);
  assert.deepEqual(outcomes, [...large, ...Array(457).fill([16_000, 0])]);
});

test("a client that keeps reading large values gets large parts after many that have read one", () => {
  const largeParts = new LargeParts();
  for (let count = 0; count < 500; count++) openReader(largeParts).send(100_000);
  const { send } = openReader(largeParts);
  assert.deepEqual([send(100_000), send(100_000)], [16_000, 65_536]);
});

test("small replies never earn large parts", () => {
  const { transport, send } = openReader(new LargeParts());
  for (let count = 0; count < 100; count++) send(16_000);
  assert.equal(transport.heldBytes, 0);
});

test("a closed connection leaves its large parts to the next one", () => {
  const largeParts = new LargeParts();
  for (let count = 0; count < 100; count++) {
    const { transport, send } = openReader(largeParts);
    if (count % 2 === 0) assert.equal(send(20_000), 20_000);
    transport.destroy();
    send(20_000);
  }
});

test("a handshake that the server has answered does not wait behind new ones", async () => {
  const { clocks, queues, seen, socket, transport } = openTransport();
  socket.cork();
  socket.push(record(HANDSHAKE_RECORD, 95));
  await clocks.handshakes.run(0);
  transport.write(record(HANDSHAKE_RECORD, 95));
  queues.hellos.push("", noop);
  socket.push(record(HANDSHAKE_RECORD, 95));
  assert.equal(seen.bytes, 200);
});

async function openPort(t: TestContext, settings: Settings = {}): Promise<SecurePort> {
  const port = await SecurePort.open({ ...clientSettings, ioThreads: 0, ...settings });
  t.after(() => port.close());
  return port;
}

const HANDSHAKE_SIZES = [
  { prefix: "ssl.", kilobytes: 14, limit: undefined, exceeded: undefined },
  { prefix: "ssl.", kilobytes: 18, limit: undefined, exceeded: 16_384 },
  { prefix: "ssl.", kilobytes: 60, limit: 65_536, exceeded: undefined },
  { prefix: "ssl.", kilobytes: 42, limit: 40_000, exceeded: 40_000 },
  { prefix: "ssl.quorum.", kilobytes: 18, limit: undefined, exceeded: 16_384 },
  { prefix: "ssl.quorum.", kilobytes: 31, limit: 40_000, exceeded: undefined },
] as const;

for (const maxVersion of ["TLSv1.2", "TLSv1.3"]) {
  for (const { prefix, kilobytes, limit, exceeded } of HANDSHAKE_SIZES) {
    const title = `with ${maxVersion} and ${prefix}maxHandshakeBytes=${limit ?? "default"}, a trusted certificate of ${kilobytes} kB`;
    test(`${title} is ${exceeded ? "refused" : "accepted"}`, async (t) => {
      const ca = issue("ca", { isCa: true });
      const trustStore = join(createTempDirectory(), "ca.pem");
      writeFileSync(trustStore, pemOf([], [ca]));
      const pem = pemOf([issue("client", { issuer: ca, hosts: Array(10 * kilobytes).fill("h".repeat(98)) })]);
      const settings = {
        [`${prefix}keyStore.location`]: testdata("server.pem"),
        [`${prefix}trustStore.location`]: trustStore,
        ...(prefix === "ssl." ? { secureClientPort: 2281 } : { sslQuorum: true }),
        ...(limit && { [`${prefix}maxHandshakeBytes`]: limit }),
      };
      const port = await SecurePort.open(settings, prefix === "ssl." ? "secureClients" : "peers");
      t.after(() => port.close());
      assert.equal(await port.sendHello(null, { key: pem, cert: pem, maxVersion }), exceeded ? "closed" : "hello");
      const problem = `it sent more than ${exceeded} bytes in its TLS handshake: give it a shorter certificate chain, or raise ${prefix}maxHandshakeBytes`;
      assert.deepEqual(port.problems, exceeded ? [problem] : []);
    });
  }
}

for (const maxVersion of ["TLSv1.2", "TLSv1.3"]) {
  test(`with ${maxVersion}, a forged certificate of any size, followed by data, closes only its connection`, async (t) => {
    const [ca, forger] = [issue("ca", { isCa: true }), issue("ca", { isCa: true })];
    const trustStore = join(createTempDirectory(), "ca.pem");
    writeFileSync(trustStore, pemOf([], [ca]));
    const port = await openPort(t, { "ssl.trustStore.location": trustStore });
    for (let size = 1; size < 1200; size += 60) {
      const pem = pemOf([issue("client", { issuer: forger, hosts: ["h".repeat(size)] })]);
      const client = port.connect(null, { key: pem, cert: pem, maxVersion });
      client.write("h".repeat(size));
      assert.equal(await port.echoFrom(client), "closed");
    }
  });
}

test("data that arrives together with the end of the handshake does not count towards its limit", async (t) => {
  const port = await openPort(t);
  const echo = await port
    .connect("bob.pem")
    .end(Buffer.alloc(1 << 20))
    .toArray();
  assert.equal(Buffer.concat(echo).length, 1 << 20);
});

async function openConnection(port: SecurePort): Promise<{ client: TLSSocket; connection: Connection }> {
  const client = port.connect("bob.pem").on("error", () => {});
  client.write("hello");
  await once(client, "data");
  return { client, connection: port.accepted.at(-1) as Connection };
}

async function sendOneByteRecords(client: TLSSocket, count: number): Promise<void> {
  for (let sent = 0; sent < count; sent++) await new Promise((resolve) => client.write("x", resolve));
}

test("a paused connection keeps one read of ciphertext, which it reports, and not the records", async (t) => {
  const { client, connection } = await openConnection(await openPort(t));
  const count = 3000;
  connection.pause();
  await sendOneByteRecords(client, count);
  await nextTurn();
  assert.ok((connection.heldBytes ?? 0) >= 4 << 10 && (connection.heldBytes ?? 0) <= 36 << 10);

  const steps = slowSteps(t, 1);
  const received = new Promise<void>((resolve) => {
    connection.onData = () => steps.take() === count && resolve();
  });
  connection.resume();
  await received;
  // Each of the two budgets of a turn ends after one step of 16 records.
  assert.ok(steps.mostPerTurn <= 3 * 16, `${steps.mostPerTurn} records in one turn`);
  assert.equal(connection.heldBytes, 0);
});

test("a connection does not report the shared read buffer as its own while it delivers a request", async (t) => {
  const { client, connection } = await openConnection(await openPort(t));
  const heldBytes = new Promise<number>((resolve) => {
    connection.onData = () => resolve(connection.heldBytes ?? 0);
  });
  client.write("x");
  assert.ok((await heldBytes) < 100, `it reports ${await heldBytes} bytes`);
});

test("the last flights of handshakes are spread over turns too", async (t) => {
  const port = await openPort(t);
  const steps = slowSteps(t, 10);
  const { push } = port.accepted;
  port.accepted.push = (connection) => steps.take() && push.call(port.accepted, connection);
  const echoes = await Promise.all(Array.from({ length: 20 }, () => port.sendHello("bob.pem")));
  assert.deepEqual(new Set(echoes), new Set(["hello"]));
  // One handshake exhausts the budget for new input, and one that for waiting input.
  assert.ok(steps.mostPerTurn <= 2, `${steps.mostPerTurn} handshakes in one turn`);
});
