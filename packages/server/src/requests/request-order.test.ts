// Ordering guarantees: a session's requests are answered in order, its reads see its own writes, and other sessions do
// not wait.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  auth,
  create,
  createdPath,
  dataOf,
  exists,
  getChildren,
  getData,
  multi,
  ping,
  type Reply,
  type Request,
  remove,
  setData,
  summarizePackets,
  sync,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const SLOW_SYNC_MS = 50;

/** Starts a server with a slow disk and connects clients to it. */
async function startWithSlowDisk(clients: number) {
  const bed = await TestBed.start();
  const connected = [];
  for (let i = 0; i < clients; i++) connected.push(await bed.client());
  bed.disk.syncDelayMs = SLOW_SYNC_MS;
  return { bed, clients: connected };
}

async function stop(bed: TestBed): Promise<void> {
  bed.disk.syncDelayMs = 0;
  await bed.stop();
}

test("pipelined reads and writes are answered in order, and each read sees the writes before it", async () => {
  const { bed, clients } = await startWithSlowDisk(1);
  const [client] = clients;
  assert.ok(client);
  const requests: Request[] = [create("/a", { data: "0" })];
  for (let i = 1; i <= 20; i++) requests.push(getData("/a"), setData("/a", String(i)), ping, sync("/a"));
  const xids = requests.map((request) => client.send(request));
  await bed.settle();
  assert.deepEqual(client.take(), [], "nothing is answered before it is on disk");
  await bed.clock.run(10 * SLOW_SYNC_MS);
  const replies = client.take() as Reply[];
  assert.deepEqual(
    replies.map(({ xid }) => xid),
    xids,
  );
  assert.deepEqual(
    replies.filter((_, i) => i % 4 === 1).map(dataOf),
    Array.from({ length: 20 }, (_, i) => String(i)),
  );
  const zxids = replies.map(({ zxid }) => zxid);
  assert.deepEqual(
    zxids,
    zxids.toSorted((a, b) => a - b),
    "zxids never decrease",
  );
  await stop(bed);
});

test("a failed write is answered in order, and its reply carries the zxid that it consumed", async () => {
  const { bed, clients } = await startWithSlowDisk(1);
  const [client] = clients;
  assert.ok(client);
  const before = bed.server.lastProcessedZxid;
  for (const request of [create("/a"), create("/a"), remove("/none"), exists("/a"), create("/a/b")])
    client.send(request);
  await bed.clock.run(10 * SLOW_SYNC_MS);
  const replies = client.take() as Reply[];
  assert.deepEqual(summarizePackets(replies), ["#1 OK", "#2 NODEEXISTS", "#3 NONODE", "#4 OK", "#5 OK"]);
  assert.deepEqual(
    replies.map(({ zxid }) => zxid - before),
    [1, 2, 3, 3, 4],
  );
  await stop(bed);
});

test("reads of one session do not wait for another's writes, and do not see them before they are on disk", async () => {
  const { bed, clients } = await startWithSlowDisk(2);
  const [writer, reader] = clients;
  assert.ok(writer && reader);
  writer.send(create("/a"));
  assert.equal(await reader.outcome(exists("/a")), "NONODE");
  assert.deepEqual(writer.take(), []);
  await bed.clock.run(2 * SLOW_SYNC_MS);
  assert.equal(await reader.outcome(exists("/a")), "OK");
  assert.deepEqual(summarizePackets(writer.take()), ["#1 OK"]);
  await stop(bed);
});

for (const reconnects of [1, 2]) {
  for (const reads of [[exists("/a")], [sync("/"), exists("/a")]]) {
    test(`after ${reconnects} lost connections, a session that ${reads.length === 1 ? "reads" : "syncs and reads"} sees its earlier write`, async () => {
      const { bed, clients } = await startWithSlowDisk(1);
      let [client] = clients;
      client?.send(create("/a"));
      for (let i = 0; i < reconnects; i++) {
        await bed.settle();
        assert.ok(client?.connectResponse);
        const { sessionId, passwd } = client.connectResponse;
        client.connection.destroy();
        await bed.settle();
        client = await bed.client({ sessionId, passwd });
      }
      for (const request of reads) client?.send(request);
      await bed.clock.run(2 * SLOW_SYNC_MS);
      assert.deepEqual(
        summarizePackets(client?.take() ?? []),
        reads.map((_, at) => `#${at + 1} OK`),
      );
      await stop(bed);
    });
  }
}

