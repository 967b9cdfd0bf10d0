/** Client connections across a leader change. The simulator's scenarios script the rare orders. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { AddWatchMode, CreateMode, EventType, isResumption, Perms } from "@vivarium/core/protocol";
import {
  addWatch,
  auth,
  create,
  getData,
  ping,
  type RawClient,
  reconfig,
  setData,
  summarizePackets,
} from "@vivarium/test-support";
import { Ensemble, type EnsembleOptions } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const CHANGED = `event ${EventType.NodeDataChanged}`;
const SESSION = { timeOut: 30_000 };

/** Starts an ensemble with the timing of the sample zoo.cfg, and creates `/n`. */
async function start(options: EnsembleOptions = {}) {
  const ensemble = await Ensemble.start({ ...options, settings: { tickTime: 2000, ...options.settings } });
  const { leader } = ensemble;
  const [first, second] = ensemble.followers as [Member, Member];
  const admin = await ensemble.client(leader, SESSION);
  assert.equal(await admin.outcome(create("/n")), "OK");
  await ensemble.run(1000);
  return { ensemble, leader, first, second, admin };
}
type Started = Awaited<ReturnType<typeof start>>;

async function untilNextLeader({ ensemble, leader }: Started): Promise<void> {
  const others = ensemble.up.filter((member) => member !== leader);
  await ensemble.until("another member leads", () => others.some(({ role }) => role === "leader"));
  await ensemble.waitUntilServing(others);
  await ensemble.run(100);
}

function countsOf({ peer }: Member): Record<string, number> {
  const { connectionsKept: kept, connectionsNotKept } = peer.status().stats;
  return { ...(kept > 0 && { kept }), ...Object.fromEntries(connectionsNotKept) };
}

const RECONFIG = { reconfigEnabled: true, skipACL: "yes" };
const stop = ({ leader }: Started) => leader.stop({ transferLeadership: true });
const move = async ({ admin, second }: Started) => void admin.send(reconfig({ joiningServers: `leader=${second.id}` }));
const kill = ({ leader }: Started) => leader.kill();
const hang = async ({ ensemble, leader }: Started) => ensemble.isolate(leader);

for (const [name, settings, change] of [
  ["a shutdown", {}, stop],
  ["a crash", {}, kill],
  ["a crash, with observer masters", { observerMasterPort: 2191 }, kill],
  ["a crash, with local sessions", { localSessionsEnabled: true }, kill],
  ["a hang, with fastFailover", { fastFailover: true }, hang],
  ["a reconfig that names the leader", RECONFIG, move],
] as const) {
  test(`followers and observers keep their connections and watches through ${name}`, async () => {
    const started = await start({ observers: 1, settings });
    const { ensemble, first, second } = started;
    const members = [first, second, ensemble.member(4)];
    const clients: RawClient[] = [];
    for (const member of members) {
      const client = await ensemble.client(member, SESSION);
      await client.call(getData("/n", true));
      if (change !== move) await client.call(getData("/zookeeper/config", true));
      client.take();
      clients.push(client);
    }
    await change(started);
    await untilNextLeader(started);
    await ensemble.run(500);
    for (const client of clients) assert.equal(await client.outcome(setData("/n", "x")), "OK");
    for (const client of clients) {
      const events = client.take().filter(({ kind }) => kind === "event");
      assert.deepEqual(summarizePackets(events), [`${CHANGED} /n`]);
    }
    assert.deepEqual(members.map(countsOf), Array(3).fill({ kept: 1 }));
    await ensemble.end();
  });
}

