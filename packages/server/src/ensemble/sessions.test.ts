/**
 * Global sessions belong to the ensemble: they survive server failures, move between servers, and expire on all servers
 * at once.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CREATOR_ALL_ACL, CreateMode, OpCode } from "@vivarium/core/protocol";
import {
  auth,
  closeSession,
  create,
  createBody,
  dataOf,
  exists,
  getData,
  multi,
  ping,
  type RawClient,
  raw,
  remove,
  requestFrame,
  setData,
  summarizePackets,
  sync,
} from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const EPHEMERAL = { mode: CreateMode.EPHEMERAL };
const follower = (ensemble: Ensemble, index = 0): Member => ensemble.followers[index] as Member;

/** Advances time while the clients send pings. */
async function pingFor(ensemble: Ensemble, ms: number, ...clients: RawClient[]): Promise<void> {
  for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 200) {
    for (const client of clients) client.send(ping);
    await ensemble.run(200);
  }
}

test("a session and its ephemeral nodes survive leader failover and moves between servers", async () => {
  const ensemble = await Ensemble.start();
  const first = await ensemble.client(follower(ensemble), { timeOut: 4000 });
  assert.equal(await first.outcome(create("/mine", EPHEMERAL)), "OK");
  const { session } = first;
  await ensemble.leader.kill();
  await ensemble.waitUntilServing();
  const second = await ensemble.client(ensemble.leader, session);
  assert.equal(second.connectResponse?.sessionId, session.sessionId);
  assert.equal(await second.outcome(exists("/mine")), "OK");
  const third = await ensemble.client(follower(ensemble), session);
  assert.equal(await third.outcome(setData("/mine", "still")), "OK");
  for (const member of ensemble.members) if (!member.isUp) await member.start();
  await pingFor(ensemble, 10_000, third);
  assert.equal(dataOf(await third.call(getData("/mine"))), "still");
  await ensemble.assertConverged();
  await ensemble.end();
});

test("after a session has moved, a write on its old connection is not executed and that connection is closed", async () => {
  const ensemble = await Ensemble.start();
  const [a, b] = ensemble.followers as [Member, Member];
  const oldClient = await ensemble.client(a);
  assert.equal(await oldClient.outcome(create("/n", { data: "0" })), "OK");
  const movedClient = await ensemble.client(b, oldClient.session);
  assert.equal(await movedClient.outcome(setData("/n", "new")), "OK");
  oldClient.send(setData("/n", "old"));
  await ensemble.settle();
  assert.ok(oldClient.isClosed, "the old connection is closed");
  assert.equal(dataOf(await movedClient.call(getData("/n"))), "new");
  await pingFor(ensemble, 12_000, movedClient);
  assert.equal(await movedClient.outcome(setData("/n", "newer")), "OK");
  await ensemble.assertConverged();
  await ensemble.end();
});

for (const role of ["leader", "follower"]) {
  for (const [kind, write] of [
    ["write", setData("/n", "old")],
    ["multi", multi({ type: OpCode.create, ...createBody("/m") })],
  ] as const) {
    test(`a ${role} sends no replies after a ${kind} that it drops because the session has moved`, async () => {
      const ensemble = await Ensemble.start();
      const oldClient = await ensemble.client(role === "leader" ? ensemble.leader : follower(ensemble));
      assert.equal(await oldClient.outcome(create("/n")), "OK");
      await ensemble.client(follower(ensemble, 1), oldClient.session);
      oldClient.take();
      oldClient.sendBatch(write, getData("/n"), ping, sync("/"), exists("/n"));
      await ensemble.settle();
      assert.deepEqual(
        { replies: summarizePackets(oldClient.take()), isClosed: oldClient.isClosed },
        { replies: [], isClosed: true },
      );
      await ensemble.assertConverged();
      await ensemble.end();
    });
  }
}

test("a follower keeps the session of a throttled client alive", async () => {
  const ensemble = await Ensemble.start({ settings: { globalOutstandingLimit: 1, syncLimit: 50 } });
  const client = await ensemble.client(follower(ensemble), { timeOut: 1000 });
  for (const { disk } of ensemble.members) disk.syncDelayMs = 3000;
  client.sendBatch(create("/a"), create("/b"), create("/c"));
  await ensemble.settle();
  for (const { disk } of ensemble.members) disk.syncDelayMs = 0;
  await pingFor(ensemble, 5000, client);
  assert.equal(await client.outcome(exists("/c")), "OK");
  await ensemble.end();
});

test("idle sessions expire and active sessions stay valid, on a server in any role", async () => {
  const ensemble = await Ensemble.start({ observers: 1 });
  for (const member of [ensemble.leader, follower(ensemble), ensemble.member(4)]) {
    const idle = await ensemble.client(member, { timeOut: 2000 });
    const active = await ensemble.client(member, { timeOut: 2000 });
    assert.equal(await idle.outcome(create("/silent", EPHEMERAL)), "OK");
    assert.equal(await active.outcome(create(`/lively${member.id}`, EPHEMERAL)), "OK");
    await pingFor(ensemble, 6000, active);
    assert.equal(await active.outcome(exists("/silent")), "NONODE", `a session of server ${member.id}`);
    assert.equal(await active.outcome(exists(`/lively${member.id}`)), "OK");
    assert.ok(idle.isClosed);
    const reconnectedClient = await ensemble.connect(follower(ensemble));
    assert.equal(
      (await reconnectedClient.handshake(idle.session))?.timeOut,
      0,
      "the client is informed that its session has expired",
    );
    assert.equal(await active.outcome(closeSession), "OK");
  }
  await ensemble.assertConverged();
  assert.equal(ensemble.leader.tree.owned.ephemeralCount, 0);
  await ensemble.end();
});

