/**
 * Network partitions: a minority stops serving, the majority continues, and all members converge after the partition
 * heals.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, dataOf, getData } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import { hostOf, type Member } from "./testing/member.ts";

test("a leader without its followers steps down, and the others elect another", async () => {
  const ensemble = await Ensemble.start();
  const oldLeader = ensemble.leader;
  const client = await ensemble.client(oldLeader);
  ensemble.isolate(oldLeader);
  client.send(create("/never-acknowledged"));
  await ensemble.until("the old leader steps down", () => oldLeader.role === null, 5000);
  await ensemble.until("the old leader's client is disconnected", () => client.isClosed);
  assert.equal(client.packets.length, 0, "nothing was acknowledged");
  await ensemble.waitUntilServing(ensemble.members.filter((member) => member !== oldLeader));
  assert.equal(await (await ensemble.client(ensemble.leader)).outcome(create("/n")), "OK");
  await ensemble.run(10_000);
  assert.equal(oldLeader.role, null, "a minority does not serve");
  assert.equal(
    await ensemble.fourLetterWord(oldLeader, "srvr"),
    "This ZooKeeper instance is not currently serving requests\n",
  );
  assert.equal(await ensemble.fourLetterWord(oldLeader, "isro"), "null");
  ensemble.heal();
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a partitioned follower stops serving until the partition heals", async () => {
  const ensemble = await Ensemble.start();
  const isolated = ensemble.followers[0] as Member;
  const client = await ensemble.client(isolated);
  ensemble.isolate(isolated);
  await ensemble.until("the follower disconnects its client", () => client.isClosed, 5000);
  assert.equal(await (await ensemble.client(ensemble.leader)).outcome(create("/n")), "OK");
  ensemble.heal();
  await ensemble.assertConverged();
  assert.equal(dataOf(await (await ensemble.client(isolated)).call(getData("/n"))), "");
  await ensemble.end();
});

test("when the leader and one follower of five are partitioned, the other three keep serving", async () => {
  const ensemble = await Ensemble.start({ servers: 5 });
  const minority = [ensemble.leader, ensemble.followers[0] as Member];
  const majority = ensemble.members.filter((member) => !minority.includes(member));
  for (const a of minority) {
    for (const b of majority) {
      ensemble.network.cut(a.host, b.host);
      ensemble.network.cut(b.host, a.host);
    }
  }
  await ensemble.until("the minority stops", () => minority.every(({ role }) => role === null));
  await ensemble.waitUntilServing(majority);
  assert.equal(await (await ensemble.client(majority[0] as Member)).outcome(create("/n")), "OK");
  ensemble.heal();
  await ensemble.assertConverged();
  await ensemble.end();
});

for (const direction of ["to the leader", "from the leader"] as const) {
  test(`the followers elect a new leader after a one-way partition that drops packets ${direction}`, async () => {
    const ensemble = await Ensemble.start();
    const { leader, followers } = ensemble;
    for (const { host } of followers) {
      if (direction === "to the leader") ensemble.network.cut(host, leader.host);
      else ensemble.network.cut(leader.host, host);
    }
    await ensemble.until("another member leads", () => followers.some(({ role }) => role === "leader"));
    await ensemble.waitUntilServing(followers);
    assert.equal(await (await ensemble.client(followers[0] as Member)).outcome(create("/n")), "OK");
    ensemble.heal();
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("the ensemble survives repeated partitions of each member in turn", async () => {
  const ensemble = await Ensemble.start();
  for (let round = 0; round < 9; round++) {
    const isolated = ensemble.members[round % 3] as Member;
    ensemble.isolate(isolated);
    await ensemble.run(300 * (round % 4));
    const others = ensemble.members.filter((member) => member !== isolated);
    await ensemble.waitUntilServing(others);
    assert.equal(await (await ensemble.client(others[0] as Member)).outcome(create(`/n${round}`)), "OK");
    ensemble.heal();
    await ensemble.run(150 * (round % 3));
  }
  await ensemble.assertConverged();
  await ensemble.end();
});

for (const [from, to] of [
  [1, 2],
  [2, 1],
] as const) {
  test(`the last two voters elect a leader promptly when a one-way partition from ${from} to ${to} heals`, async () => {
    // The heal times range from less than syncLimit to more than twice initLimit.
    for (let healMs = 500; healMs <= 6500; healMs += 400) {
      const ensemble = await Ensemble.start({ latencyMs: 1 });
      await ensemble.member(3).kill();
      ensemble.network.cut(hostOf(from), hostOf(to));
      await ensemble.run(healMs);
      ensemble.heal();
      await ensemble.run(600);
      const roles = ensemble.up.map(({ role }) => role).sort();
      assert.deepEqual(roles, ["follower", "leader"], `healed after ${healMs} ms`);
      await ensemble.end();
    }
  });
}