for (const [name, settings, change] of [
  ["a shutdown", {}, stop],
  ["a shutdown, with throttled_op_wait_time", { throttled_op_wait_time: 10 }, stop],
  ["a reconfig that names the leader", RECONFIG, move],
] as const) {
  test(`every pipelined write of a follower's client succeeds once through ${name}`, async () => {
    const started = await start({ settings, latencyMs: 3 });
    const { ensemble, first, second } = started;
    const clients = [await ensemble.client(first, SESSION), await ensemble.client(second, SESSION)];
    let sent = 0;
    let timer = ensemble.clock.setTimer(1, function write() {
      for (const client of clients) client.send(setData("/n", `${sent++}`));
      timer = ensemble.clock.setTimer(2, write);
    });
    await ensemble.run(50);
    await change(started);
    await untilNextLeader(started);
    timer.cancel();
    await ensemble.run(500);
    assert.deepEqual(
      clients.flatMap(({ replies }) => replies.map(({ err }) => err)),
      Array(sent).fill(0),
    );
    assert.equal(first.tree.nodes.version(first.tree.nodes.findPath("/n")), sent);
    await ensemble.end();
  });
}

test("a leader that a reconfig replaces keeps its own clients, and the named follower leads", async () => {
  const started = await start({ settings: RECONFIG });
  await move(started);
  await untilNextLeader(started);
  assert.equal(started.ensemble.leader, started.second);
  assert.deepEqual(summarizePackets(started.admin.take()), ["#1 OK", "#2 OK"]);
  assert.equal(await started.admin.outcome(setData("/n", "x")), "OK");
  await started.ensemble.end();
});

test("a shutdown does not wait longer than usual for a silent follower that a reconfig has named", async () => {
  const started = await start({ servers: 5, settings: RECONFIG });
  const { ensemble, leader, second } = started;
  leader.onApplied = () => ensemble.isolate(second);
  await move(started);
  await ensemble.run(300);
  let hasStopped = false;
  void leader.peer.stop({ transferLeadership: true }).then(() => (hasStopped = true));
  await ensemble.until("the leader has stopped", () => hasStopped, 750);
  await untilNextLeader(started);
  await ensemble.end();
});

test("a write that follows a pending reconfig which names the leader succeeds during a shutdown", async () => {
  const started = await start({ settings: RECONFIG });
  const { ensemble, first } = started;
  const client = await ensemble.client(first, SESSION);
  for (const { disk } of ensemble.members) disk.syncDelayMs = 60;
  await move(started);
  await ensemble.settle();
  client.send(setData("/n", "x"));
  await ensemble.settle();
  await stop(started);
  assert.deepEqual(summarizePackets(client.take()), ["#1 OK"]);
  await ensemble.end();
});

test("a follower takes writes again if the transfer that it was told of does not happen", async () => {
  const { ensemble, leader, first } = await start({ latencyMs: 3 });
  const client = await ensemble.client(first, SESSION);
  void leader.peer.stop({ transferLeadership: true });
  await ensemble.run(4);
  ensemble.isolate(leader);
  client.send(setData("/n", "x"));
  await ensemble.run(1000);
  assert.equal(first.peer.server.dispatcher.outstanding, 0);
  await ensemble.run(1000);
  assert.equal(first.peer.server.dispatcher.outstanding, 1);
  await ensemble.end();
});

interface NotKeptCase {
  readonly reason: string;
  readonly name: string;
  readonly options?: EnsembleOptions;
  readonly timeOut?: number;
  /** The latest time of the close, in virtual milliseconds after `act`. */
  readonly withinMs: number;
  act(started: Started, client: RawClient): Promise<unknown>;
}

const loseQuorum = async ({ leader, second }: Started): Promise<void> => {
  await second.kill();
  await leader.kill();
};

