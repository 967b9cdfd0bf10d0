/** Tests that a TLS connection does not read a buffer that it reports as sent, which its caller may use for another client. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { getDefaultHighWaterMark, setDefaultHighWaterMark } from "node:stream";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import { type Connection, NodeTlsNetwork } from "@vivarium/core/runtime";
import { clientSettings, SecurePort } from "./testing/secure-port.ts";
import { readTestdata } from "./testing/testdata.ts";

async function openPort(t: TestContext): Promise<SecurePort> {
  const port = await SecurePort.open({ ...clientSettings, ioThreads: 0 });
  t.after(() => port.close());
  return port;
}

/** Writes a copy of `bytes`, and overwrites that copy as soon as the connection reports no buffered output. */
function writeAndReuse(connection: Connection, bytes: Buffer): void {
  const reused = Buffer.from(bytes);
  connection.write(reused);
  if (connection.bufferedBytes === 0) return void reused.fill(0);
  const { onDrain } = connection;
  connection.onDrain = () => {
    onDrain();
    reused.fill(0);
  };
}

const HIGH_WATER_BYTES = getDefaultHighWaterMark(false);
const WRITE_SIZES = [
  [10],
  [10, 10],
  ...[20_000, 100_000, 1 << 20].flatMap((size) => [[size], [10, size], [size, 10], [size, size]]),
  ...[-1, 0, 1].map((offset) => [10, HIGH_WATER_BYTES - 10 + offset]),
];

/** Returns a client that does not read yet, and the server's side of its connection, which has no output. */
async function openIdleConnection(t: TestContext): Promise<{ client: TLSSocket; connection: Connection }> {
  const port = await openPort(t);
  const client = port.connect("bob.pem");
  client.write("hello");
  await once(client, "data");
  const connection = port.accepted[0] as Connection;
  // The server's socket has finished its echo once it has received more input, which is not echoed.
  await new Promise((resolve) => {
    connection.onData = resolve;
    client.pause().write("again");
  });
  await nextTurn();
  return { client, connection };
}

async function assertSentIntact(t: TestContext, sizes: readonly number[]): Promise<void> {
  const { client, connection } = await openIdleConnection(t);
  const writes = sizes.map((size) => randomBytes(size));
  for (const bytes of writes) writeAndReuse(connection, bytes);
  const expected = Buffer.concat(writes);
  const received: Buffer[] = [];
  for await (const chunk of client) {
    received.push(chunk);
    // An ended connection would report no drain.
    if (Buffer.concat(received).length === expected.length) connection.end();
  }
  assert.ok(Buffer.concat(received).equals(expected));
}

for (const sizes of WRITE_SIZES) {
  test(`a TLS connection sends writes of ${sizes.join(" and ")} bytes intact, although their buffers are reused`, (t) =>
    assertSentIntact(t, sizes));
}

test("a write in several parts is intact if the application has raised the default high-water mark", (t) => {
  setDefaultHighWaterMark(false, 1 << 20);
  t.after(() => setDefaultHighWaterMark(false, HIGH_WATER_BYTES));
  return assertSentIntact(t, [100_000]);
});

test("a large write is reported as buffered, and is not copied", async (t) => {
  const { client, connection } = await openIdleConnection(t);
  const bytes = Buffer.alloc(100_000);
  connection.write(bytes);
  assert.equal(connection.bufferedBytes, bytes.length);
  bytes.fill(1);
  connection.end();
  assert.equal(Buffer.concat(await client.toArray()).at(-1), 1);
});

test("a TLS connection that is still connecting sends a write intact, although its buffer is reused", async (t) => {
  const { port } = await openPort(t);
  let finishLookup = (): void => {};
  const socket = connect({
    host: "localhost",
    port,
    family: 4,
    lookup: (_host, _options, callback) => {
      finishLookup = () => callback(null, "127.0.0.1", 4);
    },
  });
  const pem = readTestdata("bob.pem");
  const configure = async () => ({ socket, ca: readTestdata("ca.pem"), key: pem, cert: pem });
  const connection = new NodeTlsNetwork({ configure }).connect({ host: "localhost", port });
  t.after(() => connection.destroy());
  await nextTurn();

  writeAndReuse(connection, Buffer.from("hello"));
  finishLookup();
  const echo = await new Promise((resolve) => {
    connection.onData = (chunk) => resolve(Buffer.from(chunk).toString());
    connection.onClose = resolve;
  });
  assert.equal(echo, "hello");
});
