// Sessions end by closeSession or by expiry. Their ephemerals are deleted in the same transaction.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode } from "@vivarium/core/protocol";
import {
  closeSession,
  create,
  exists,
  getData,
  ping,
  requestFrame,
  setData,
  summarizePackets,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const EPHEMERAL = { mode: CreateMode.EPHEMERAL };

test("closeSession is answered, deletes ephemerals and closes the connection; later requests are not executed", async () => {
  const bed = await TestBed.start();
  const [client, other] = [await bed.client(), await bed.client()];
  await client.call(create("/e", EPHEMERAL));
  client.take();
  client.send(create("/before"));
  client.send(closeSession);
  client.send(create("/after"));
  client.send(exists("/before"));
  await bed.settle();
  assert.deepEqual(summarizePackets(client.take()), ["#2 OK", "#3 OK"]);
  assert.equal(client.isClosed, true);
  assert.equal(await other.outcome(exists("/e")), "NONODE");
  assert.equal(await other.outcome(exists("/before")), "OK");
  assert.equal(await other.outcome(exists("/after")), "NONODE");
  assert.equal(bed.server.sessions.size, 1);
  const reconnectedClient = await bed.connect();
  assert.equal((await reconnectedClient.handshake(client.session))?.timeOut, 0, "a closed session cannot be resumed");
  await bed.stop();
});

test("a silent session expires within one tick after its timeout, which deletes its ephemerals and closes its connection", async () => {
  const bed = await TestBed.start({ tickTime: 1000 });
  const [silent, other] = [await bed.client({ timeOut: 4000 }), await bed.client({ timeOut: 20_000 })];
  await silent.call(create("/e", EPHEMERAL));
  await other.call(exists("/e", true));
  other.take();
  await bed.clock.run(3999);
  assert.equal(await other.outcome(exists("/e")), "OK");
  await bed.clock.run(1002);
  assert.deepEqual(summarizePackets(other.take()).slice(1), ["event 2 /e"]);
  assert.equal(silent.isClosed, true);
  assert.equal(bed.server.sessions.size, 1);
  assert.ok(bed.logged("info").includes("session expired"));
  assert.match(await bed.fourLetterWord("mntr"), /^zk_stale_sessions_expired\t1$/m);
  await bed.stop();
});

for (const { name, request } of [
  { name: "pings", request: ping },
  { name: "reads", request: getData("/") },
  { name: "writes, even failing ones", request: setData("/none", "x") },
]) {
  test(`a session stays alive while its client sends ${name}`, async () => {
    const bed = await TestBed.start({ tickTime: 1000 });
    const client = await bed.client({ timeOut: 3000 });
    for (let i = 0; i < 10; i++) {
      await bed.clock.run(2900);
      await client.call(request);
    }
    assert.equal(client.isClosed, false);
    await bed.clock.run(4001);
    assert.equal(client.isClosed, true);
    assert.equal(bed.server.sessions.size, 0);
    await bed.stop();
  });
}

test("fragments of an incomplete request do not keep a session alive", async () => {
  const bed = await TestBed.start({ tickTime: 1000 });
  const [stuck, other] = [await bed.client({ timeOut: 4000 }), await bed.client({ timeOut: 20_000 })];
  await stuck.call(create("/e", EPHEMERAL));
  const frame = requestFrame(getData(`/${"x".repeat(60)}`), 2);
  for (let second = 0; second < 3; second++) {
    stuck.sendBytes(frame.subarray(second, second + 1));
    await bed.clock.run(1000);
  }
  assert.equal(await other.outcome(exists("/e")), "OK");
  for (let second = 3; second < 6; second++) {
    stuck.sendBytes(frame.subarray(second, second + 1));
    await bed.clock.run(1000);
  }
  assert.equal(await other.outcome(exists("/e")), "NONODE");
  assert.equal(stuck.isClosed, true);
  await bed.stop();
});

test("a fragmented request resets the session timeout once it is complete", async () => {
  const bed = await TestBed.start({ tickTime: 1000 });
  const client = await bed.client({ timeOut: 4000 });
  const frame = requestFrame(getData("/"), 1);
  for (let round = 0; round < 5; round++) {
    client.sendBytes(frame.subarray(0, 9));
    await bed.clock.run(3000);
    client.sendBytes(frame.subarray(9));
  }
  await bed.settle();
  assert.equal(client.take().length, 5);
  await bed.stop();
});

test("a throttled request resets the session timeout from its arrival, not from when it is processed", async () => {
  const bed = await TestBed.start({ tickTime: 1000, globalOutstandingLimit: 1 });
  const [client, other] = [await bed.client({ timeOut: 4000 }), await bed.client({ timeOut: 20_000 })];
  await client.call(create("/e", EPHEMERAL));
  client.take();
  bed.disk.syncDelayMs = 3000;
  client.sendBatch(setData("/e", "1"), setData("/e", "2"), setData("/e", "3"), setData("/e", "4"));
  await bed.clock.run(2900);
  assert.equal(client.take().length, 0);
  bed.disk.syncDelayMs = 0;
  await bed.clock.run(600);
  assert.equal(client.take().length, 4);
  await bed.clock.run(1600);
  assert.equal(await other.outcome(exists("/e")), "NONODE");
  await bed.stop();
});

test("a connection that trickles an incomplete ConnectRequest times out like a silent one", async () => {
  const bed = await TestBed.start({ "nio.sessionlessCnxnTimeout": 5000 });
  const stuck = await bed.connect();
  stuck.sendBytes(Uint8Array.of(0, 0, 0, 44));
  for (let second = 0; second < 11; second++) {
    stuck.sendBytes(Uint8Array.of(0));
    await bed.clock.run(1000);
  }
  assert.equal(stuck.isClosed, true);
  await bed.stop();
});

test("a session outlives a lost connection until its timeout", async () => {
  const bed = await TestBed.start({ tickTime: 1000 });
  const client = await bed.client({ timeOut: 4000 });
  await client.call(create("/e", EPHEMERAL));
  client.connection.destroy();
  await bed.clock.run(3900);
  const other = await bed.client();
  assert.equal(await other.outcome(exists("/e")), "OK");
  await bed.clock.run(1200);
  assert.equal(await other.outcome(exists("/e")), "NONODE");
  await bed.stop();
});

test("a closing session gets no replies, which would suggest that it is alive", async () => {
  const bed = await TestBed.start({ tickTime: 1000 });
  const client = await bed.client({ timeOut: 4000 });
  await bed.clock.run(3000);
  bed.disk.syncDelayMs = 5000;
  await bed.clock.run(2000);
  client.take();
  client.send(ping);
  client.send(getData("/"));
  await bed.clock.run(1000);
  assert.deepEqual(summarizePackets(client.take()), []);
  assert.equal(client.isClosed, false);
  await bed.clock.run(5000);
  assert.deepEqual(summarizePackets(client.take()), []);
  assert.equal(client.isClosed, true);
  await bed.stop();
});

test("many sessions that expire together are all closed, in batches", async () => {
  const bed = await TestBed.start({ tickTime: 1000, maxClientCnxns: 0 });
  const clients = [];
  for (let i = 0; i < 1000; i++) {
    const client = await bed.connect();
    client.sendConnectRequest({ timeOut: 4000 });
    clients.push(client);
  }
  await bed.settle();
  const [first] = clients;
  assert.equal(bed.server.sessions.size, 1000);
  await first?.call(create("/e", EPHEMERAL));
  for (const client of clients) client.connection.destroy();
  await bed.clock.run(6000);
  assert.equal(bed.server.sessions.size, 0);
  assert.equal(bed.server.tree.sessions.size, 0);
  assert.equal(bed.server.tree.owned.ephemeralCount, 0);
  await bed.stop();
});

test("a connection without a session is closed after nio.sessionlessCnxnTimeout, even with a partial message", async () => {
  const bed = await TestBed.start({ "nio.sessionlessCnxnTimeout": 5000 });
  const silentClient = await bed.connect();
  const partialClient = await bed.connect();
  partialClient.sendBytes(Uint8Array.of(0, 0, 0, 44, 0, 0));
  await bed.clock.run(4900);
  assert.deepEqual([silentClient.isClosed, partialClient.isClosed], [false, false]);
  await bed.clock.run(6200);
  assert.deepEqual([silentClient.isClosed, partialClient.isClosed], [true, true]);
  assert.equal(bed.server.listener.size, 0);
  await bed.stop();
});

test("after a long downtime every session gets its full timeout", async () => {
  const bed = await TestBed.start({ tickTime: 1000 });
  const client = await bed.client({ timeOut: 4000 });
  await client.call(create("/e", EPHEMERAL));
  await bed.stop();
  await bed.clock.run(3_600_000);
  await bed.start();
  await bed.clock.run(3900);
  const reconnectedClient = await bed.client({ ...client.session, timeOut: 4000 });
  assert.equal(await reconnectedClient.outcome(exists("/e")), "OK");
  await bed.stop();
});
