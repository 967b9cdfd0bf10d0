// While the server has paused a connection, the client's pings wait in the socket. That must not count as client
// silence.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { create, getData, ping } from "@vivarium/test-support";
import { type Settings, TestBed } from "../service/testing/test-bed.ts";

const TIMEOUT_MS = 2000;
const SYNC_MS = 4 * TIMEOUT_MS;
const SHORT_CONNECTION_TIMEOUT = { "nio.sessionlessCnxnTimeout": 1000 };

// One large write fills the window. Small writes do not use it.
setInternalSizes({ heavyWriteWindowBytes: 1 });

const limits: readonly (readonly [name: string, limit: Settings, dataBytes: number])[] = [
  ["globalOutstandingLimit", { globalOutstandingLimit: 1 }, 1],
  ["request_throttle_max_requests", { request_throttle_max_requests: 1 }, 1],
  ["the window for large writes", {}, 17_000],
];

/** Creates a client with three writes, of which the server admits only the first ones until its disk has synced. */
async function startThrottledClient(limit: Settings, dataBytes: number) {
  const bed = await TestBed.start({ ...limit, ...SHORT_CONNECTION_TIMEOUT });
  const client = await bed.client({ timeOut: TIMEOUT_MS });
  bed.disk.syncDelayMs = SYNC_MS;
  client.sendBatch(...["/a", "/b", "/c"].map((path) => create(path, { data: "x".repeat(dataBytes) })));
  await bed.settle();
  bed.disk.syncDelayMs = 0;
  return { bed, client };
}

for (const [name, limit, dataBytes] of limits) {
  test(`a client that is throttled by ${name} keeps its session and its connection`, async () => {
    const { bed, client } = await startThrottledClient(limit, dataBytes);
    for (let ms = 0; ms < 2 * SYNC_MS; ms += 500) {
      client.send(ping);
      await bed.clock.run(500);
    }
    assert.equal(client.isClosed, false);
    assert.equal(await client.outcome(getData("/c")), "OK");
    await bed.stop();
  });

  test(`a client that dies while it is throttled by ${name} loses its session`, async () => {
    const { bed } = await startThrottledClient(limit, dataBytes);
    await bed.clock.run(2 * SYNC_MS);
    assert.equal(bed.server.sessions.size, 0);
    await bed.stop();
  });
}

test("a session does not expire while its createSession waits for the disk", async () => {
  const bed = await TestBed.start();
  bed.disk.syncDelayMs = SYNC_MS;
  const client = await bed.connect();
  await client.handshake({ timeOut: TIMEOUT_MS });
  bed.disk.syncDelayMs = 0;
  await bed.clock.run(SYNC_MS);
  assert.equal(await client.outcome(create("/a")), "OK");
  await bed.stop();
});

test("a client that is throttled because it does not read its replies loses its session", async () => {
  const bed = await TestBed.start();
  const client = await bed.client({ timeOut: TIMEOUT_MS });
  await client.call(create("/large", { data: "x".repeat(900_000) }));
  client.connection.pause();
  for (let i = 0; i < 20; i++) client.send(getData("/large"));
  await bed.settle();
  assert.equal(bed.server.connectionOf(client.session.sessionId)?.isReading, false);
  await bed.clock.run(2 * TIMEOUT_MS);
  assert.equal(bed.server.sessions.size, 0);
  await bed.stop();
});
