// The server's response to every kind of ConnectRequest.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode, sessionPassword } from "@vivarium/core/protocol";
import { create, exists, getData, summarizePackets } from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const EPHEMERAL = { mode: CreateMode.EPHEMERAL };

test("a new session gets an id, its password and the timeout it asked for", async () => {
  const bed = await TestBed.start({ "session.generateSecret": false });
  const client = await bed.connect();
  const response = await client.handshake({ timeOut: 5000 });
  assert.ok(response);
  assert.equal(response.protocolVersion, 0);
  assert.equal(response.timeOut, 5000);
  assert.equal(response.sessionId >> 56n, 1n, "a standalone server counts as server 1");
  assert.deepEqual(response.passwd, sessionPassword(response.sessionId));
  assert.equal(response.readOnly, false);
  await bed.stop();
});

for (const { requested, granted } of [
  { requested: 0, granted: 2000 },
  { requested: -1, granted: 2000 },
  { requested: 1999, granted: 2000 },
  { requested: 2000, granted: 2000 },
  { requested: 20_000, granted: 20_000 },
  { requested: 20_001, granted: 20_000 },
  { requested: 2 ** 31 - 1, granted: 20_000 },
]) {
  test(`a timeout of ${requested} ms is granted as ${granted} ms at tickTime 1000`, async () => {
    const bed = await TestBed.start();
    const client = await bed.client({ timeOut: requested });
    assert.equal(client.connectResponse?.timeOut, granted);
    await bed.stop();
  });
}

test("minSessionTimeout and maxSessionTimeout replace the multiples of tickTime", async () => {
  const bed = await TestBed.start({ minSessionTimeout: 300, maxSessionTimeout: 400 });
  assert.equal((await bed.client({ timeOut: 1 })).connectResponse?.timeOut, 300);
  assert.equal((await bed.client({ timeOut: 350 })).connectResponse?.timeOut, 350);
  assert.equal((await bed.client({ timeOut: 60_000 })).connectResponse?.timeOut, 400);
  await bed.stop();
});

for (const { name, readOnly, answered } of [
  { name: "a client that sends the read-only byte gets one in the response", readOnly: false, answered: false },
  {
    name: "a client that accepts read-only mode learns that this server is not read-only",
    readOnly: true,
    answered: false,
  },
  {
    name: "a client of version 3.3 or older sends a 44-byte ConnectRequest and gets a 36-byte response",
    readOnly: null,
    answered: undefined,
  },
]) {
  test(name, async () => {
    const bed = await TestBed.start();
    const client = await bed.client({ readOnly });
    assert.equal(client.connectResponse?.readOnly, answered);
    await bed.stop();
  });
}

test("a session resumes after a lost connection, with the newly requested timeout", async () => {
  const bed = await TestBed.start();
  const first = await bed.client({ timeOut: 4000 });
  await first.call(create("/mine", EPHEMERAL));
  first.connection.destroy();
  await bed.clock.run(3000);
  const second = await bed.client({ ...first.session, timeOut: 6000 });
  assert.deepEqual(second.session, first.session);
  assert.equal(second.connectResponse?.timeOut, 6000);
  assert.equal(await second.outcome(exists("/mine")), "OK");
  await bed.clock.run(5000);
  assert.equal(bed.server.sessions.size, 1, "the new timeout applies");
  await bed.stop();
});

test("resuming a session on a second connection closes the first connection", async () => {
  const bed = await TestBed.start();
  const first = await bed.client();
  const second = await bed.client(first.session);
  assert.equal(first.isClosed, true);
  assert.equal(second.connectResponse?.sessionId, first.connectResponse?.sessionId);
  assert.equal(await second.outcome(create("/after")), "OK");
  await bed.stop();
});

test("writes in flight when their session moves are applied but not answered", async () => {
  const bed = await TestBed.start();
  bed.disk.syncDelayMs = 50;
  const first = await bed.connect();
  first.sendConnectRequest();
  await bed.clock.run(60);
  first.send(create("/in-flight"));
  await bed.settle();
  const second = await bed.connect();
  second.sendConnectRequest(first.session);
  await bed.clock.run(200);
  assert.equal(await second.outcome(exists("/in-flight")), "OK");
  assert.deepEqual(first.take(), []);
  assert.equal(first.isClosed, true);
  await bed.clock.run(100);
  bed.disk.syncDelayMs = 0;
  await bed.stop();
});