const notKeptCases: readonly NotKeptCase[] = [
  {
    reason: "unsupported",
    name: "the setting is 0",
    options: { settings: { connectionHoldMs: 0 } },
    withinMs: 20,
    act: kill,
  },
  {
    reason: "unsupported",
    name: "the leader announces no capabilities",
    options: { hidesExtension: true },
    withinMs: 20,
    act: kill,
  },
  {
    reason: "unsupported",
    name: "another voter has the setting 0",
    withinMs: 20,
    async act(started) {
      started.second.settings = { connectionHoldMs: 0 };
      await started.ensemble.restart(started.second);
      await started.ensemble.waitUntilServing();
      await kill(started);
    },
  },
  {
    reason: "unsupported",
    name: "a voter returns without the setting during the hold",
    withinMs: 1000,
    async act(started) {
      await loseQuorum(started);
      started.second.settings = { connectionHoldMs: 0 };
      await started.second.start();
    },
  },
  {
    reason: "unsupported",
    name: "the next leader has no protocol extensions",
    withinMs: 1000,
    async act(started) {
      started.second.settings = { extensionsEnabled: false };
      await started.ensemble.restart(started.second);
      await started.ensemble.waitUntilServing();
      await kill(started);
    },
  },
  {
    reason: "unsupported",
    name: "its member becomes a leader that serves no clients",
    withinMs: 1000,
    options: { settings: { leaderServes: "no" } },
    act: stop,
  },
  {
    reason: "busy",
    name: "its member has logged its write",
    withinMs: 220,
    async act(started, client) {
      for (const { disk } of started.ensemble.members) disk.syncDelayMs = 100;
      client.send(setData("/n", "x"));
      await started.ensemble.settle();
      await kill(started);
    },
  },
  { reason: "sync_limit", name: "its member's syncLimit has run out", withinMs: 10_020, act: hang },
  { reason: "timeout", name: "there is no quorum", withinMs: 2020, act: loseQuorum },
  { reason: "timeout", name: "a third of its session timeout is over", timeOut: 4500, withinMs: 1520, act: loseQuorum },
  {
    reason: "read_only",
    name: "read-only mode starts",
    options: { settings: { "readonlymode.enabled": true, connectionHoldMs: 5000 } },
    withinMs: 2020,
    act: loseQuorum,
  },
  {
    reason: "session_moved",
    name: "its session has moved",
    withinMs: 20,
    async act(started, client) {
      await started.ensemble.client(started.second, client.session);
      assert.equal(await client.outcome(ping), "OK");
      await kill(started);
    },
  },
];

for (const { reason, name, options, timeOut = 30_000, withinMs, act } of notKeptCases) {
  test(`a connection is closed as "${reason}" if ${name}`, async () => {
    const ensemble = await Ensemble.start({ ...options, settings: { tickTime: 2000, ...options?.settings } });
    const [first, second] = ensemble.followers as [Member, Member];
    const admin = await ensemble.client(second, SESSION);
    assert.equal(await admin.outcome(create("/n")), "OK");
    const client = await ensemble.client(first, { timeOut });
    await act({ ensemble, leader: ensemble.leader, first, second, admin }, client);
    await ensemble.until("the connection is closed", () => client.isClosed, withinMs);
    assert.deepEqual(countsOf(first), { [reason]: 1 });
    await ensemble.end();
  });
}

test("a connection stays held if the next leader fails before it serves", async () => {
  let latencyMs = 0;
  const started = await start({ servers: 5, latencyMs: () => latencyMs });
  const { ensemble, leader, first } = started;
  const client = await ensemble.client(first, SESSION);
  await ensemble.run(1000);
  const elections = () => first.logs.records.filter(({ message }) => message === "elected");
  const before = elections().length;
  latencyMs = 20;
  await leader.kill();
  await ensemble.until("the next leader is elected", () => elections().length > before);
  assert.equal(first.role, null);
  await ensemble.member(Number(elections().at(-1)?.fields["leader"])).kill();
  latencyMs = 0;
  await untilNextLeader(started);
  assert.equal(await client.outcome(setData("/n", "x")), "OK");
  assert.deepEqual(countsOf(first), { kept: 1 });
  await ensemble.end();
});

