/** A local session is known only to its own server, until its client creates an ephemeral node. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode, OpCode } from "@vivarium/core/protocol";
import {
  closeSession,
  create,
  createBody,
  exists,
  getData,
  multi,
  ping,
  type RawClient,
  remove,
  setData,
  summarizePackets,
  sync,
} from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const EPHEMERAL = { mode: CreateMode.EPHEMERAL };
const LOCAL = { localSessionsEnabled: true };
const UPGRADING = { ...LOCAL, localSessionsUpgradingEnabled: true };

const start = (settings: Record<string, boolean>) => Ensemble.start({ observers: 1, settings });
const eachRole = (ensemble: Ensemble): Member[] => [
  ensemble.leader,
  ensemble.followers[0] as Member,
  ensemble.member(4),
];
const globalSessions = (ensemble: Ensemble): number[] => ensemble.members.map(({ tree }) => tree.sessions.size);
const zxid = (ensemble: Ensemble): number => ensemble.leader.peer.server.lastZxid;

/** Advances time while the client sends pings. */
async function pingFor(ensemble: Ensemble, ms: number, client: RawClient): Promise<void> {
  for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 200) {
    client.send(ping);
    await ensemble.run(200);
  }
}

test("a local session is created and closed without a transaction, on a server in any role", async () => {
  const ensemble = await start(UPGRADING);
  for (const member of eachRole(ensemble)) {
    const before = zxid(ensemble);
    const client = await ensemble.client(member, { timeOut: 2000 });
    assert.match(await ensemble.fourLetterWord(member, "mntr"), /^zk_local_sessions\t1$/m);
    assert.equal(await client.outcome(getData("/zookeeper")), "OK");
    await pingFor(ensemble, 5000, client);
    assert.equal(zxid(ensemble), before, "the session caused no transaction");
    assert.equal(await client.outcome(create(`/n${member.id}`)), "OK");
    assert.equal(await client.outcome(closeSession), "OK");
    assert.equal(client.isClosed, true);
    assert.equal(zxid(ensemble), before + 1, "only the create caused a transaction");
    assert.match(await ensemble.fourLetterWord(member, "mntr"), /^zk_local_sessions\t0$/m);
    const reconnectedClient = await ensemble.connect(member);
    assert.equal(
      (await reconnectedClient.handshake(client.session))?.timeOut,
      0,
      "the closed session cannot be resumed",
    );
  }
  assert.deepEqual(globalSessions(ensemble), [0, 0, 0, 0]);
  await ensemble.assertConverged();
  await ensemble.end();
});

const createOp = (path: string, flags = 0) => ({ type: OpCode.create, ...createBody(path, { mode: flags }) });
const ephemerals = [
  { name: "create", request: create("/e", EPHEMERAL) },
  { name: "create2", request: { ...create("/e", EPHEMERAL), type: OpCode.create2 } },
  { name: "multi", request: multi(createOp("/before"), createOp("/e", CreateMode.EPHEMERAL)) },
];

