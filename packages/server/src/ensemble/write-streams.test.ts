/** The server side of write resolution, with raw clients on every role. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CreateMode,
  ErrorCode,
  ExtendedOp,
  Feature,
  OPEN_ACL_UNSAFE,
  OpCode,
  StreamBoundary,
  streamBoundaryOf,
  VirtualPath,
} from "@vivarium/core/protocol";
import {
  closeSession,
  create,
  createBody,
  createContainer,
  dataOf,
  exists,
  getData,
  multi,
  openStream,
  outcomesOf,
  type RawClient,
  raw,
  reconfig,
  remove,
  setACL,
  setData,
  summarizePackets,
  sync,
} from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const SEQUENTIAL = { mode: CreateMode.PERSISTENT_SEQUENTIAL };

/** Connects, opens a stream and returns the answer for the anchor. */
async function connect(ensemble: Ensemble, member: Member, previous?: { client: RawClient; anchor: number }) {
  const client = await ensemble.client(member, previous?.client.session);
  const reply = await client.call(openStream(previous?.anchor));
  client.take();
  return { client, anchor: reply.zxid, outcomes: outcomesOf(reply) };
}

async function isOffered(client: RawClient): Promise<boolean> {
  return dataOf(await client.call(getData(VirtualPath.extensions))).includes(Feature.writeResolution);
}

function boundariesOn(member: Member): number[] {
  const boundaries: number[] = [];
  member.onApplied = ({ body }) => {
    const boundary = streamBoundaryOf(body);
    if (boundary !== undefined) boundaries.push(boundary);
  };
  return boundaries;
}

