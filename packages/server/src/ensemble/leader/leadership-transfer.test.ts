/** Leadership transfer when the leader shuts down. Reconfig is disabled, and all times are virtual. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists, reconfig } from "@vivarium/test-support";
import { Ensemble, type EnsembleOptions } from "../testing/ensemble.ts";
import { type Member, ZOO_CFG } from "../testing/member.ts";

const TIMEOUT_MS = 500;
const TRANSFER = { transferLeadership: true };

async function start(options: EnsembleOptions = {}) {
  const ensemble = await Ensemble.start({
    latencyMs: 1,
    ...options,
    settings: { tickTime: 2000, ...options.settings },
  });
  const [first, second] = ensemble.followers as [Member, Member];
  return { ensemble, leader: ensemble.leader, first, second };
}

function successorOf({ logs }: Member): unknown {
  return logs.records.find(({ message }) => message === "transferred leadership")?.fields["successor"];
}

/** Stops a member, and fails if that takes longer than `limitMs`. */
async function stopWithin(ensemble: Ensemble, member: Member, limitMs: number): Promise<void> {
  let hasStopped = false;
  void member.peer.stop(TRANSFER).then(() => {
    hasStopped = true;
  });
  assert.equal(member.peer.status().outOfService, "the server is stopping");
  await ensemble.until("the member has stopped", () => hasStopped, limitMs);
  await member.stop();
}

for (const options of [{ servers: 3 }, { servers: 5, observers: 1 }]) {
  test(`the leader of ${options.servers} voters hands over to the follower with the lowest ID and keeps the membership`, async () => {
    const { ensemble, leader, first } = await start(options);
    const membership = first.peer.status().ensemble?.membership.text;
    await stopWithin(ensemble, leader, 50);
    await ensemble.until("all others serve", () => ensemble.up.every(({ role }) => role !== null), 300);
    assert.deepEqual([successorOf(leader), ensemble.leader.id], [first.id, first.id]);
    assert.equal(first.peer.status().ensemble?.membership.text, membership);
    await leader.start();
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("writes in flight are committed and answered, and the successor has them", async () => {
  const { ensemble, leader, first, second } = await start();
  const client = await ensemble.client(leader);
  first.disk.syncDelayMs = 200;
  second.disk.syncDelayMs = 100;
  const xid = client.send(create("/in-flight"));
  await ensemble.settle();
  assert.equal(client.replyTo(xid), undefined);
  await stopWithin(ensemble, leader, TIMEOUT_MS);
  await ensemble.settle();
  assert.deepEqual([client.replyTo(xid)?.err, client.isClosed], [0, true]);
  assert.equal(successorOf(leader), first.id);
  first.disk.syncDelayMs = second.disk.syncDelayMs = 0;
  await ensemble.waitUntilServing();
  assert.equal(await (await ensemble.client(first)).outcome(exists("/in-flight")), "OK");
  await ensemble.end();
});

test("a reconfig that arrives during the transfer is not stored, and does not prevent it", async () => {
  const { ensemble, leader, first, second } = await start({ settings: { reconfigEnabled: true, skipACL: "yes" } });
  const client = await ensemble.client(leader);
  first.disk.syncDelayMs = 200;
  await client.call(create("/delays-the-transfer"));
  void leader.peer.stop(TRANSFER);
  await ensemble.settle();
  client.send(reconfig({ leavingServers: `${second.id}` }));
  await stopWithin(ensemble, leader, 2 * TIMEOUT_MS);
  assert.deepEqual([successorOf(leader), await leader.read(`${ZOO_CFG}.dynamic.next`)], [first.id, null]);
  await ensemble.end();
});

for (const { description, disable } of [
  {
    description: "has just been partitioned",
    disable: (ensemble: Ensemble, member: Member) => ensemble.isolate(member),
  },
  {
    description: "has not logged the last write",
    disable: async (ensemble: Ensemble, member: Member) => {
      member.disk.syncDelayMs = 3 * TIMEOUT_MS;
      await (await ensemble.client(ensemble.leader)).call(create("/unlogged"));
    },
  },
]) {
  test(`a follower that ${description} is skipped after leaderTransferTimeoutMs`, async () => {
    const { ensemble, leader, first, second } = await start({ servers: 5 });
    await disable(ensemble, first);
    await stopWithin(ensemble, leader, TIMEOUT_MS + 50);
    await ensemble.until("the next follower leads", () => second.role === "leader", 100);
    assert.equal(successorOf(leader), second.id);
    await ensemble.end();
  });
}

for (const { description, options, stopsFollower = false } of [
  { description: "is the only voter", options: { servers: 1, settings: { standaloneEnabled: false } } },
  { description: "is one of two voters", options: { servers: 2 } },
  { description: "has only one follower of two left", options: { servers: 3 }, stopsFollower: true },
  { description: "has leaderTransferTimeoutMs=0", options: { settings: { leaderTransferTimeoutMs: 0 } } },
]) {
  test(`a leader that ${description} stops at once without a successor`, async () => {
    const { ensemble, leader, first } = await start(options);
    if (stopsFollower) await first.stop(TRANSFER);
    await ensemble.settle();
    await stopWithin(ensemble, leader, 50);
    assert.equal(successorOf(leader), undefined);
    await leader.start();
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a leader whose followers are all partitioned stops after leaderTransferTimeoutMs", async () => {
  const { ensemble, leader } = await start();
  ensemble.isolate(leader);
  await stopWithin(ensemble, leader, TIMEOUT_MS + 50);
  assert.equal(successorOf(leader), undefined);
  await ensemble.end();
});

test("stopping a follower does not disconnect the clients of the other servers", async () => {
  const { ensemble, first, second } = await start();
  const client = await ensemble.client(second);
  await stopWithin(ensemble, first, 50);
  assert.equal(await client.outcome(create("/after")), "OK");
  await ensemble.end();
});