test("group commit: writes that arrive during an fsync share the next one", async () => {
  const { bed, clients } = await startWithSlowDisk(20);
  const before = bed.server.tree.nodes.size;
  let syncs = 0;
  bed.disk.fault = (operation) => {
    if (operation === "datasync") syncs++;
    return null;
  };
  clients[0]?.send(create("/first"));
  await bed.settle();
  for (const [i, client] of clients.entries()) for (let n = 0; n < 5; n++) client.send(create(`/n-${i}-${n}`));
  await bed.clock.run(2 * SLOW_SYNC_MS);
  assert.equal(bed.server.tree.nodes.size - before, 1 + 100);
  assert.equal(syncs, 2);
  await stop(bed);
});

test("auth is answered at once, ahead of the writes before it", async () => {
  const { bed, clients } = await startWithSlowDisk(1);
  const [client] = clients;
  assert.ok(client);
  client.send(create("/a"));
  client.send(auth("digest", "user:secret"));
  await bed.settle();
  const [reply] = client.take() as Reply[];
  assert.deepEqual([reply?.xid, reply?.err, reply?.zxid], [-4, 0, 0]);
  await bed.clock.run(2 * SLOW_SYNC_MS);
  assert.deepEqual(summarizePackets(client.take()), ["#1 OK"]);
  await stop(bed);
});

test("concurrently prepared writes succeed or fail as if they had run one at a time", async () => {
  const { bed, clients } = await startWithSlowDisk(2);
  const [clientA, clientB] = clients;
  assert.ok(clientA && clientB);
  const steps = [
    [clientA, create("/a")],
    [clientB, create("/a/b")],
    [clientA, remove("/a")],
    [clientB, remove("/a/b")],
    [clientA, remove("/a")],
    [clientB, multi({ type: 13, path: "/a", version: -1 })],
  ] as const;
  for (const [client, request] of steps) {
    client.send(request);
    await bed.settle();
  }
  assert.deepEqual(clientA.take(), [], "all of them were prepared before any was on disk");
  await bed.clock.run(10 * SLOW_SYNC_MS);
  assert.deepEqual(summarizePackets(clientA.take()), ["#1 OK", "#2 NOTEMPTY", "#3 OK"]);
  assert.deepEqual(summarizePackets(clientB.take()), ["#1 OK", "#2 OK", "#3 OK"]);
  await stop(bed);
});

test("sequential nodes of many sessions get numbers without gaps or repeats", async () => {
  const { bed, clients } = await startWithSlowDisk(8);
  for (let n = 0; n < 10; n++) for (const client of clients) client.send(create("/n-", { mode: 2 }));
  await bed.clock.run(10 * SLOW_SYNC_MS);
  const paths = clients.flatMap((client) => (client.take() as Reply[]).map(createdPath)).sort();
  const first = Number(paths[0]?.slice(-10));
  assert.deepEqual(
    paths,
    Array.from({ length: 80 }, (_, i) => `/n-${String(first + i).padStart(10, "0")}`),
  );
  await stop(bed);
});

test("a reply far larger than the socket buffer arrives complete and in order", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  await client.call(create("/big", { data: new Uint8Array(1_000_000).fill(7) }));
  client.take();
  for (let i = 0; i < 5; i++) {
    client.send(getData("/big"));
    client.send(getChildren("/"));
  }
  await bed.clock.run(10);
  const replies = client.take() as Reply[];
  assert.deepEqual(
    replies.map(({ body }) => body.length > 1_000_000),
    [true, false, true, false, true, false, true, false, true, false],
  );
  await bed.stop();
});