test("a leader whose followers have timed out holds no connection", async () => {
  const { ensemble, leader, admin } = await start();
  ensemble.isolate(leader);
  await ensemble.until("the leader steps down", () => leader.role === null);
  await ensemble.settle();
  assert.deepEqual([admin.isClosed, countsOf(leader)], [true, { sync_limit: 1 }]);
  await ensemble.end();
});

for (const role of ["leader", "follower", "observer"]) {
  test(`a session that is resumed on the ${role} is logged once, and its new connection is kept`, async () => {
    const started = await start({ observers: 1, settings: { observerMasterPort: 2191, ...RECONFIG } });
    const { ensemble, first, second } = started;
    const target = role === "leader" ? started.leader : role === "follower" ? first : ensemble.member(4);
    const { session } = await ensemble.client(second, SESSION);
    const resumed: bigint[] = [];
    second.onApplied = (txn) => void (isResumption(txn) && resumed.push(txn.header.clientId));
    const client = await ensemble.client(target, { ...SESSION, ...session });
    assert.deepEqual(resumed, [session.sessionId]);
    await move(started);
    await untilNextLeader(started);
    await ensemble.run(500);
    assert.equal(await client.outcome(create("/e", { mode: CreateMode.EPHEMERAL })), "OK");
    await ensemble.end();
  });
}

test("a held connection keeps its identities, and gets no event that its ACL forbids", async () => {
  const started = await start();
  const { ensemble, leader, first, admin } = started;
  const [owner, anonymous] = [await ensemble.client(first, SESSION), await ensemble.client(first, SESSION)];
  for (const client of [admin, owner]) await client.call(auth("digest", "app:secret"));
  for (const client of [owner, anonymous]) await client.call(addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE));
  for (const client of [owner, anonymous]) client.take();
  // The followers log the create, but the leader never learns that.
  for (const follower of ensemble.followers) ensemble.network.cut(follower.host, leader.host);
  admin.send(create("/secret", { acl: [{ perms: Perms.ALL, id: { scheme: "auth", id: "" } }] }));
  await ensemble.settle();
  ensemble.heal();
  await kill(started);
  await untilNextLeader(started);
  assert.deepEqual(summarizePackets(owner.take()), [`event ${EventType.NodeCreated} /secret`]);
  assert.deepEqual(anonymous.take(), []);
  assert.deepEqual(
    [await owner.outcome(getData("/secret")), await anonymous.outcome(getData("/secret"))],
    ["OK", "NOAUTH"],
  );
  await ensemble.end();
});

test("the watches of a connection that is closed while it is held are removed", async () => {
  const started = await start();
  const client = await started.ensemble.client(started.first, SESSION);
  await client.call(getData("/n", true));
  await loseQuorum(started);
  await started.ensemble.until("the connection is closed", () => client.isClosed);
  assert.equal(started.first.tree.watches.size, 0);
  await started.ensemble.end();
});

test("a session that was resumed with a longer timeout keeps it under the next leader", async () => {
  const started = await start();
  const { ensemble, first } = started;
  const { session } = await ensemble.client(first, { timeOut: 4000 });
  const client = await ensemble.client(first, { ...SESSION, ...session });
  await kill(started);
  await untilNextLeader(started);
  await ensemble.run(20_000);
  assert.equal(await client.outcome(setData("/n", "x")), "OK");
  await ensemble.end();
});

test("a reconfig is refused during a leadership transfer", async () => {
  const started = await start({ settings: RECONFIG });
  const { ensemble, first, second } = started;
  const request = reconfig({ joiningServers: `leader=${first.id}` });
  const client = await ensemble.client(first, SESSION);
  // The follower has not heard of the transfer when it forwards the request.
  ensemble.network.cut(started.leader.host, first.host);
  await move(started);
  await ensemble.settle();
  client.send(request);
  await ensemble.settle();
  ensemble.heal();
  await untilNextLeader(started);
  assert.deepEqual([summarizePackets(client.take()), ensemble.leader], [["#1 RECONFIGINPROGRESS"], second]);
  await ensemble.end();
});