for (const settings of [{}, { observerMasterPort: 2191 }]) {
  test(`every role returns the replies that every role sent, with ${JSON.stringify(settings)}`, async () => {
    const ensemble = await Ensemble.start({ observers: 1, settings });
    const roles = [ensemble.leader, ensemble.followers[0] as Member, ensemble.member(4)];
    for (const [from, to] of roles.flatMap((from) => roles.map((to) => [from, to] as const))) {
      const path = `/${from.id}-${to.id}`;
      const old = await connect(ensemble, from);
      assert.deepEqual([old.outcomes, await isOffered(old.client)], ["unknown", true]);
      const { zxid: anchor } = await old.client.call(create(path));
      old.client.take();
      old.client.sendBatch(
        create(`${path}/s`, SEQUENTIAL),
        createContainer(`${path}/c`),
        setData(path, "1"),
        setData(path, "2", 0),
        setACL(path, OPEN_ACL_UNSAFE),
        multi({ type: OpCode.create2, ...createBody(`${path}/m`, SEQUENTIAL) }),
        multi({ type: OpCode.create, ...createBody(path) }, { type: OpCode.delete, path, version: -1 }),
        remove(`${path}/c`),
      );
      await ensemble.settle();
      assert.equal(old.client.replies.length, 8);
      assert.deepEqual((await connect(ensemble, to, { ...old, anchor })).outcomes, old.client.replies);
    }
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a delayed write never applies, even if the session has returned to its server", async () => {
  const ensemble = await Ensemble.start({ observers: 2, settings: { observerMasterPort: 2191 } });
  const [slow, other] = [ensemble.member(4), ensemble.member(5)];
  // Behind one observer master, both observers are the same owner to the leader.
  await (ensemble.followers[0] as Member).kill();
  await ensemble.run(3000);
  await ensemble.waitUntilServing();
  const master = ensemble.followers[0] as Member;
  const old = await connect(ensemble, slow);
  ensemble.network.cut(slow.host, master.host);
  old.client.send(create("/late"), 2);
  const current = await connect(ensemble, other, old);
  assert.deepEqual(current.outcomes, []);
  assert.equal(await current.client.outcome({ ...create("/resent"), xid: 2 }), "OK");
  ensemble.heal();
  await ensemble.settle();
  assert.deepEqual([old.client.replies, old.client.isClosed], [[], true]);
  assert.equal(await current.client.outcome(exists("/late")), "NONODE");
  assert.equal(await current.client.outcome(create("/next")), "OK");
  assert.equal(ensemble.leader.peer.status().stats.writesFenced, 1);
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a write of another client of the session is neither a reply nor an outcome, although it has the same xid", async () => {
  const ensemble = await Ensemble.start();
  const { leader } = ensemble;
  const follower = ensemble.followers[0] as Member;
  const boundaries = boundariesOn(leader);
  const ours = await connect(ensemble, follower);
  ensemble.network.cut(follower.host, leader.host);
  ours.client.send(create("/ours"), 2);
  const theirs = await ensemble.client(leader, ours.client.session);
  assert.equal(await theirs.outcome({ ...create("/theirs"), xid: 2 }), "OK");
  ensemble.heal();
  await ensemble.settle();
  assert.deepEqual([ours.client.replies, ours.client.isClosed], [[], true]);
  assert.deepEqual((await connect(ensemble, leader, ours)).outcomes, []);
  assert.deepEqual(boundaries, [StreamBoundary.open, StreamBoundary.end, StreamBoundary.open]);
  await ensemble.end();
});

test("after a leader change, a write that only a follower had logged is resolved, and one that none had is not", async () => {
  const ensemble = await Ensemble.start();
  const { leader, followers } = ensemble;
  const [ahead, behind] = followers as [Member, Member];
  const old = await connect(ensemble, leader);
  ensemble.network.cut(ahead.host, leader.host);
  ensemble.network.cut(leader.host, behind.host);
  const xid = old.client.send(create("/logged"));
  await ensemble.settle();
  ensemble.network.cut(leader.host, ahead.host);
  old.client.send(create("/lost"));
  await ensemble.settle();
  await leader.kill();
  await ensemble.until("there is a new leader", () => ahead.role === "leader" && behind.role === "follower");
  const { client, outcomes } = await connect(ensemble, behind, old);
  assert.deepEqual([old.client.replies, summarizePackets(outcomes as [])], [[], [`#${xid} OK`]]);
  assert.deepEqual([await client.outcome(exists("/logged")), await client.outcome(exists("/lost"))], ["OK", "NONODE"]);
  await ensemble.end();
});

for (const isWiped of [false, true]) {
  test(`a member that ${isWiped ? "got a snapshot" : "restarted"} resolves only the writes that it has seen since`, async () => {
    const ensemble = await Ensemble.start({ settings: { snapshotSizeFactor: -1 } });
    const follower = ensemble.followers[0] as Member;
    const old = await connect(ensemble, ensemble.leader);
    old.client.sendBatch(...Array.from({ length: isWiped ? 600 : 1 }, () => setData("/", "")));
    await ensemble.settle();
    const snapshotsSent = () => ensemble.leader.peer.status().stats.snapshotsSent;
    const snapshotsBefore = snapshotsSent();
    await follower.kill();
    if (isWiped) follower.wipe();
    await follower.start();
    await ensemble.waitUntilServing();
    assert.equal(snapshotsSent() > snapshotsBefore, isWiped);
    const { zxid: anchor } = await old.client.call(create("/after"));
    const last = await old.client.call(create("/last"));
    assert.equal((await connect(ensemble, follower, old)).outcomes, "unknown");
    assert.deepEqual((await connect(ensemble, follower, { ...old, anchor })).outcomes, [last]);
    const { resolutionsUnknown, resolutionsKnown, outcomesReturned } = follower.peer.status().stats;
    assert.deepEqual([resolutionsUnknown, resolutionsKnown, outcomesReturned], [1, 1, 1]);
    await ensemble.end();
  });
}

test("a session gets no outcomes of another session", async () => {
  const ensemble = await Ensemble.start();
  const victim = await connect(ensemble, ensemble.leader);
  await victim.client.call(create("/secret"));
  await connect(ensemble, ensemble.leader, victim);
  const attacker = await ensemble.client(ensemble.leader);
  assert.equal(outcomesOf(await attacker.call(openStream(victim.anchor))), "unknown");
  await ensemble.end();
});

test("a request that breaks the rules of a stream is refused without a zxid, and the stream continues", async () => {
  const ensemble = await Ensemble.start();
  for (const member of [ensemble.leader, ensemble.followers[0] as Member]) {
    const client = await ensemble.client(member);
    assert.equal(await client.outcome(raw(ExtendedOp.openStream)), "MARSHALLINGERROR");
    assert.equal(await client.outcome({ ...openStream(), xid: -5 }), "BADARGUMENTS");
    client.take();
    client.sendBatch(sync("/"), openStream(), create("/early"));
    await ensemble.settle();
    const [, opened, early] = client.replies;
    const refused = [early, await client.call(openStream()), await client.call({ ...create("/negative"), xid: -5 })];
    for (const reply of refused) assert.deepEqual([reply?.err, reply?.zxid], [ErrorCode.BADARGUMENTS, -1]);
    const malformed = await client.call(raw(OpCode.setData));
    const created = await client.call(create("/s", SEQUENTIAL));
    const { outcomes, client: next } = await connect(ensemble, member, { client, anchor: opened?.zxid as number });
    // The leader answers its own client's malformed write without a transaction.
    assert.equal(malformed.zxid === -1, member.role === "leader");
    assert.deepEqual(outcomes, malformed.zxid === -1 ? [created] : [malformed, created]);
    assert.equal(await next.outcome(closeSession), "OK");
    const forger = await ensemble.client(member);
    assert.equal(await forger.outcome(raw(ExtendedOp.streamWrite, new Uint8Array(64))), "UNIMPLEMENTED");
  }
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a local session gets no stream until it is upgraded", async () => {
  const settings = { localSessionsEnabled: true, localSessionsUpgradingEnabled: true };
  const ensemble = await Ensemble.start({ settings });
  for (const member of [ensemble.leader, ensemble.followers[0] as Member]) {
    const client = await ensemble.client(member);
    assert.deepEqual([await isOffered(client), await client.outcome(openStream())], [false, "UNIMPLEMENTED"]);
    await client.call(create(`/e${member.id}`, { mode: CreateMode.EPHEMERAL }));
    const { zxid: anchor } = await client.call(openStream());
    const reply = await client.call(create("/s", SEQUENTIAL));
    assert.deepEqual((await connect(ensemble, ensemble.followers[1] as Member, { client, anchor })).outcomes, [reply]);
  }
  await ensemble.end();
});

test("a server without a history still fences, and answers unknown", async () => {
  const ensemble = await Ensemble.start({ settings: { writeHistoryBytes: 0 } });
  const old = await connect(ensemble, ensemble.followers[0] as Member);
  assert.equal(await old.client.outcome(create("/a")), "OK");
  assert.equal((await connect(ensemble, ensemble.leader, old)).outcomes, "unknown");
  await ensemble.end();
});

test("a write under a leader without extensions is not taken for a write of the session's last stream", async () => {
  const ensemble = await Ensemble.start();
  const [follower, next] = ensemble.followers as [Member, Member];
  const old = await connect(ensemble, follower);
  next.settings = { extensionsEnabled: false };
  await ensemble.restart(next);
  await ensemble.assertConverged();
  await ensemble.leader.kill();
  await ensemble.until("there is a new leader", () => next.role === "leader" && follower.role === "follower");
  const plain = await ensemble.client(follower, old.client.session);
  assert.deepEqual([await isOffered(plain), await plain.outcome(openStream())], [false, "UNIMPLEMENTED"]);
  assert.equal(await plain.outcome(create("/plain")), "OK");
  await next.kill();
  next.settings = {};
  await next.start();
  await ensemble.run(3000);
  await ensemble.waitUntilServing();
  assert.deepEqual((await connect(ensemble, follower, old)).outcomes, []);
  await ensemble.end();
});

const MEMBERSHIP_CHANGES = {
  "removes a follower": (_: Member, other: Member) => ({ leavingServers: `${other.id}` }),
  "removes the leader": (leader: Member) => ({ leavingServers: `${leader.id}` }),
  "names the next leader": (_: Member, other: Member) => ({ joiningServers: `leader=${other.id}` }),
};
for (const [name, change] of Object.entries(MEMBERSHIP_CHANGES)) {
  test(`a reconfig that ${name} is resolved, and so are the writes around it`, async () => {
    const ensemble = await Ensemble.start({ settings: { reconfigEnabled: true, skipACL: "yes" } });
    const [member, other] = ensemble.followers as [Member, Member];
    const old = await connect(ensemble, member);
    old.client.sendBatch(create("/before"), reconfig(change(ensemble.leader, other)), create("/after"));
    await ensemble.run(3000);
    const { client, outcomes } = await connect(ensemble, member, old);
    assert.ok(outcomes !== "unknown");
    assert.deepEqual(outcomes.slice(0, old.client.replies.length), old.client.replies);
    const hasAfter = (await client.outcome(exists("/after"))) === "OK";
    assert.deepEqual(
      outcomes.map(({ err }) => err),
      Array(hasAfter ? 3 : 2).fill(ErrorCode.OK),
    );
    await ensemble.end();
  });
}
