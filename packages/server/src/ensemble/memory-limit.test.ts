// Members may use different amounts of memory. Only the leader decides whether a write fits the limit, so all trees
// stay equal.
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, remove, setData } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";

/** A limit in bytes that every process exceeds. */
const TINY_LIMIT = { memoryLimit: 1000 };

for (const { limited, refuses } of [
  { limited: "followers", refuses: false },
  { limited: "leader", refuses: true },
]) {
  test(`with memoryLimit exceeded on the ${limited}, writes are ${refuses ? "refused" : "applied"} on every member`, async () => {
    const ensemble = new Ensemble();
    // With equal histories, the server with the highest ID leads.
    const limitedMembers = limited === "leader" ? [ensemble.member(3)] : [ensemble.member(1), ensemble.member(2)];
    for (const member of limitedMembers) member.settings = TINY_LIMIT;
    for (const member of ensemble.members) await member.start();
    await ensemble.waitUntilServing();
    assert.equal(ensemble.leader, ensemble.member(3));
    for (const member of ensemble.members) {
      const client = await ensemble.client(member);
      const expected = refuses ? "QUOTAEXCEEDED" : "OK";
      assert.equal(await client.outcome(create(`/by-${member.id}`, { data: "some" })), expected);
      assert.equal(await client.outcome(setData("/", "data")), expected);
      assert.equal(await client.outcome(setData("/", "")), "OK", "a write that does not grow the tree is accepted");
    }
    await ensemble.settle();
    const sizes = ensemble.members.map(({ tree }) => tree.nodes.size);
    assert.deepEqual(new Set(sizes).size, 1);
    for (const { logs } of ensemble.members) assert.ok(logs.records.every(({ level }) => level !== "error"));
  });
}

for (const wasRestarted of [false, true]) {
  test(`a new leader${wasRestarted ? " that was restarted" : ""} reuses the memory that deletes have freed, and no more`, async () => {
    const ensemble = new Ensemble();
    // Server 3 leads first and has free memory. The others exceed their limit however much is deleted.
    for (const id of [1, 2]) ensemble.member(id).settings = TINY_LIMIT;
    for (const member of ensemble.members) await member.start();
    await ensemble.waitUntilServing();
    const data = "x".repeat(1000);
    const before = await ensemble.client(ensemble.member(3));
    for (const request of [create("/a", { data }), create("/b", { data }), remove("/a"), remove("/b")]) {
      assert.equal(await before.outcome(request), "OK");
    }
    await ensemble.member(3).kill();
    if (wasRestarted) for (const member of ensemble.up) await ensemble.restart(member);
    await ensemble.waitUntilServing();
    const after = await ensemble.client(ensemble.leader);
    const outcomes = [];
    for (const path of ["/c", "/d", "/e"]) outcomes.push(await after.outcome(create(path, { data })));
    assert.deepEqual(outcomes, ["OK", "OK", "QUOTAEXCEEDED"]);
    await ensemble.end();
  });
}
