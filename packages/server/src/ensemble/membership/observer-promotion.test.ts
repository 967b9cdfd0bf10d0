/** Promoting observers whose acknowledgements the new quorum needs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists, reconfig } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import { CLIENT_PORT, ELECTION_PORT, hostOf, QUORUM_PORT } from "../testing/member.ts";

const SETTINGS = { reconfigEnabled: true, skipACL: "yes", standaloneEnabled: false };

const promotion = (ids: readonly number[]) =>
  reconfig({
    joiningServers: ids
      .map((id) => `server.${id}=${hostOf(id)}:${QUORUM_PORT}:${ELECTION_PORT}:participant;${CLIENT_PORT}`)
      .join(),
  });

async function oneVoterAndTwoObservers(settings = {}) {
  const options = { servers: 1, observers: 2, latencyMs: 1, settings: { ...SETTINGS, ...settings } };
  const ensemble = await Ensemble.start(options);
  await ensemble.run(500);
  return { ensemble, client: await ensemble.client(ensemble.leader) };
}

for (const { ids, roles, settings } of [
  { ids: [2, 3], roles: ["leader", "follower", "follower"], settings: {} },
  { ids: [2], roles: ["leader", "follower", "observer"], settings: {} },
  { ids: [2, 3], roles: ["leader", "follower", "follower"], settings: { observerMasterPort: 2191 } },
]) {
  test(`one voter promotes observers ${ids} between two writes, with ${JSON.stringify(settings)}`, async () => {
    const { ensemble, client } = await oneVoterAndTwoObservers(settings);
    client.sendBatch(create("/before"), promotion(ids), create("/after"));
    await ensemble.run(2000);
    assert.deepEqual(
      client.replies.map(({ err }) => err),
      [0, 0, 0],
    );
    assert.deepEqual(
      ensemble.members.map(({ role }) => role),
      roles,
    );
    assert.equal(client.isClosed, false);
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a promotion is acknowledged only once an observer has it on disk, and survives the loss of the original voter", async () => {
  const { ensemble, client } = await oneVoterAndTwoObservers();
  const observers = ensemble.members.slice(1);
  for (const { disk } of observers) disk.syncDelayMs = 100;
  client.sendBatch(create("/before"), promotion([2, 3]));
  await ensemble.run(50);
  assert.ok(client.replies.length < 2);
  await ensemble.until("the promotion is acknowledged", () => client.replies[1]?.err === 0);
  for (const member of ensemble.members) await member.powerFailure();
  for (const member of observers) {
    member.disk.syncDelayMs = 0;
  }
  for (const member of ensemble.members) await member.start();
  await ensemble.until("both promoted servers are followers", () => ensemble.followers.length === 2);
  await ensemble.run(500);
  await ensemble.member(1).kill();
  await ensemble.run(500);
  await ensemble.waitUntilServing(observers);
  assert.equal(await (await ensemble.client(ensemble.leader)).outcome(exists("/before")), "OK");
  await ensemble.end();
});

test("unresponsive observers are not promoted", async () => {
  const { ensemble, client } = await oneVoterAndTwoObservers();
  ensemble.isolate(ensemble.leader);
  await ensemble.run(400);
  assert.equal(await client.outcome(promotion([2, 3])), "NEWCONFIGNOQUORUM");
  assert.equal(await client.outcome(create("/n")), "OK");
  await ensemble.end();
});

for (const victims of [[1], [2], [2, 3], [1, 2, 3]]) {
  test(`the members converge after servers ${victims} lose power at any step of a promotion`, async () => {
    for (let afterMs = 0; afterMs <= 14; afterMs += 2) {
      const { ensemble, client } = await oneVoterAndTwoObservers();
      for (const { disk } of ensemble.members) disk.syncDelayMs = 2;
      client.sendBatch(promotion([2, 3]), create("/after"));
      await ensemble.run(afterMs);
      for (const id of victims) await ensemble.member(id).powerFailure();
      for (const id of victims) await ensemble.member(id).start();
      await ensemble.run(3000);
      await ensemble.assertConverged();
      const [wasPromoted, wasWritten] = client.replies.map(({ err }) => err === 0);
      if (wasPromoted) assert.equal(ensemble.followers.length, 2, `after ${afterMs} ms`);
      const reader = await ensemble.client(ensemble.leader);
      if (wasWritten) assert.equal(await reader.outcome(exists("/after")), "OK", `after ${afterMs} ms`);
      await ensemble.end();
    }
  });
}
