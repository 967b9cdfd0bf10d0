/** Two voters and an oracle, which allows one of them to continue without the other. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists, setData } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const settings = { oraclePath: "/oracle" };

async function start(): Promise<{ ensemble: Ensemble; leader: Member; follower: Member }> {
  const ensemble = await Ensemble.start({ servers: 2, settings });
  const [follower] = ensemble.followers;
  assert.ok(follower !== undefined);
  return { ensemble, leader: ensemble.leader, follower };
}

test("a leader continues without its follower while the oracle permits it, and the follower can rejoin", async () => {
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
  await ensemble.assertConverged();
  assert.equal(leader.role, "leader", "the leader does not change");

  await leader.write("/oracle", "0");
  await ensemble.run(700);
  await follower.kill();
  await ensemble.until("the leader stops serving", () => leader.role === null);
  await leader.write("/oracle", "1");
  await ensemble.until("the server leads again without its follower", () => leader.role === "leader", 3000);
  await ensemble.end();
});

test("a follower becomes leader when the leader is lost and the oracle permits it, and leads again after a restart", async () => {
  const { ensemble, leader, follower } = await start();
  const client = await ensemble.client(leader);
  await client.call(create("/kept"));
  await leader.kill();
  await ensemble.run(3000);
  assert.equal(follower.role, null, "the follower does not lead without the oracle's permission");
  await follower.write("/oracle", "1\n");
  await ensemble.until("the follower leads", () => follower.role === "leader", 3000);
  const epoch = follower.peer.database.storage.epochs.currentEpoch;
  await ensemble.restart(follower);
  await ensemble.until("the restarted server leads again", () => follower.role === "leader", 3000);
  const epochAfterRestart = follower.peer.database.storage.epochs.currentEpoch;
  assert.equal(
    (epochAfterRestart - epoch) % 2,
    0,
    "each voter uses epochs of one parity, so their epochs never collide",
  );
  const writer = await ensemble.client(follower);
  assert.equal(await writer.outcome(create("/new")), "OK");
  await leader.start();
  await ensemble.assertConverged();
  assert.equal(leader.role, "follower");
  await ensemble.end();
});
