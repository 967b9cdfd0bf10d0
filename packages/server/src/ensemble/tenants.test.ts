import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode, TENANT_REPORT_PATH, TENANTS_PATH } from "@vivarium/core/protocol";
import { create, exists, getData, type RawClient, reconfig, setData } from "@vivarium/test-support";
import {
  addTenant,
  deleteTenant,
  member as identity,
  logIn,
  outcomes,
  removeTenant,
  SUPERUSER,
  setTenant,
} from "../service/testing/tenant-requests.ts";
import { Ensemble, type EnsembleOptions } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const EPHEMERAL = { mode: CreateMode.EPHEMERAL };

async function setup(options: EnsembleOptions = {}) {
  const settings = { ...SUPERUSER, maxSessionTimeout: 3_600_000, ...options.settings };
  const ensemble = await Ensemble.start({ ...options, settings });
  const client = (member: Member, user: string) => logIn(ensemble.client(member, { timeOut: 3_600_000 }), user);
  const root = await client(ensemble.leader, "root");
  assert.equal(await outcomes(root, create(TENANTS_PATH), create("/web"), addTenant("web")), "OK OK OK");
  const isAlive = ({ session }: RawClient) => ensemble.leader.tree.sessions.has(session.sessionId);
  return { ensemble, client, root, isAlive };
}

test("each change of a tenant takes effect on the open connections of every member", async () => {
  const { ensemble, client, root } = await setup({ observers: 1 });
  const clients: RawClient[] = [];
  for (const member of ensemble.members) clients.push(await client(member, "guest"));
  for (const [change, expected] of [
    [getData("/web"), "NOAUTH NOAUTH"],
    [setTenant("web", { members: [identity("guest")] }), "OK OK"],
    [setTenant("web", {}), "NOAUTH NOAUTH"],
    [deleteTenant("web"), "OK OK"],
  ] as const) {
    assert.equal(await root.outcome(change), "OK");
    for (const guest of clients) assert.equal(await outcomes(guest, getData("/web"), setData("/web", "x")), expected);
  }
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a thousand tenants are enforced after log replay, and by a member that has copied a snapshot", async () => {
  const { ensemble, client, root } = await setup({ settings: { snapshotSizeFactor: -1 } });
  const [replayed, copied] = ensemble.followers;
  assert.ok(replayed && copied);
  await copied.kill();
  root.sendBatch(...Array.from({ length: 1000 }, (_, i) => [create(`/t${i}`), addTenant(`t${i}`)]).flat());
  await ensemble.until("all tenants exist", () => replayed.tree.tenants.size === 1001);
  await copied.start();
  await ensemble.waitUntilServing();
  assert.ok(copied.tree.highestLoadedCzxid > 0, "the member has received a snapshot");
  await ensemble.restart(replayed);
  await ensemble.waitUntilServing();
  for (const member of ensemble.members) {
    assert.equal(member.tree.tenants.size, 1001);
    const requests = [getData("/t99"), getData("/t9"), getData("/t999"), setData("/t99", ""), setData("/t990", "")];
    assert.equal(await outcomes(await client(member, "t99"), ...requests), "OK NOAUTH NOAUTH OK NOAUTH");
  }
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a removal closes the sessions that have used the subtree, and no others", async () => {
  const { ensemble, client, root, isAlive } = await setup();
  const closed: RawClient[] = [];
  const kept: RawClient[] = [];
  for (const member of ensemble.members) {
    const [reader, holder, promoted] = [
      await client(member, "web"),
      await client(member, "web"),
      await client(member, "web"),
    ];
    const [unrelated, outsider] = [await client(member, "web"), await client(member, "other")];
    for (const each of [reader, promoted, outsider]) await each.call(getData("/web"));
    await logIn(Promise.resolve(promoted), "root");
    assert.equal(await holder.outcome(create(`/web/lock${member.id}`, EPHEMERAL)), "OK");
    assert.equal(await unrelated.outcome(create(`/lock${member.id}`, EPHEMERAL)), "OK");
    holder.connection.destroy();
    closed.push(reader, holder);
    kept.push(promoted, unrelated, outsider);
  }
  await root.call(setTenant("web", { limits: { rate: 1000 } }));
  assert.ok(closed.every(isAlive));
  assert.equal(await root.outcome(removeTenant("web")), "OK");
  await ensemble.run(100);
  assert.deepEqual([closed.filter(isAlive).length, kept.filter(isAlive).length], [0, kept.length]);
  // `vivarium tenant remove` waits until no session counts.
  const { body } = await root.call(getData(TENANT_REPORT_PATH));
  assert.match(Buffer.from(body).toString(), /"sessions":0/);
  assert.equal(await outcomes(root, exists("/web/lock1"), exists("/web")), "NONODE OK");
  assert.equal(await outcomes(await client(ensemble.leader, "web"), exists("/web")), "NOAUTH");
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a removal closes local sessions too", async () => {
  const { ensemble, client, root } = await setup({ observers: 1, settings: { localSessionsEnabled: true } });
  const readers: RawClient[] = [];
  for (const member of ensemble.members) readers.push(await client(member, "web"));
  for (const reader of readers) assert.equal(await reader.outcome(getData("/web")), "OK");
  await root.call(removeTenant("web"));
  await ensemble.until("all are disconnected", () => readers.every((reader) => reader.isClosed));
  await ensemble.end();
});

test("the next leader completes a removal, and spares the superuser's later ephemeral nodes", async () => {
  const { ensemble, client, root, isAlive } = await setup();
  const first = ensemble.leader;
  const holder = await client(first, "web");
  await holder.call(create("/web/lock", EPHEMERAL));
  holder.connection.destroy();
  // The leader does not react, as if it had failed right after the commit.
  first.tree.tenants.onChanged = null;
  assert.equal(await outcomes(root, removeTenant("web"), create("/web/inspection", EPHEMERAL)), "OK OK");
  await first.kill();
  await ensemble.waitUntilServing();
  await ensemble.until("the holder's session is closed", () => !isAlive(holder));
  assert.ok(isAlive(root));
  await ensemble.end();
});

for (const kind of ["Apache ZooKeeper", "Vivarium 1.0"]) {
  test(`a member that runs ${kind} is reported, and prevents new tenants until it is upgraded`, async () => {
    const { ensemble, root } = await setup();
    const [old] = ensemble.followers;
    assert.ok(old);
    const restart = async (isOld: boolean) => {
      await old.kill();
      old.posesAsApache = isOld && kind === "Apache ZooKeeper";
      old.hidesTenants = isOld;
      await old.start();
      await ensemble.waitUntilServing();
    };
    await restart(true);
    assert.match(ensemble.leader.logged("error").join(), /cannot enforce tenants/);
    assert.equal(await outcomes(root, addTenant("new"), removeTenant("web")), "BADARGUMENTS OK");
    await old.kill();
    assert.equal(await root.outcome(addTenant("new")), "BADARGUMENTS");
    await restart(false);
    assert.equal(await root.outcome(addTenant("new")), "OK");
    await ensemble.end();
  });
}

test("a reconfig cannot add a server that ignores tenants while there are any", async () => {
  const { ensemble, root } = await setup({ joiners: 1, settings: { reconfigEnabled: true } });
  const joiner = ensemble.member(4);
  joiner.hidesTenants = true;
  await joiner.start();
  await ensemble.waitUntilServing();
  const join = reconfig({ joiningServers: `server.4=${joiner.host}:2888:3888:observer;2181` });
  assert.equal(await outcomes(root, join, deleteTenant("web"), join), "BADARGUMENTS OK OK");
  await ensemble.end();
});
