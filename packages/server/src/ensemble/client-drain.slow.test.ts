/** A member moves its clients to the others before it stops. All times are virtual. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode } from "@vivarium/core/protocol";
import { create, ping, reconfig } from "@vivarium/test-support";
import { Crowd } from "./testing/crowd.ts";
import { Ensemble, type EnsembleOptions } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const TRANSFER = { transferLeadership: true };
/** The default of `shutdownTimeoutMs`. */
const DEADLINE_MS = 9000;
const MANY = 300;

async function start(options: EnsembleOptions = {}) {
  const settings = { tickTime: 2000, maxClientCnxns: 0, ...options.settings };
  const ensemble = await Ensemble.start({ latencyMs: 1, ...options, settings });
  const [first, second] = ensemble.followers as [Member, Member];
  return { ensemble, crowd: new Crowd(ensemble), leader: ensemble.leader, first, second };
}

/** Does what the command does on SIGTERM. Returns a function that waits for the stop. */
function terminate(ensemble: Ensemble, member: Member): (withinMs?: number) => Promise<void> {
  const { peer } = member;
  const startMs = ensemble.clock.monotonicMs();
  let hasStopped = false;
  void peer.drain().then(async () => {
    await peer.stop(TRANSFER);
    hasStopped = true;
  });
  return async (withinMs = DEADLINE_MS) => {
    const leftMs = startMs + withinMs - ensemble.clock.monotonicMs();
    await ensemble.until(`server ${member.id} has stopped`, () => hasStopped, leftMs);
    await member.stop();
  };
}

/** The highest number of disconnections within one second. */
function peakRate({ disconnections }: Crowd): number {
  const seconds = Map.groupBy(disconnections, ({ atMs }) => Math.floor(atMs / 1000));
  return Math.max(...seconds.values().map(({ length }) => length));
}

function termsLed({ logs }: Member): number {
  return logs.records.filter(({ message, fields }) => message === "serving clients" && fields["role"] === "leader")
    .length;
}

test("a rolling restart with 3,000 clients moves only those of the stopped member, 100 per second", async () => {
  const { ensemble, crowd, leader, first, second } = await start({ settings: { shutdownTimeoutMs: 55_000 } });
  for (const member of ensemble.members) await crowd.add(member, 1000);
  for (const member of [leader, first, second]) {
    const own = crowd.count(member);
    crowd.disconnections.length = 0;
    await terminate(ensemble, member)(55_000);
    await member.start();
    await ensemble.waitUntilServing();
    await ensemble.until("all clients are connected", () => crowd.count() === 3000);
    assert.deepEqual(
      crowd.disconnections.map(({ from }) => from.id),
      Array(own).fill(member.id),
    );
    assert.equal(peakRate(crowd), 100);
  }
  assert.equal(crowd.expiredSessions, 0);
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a leader with more clients than the deadline allows at that rate closes them evenly, and stops in time", async () => {
  const { ensemble, crowd, leader } = await start();
  await crowd.add(leader, 2000);
  await terminate(ensemble, leader)();
  await ensemble.until("all clients are connected", () => crowd.count() === 2000);
  assert.ok(peakRate(crowd) <= 320, `${peakRate(crowd)} clients per second`);
  await ensemble.end();
});

test("a draining leader becomes a follower that serves its clients, votes and answers probes, but takes no new client", async () => {
  const { ensemble, crowd, leader, first, second } = await start();
  await crowd.add(leader, MANY);
  const last = await ensemble.client(leader);
  const stopped = terminate(ensemble, leader);
  assert.equal(leader.peer.status().outOfService, "the server is stopping");
  await ensemble.run(300);
  assert.deepEqual([leader.role, first.role], ["follower", "leader"]);
  await second.kill();
  assert.equal(await last.outcome(create("/needs-its-vote")), "OK");
  assert.equal(await ensemble.fourLetterWord(leader, "ruok"), "imok");
  assert.match(await ensemble.fourLetterWord(leader, "srvr"), /Mode: follower/);
  const refused = await ensemble.connect(leader);
  assert.deepEqual([await refused.handshake(), refused.isClosed], [undefined, true]);
  await stopped();
  await ensemble.end();
});

test("a client with a write in flight is closed after the idle ones, and gets its reply", async () => {
  const { ensemble, crowd, leader, first, second } = await start();
  const writer = await ensemble.client(first);
  await crowd.add(first, MANY);
  for (const { disk } of [leader, first, second]) disk.syncDelayMs = 500;
  const xid = writer.send(create("/in-flight"));
  await ensemble.settle();
  await terminate(ensemble, first)();
  assert.deepEqual([writer.replyTo(xid)?.err, writer.isClosed], [0, true]);
  await ensemble.end();
});

