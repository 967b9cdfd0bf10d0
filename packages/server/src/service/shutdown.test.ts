// Shutdown and restart: proposed writes are flushed, and acknowledged writes survive.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode } from "@vivarium/core/protocol";
import { create, dataOf, exists, getData, setData, summarizePackets } from "@vivarium/test-support";
import { TestBed } from "./testing/test-bed.ts";

test("stop flushes and answers proposed writes, ignores new requests, then closes connections", async () => {
  const bed = await TestBed.start();
  const [client, idle] = [await bed.client(), await bed.client()];
  bed.disk.syncDelayMs = 50;
  for (let i = 0; i < 10; i++) client.send(create(`/n${i}`));
  await bed.settle();
  const stopping = bed.running.stop();
  await bed.settle();
  client.send(create("/too-late"));
  const late = await bed.connect();
  await bed.clock.runUntil(stopping);
  await bed.settle();
  assert.deepEqual(
    summarizePackets(client.take()),
    Array.from({ length: 10 }, (_, i) => `#${i + 1} OK`),
  );
  assert.deepEqual([client.isClosed, idle.isClosed, late.isClosed], [true, true, true]);
  await bed.running.stopped;
  bed.disk.syncDelayMs = 0;
  await bed.start();
  const reconnectedClient = await bed.client();
  assert.equal(await reconnectedClient.outcome(exists("/n9")), "OK");
  assert.equal(await reconnectedClient.outcome(exists("/too-late")), "NONODE");
  await bed.stop();
});

test("stop answers the committed writes that do not fit into one turn", async (t) => {
  const bed = await TestBed.start();
  const client = await bed.client();
  bed.disk.syncDelayMs = 50;
  client.sendBatch(...Array.from({ length: 200 }, (_, i) => create(`/n${i}`)));
  await bed.settle();
  // A slow machine: time passes whenever the server reads the clock.
  let nowMs = bed.clock.monotonicMs();
  t.mock.method(bed.clock, "monotonicMs", () => (nowMs += 5));
  await bed.clock.runUntil(bed.running.stop());
  await bed.settle();
  assert.equal(client.take().length, 200);
});

test("stop admits no more writes of a throttled client, and answers all that it has admitted", async () => {
  const bed = await TestBed.start({ globalOutstandingLimit: 10 });
  const client = await bed.client();
  const { tree } = bed.server;
  const zxidBefore = tree.lastProcessedZxid;
  bed.disk.syncDelayMs = 50;
  client.sendBatch(...Array.from({ length: 200 }, (_, i) => create(`/n${i}`)));
  await bed.settle();
  await bed.clock.runUntil(bed.running.stop());
  await bed.settle();
  const answered = client.take().length;
  assert.ok(answered > 0 && answered < 20, `${answered} replies`);
  bed.disk.syncDelayMs = 0;
  await bed.start();
  assert.equal(bed.server.lastProcessedZxid, zxidBefore + answered);
  await bed.stop();
});

test("stop is idempotent and leaves no timer, connection or lock behind", async () => {
  const bed = await TestBed.start();
  await bed.client();
  const { running } = bed;
  assert.equal(running.stop(), running.stop());
  await bed.clock.runUntil(running.stopped);
  await bed.clock.run(10_000);
  assert.equal(bed.clock.nextDueMs(), null);
  await bed.start();
  await bed.stop();
});

test("sessions, ephemerals, data and versions survive a restart, and zxids continue", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  await client.call(create("/e", { mode: CreateMode.EPHEMERAL }));
  await client.call(create("/a", { data: "0" }));
  for (let i = 1; i <= 10; i++) await client.call(setData("/a", String(i)));
  const { lastProcessedZxid } = bed.server;
  const digest = bed.server.tree.digest;
  await bed.restart();
  assert.equal(bed.server.lastProcessedZxid, lastProcessedZxid);
  assert.deepEqual(bed.server.tree.digest, digest);
  const reconnectedClient = await bed.client(client.session);
  assert.equal(dataOf(await reconnectedClient.call(getData("/a"))), "10");
  assert.equal(await reconnectedClient.outcome(exists("/e")), "OK");
  const reply = await reconnectedClient.call(setData("/a", "11", 10));
  assert.deepEqual([reply.err, reply.zxid], [0, lastProcessedZxid + 1]);
  await bed.stop();
});

test("acknowledged writes survive a kill at any time, and no write is partly applied", async () => {
  const bed = await TestBed.start({ snapCount: 10 });
  let acknowledgedValue = -1;
  for (let round = 0; round < 30; round++) {
    const client = await bed.client();
    if (round === 0) await client.call(create("/a", { data: "-1" }));
    const storedValue = Number(dataOf(await client.call(getData("/a"))));
    assert.ok(
      storedValue >= acknowledgedValue,
      `round ${round}: ${storedValue} after ${acknowledgedValue} was acknowledged`,
    );
    acknowledgedValue = storedValue;
    client.take();
    bed.disk.syncDelayMs = 3;
    for (let i = 1; i <= 30; i++) client.send(setData("/a", String(storedValue + i)));
    await bed.clock.run(round % 11);
    acknowledgedValue =
      storedValue + client.take().filter((packet) => packet.kind === "reply" && packet.err === 0).length;
    bed.disk.syncDelayMs = 0;
    if (round % 2 === 0) bed.kill();
    else bed.powerFailure();
    await bed.start();
  }
  await bed.stop();
});

test("an ephemeral without a session is deleted at startup", async () => {
  const bed = await TestBed.start({ snapCount: 4 });
  const [client, other] = [await bed.client(), await bed.client()];
  await client.call(create("/e", { mode: CreateMode.EPHEMERAL }));
  bed.server.tree.sessions.delete(client.session.sessionId);
  for (let i = 0; i < 10; i++) await other.call(create(`/n${i}`));
  await bed.restart();
  assert.equal(bed.server.tree.owned.ephemeralCount, 0);
  assert.ok(bed.logged("warn").some((line) => line.includes("not on disk")));
  await bed.stop();
});

test("the time of the last snapshot is still reported after a restart", async () => {
  const bed = await TestBed.start();
  await (await bed.client()).call(create("/a"));
  await bed.clock.runUntil(bed.running.status().takeSnapshot());
  const { lastSnapshot } = bed.running.status();
  assert.equal(lastSnapshot?.wallMs, bed.clock.wallMs());
  await bed.clock.run(60_000);
  await bed.restart();
  assert.deepEqual(bed.running.status().lastSnapshot, lastSnapshot);
  await bed.stop();
});
