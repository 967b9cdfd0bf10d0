/** Two voters and an oracle, which lets one of them go on without the other. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists, setData } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const settings = { oraclePath: "/oracle" };

async function start(): Promise<{ ensemble: Ensemble; leader: Member; follower: Member }> {
  const ensemble = await Ensemble.start({ servers: 2, settings });
  const [follower] = ensemble.followers;
  assert.ok(follower !== undefined);
  return { ensemble, leader: ensemble.leader, follower };
}

test("a leader goes on without its follower as long as the oracle lets it, and takes it back", async () => {
  const { ensemble, leader, follower } = await start();
  const client = await ensemble.client(leader);
  await leader.write("/oracle", "1");
  await ensemble.run(700);
  await follower.kill();
  client.send(create("/n"));
  await ensemble.run(300);
  assert.equal(leader.role, "leader");
  assert.notEqual(await client.call(exists("/n")), null);
  for (let i = 0; i < 700; i++) await client.call(setData("/n", `${i}`));
  await follower.start();
  await ensemble.agree();
  assert.equal(leader.role, "leader", "nobody elects another one");

  await leader.write("/oracle", "0");
  await ensemble.run(700);
  await follower.kill();
  await ensemble.until("it serves nobody", () => leader.role === null);
  await leader.write("/oracle", "1");
  await ensemble.until("it leads again, alone", () => leader.role === "leader", 3000);
  await ensemble.end();
});

test("a follower leads when its leader is lost and the oracle says so, also after a restart", async () => {
  const { ensemble, leader, follower } = await start();
  const client = await ensemble.client(leader);
  await client.call(create("/kept"));
  await leader.kill();
  await ensemble.run(3000);
  assert.equal(follower.role, null, "without leave it does not");
  await follower.write("/oracle", "1\n");
  await ensemble.until("it leads", () => follower.role === "leader", 3000);
  const epoch = follower.peer.database.storage.epochs.currentEpoch;
  await ensemble.restart(follower);
  await ensemble.until("it leads again", () => follower.role === "leader", 3000);
  const later = follower.peer.database.storage.epochs.currentEpoch;
  assert.equal((later - epoch) % 2, 0, "its epochs are not those of the other one");
  const writer = await ensemble.client(follower);
  assert.equal(await writer.outcome(create("/new")), "OK");
  await leader.start();
  await ensemble.agree();
  assert.equal(leader.role, "follower");
  await ensemble.end();
});