for (const { name, request } of ephemerals) {
  test(`creating an ephemeral node with ${name} upgrades the session: it can move, and the node is deleted when it expires`, async () => {
    const ensemble = await start(UPGRADING);
    for (const member of eachRole(ensemble)) {
      const client = await ensemble.client(member, { timeOut: 2000 });
      assert.equal(await client.outcome(request), "OK");
      assert.equal(await client.outcome(exists("/e")), "OK");
      assert.deepEqual(globalSessions(ensemble), [1, 1, 1, 1]);
      assert.match(await ensemble.fourLetterWord(member, "mntr"), /^zk_local_sessions\t0$/m);
      const otherMember = ensemble.members.find((other) => other !== member) as Member;
      const moved = await ensemble.client(otherMember, { ...client.session, timeOut: 2000 });
      assert.equal(moved.connectResponse?.sessionId, client.session.sessionId);
      await pingFor(ensemble, 5000, moved);
      assert.equal(await moved.outcome(exists("/e")), "OK", "pings to any server keep the session alive");
      const other = await ensemble.client(member);
      await pingFor(ensemble, 4000, other);
      assert.equal(await other.outcome(exists("/e")), "NONODE");
      await other.call(remove("/before"));
      assert.deepEqual(globalSessions(ensemble), [0, 0, 0, 0]);
    }
    await ensemble.assertConverged();
    await ensemble.end();
  });

  test(`without upgrading, creating an ephemeral node with ${name} is refused, and the session stays valid`, async () => {
    const ensemble = await start(LOCAL);
    for (const member of eachRole(ensemble)) {
      const client = await ensemble.client(member);
      const reply = await client.call(request);
      if (name === "multi") assert.ok(Buffer.from(reply?.body ?? []).includes(Buffer.from([255, 255, 255, 136])));
      else assert.deepEqual(summarizePackets(client.take()), ["#1 EPHEMERALONLOCALSESSION"]);
      assert.equal(await client.outcome(exists("/before")), "NONODE");
      assert.equal(await client.outcome(create("/plain")), member === ensemble.leader ? "OK" : "NODEEXISTS");
    }
    assert.deepEqual(globalSessions(ensemble), [0, 0, 0, 0]);
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a local session can be resumed on its own server, and is reported as expired by any other", async () => {
  const ensemble = await start(UPGRADING);
  for (const member of eachRole(ensemble)) {
    const first = await ensemble.client(member, { timeOut: 4000 });
    first.connection.destroy();
    await ensemble.run(3000);
    const second = await ensemble.client(member, { ...first.session, timeOut: 4000 });
    assert.deepEqual(second.session, first.session);
    for (const other of ensemble.members) {
      if (other === member) continue;
      const otherServerClient = await ensemble.connect(other);
      assert.equal(
        (await otherServerClient.handshake(first.session))?.timeOut,
        0,
        `session of server ${member.id} on server ${other.id}`,
      );
    }
    assert.equal(await second.outcome(getData("/")), "OK", "the attempts on other servers do not close the session");
    second.connection.destroy();
    await ensemble.run(5000);
    const late = await ensemble.connect(member);
    assert.equal((await late.handshake(first.session))?.timeOut, 0, "its own server has expired the idle session");
  }
  await ensemble.end();
});

test("a local session survives a role change of its server, but not a restart", async () => {
  const ensemble = await start(UPGRADING);
  const [follower] = ensemble.followers as [Member];
  const client = await ensemble.client(follower, { timeOut: 4000 });
  await ensemble.leader.kill();
  await ensemble.waitUntilServing();
  const reconnectedClient = await ensemble.client(follower, client.session);
  assert.equal(reconnectedClient.connectResponse?.sessionId, client.session.sessionId);
  assert.equal(await reconnectedClient.outcome(create("/mine", EPHEMERAL)), "OK");
  const other = await ensemble.client(follower);
  await ensemble.restart(follower);
  await ensemble.waitUntilServing();
  assert.equal((await (await ensemble.connect(follower)).handshake(other.session))?.timeOut, 0);
  const upgradedClient = await ensemble.client(follower, client.session);
  assert.equal(await upgradedClient.outcome(exists("/mine")), "OK", "an upgraded session survives the restart");
  await ensemble.end();
});

test("replies stay in order across a session's upgrade and close, and requests after the close are not executed", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 2, settings: UPGRADING });
  for (const member of [ensemble.leader, ensemble.followers[0] as Member]) {
    const upgraded = await ensemble.client(member);
    upgraded.sendBatch(create("/a"), create("/a/e", EPHEMERAL), exists("/a/e"), create("/a/f", EPHEMERAL));
    upgraded.sendBatch(setData("/a", "x"), closeSession, create("/after"));
    await ensemble.run(100);
    assert.deepEqual(summarizePackets(upgraded.take()), ["#1 OK", "#2 OK", "#3 OK", "#4 OK", "#5 OK", "#6 OK"]);
    const local = await ensemble.client(member);
    local.sendBatch(setData("/a", "y"), closeSession, create("/after"), getData("/a"));
    await ensemble.run(100);
    assert.deepEqual(summarizePackets(local.take()), ["#1 OK", "#2 OK"]);
    assert.equal(local.isClosed, true);
    const other = await ensemble.client(member);
    assert.equal(await other.outcome(exists("/after")), "NONODE");
    assert.equal(await other.outcome(exists("/a/e")), "NONODE");
    await other.call(remove("/a"));
  }
  assert.deepEqual(globalSessions(ensemble), [0, 0, 0]);
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a local session is removed if its client disconnects while closeSession is pending", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 2, settings: UPGRADING });
  const [follower] = ensemble.followers as [Member];
  const client = await ensemble.client(follower, { timeOut: 2000 });
  client.sendBatch(create("/a"), closeSession);
  await ensemble.run(4);
  client.connection.destroy();
  await ensemble.run(3000);
  assert.match(await ensemble.fourLetterWord(follower, "mntr"), /^zk_local_sessions\t0$/m);
  await ensemble.end();
});

test("dump lists local sessions before global ones", async () => {
  const ensemble = await start(UPGRADING);
  for (const member of eachRole(ensemble)) {
    const [local, global] = [await ensemble.client(member), await ensemble.client(member)];
    await global.call(create("/e", EPHEMERAL));
    const id = ({ session }: RawClient) => `0x${BigInt.asUintN(64, session.sessionId).toString(16)}`;
    const rest =
      member === ensemble.leader
        ? `Global Session Sets \\(1\\)/\\(1\\):\\n1 expire at .*:\\n\\t${id(global)}\\n`
        : `Global Sessions\\(1\\):\\n${id(global)}\\t[0-9]+ms\\n`;
    assert.match(
      await ensemble.fourLetterWord(member, "dump"),
      new RegExp(
        `^SessionTracker dump:\\nLocal Session Sets \\(1\\)/\\(1\\):\\n1 expire at .*:\\n\\t${id(local)}\\n${rest}ephemeral nodes dump:`,
      ),
    );
    await global.call(closeSession);
    await local.call(closeSession);
  }
  await ensemble.end();
});

test("writes queued behind a sync and a closeSession are not executed", async () => {
  const ensemble = await start(LOCAL);
  const client = await ensemble.client(ensemble.followers[0] as Member);
  const before = zxid(ensemble);
  client.sendBatch(sync("/"), closeSession, create("/late"));
  await ensemble.run(500);
  assert.deepEqual([client.isClosed, zxid(ensemble)], [true, before]);
  await ensemble.assertConverged();
});
