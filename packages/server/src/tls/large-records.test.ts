/** Much data over TLS, which the network decrypts into the same memory again and again (`lendRecords`). */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Connection } from "@vivarium/core/runtime";
import { clientSettings, SecurePort } from "./testing/secure-port.ts";

async function connected(t: TestContext) {
  const port = await SecurePort.open(clientSettings);
  const client = port.connect("bob.pem");
  t.after(() => {
    client.destroy();
    return port.close();
  });
  client.write("hello");
  await once(client, "data");
  // Several records for each read, so that a pause leaves some waiting.
  client.setMaxSendFragment(4096);
  return { client, connection: port.accepted[0] as Connection };
}

test("who resumes and pauses again at once holds the sender back", async (t) => {
  const { client, connection } = await connected(t);
  // More than the operating system keeps.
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
  test(`with a pause after every ${pauseEvery} records all comes, in its order, before the end, and none in a pause`, async (t) => {
    const { client, connection } = await connected(t);
    const received: Uint8Array[] = [];
    const memories = new Set<unknown>();
    let isPaused = false;
    connection.onData = (chunk) => {
      assert.equal(isPaused, false);
      memories.add(chunk.buffer);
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
    if (pauseEvery === 50) assert.ok(memories.size < received.length / 2, "this Node.js lets records share memory");
  });
}
