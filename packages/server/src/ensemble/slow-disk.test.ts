import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists, setData } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const SYNC_LIMIT_MS = 1000;
const STALL_MESSAGE = /^the disk is stalled/;

for (const role of ["leader", "follower"]) {
  test(`a ${role} whose disk hangs ends its term before memory runs out, and rejoins with all acknowledged writes`, async () => {
    const ensemble = await Ensemble.start({ servers: 3, settings: { maxUnflushedBytes: 10_000 } });
    const slow = role === "leader" ? ensemble.leader : ensemble.followers[0];
    assert.ok(slow);
    const client = await ensemble.client(slow);
    slow.disk.syncDelayMs = 5000;
    for (let i = 0; i < 20 && !client.isClosed; i++) {
      client.send(create(`/n${i}`, { data: "x".repeat(1000) }));
      await ensemble.run(20);
    }
    assert.ok(client.isClosed && client.replies.length > 5);
    slow.disk.syncDelayMs = 0;
    await ensemble.waitUntilServing();
    assert.equal(await (await ensemble.client(slow)).outcome(exists(`/n${client.replies.length - 1}`)), "OK");
    await ensemble.assertConverged();
  });
}

test("a leader whose disk hangs steps down after syncLimit, stays out of elections, and rejoins with its disk", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 1, settings: { initLimit: 30_000 } });
  const { leader, followers } = ensemble;
  const client = await ensemble.client(leader);
  leader.disk.hang();
  assert.equal(await client.outcome(create("/n")), "OK");
  await ensemble.run(0.9 * SYNC_LIMIT_MS);
  assert.equal(leader.role, "leader");
  await ensemble.until("a follower leads", () => followers.some(({ role }) => role === "leader"), SYNC_LIMIT_MS);
  assert.ok(client.isClosed);

  await ensemble.restart(ensemble.leader);
  await ensemble.until("the others serve", () => followers.every(({ role }) => role !== null), SYNC_LIMIT_MS);
  assert.equal(leader.role, null);
  leader.disk.resume();
  await ensemble.assertConverged();
  assert.equal(await (await ensemble.client(leader)).outcome(exists("/n")), "OK");
  assert.equal(leader.logged("warn").filter((message) => STALL_MESSAGE.test(message)).length, 1);
  assert.doesNotMatch(await ensemble.fourLetterWord(leader, "srvr"), /Disk/);
});

for (const [description, settings] of [
  ["while writes are committed", {}],
  ["while it throttles commits for that disk", { replicationMemoryLimit: 65_536 }],
] as const) {
  test(`a leader whose disk hangs hands over ${description}, and no write on a follower fails`, async () => {
    const ensemble = await Ensemble.start({ latencyMs: 1, settings });
    const { leader, followers } = ensemble;
    const clients = [];
    for (const follower of followers) clients.push(await ensemble.client(follower));
    leader.disk.hang();
    let count = 0;
    for (; leader.role === "leader"; count++) {
      assert.ok(count < 100, "the leader gives way");
      for (const client of clients) client.send(setData("/", "x".repeat(1000)));
      await ensemble.run(50);
    }
    await ensemble.run(500);
    for (const { replies, isClosed } of clients) {
      assert.deepEqual(
        { errors: replies.map(({ err }) => err), isClosed },
        { errors: Array(count).fill(0), isClosed: false },
      );
    }
    leader.disk.resume();
    await ensemble.assertConverged();
  });
}

test("a leader that has handed over because of its disk refuses new clients at once", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 1, settings: { connectionHoldMs: 0 } });
  const { leader } = ensemble;
  const client = await ensemble.client(leader);
  leader.disk.hang();
  client.send(create("/n"));
  await ensemble.until("the term ends", () => leader.role === null);
  const refused = await ensemble.connect(leader);
  refused.sendConnectRequest({});
  await ensemble.run(50);
  assert.ok(refused.isClosed);
  leader.disk.resume();
  await ensemble.assertConverged();
});

const WEIGHTS = { "group.1": "1:2:3", "weight.1": 1, "weight.2": 1, "weight.3": 2 };

for (const { name, options = {}, fault } of [
  { name: "all disks hang", fault: (followers: Member[]) => followers.map(({ disk }) => disk.hang()) },
  { name: "a follower's disk hangs too", fault: ([follower]: Member[]) => follower?.disk.hang() },
  { name: "a follower is down", fault: ([follower]: Member[]) => follower?.kill() },
  { name: "every quorum needs its weight", options: { settings: WEIGHTS }, fault: () => {} },
  { name: "observers do not make up for its vote", options: { servers: 2, observers: 2 }, fault: () => {} },
]) {
  test(`a leader whose disk hangs keeps leading if ${name}`, async () => {
    const ensemble = await Ensemble.start({ latencyMs: 1, ...options });
    const { leader } = ensemble;
    const client = await ensemble.client(leader, { timeOut: 4000 });
    leader.disk.hang();
    await fault(ensemble.followers);
    client.send(create("/n"));
    await ensemble.run(3.5 * SYNC_LIMIT_MS);
    assert.equal(leader.role, "leader");
    for (const { disk } of ensemble.members) disk.resume();
    await ensemble.run(SYNC_LIMIT_MS);
    assert.ok(!leader.logged("warn").includes("looking for a leader again"));
    await ensemble.assertConverged();
  });
}

for (const [role, id] of [
  ["leader", 3],
  ["follower", 1],
  ["observer", 4],
] as const) {
  test(`srvr reports the stalled disk of the ${role}, also after its term, and conf does not wait for it`, async () => {
    const ensemble = await Ensemble.start({ observers: 1, settings: { syncLimit: 25 } });
    const member = ensemble.member(id);
    assert.equal(member.role, role);
    const client = await ensemble.client(ensemble.member(2));
    member.disk.hang();
    await client.call(create("/n"));
    const early = await ensemble.connect(member);
    early.sendBytes("conf");
    assert.doesNotMatch(await ensemble.fourLetterWord(member, "srvr"), /Disk/);
    await ensemble.run(300);
    assert.match(await ensemble.fourLetterWord(member, "srvr"), /^Mode: .*^Disk slow: .* 0\.\d s\n$/ms);
    await ensemble.run(1800);
    assert.match(early.text, /^dataDirSize=/m);
    assert.match(await ensemble.fourLetterWord(member, "conf"), /^dataDirSize=/m);
    assert.match(await ensemble.fourLetterWord(member, "srvr"), /^Mode: .*^Disk stalled: .* 2\.\d s$/ms);
    ensemble.isolate(member);
    await ensemble.until("the term ends", () => member.role === null);
    assert.match(await ensemble.fourLetterWord(member, "srvr"), /not currently serving.*^Disk stalled: /ms);
    await ensemble.end();
  });
}
