import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Connection } from "@vivarium/core/runtime";
import { clientSettings, SecurePort, type Settings } from "./testing/secure-port.ts";

/** Returns both ends of an established TLS connection. */
async function openConnection(t: TestContext, settings: Settings = {}) {
  const port = await SecurePort.open({ ...clientSettings, ...settings });
  const client = port.connect("bob.pem");
  t.after(() => {
    client.destroy();
    return port.close();
  });
  client.write("hello");
  await once(client, "data");
  // Each read yields several records, so some are still buffered when the connection pauses.
  client.setMaxSendFragment(4096);
  return { client, connection: port.accepted[0] as Connection };
}

test("a receiver that pauses again right after it unpauses keeps backpressure on the sender", async (t) => {
  const { client, connection } = await openConnection(t);
  // More than the socket buffers can hold.
  client.write(new Uint8Array(64 << 20));
  const pausedAtRecord = () => new Promise((resolve) => (connection.onData = () => resolve(connection.pause())));
  for (let record = 0; record < 100; record++) {
    connection.resume();
    await pausedAtRecord();
    for (let turn = 0; turn < 200; turn++) {
      await nextTurn();
      connection.resume();
      connection.pause();
    }
  }
  assert.notEqual(client.writableLength, 0);
});

for (const pauseEvery of [1, 3, 50]) {
  test(`with a pause after every ${pauseEvery} records all data arrives in order before the end, and none while paused`, async (t) => {
    const { client, connection } = await openConnection(t);
    const received: Uint8Array[] = [];
    let isPaused = false;
    connection.onData = (chunk) => {
      assert.equal(isPaused, false);
      if (received.push(chunk.slice()) % pauseEvery !== 0) return;
      isPaused = true;
      connection.pause();
      setImmediate(() => {
        isPaused = false;
        connection.resume();
      });
    };
    const sent = randomBytes(4_000_000);
    client.end(sent);
    await new Promise<void>((resolve) => (connection.onEnd = resolve));
    assert.ok(sent.equals(Buffer.concat(received)));
  });
}

test("large output is encrypted only as fast as the client reads it", async (t) => {
  const { client, connection } = await openConnection(t, { ioThreads: 0 });
  const sent = randomBytes(16 << 20);
  const received: Buffer[] = [];
  let mostHeldBytes = 0;
  let wasInTransit = false;
  client.on("data", (chunk: Buffer) => {
    wasInTransit ||= connection.isOutputInTransit === true;
    received.push(chunk);
    mostHeldBytes = Math.max(mostHeldBytes, connection.heldBytes ?? Number.NaN);
  });
  assert.equal(connection.write(sent), false);
  connection.end();
  assert.notEqual(connection.bufferedBytes, 0);
  await once(client, "end");
  assert.ok(sent.equals(Buffer.concat(received)));
  assert.ok(wasInTransit, "the output waits for the server, and not for the client");
  assert.ok(mostHeldBytes < 128 << 10, `${mostHeldBytes} bytes of ciphertext were held`);
});
