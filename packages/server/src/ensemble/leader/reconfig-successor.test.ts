/** The choice of a successor by a reconfig, when a member is connected but silent or slow. All times are virtual. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, reconfig } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import { hostOf, type Member } from "../testing/member.ts";

const TICK_MS = 1000;
const SETTINGS = { reconfigEnabled: true, skipACL: "yes", tickTime: TICK_MS };

async function start(servers = 3) {
  const ensemble = await Ensemble.start({ servers, latencyMs: 1, settings: SETTINGS });
  await ensemble.run(TICK_MS);
  const { leader } = ensemble;
  const [first, second] = ensemble.followers as [Member, Member];
  return { ensemble, leader, first, second, admin: await ensemble.client(leader) };
}

async function assertAcceptsWrites(ensemble: Ensemble, leader: Member): Promise<void> {
  assert.equal(await (await ensemble.client(leader)).outcome(create("/after")), "OK");
  ensemble.heal();
  await ensemble.assertConverged();
  await ensemble.end();
}

for (const { description, request } of [
  {
    description: "names that follower as the leader",
    request: (silent: Member) => ({ joiningServers: `leader=${silent.id}` }),
  },
  {
    description: "needs that follower for a quorum",
    request: (_: Member, other: Member) => ({ leavingServers: `${other.id}` }),
  },
]) {
  test(`a reconfig that ${description} is refused when a follower has stopped responding to pings`, async () => {
    const { ensemble, leader, first, second, admin } = await start();
    ensemble.isolate(first);
    await ensemble.run(1.6 * TICK_MS);
    assert.equal(await admin.outcome(reconfig(request(first, second))), "NEWCONFIGNOQUORUM");
    await assertAcceptsWrites(ensemble, leader);
  });
}

test("a follower that responds to pings but logs no proposals is not made the leader", async () => {
  const { ensemble, leader, first, admin } = await start();
  first.disk.syncDelayMs = 3 * TICK_MS;
  await admin.call(create("/unlogged"));
  await ensemble.run(1.1 * TICK_MS);
  assert.equal(await admin.outcome(reconfig({ joiningServers: `leader=${first.id}` })), "NEWCONFIGNOQUORUM");
  first.disk.syncDelayMs = 0;
  await assertAcceptsWrites(ensemble, leader);
});

test("the leader keeps its role if the named follower does not acknowledge the reconfig within a tick", async () => {
  const { ensemble, leader, first, admin } = await start();
  ensemble.isolate(first);
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.run(1.1 * TICK_MS);
  assert.equal(await admin.outcome(create("/n")), "OK", "the leader's clients stay connected");
  await assertAcceptsWrites(ensemble, leader);
});

test("the named follower takes over although a quorum acknowledged the change before it", async () => {
  const { ensemble, first, admin } = await start();
  first.disk.syncDelayMs = 50;
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.until("the named follower leads", () => first.role === "leader");
  first.disk.syncDelayMs = 0;
  await ensemble.run(TICK_MS);
  await assertAcceptsWrites(ensemble, first);
});

test("a leader that is removed skips the named follower if that follower is unresponsive", async () => {
  const { ensemble, leader, first, admin } = await start(5);
  ensemble.isolate(first);
  admin.send(reconfig({ joiningServers: `leader=${first.id}`, leavingServers: `${leader.id}` }));
  const successor = () => ensemble.members.find((member) => member !== leader && member.role === "leader");
  await ensemble.until("another follower leads", () => successor() !== undefined, 1.2 * TICK_MS);
  await assertAcceptsWrites(ensemble, successor() as Member);
});

test("an unresponsive follower does not delay a reconfig that names another follower", async () => {
  const { ensemble, first, second, admin } = await start();
  ensemble.isolate(second);
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.until("the named follower leads", () => first.role === "leader", TICK_MS / 2);
  await assertAcceptsWrites(ensemble, first);
});

test("the other members elect a leader if the successor stops responding after it acknowledged the reconfig", async () => {
  const { ensemble, leader, first, second, admin } = await start();
  // The commit reaches every member except the successor.
  leader.onApplied = () => {
    leader.onApplied = () => {};
    ensemble.isolate(first);
  };
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.until("the leader has stepped down", () => leader.role === null && second.role === null);
  await ensemble.until("two of three serve", () => leader.role !== null && second.role !== null, 1.5 * TICK_MS);
  await assertAcceptsWrites(ensemble, leader);
});

test("a follower waits for a successor that still reports the previous leader", async () => {
  let successorLatencyMs = 1;
  const latencyMs = (from: string, to: string) => (from === hostOf(3) && to === hostOf(1) ? successorLatencyMs : 1);
  const ensemble = await Ensemble.start({ latencyMs, settings: { ...SETTINGS, leaderTransferTimeoutMs: 5 * TICK_MS } });
  const [first, second, leader] = ensemble.members as [Member, Member, Member];
  const admin = await ensemble.client(leader);
  successorLatencyMs = 0.8 * TICK_MS;
  admin.send(reconfig({ joiningServers: `leader=${first.id}` }));
  await ensemble.until("the other follower has left", () => second.role === null);
  successorLatencyMs = 1;
  // The follower polls the successor after half a tick.
  await ensemble.run(0.7 * TICK_MS);
  assert.deepEqual([first.role, second.role], ["follower", null]);
  assert.equal(second.logged("warn").filter((message) => message === "looking for a leader again").length, 1);
  await ensemble.until("the named follower leads", () => first.role === "leader", TICK_MS / 4);
  await assertAcceptsWrites(ensemble, first);
});
