/** Tests that a TLS connection does not read a buffer after `write` has returned, when its caller may use it for another client. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Connection, NodeTlsNetwork } from "@vivarium/core/runtime";
import { clientSettings, SecurePort } from "./testing/secure-port.ts";
import { readTestdata } from "./testing/testdata.ts";

async function openPort(t: TestContext): Promise<SecurePort> {
  const port = await SecurePort.open({ ...clientSettings, ioThreads: 0 });
  t.after(() => port.close());
  return port;
}

/** Writes a copy of `bytes`, and overwrites that copy at once. */
function writeAndReuse(connection: Connection, bytes: Buffer): void {
  const reused = Buffer.from(bytes);
  connection.write(reused);
  reused.fill(0);
}

for (const sizes of [[10], [20_000], [100_000], [1 << 20], [10, 10], [10, 20_000], [100_000, 10], [100_000, 100_000]]) {
  test(`an idle TLS connection sends writes of ${sizes.join(" and ")} bytes intact, although their buffers are reused`, async (t) => {
    const port = await openPort(t);
    const client = port.connect("bob.pem");
    const connection = await new Promise<Connection>((resolve) => {
      client.write("hello");
      client.once("data", () => resolve(port.accepted[0] as Connection));
    });
    // The server's socket has finished its echo once it has received more input, which is not echoed.
    await new Promise((resolve) => {
      connection.onData = resolve;
      client.pause().write("again");
    });
    await nextTurn();

    const writes = sizes.map((size) => randomBytes(size));
    for (const bytes of writes) writeAndReuse(connection, bytes);
    connection.end();
    assert.ok(Buffer.concat(await client.toArray()).equals(Buffer.concat(writes)));
  });
}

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
