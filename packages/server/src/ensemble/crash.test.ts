/** Members crash, restart, and sync with the leader by DIFF, TRUNC or SNAP. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, dataOf, getData, type RawClient, setData, sync } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

async function write(client: RawClient, count: number, prefix: string): Promise<void> {
  for (let i = 0; i < count; i++) assert.equal(await client.outcome(create(`/${prefix}${i}`)), "OK");
}

const follower = (ensemble: Ensemble, index = 0): Member => ensemble.followers[index] as Member;

test("leader failover loses no writes, and the old leader rejoins as a follower", async () => {
  const ensemble = await Ensemble.start();
  const oldLeader = ensemble.leader;
  const client = await ensemble.client(oldLeader);
  await write(client, 20, "before");
  await oldLeader.kill();
  await ensemble.until("a new leader", () => ensemble.members.some(({ role }) => role === "leader"));
  await ensemble.waitUntilServing();
  assert.notEqual(ensemble.leader, oldLeader);
  await write(await ensemble.client(follower(ensemble)), 20, "between");
  await oldLeader.start();
  await ensemble.waitUntilServing();
  assert.equal(oldLeader.role, "follower");
  const reader = await ensemble.client(oldLeader);
  for (const path of ["/before19", "/between19"]) assert.equal(dataOf(await reader.call(getData(path))), "");
  await ensemble.assertConverged();
  await ensemble.end();
});

test("acknowledged writes survive a simultaneous power failure of all members", async () => {
  const ensemble = await Ensemble.start();
  await write(await ensemble.client(ensemble.leader), 30, "n");
  for (const member of ensemble.members) await member.powerFailure();
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  const reader = await ensemble.client(ensemble.member(1));
  for (let i = 0; i < 30; i++) assert.equal(dataOf(await reader.call(getData(`/n${i}`))), "");
  await ensemble.assertConverged();
  await ensemble.end();
});

/** The source from which a follower catches up after it has missed `writes` writes. */
const catchUpCases = [
  { writes: 50, syncSource: "the committed log in memory", settings: {}, restartLeader: false },
  { writes: 700, syncSource: "the log on disk", settings: {}, restartLeader: false },
  { writes: 700, syncSource: "a snapshot", settings: { snapshotSizeFactor: -1 }, restartLeader: false },
  {
    writes: 50,
    syncSource: "the committed log that a restarted leader has reloaded",
    settings: {},
    restartLeader: true,
  },
] as const;

