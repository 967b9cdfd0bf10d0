/** Leadership handover when a member is connected but silent or slow. All times are virtual. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, reconfig } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const TICK_MS = 1000;
const SETTINGS = { reconfigEnabled: true, skipACL: "yes", tickTime: TICK_MS };

async function start(servers = 3) {
  const ensemble = await Ensemble.start({ servers, latencyMs: 1, settings: SETTINGS });
  await ensemble.run(TICK_MS);
  const { leader } = ensemble;
  const [first, second] = ensemble.followers as [Member, Member];
  return { ensemble, leader, first, second, admin: await ensemble.client(leader) };
}

async function takesWrites(ensemble: Ensemble, leader: Member): Promise<void> {
  assert.equal(await (await ensemble.client(leader)).outcome(create("/after")), "OK");
  ensemble.heal();
  await ensemble.agree();
  await ensemble.end();
}

for (const { what, request } of [
  { what: "names it as the leader", request: (silent: Member) => ({ joiningServers: `leader=${silent.id}` }) },
  { what: "needs it for a quorum", request: (_: Member, other: Member) => ({ leavingServers: `${other.id}` }) },
]) {
  test(`a follower has stopped answering pings: a change that ${what} is refused`, async () => {
    const { ensemble, leader, first, second, admin } = await start();
    ensemble.isolate(first);
    await ensemble.run(1.6 * TICK_MS);
    assert.equal(await admin.outcome(reconfig(request(first, second))), "NEWCONFIGNOQUORUM");
    await takesWrites(ensemble, leader);
  });
}

test("a follower that answers pings but logs nothing is not made the leader", async () => {
  const { ensemble, leader, first, admin } = await start();
  first.disk.syncDelayMs = 3 * TICK_MS;
  await admin.call(create("/unlogged"));
  await ensemble.run(1.1 * TICK_MS);
  assert.equal(await admin.outcome(reconfig({ joiningServers: `leader=${first.id}` })), "NEWCONFIGNOQUORUM");
  first.disk.syncDelayMs = 0;
  await takesWrites(ensemble, leader);
});

test("the leader stays if the named follower does not acknowledge the change within a tick", async () => {
  const { ensemble, leader, first, admin } = await start();
  ensemble.isolate(first);
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.run(1.1 * TICK_MS);
  assert.equal(await admin.outcome(create("/n")), "OK", "its clients stay connected");
  await takesWrites(ensemble, leader);
});

test("the named follower takes over although a quorum acknowledged the change before it", async () => {
  const { ensemble, first, admin } = await start();
  first.disk.syncDelayMs = 50;
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.until("the named follower leads", () => first.role === "leader");
  first.disk.syncDelayMs = 0;
  await ensemble.run(TICK_MS);
  await takesWrites(ensemble, first);
});

test("a leader that is removed passes over a named follower that is silent", async () => {
  const { ensemble, leader, first, admin } = await start(5);
  ensemble.isolate(first);
  admin.send(reconfig({ joiningServers: `leader=${first.id}`, leavingServers: `${leader.id}` }));
  const successor = () => ensemble.members.find((member) => member !== leader && member.role === "leader");
  await ensemble.until("another follower leads", () => successor() !== undefined, 1.2 * TICK_MS);
  await takesWrites(ensemble, successor() as Member);
});

test("a silent follower does not delay a handover to another one", async () => {
  const { ensemble, first, second, admin } = await start();
  ensemble.isolate(second);
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.until("the named follower leads", () => first.role === "leader", TICK_MS / 2);
  await takesWrites(ensemble, first);
});

test("the others elect a leader if the successor falls silent after it acknowledged the change", async () => {
  const { ensemble, leader, first, second, admin } = await start();
  // The commit reaches every member except the successor.
  leader.onApplied = () => {
    leader.onApplied = () => {};
    ensemble.isolate(first);
  };
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.until("the leader has left", () => leader.role === null && second.role === null);
  await ensemble.until("two of three serve", () => leader.role !== null && second.role !== null, 1.5 * TICK_MS);
  await takesWrites(ensemble, leader);
});