for (const { name, change } of [
  { name: "a wrong password", change: { passwd: new Uint8Array(16) } },
  { name: "a short password", change: { passwd: new Uint8Array(0) } },
  { name: "no password at all", change: { passwd: null } },
  { name: "an unknown session ID", change: { sessionId: 0x1234n, passwd: sessionPassword(0x1234n) } },
]) {
  test(`${name} is answered like an expired session, and the connection is closed`, async () => {
    const bed = await TestBed.start();
    const owner = await bed.client();
    const attacker = await bed.connect();
    const response = await attacker.handshake({ ...owner.session, ...change });
    assert.deepEqual(response, {
      protocolVersion: 0,
      timeOut: 0,
      sessionId: 0n,
      passwd: new Uint8Array(16),
      readOnly: false,
    });
    assert.equal(attacker.isClosed, true);
    assert.equal(bed.server.sessions.size, 1, "the session stays alive");
    assert.equal(await owner.outcome(create("/still-here")), "OK", "the owner's connection stays open");
    assert.ok(bed.logged("info").some((line) => line.includes("expired session or sent a wrong password")));
    await bed.stop();
  });
}

test("an expired session is answered with timeout 0", async () => {
  const bed = await TestBed.start();
  const first = await bed.client({ timeOut: 4000 });
  first.connection.destroy();
  await bed.clock.run(5001);
  assert.equal(bed.server.sessions.size, 0);
  const late = await bed.connect();
  assert.equal((await late.handshake(first.session))?.timeOut, 0);
  assert.equal(late.isClosed, true);
  await bed.stop();
});

test("a client that has seen a later zxid is disconnected without a response", async () => {
  const bed = await TestBed.start();
  const clientAhead = await bed.connect();
  assert.equal(await clientAhead.handshake({ lastZxidSeen: 1000 }), undefined);
  assert.equal(clientAhead.isClosed, true);
  const upToDateClient = await bed.connect();
  assert.ok(await upToDateClient.handshake({ lastZxidSeen: bed.server.lastProcessedZxid }));
  await bed.stop();
});

test("requests pipelined after the ConnectRequest run in order once the session is established", async () => {
  const bed = await TestBed.start();
  bed.disk.syncDelayMs = 20;
  const client = await bed.connect();
  client.sendConnectRequest();
  client.send(create("/a"));
  client.send(getData("/a"));
  await bed.settle();
  assert.equal(client.connectResponse, undefined, "no answer before the session is on disk");
  await bed.clock.run(100);
  assert.ok(client.connectResponse);
  assert.deepEqual(summarizePackets(client.take()), ["#1 OK", "#2 OK"]);
  bed.disk.syncDelayMs = 0;
  await bed.stop();
});

test("a session survives a restart with its password, timeout and ephemerals", async () => {
  const bed = await TestBed.start();
  const first = await bed.client({ timeOut: 7000 });
  await first.call(create("/mine", EPHEMERAL));
  await bed.restart();
  await bed.clock.run(6000);
  const second = await bed.client({ ...first.session, timeOut: 7000, lastZxidSeen: 2 });
  assert.equal(second.connectResponse?.timeOut, 7000);
  assert.equal(await second.outcome(exists("/mine")), "OK");
  await bed.stop();
});

test("sessions that are not resumed after a restart expire, each after its own timeout", async () => {
  const bed = await TestBed.start();
  const short = await bed.client({ timeOut: 3000 });
  const long = await bed.client({ timeOut: 9000 });
  await short.call(create("/short", EPHEMERAL));
  await long.call(create("/long", EPHEMERAL));
  await bed.restart();
  await bed.clock.run(4100);
  const { tree } = bed.server;
  assert.deepEqual([...tree.sessions.keys()], [long.session.sessionId]);
  await bed.clock.run(6000);
  assert.equal(tree.sessions.size, 0);
  assert.equal(tree.owned.ephemeralCount, 0);
  await bed.stop();
});

test("a server that starts twice in the same millisecond does not reuse the ID of a live session", async () => {
  const bed = await TestBed.start();
  const oldClient = await bed.client();
  await bed.restart();
  const newClient = await bed.client();
  assert.notEqual(newClient.session.sessionId, oldClient.session.sessionId);
  assert.equal(bed.server.sessions.size, 2);
  await bed.stop();
});