test("a client that knows no other server returns at its second attempt or after a second, and keeps its session", async () => {
  const { ensemble, crowd, first } = await start({ settings: { shutdownTimeoutMs: 55_000 } });
  const timeOut = 6000;
  const [eager, patient] = [await ensemble.client(first, { timeOut }), await ensemble.client(first, { timeOut })];
  await crowd.add(first, 1500);
  const stopped = terminate(ensemble, first);
  await ensemble.settle();
  assert.deepEqual([eager.isClosed, patient.isClosed], [true, true]);
  assert.equal(await (await ensemble.connect(first)).handshake({ ...eager.session, timeOut }), undefined);
  const returned = [await ensemble.client(first, { ...eager.session, timeOut })];
  await ensemble.run(1000);
  returned.push(await ensemble.client(first, { ...patient.session, timeOut }));
  while (crowd.count(first) > 200) {
    for (const client of returned) assert.equal(await client.outcome(ping), "OK");
    await ensemble.run(1000);
  }
  await stopped(17_000);
  await first.start();
  await ensemble.waitUntilServing();
  for (const { session } of returned)
    assert.equal((await ensemble.client(first, { ...session, timeOut })).connectResponse?.timeOut, timeOut);
  await ensemble.end();
});

test("a client that is reconnecting at the signal returns at its second attempt", async () => {
  const { ensemble, crowd, first } = await start({ settings: { shutdownTimeoutMs: 55_000 } });
  const client = await ensemble.client(first);
  await crowd.add(first, MANY);
  client.connection.destroy();
  await ensemble.run(100);
  const stopped = terminate(ensemble, first);
  assert.equal(await (await ensemble.connect(first)).handshake(client.session), undefined);
  assert.equal(await (await ensemble.client(first, client.session)).outcome(ping), "OK");
  await stopped();
  await ensemble.end();
});

test("a session has its whole timeout from its last ping before the drain closed it", async () => {
  const { ensemble, crowd, leader, first } = await start();
  const client = await ensemble.client(first, { timeOut: 10_000 });
  await crowd.add(first, MANY);
  await ensemble.run(7000);
  await client.call(ping);
  const stopped = terminate(ensemble, first);
  await ensemble.run(9900);
  assert.ok(client.isClosed && leader.tree.sessions.has(client.session.sessionId));
  await stopped();
  await ensemble.end();
});

test("a local session is closed after the global ones", async () => {
  const settings = { localSessionsEnabled: true, localSessionsUpgradingEnabled: true };
  const { ensemble, crowd, first } = await start({ settings });
  await crowd.add(first, MANY);
  const global = await ensemble.client(first);
  assert.equal(await global.outcome(create("/ephemeral", { mode: CreateMode.EPHEMERAL })), "OK");
  const stopped = terminate(ensemble, first);
  await ensemble.settle();
  assert.ok(global.isClosed);
  await stopped();
  await ensemble.end();
});

test("a member that has drained and restarted is chosen again by the same leader", async () => {
  const { ensemble, crowd, leader, first } = await start();
  await crowd.add(first, MANY);
  await terminate(ensemble, first)();
  await first.start();
  await ensemble.waitUntilServing();
  await leader.stop(TRANSFER);
  await ensemble.waitUntilServing();
  assert.equal(ensemble.leader.id, first.id);
  await ensemble.end();
});

test("an observer drains, and so does a follower beside Apache members", async () => {
  for (const options of [{ observers: 1 }, { hidesExtension: true }]) {
    const { ensemble, crowd, first } = await start(options);
    const member = ensemble.members[3] ?? first;
    await crowd.add(member, MANY);
    await terminate(ensemble, member)();
    assert.equal(peakRate(crowd), 100);
    await ensemble.end();
  }
});

test("an observer drains after the voters have drained and restarted", async () => {
  const { ensemble, crowd, leader, first, second } = await start({ observers: 1 });
  const observer = ensemble.member(4);
  for (const voter of [leader, first, second]) {
    await crowd.add(voter, MANY);
    await terminate(ensemble, voter)();
    await voter.start();
    await ensemble.waitUntilServing();
    await ensemble.run(1000);
  }
  await crowd.add(observer, MANY);
  crowd.disconnections.length = 0;
  await terminate(ensemble, observer)();
  assert.equal(peakRate(crowd), 100);
  await ensemble.end();
});