test("a new leader gives every session a full timeout", async () => {
  const ensemble = await Ensemble.start();
  const client = await ensemble.client(follower(ensemble), { timeOut: 4000 });
  await client.call(create("/mine", EPHEMERAL));
  await pingFor(ensemble, 2000, client);
  await ensemble.run(3000);
  await ensemble.leader.kill();
  await ensemble.waitUntilServing();
  await ensemble.run(3500);
  const reconnectedClient = await ensemble.client(ensemble.leader, client.session);
  assert.equal(reconnectedClient.connectResponse?.sessionId, client.session.sessionId);
  assert.equal(await reconnectedClient.outcome(exists("/mine")), "OK");
  await ensemble.assertConverged();
  await ensemble.end();
});

test("when the leader closes a session, the follower closes its connection", async () => {
  const ensemble = await Ensemble.start();
  const client = await ensemble.client(follower(ensemble));
  await client.call(create("/mine", EPHEMERAL));
  ensemble.leader.peer.server.closeSession(client.session.sessionId);
  await ensemble.settle();
  assert.ok(client.isClosed);
  await ensemble.assertConverged();
  assert.equal(ensemble.leader.tree.owned.ephemeralCount, 0);
  await ensemble.end();
});

test("a follower replies to closeSession and then closes the connection", async () => {
  const ensemble = await Ensemble.start();
  const client = await ensemble.client(follower(ensemble));
  await client.call(create("/mine", EPHEMERAL));
  client.take();
  assert.equal(await client.outcome(closeSession), "OK");
  assert.ok(client.isClosed);
  await ensemble.assertConverged();
  assert.equal(ensemble.leader.tree.sessions.size, 0);
  await ensemble.end();
});

test("a watch on a follower fires for a write through another server, before the client can read the new data", async () => {
  const ensemble = await Ensemble.start();
  const [a, b] = ensemble.followers as [Member, Member];
  const watcher = await ensemble.client(a);
  const writer = await ensemble.client(b);
  await writer.call(create("/n", { data: "1" }));
  await watcher.call(sync("/"));
  await watcher.call(getData("/n", true));
  watcher.take();
  watcher.sendBatch(sync("/"), getData("/n"));
  await writer.call(setData("/n", "2"));
  watcher.send(sync("/"));
  watcher.send(getData("/n"));
  await ensemble.settle();
  const packets = watcher.take();
  const event = packets.findIndex(({ kind }) => kind === "event");
  const newDataIndex = packets.findIndex(
    (packet) => packet.kind === "reply" && packet.body.length > 0 && hasData(packet, "2"),
  );
  assert.ok(event !== -1 && event < newDataIndex, summarizePackets(packets).join(", "));
  await ensemble.end();
});

function hasData(packet: Parameters<typeof dataOf>[0], text: string): boolean {
  return Buffer.from(packet.body).includes(Buffer.from(`\0\0\0\x01${text}`, "latin1"));
}

test("a follower replies in request order to interleaved writes, reads, multi and sync", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 2 });
  const client = await ensemble.client(follower(ensemble));
  client.sendBatch(
    create("/a"),
    getData("/a"),
    multi({ type: OpCode.create, ...createBody("/b") }, { type: OpCode.setData, path: "/a", data: null, version: 0 }),
    sync("/"),
    exists("/b"),
    remove("/b"),
    exists("/b"),
    create("/a"),
    getData("/a"),
  );
  await ensemble.run(100);
  assert.deepEqual(summarizePackets(client.take()), [
    "#1 OK",
    "#2 OK",
    "#3 OK",
    "#4 OK",
    "#5 OK",
    "#6 OK",
    "#7 NONODE",
    "#8 NODEEXISTS",
    "#9 OK",
  ]);
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a malformed write fails with MARSHALLINGERROR and does not affect other clients", async () => {
  const ensemble = await Ensemble.start();
  const good = await ensemble.client(follower(ensemble));
  const bad = await ensemble.client(follower(ensemble));
  for (let i = 0; i < 10; i++) {
    good.sendBytes(requestFrame(create(`/n${i}`), i + 1));
    bad.sendBytes(requestFrame(raw(OpCode.create, new Uint8Array(3)), i + 1));
  }
  await ensemble.settle();
  assert.ok(summarizePackets(good.take()).every((line) => line.endsWith(" OK")));
  assert.deepEqual(
    summarizePackets(bad.take()),
    Array.from({ length: 10 }, (_, i) => `#${i + 1} MARSHALLINGERROR`),
  );
  await ensemble.assertConverged();
  await ensemble.end();
});

test("the leader checks ACLs against the identities that a client authenticated with on a follower", async () => {
  const ensemble = await Ensemble.start();
  const owner = await ensemble.client(follower(ensemble));
  await owner.call(auth("digest", "me:secret"));
  assert.equal(await owner.outcome(create("/mine", { acl: CREATOR_ALL_ACL })), "OK");
  const anonymous = await ensemble.client(follower(ensemble, 1));
  assert.equal(await anonymous.outcome(setData("/mine", "x")), "NOAUTH");
  assert.equal(await owner.outcome(setData("/mine", "x")), "OK");
  await ensemble.assertConverged();
  await ensemble.end();
});