for (const { writes, syncSource, settings, restartLeader } of catchUpCases) {
  test(`a follower that was down for ${writes} writes catches up from ${syncSource}`, async () => {
    const ensemble = await Ensemble.start({ settings });
    const lagging = follower(ensemble);
    await write(await ensemble.client(ensemble.leader), 5, "first");
    await lagging.kill();
    await write(await ensemble.client(ensemble.leader), writes, "n");
    if (restartLeader) {
      for (const member of ensemble.up) await ensemble.restart(member);
      await ensemble.waitUntilServing();
    }
    await lagging.start();
    const recovered = lagging.tree;
    await ensemble.waitUntilServing();
    assert.equal(lagging.tree !== recovered, syncSource === "a snapshot", "a snapshot replaced the tree");
    await write(await ensemble.client(lagging), 5, "last");
    await ensemble.assertConverged();
    await ensemble.restart(lagging);
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a member with a wiped disk receives all data, and keeps it across a power failure", async () => {
  const ensemble = await Ensemble.start();
  const victim = follower(ensemble);
  await write(await ensemble.client(ensemble.leader), 600, "n");
  await victim.kill();
  victim.wipe();
  await victim.start();
  await ensemble.assertConverged();
  await victim.powerFailure();
  await victim.start();
  await ensemble.assertConverged();
  await ensemble.end();
});

test("proposals that only the old leader logged are truncated when it joins the new leader", async () => {
  const ensemble = await Ensemble.start();
  const oldLeader = ensemble.leader;
  const client = await ensemble.client(oldLeader);
  await write(client, 10, "common");
  ensemble.isolate(oldLeader);
  for (let i = 0; i < 5; i++) client.send(create(`/alone${i}`));
  await ensemble.run(50);
  assert.ok(
    oldLeader.peer.database.storage.lastFlushed > oldLeader.tree.lastProcessedZxid,
    "the isolated leader has logged proposals that it cannot commit",
  );
  await oldLeader.kill();
  ensemble.heal();
  await ensemble.until("a new leader", () => ensemble.members.some(({ role }) => role === "leader"));
  await write(await ensemble.client(ensemble.leader), 10, "others");
  await oldLeader.start();
  await ensemble.assertConverged();
  const reader = await ensemble.client(oldLeader);
  await reader.call(sync("/"));
  assert.equal(await reader.outcome(getData("/alone0")), "NONODE");
  await ensemble.restart(oldLeader);
  await ensemble.assertConverged();
  assert.equal(await (await ensemble.client(oldLeader)).outcome(getData("/alone0")), "NONODE");
  await ensemble.end();
});

test("a deposed leader that keeps running applies its uncommitted proposals, and truncates them when it joins the new leader", async () => {
  const ensemble = await Ensemble.start();
  const oldLeader = ensemble.leader;
  const client = await ensemble.client(oldLeader);
  await write(client, 10, "common");
  ensemble.isolate(oldLeader);
  for (let i = 0; i < 5; i++) client.send(create(`/alone${i}`));
  await ensemble.until("the leader steps down", () => oldLeader.role === null);
  const others = ensemble.members.filter((member) => member !== oldLeader);
  await ensemble.waitUntilServing(others);
  await write(await ensemble.client(others[0] as Member), 10, "others");
  ensemble.heal();
  await ensemble.assertConverged();
  assert.equal(await (await ensemble.client(oldLeader)).outcome(getData("/alone0")), "NONODE");
  await ensemble.restart(oldLeader);
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a member whose disk fails shuts down, the others keep serving, and it rejoins with a working disk", async () => {
  for (const victimRole of ["leader", "follower"] as const) {
    const ensemble = await Ensemble.start();
    const victim = victimRole === "leader" ? ensemble.leader : follower(ensemble);
    const other = ensemble.members.find((member) => member !== victim && member.role !== "leader") as Member;
    const client = await ensemble.client(other);
    await write(client, 5, "before");
    victim.disk.fault = (operation) => (operation === "datasync" ? "EIO" : null);
    const { stopped } = victim.peer;
    client.send(setData("/before0", "x"));
    await assert.rejects(ensemble.clock.runUntil(stopped), /EIO/);
    assert.match(victim.logged("error").join(), /the transaction log cannot be written/);
    await victim.kill();
    victim.disk.fault = () => null;
    await ensemble.waitUntilServing();
    await write(await ensemble.client(ensemble.leader), 5, "after");
    await victim.start();
    await ensemble.assertConverged({ allowErrorsFrom: victim });
    await ensemble.end();
  }
});

test("the leader disconnects a follower whose disk hangs, and the follower catches up once it can write again", async () => {
  const ensemble = await Ensemble.start();
  const victim = follower(ensemble);
  const client = await ensemble.client(ensemble.leader);
  await write(client, 3, "before");
  victim.disk.syncDelayMs = 5000;
  await write(client, 10, "meanwhile");
  assert.match(
    (await untilLogged(ensemble, ensemble.leader, /closed the connection of a learner/)).join(),
    /did not log a proposal/,
  );
  victim.disk.syncDelayMs = 0;
  await ensemble.assertConverged();
  await write(await ensemble.client(victim), 10, "after");
  await victim.powerFailure();
  await victim.start();
  await ensemble.assertConverged();
  await ensemble.end();
});

/** Waits until the member logs a matching message, and returns the `reason` fields of the matching records. */
async function untilLogged(ensemble: Ensemble, member: Member, pattern: RegExp): Promise<string[]> {
  const lines = () => member.logs.records.filter(({ message }) => pattern.test(message));
  await ensemble.until(`server ${member.id} logs ${pattern}`, () => lines().length > 0);
  return lines().map(({ fields }) => String(fields["reason"]));
}

test("the ensemble recovers from repeated leader power failures, however soon the old leader restarts", async () => {
  const ensemble = await Ensemble.start();
  for (let round = 0; round < 12; round++) {
    await write(await ensemble.client(ensemble.leader), 3, `r${round}-`);
    const { leader } = ensemble;
    await leader.powerFailure();
    await ensemble.run(round * 7);
    await leader.start();
    await ensemble.waitUntilServing();
  }
  await ensemble.assertConverged();
  await ensemble.end();
});