for (const { description, change } of [
  { description: "stops", change: (_: Ensemble, leader: Member) => leader.stop(TRANSFER) },
  {
    description: "is removed",
    change: async (ensemble: Ensemble, leader: Member) => {
      (await ensemble.client(leader)).send(reconfig({ leavingServers: `${leader.id}` }));
    },
  },
]) {
  test(`a leader that ${description} does not choose a draining follower as its successor`, async () => {
    const { ensemble, crowd, leader } = await start({
      servers: 5,
      settings: { reconfigEnabled: true, skipACL: "yes" },
    });
    const favourite = ensemble.followers.at(description === "stops" ? 0 : -1) as Member;
    await crowd.add(favourite, MANY);
    const stopped = terminate(ensemble, favourite);
    await ensemble.settle();
    await change(ensemble, leader);
    await stopped();
    assert.notEqual(ensemble.leader.id, leader.id);
    assert.deepEqual([termsLed(favourite), peakRate(crowd)], [0, 100]);
    await ensemble.end();
  });
}

test("a reconfig that names a draining follower leaves the leader in place", async () => {
  const { ensemble, crowd, leader, first } = await start({ settings: { reconfigEnabled: true, skipACL: "yes" } });
  await crowd.add(first, MANY);
  const stopped = terminate(ensemble, first);
  (await ensemble.client(leader)).send(reconfig({ joiningServers: `leader=${first.id}` }));
  await stopped();
  assert.deepEqual([termsLed(first), termsLed(leader), leader.role], [0, 1, "leader"]);
  await ensemble.end();
});

test("a draining member that wins an election hands over, and continues to drain", async () => {
  const { ensemble, crowd, leader } = await start({ servers: 5 });
  const highest = ensemble.followers.at(-1) as Member;
  await crowd.add(highest, MANY);
  const stopped = terminate(ensemble, highest);
  await ensemble.settle();
  await leader.kill();
  await ensemble.until("it has led and follows again", () => termsLed(highest) === 1 && highest.role === "follower");
  await stopped();
  await ensemble.until("all clients are connected", () => crowd.count() === MANY);
  assert.deepEqual([crowd.disconnections.length, peakRate(crowd)], [MANY, 100]);
  await ensemble.end();
});

test("members that all get the signal at once stop without waiting for each other", async () => {
  const { ensemble, crowd } = await start();
  for (const member of ensemble.members) await crowd.add(member, MANY);
  const stops = ensemble.members.map((member) => terminate(ensemble, member));
  for (const stopped of stops) await stopped(1500);
  for (const member of ensemble.members) await member.start();
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a member that loses its quorum closes no client while it holds them, and stops when the hold ends", async () => {
  const { ensemble, crowd, leader, first, second } = await start();
  await crowd.add(first, 2 * MANY);
  const stopped = terminate(ensemble, first);
  await ensemble.run(50);
  await Promise.all([leader.kill(), second.kill()]);
  await ensemble.settle();
  const held = crowd.count(first);
  await ensemble.run(1500);
  assert.ok(held > MANY);
  assert.equal(crowd.count(first), held);
  await stopped(2500);
});

test("stop() ends a drain at once", async () => {
  const { ensemble, crowd, first } = await start();
  await crowd.add(first, MANY);
  const stopped = terminate(ensemble, first);
  await ensemble.run(250);
  void first.peer.stop();
  await stopped(300);
  await ensemble.end();
});

type Started = Awaited<ReturnType<typeof start>>;
const withoutDrain: readonly {
  readonly description: string;
  readonly options?: EnsembleOptions;
  readonly clients?: number;
  readonly role?: "leader";
  readonly prepare?: (started: Started) => Promise<unknown>;
}[] = [
  { description: "has few clients", clients: 100 },
  { description: "has shutdownTimeoutMs=0", options: { settings: { shutdownTimeoutMs: 0 } } },
  { description: "is one of two voters", options: { servers: 2 } },
  { description: "is the only voter", role: "leader", options: { servers: 1, settings: { standaloneEnabled: false } } },
  { description: "has lost its quorum", prepare: ({ leader, second }) => Promise.all([leader.kill(), second.kill()]) },
  { description: "leads only one follower of two", role: "leader", prepare: ({ second }) => second.kill() },
  { description: "leads Apache members", role: "leader", options: { hidesExtension: true } },
  { description: "leads and holds no connections", role: "leader", options: { settings: { connectionHoldMs: 0 } } },
  { description: "may not hand over", role: "leader", options: { settings: { leaderTransferTimeoutMs: 0 } } },
];

for (const { description, options, clients = MANY, role, prepare } of withoutDrain) {
  test(`a member that ${description} stops without a drain`, async () => {
    const started = await start(options);
    const { ensemble, crowd, leader, first } = started;
    const member = role === "leader" ? leader : first;
    await crowd.add(member, clients);
    await prepare?.(started);
    await ensemble.settle();
    await terminate(ensemble, member)(50);
    await ensemble.end();
  });
}
