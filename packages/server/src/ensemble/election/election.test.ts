/** Leader election in complete ensembles: startup, rejoining and failover time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, dataOf, getData, setData, sync } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";

for (const servers of [3, 5]) {
  test(`${servers} servers elect one leader, and all of them serve`, async () => {
    const ensemble = await Ensemble.start({ servers });
    assert.equal(ensemble.followers.length, servers - 1);
    for (const [index, member] of ensemble.members.entries()) {
      const client = await ensemble.client(member);
      assert.equal(await client.outcome(create(`/n${index}`)), "OK");
      assert.equal(await client.outcome(setData(`/n${index}`, "mine")), "OK");
      assert.equal(dataOf(await client.call(getData(`/n${index}`))), "mine", "the client reads its own write");
    }
    const reader = await ensemble.client(ensemble.member(1));
    await reader.call(sync("/"));
    for (const index of ensemble.members.keys()) assert.equal(dataOf(await reader.call(getData(`/n${index}`))), "mine");
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("an election finishes within a second for any start order and delay between starts", async () => {
  for (const latencyMs of [1, 5]) {
    for (const order of [
      [1, 3, 2],
      [1, 2, 3],
      [2, 3, 1],
    ]) {
      for (const pauseMs of [2, 20, 90, 180, 400]) {
        const ensemble = new Ensemble({ latencyMs });
        for (const id of order) {
          await ensemble.member(id).start();
          await ensemble.clock.run(pauseMs);
        }
        await ensemble.until("all members serve", () => ensemble.members.every(({ role }) => role !== null), 1000);
        await ensemble.end();
      }
    }
  }
});

test("a restarted follower finds the established leader without delay", async () => {
  const ensemble = await Ensemble.start({ servers: 5, latencyMs: 1 });
  for (const member of ensemble.followers) {
    await ensemble.restart(member);
    await ensemble.until("the restarted member follows", () => member.role === "follower", 300);
  }
  await ensemble.assertConverged();
  await ensemble.end();
});

test("failover after a leader crash takes at most 250 ms", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 1 });
  const client = await ensemble.client(ensemble.leader);
  await client.call(create("/n"));
  await ensemble.leader.kill();
  await ensemble.until(
    "the remaining members serve",
    () => ensemble.up.every(({ role }) => role !== null) && hasLeader(ensemble),
    250,
  );
  await ensemble.end();
});

const hasLeader = (ensemble: Ensemble): boolean => ensemble.members.some(({ role }) => role === "leader");
