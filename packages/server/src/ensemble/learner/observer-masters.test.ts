/**
 * Observers that sync from followers (observerMasterPort): they serve clients normally, spread over the followers, fail
 * over, and do not connect to the leader.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode } from "@vivarium/core/protocol";
import { closeSession, create, dataOf, exists, getData, ping, reconfig, setData, sync } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const settings = { observerMasterPort: 2191 };

const masterOf = (observer: Member): number | null => observer.peer.status().ensemble?.masterId ?? null;
const observersOf = ({ peer }: Member): number[] =>
  (peer.status().ensemble?.observers ?? []).map(({ serverId }) => serverId).sort();

test("observers sync from followers, and serve clients normally", async () => {
  const ensemble = await Ensemble.start({ observers: 2, settings });
  const { leader, followers } = ensemble;
  const observers = [ensemble.member(4), ensemble.member(5)];
  assert.deepEqual(observersOf(leader), []);
  assert.deepEqual(followers.flatMap(observersOf).sort(), [4, 5]);

  const client = await ensemble.client(observers[0] as Member);
  assert.equal(await client.outcome(create("/n", { data: "1", mode: CreateMode.EPHEMERAL })), "OK");
  const writer = await ensemble.client(leader);
  await writer.call(setData("/n", "2"));
  await client.call(sync("/"));
  assert.equal(dataOf(await client.call(getData("/n"))), "2");
  assert.equal(await client.outcome(create("/n")), "NODEEXISTS");
  // The leader receives the session's heartbeats only through the follower.
  for (let second = 0; second < 15; second++) {
    client.send(ping);
    await ensemble.run(1000);
  }
  assert.equal(await client.outcome(exists("/n")), "OK", "the session is still valid");

  // Move the session to another observer, then close it.
  const { session } = client;
  const moved = await ensemble.client(observers[1] as Member, session);
  assert.equal(moved.connectResponse?.sessionId, session.sessionId);
  assert.equal(await moved.outcome(setData("/n", "3")), "OK");
  await moved.call(closeSession);
  await ensemble.until("the session ends", () => !leader.tree.sessions.has(session.sessionId));
  await ensemble.assertConverged();
  await ensemble.end();
});

test("an observer whose master crashes syncs from another follower, without a snapshot", async () => {
  const ensemble = await Ensemble.start({ observers: 1, settings });
  const observer = ensemble.member(4);
  const previousMaster = ensemble.member(masterOf(observer) as number);
  const client = await ensemble.client(ensemble.leader);
  await previousMaster.kill();
  for (let i = 0; i < 700; i++) await client.call(create(`/n${i}`));
  await ensemble.waitUntilServing();
  assert.notEqual(masterOf(observer), previousMaster.id);
  assert.notEqual(masterOf(observer), ensemble.leader.id);
  await previousMaster.start();
  await ensemble.assertConverged();
  assert.equal(
    ensemble.members.reduce((sum, { peer }) => sum + peer.status().stats.snapshotsSent, 0),
    0,
  );

  await observer.kill();
  observer.wipe();
  await observer.start();
  await ensemble.assertConverged();
  await ensemble.end();
});

test("observers survive a leader change, and sync from the leader if there is no follower", async () => {
  const ensemble = await Ensemble.start({ observers: 2, settings });
  for (let round = 0; round < 3; round++) {
    const { leader } = ensemble;
    await leader.kill();
    await ensemble.until("there is another leader", () => ensemble.members.some(({ role }) => role === "leader"));
    await leader.start();
    await ensemble.assertConverged();
    assert.deepEqual(observersOf(ensemble.leader), []);
  }
  await ensemble.end();

  const singleVoterEnsemble = await Ensemble.start({
    servers: 1,
    observers: 1,
    settings: { ...settings, standaloneEnabled: false },
  });
  assert.equal(masterOf(singleVoterEnsemble.member(2)), 1);
  await singleVoterEnsemble.assertConverged();
  await singleVoterEnsemble.end();
});

test("an observer can be moved to another master, which must be a follower", async () => {
  const ensemble = await Ensemble.start({ observers: 1, settings });
  const observer = ensemble.member(4);
  const { leader, followers } = ensemble;
  const other = followers.find(({ id }) => id !== masterOf(observer)) as Member;
  assert.equal(observer.peer.learnFrom(other.id), null);
  await ensemble.assertConverged();
  assert.equal(masterOf(observer), other.id);
  assert.equal(observer.peer.learnFrom(other.id), null);
  assert.equal(observer.role, "observer", "the observer stays connected to its current master");
  const ids = followers.map(({ id }) => id);
  assert.match(observer.peer.learnFrom(leader.id) ?? "", /is not a follower; the available observer masters are/);
  assert.ok(ids.every((id) => observer.peer.learnFrom(9)?.includes(String(id))));
  assert.match(leader.peer.learnFrom(other.id) ?? "", /is not currently observing/);
  await ensemble.end();
});

test("a reconfig reaches observers through their masters", async () => {
  const ensemble = await Ensemble.start({
    observers: 2,
    settings: { ...settings, reconfigEnabled: true, skipACL: "yes" },
  });
  const client = await ensemble.client(ensemble.leader);
  assert.equal(await client.outcome(reconfig({ leavingServers: "5" })), "OK");
  await ensemble.until("observer 4 has the new membership", () => {
    return ensemble.member(4).peer.status().ensemble?.membership.members.has(5) === false;
  });
  assert.equal(ensemble.member(4).role, "observer");
  // Observer 4 becomes a voter, and follows the leader itself.
  const line = "server.4=10.0.0.4:2888:3888:participant;2181";
  assert.equal(await client.outcome(reconfig({ joiningServers: line })), "OK");
  await ensemble.until("server 4 is a follower", () => ensemble.member(4).role === "follower");
  assert.equal(masterOf(ensemble.member(4)), ensemble.leader.id);
  await ensemble.end();
});

test("a follower whose observerMasterPort is in use still follows, and serves observers once the port is free", async () => {
  const ensemble = new Ensemble({ observers: 1, settings });
  const { network, clock } = ensemble;
  const blockingListeners = await Promise.all(
    [1, 2, 3].map((id) =>
      network.host(`10.0.0.${id}`).listen({ host: `10.0.0.${id}`, port: 2191 }, (c) => c.destroy()),
    ),
  );
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing(ensemble.members.slice(0, 3));
  await clock.run(3000);
  assert.equal(ensemble.member(4).role, null);
  assert.ok(
    ensemble.followers.every((member) =>
      member.logged("warn").includes("cannot listen on observerMasterPort yet; retrying"),
    ),
  );
  for (const listener of blockingListeners) await listener.close();
  await ensemble.assertConverged();
  await ensemble.end();
});

test("an observer that takes a fuzzy snapshot to a slower master raises no digest alarm", async () => {
  const snapshotSync = { snapshotSizeFactor: -1, "observerMaster.sizeLimit": 0 };
  const ensemble = await Ensemble.start({ observers: 1, settings: { ...settings, ...snapshotSync }, latencyMs: 1 });
  const { leader, network } = ensemble;
  const observer = ensemble.member(4);
  const client = await ensemble.client(leader);
  const paths = Array.from({ length: 24 }, (_, index) => `/n${index}`);
  client.sendBatch(...paths.map((path) => create(path, { data: new Uint8Array(500_000) })));
  // These writes push the creates out of the followers' committed logs.
  client.sendBatch(...Array.from({ length: 600 }, () => setData("/", "")));
  await ensemble.until("the nodes exist", () => client.replies.length === paths.length + 600);
  client.take();
  await observer.kill();
  observer.wipe();
  await observer.start();
  for (let waitedMs = 0; !observer.peer.database.isTreeDiscarded; waitedMs++) {
    assert.ok(waitedMs < 5000, "the observer receives a snapshot");
    await ensemble.run(1);
  }

  // The master applies writes while it sends its snapshot. The other follower does not receive them yet.
  const master = ensemble.member(masterOf(observer) as number);
  const slower = ensemble.followers.find((follower) => follower !== master) as Member;
  network.cut(master.host, observer.host);
  network.cut(observer.host, master.host);
  network.cut(leader.host, slower.host);
  client.sendBatch(...paths.map((path) => setData(path, "new")));
  await ensemble.until("the writes are applied", () => client.replies.length === paths.length);
  network.heal(master.host, observer.host);
  // The master fails while the observer stores its epoch, so the observer does not apply the writes behind the snapshot.
  observer.disk.syncDelayMs = 20;
  await ensemble.until("the snapshot is stored", () => (observer.peer.database.lastSnapshot?.zxid ?? 0) > 0);
  await master.kill();
  observer.disk.syncDelayMs = 0;
  network.heal(observer.host, master.host);
  await ensemble.until("the observer serves", () => observer.role === "observer");
  await ensemble.settle();
  const { tree } = observer;
  assert.equal(tree.lastProcessedZxid, slower.tree.lastProcessedZxid);
  assert.notEqual(tree.digest(), slower.tree.digest(), "the tree holds effects of later transactions");
  const wasExact = tree.exactness.isExact;

  ensemble.heal();
  await ensemble.assertConverged();
  assert.deepEqual([wasExact, observer.tree === tree, tree.exactness.isExact], [false, true, true]);
  await ensemble.end();
});
