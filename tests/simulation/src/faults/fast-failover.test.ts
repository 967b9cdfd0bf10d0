/** When members with `fastFailover` give up on each other. syncLimit is 10 s. See also `scenarios/fast-failover.ts`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ping } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { failureReport } from "../failure-report.ts";
import { runSeed } from "../run-seed.ts";
import { SimulatedCluster } from "../scenarios/simulated-cluster.ts";
import type { SimulatedClusterOptions } from "../scenarios/topology.ts";

const FAST = [1700, 2500] as const;
const SLOW = [9000, 10_500] as const;
const OBSERVER_MASTERS = { observers: 1, settings: ["observerMasterPort=2191"] };

interface Setup extends SimulatedClusterOptions {
  readonly settings?: readonly string[];
  /** The server that lacks the setting. */
  readonly slowId?: number;
  /** The server that never starts. */
  readonly absentId?: number;
}

async function open({ settings = [], slowId, absentId, ...options }: Setup = {}): Promise<SimulatedCluster> {
  const config = (id: number): string[] => ["tickTime=2000", `fastFailover=${id !== slowId}`, ...settings];
  const cluster = new SimulatedCluster({ ...options, config });
  cluster.start(...cluster.servers.filter(({ id }) => id !== absentId));
  await cluster.waitUntilServing();
  await cluster.advance(2000);
  return cluster;
}

async function assertTakes(cluster: SimulatedCluster, [fromMs, toMs]: readonly [number, number], done: () => boolean) {
  const startMs = cluster.sim.loop.nowMs;
  await cluster.until("the fault is detected", done, toMs);
  const tookMs = cluster.sim.loop.nowMs - startMs;
  assert.ok(tookMs >= fromMs, `the fault was detected too early, after ${tookMs} ms`);
}

const FAULTS = {
  hangs: (_: SimulatedCluster, server: ServerNode) => server.machine.freeze(),
  "is partitioned": (cluster: SimulatedCluster, server: ServerNode) => cluster.isolate(server),
};

async function assertFailover(cluster: SimulatedCluster, within: readonly [number, number], fault = FAULTS.hangs) {
  const { leader, followers } = cluster;
  fault(cluster, leader);
  await assertTakes(cluster, within, () => followers.some(({ role }) => role === "leader"));
  cluster.kill(leader);
}

const countTermEnds = (cluster: SimulatedCluster): number =>
  cluster.servers.reduce((sum, server) => sum + server.countEvents("termEnded"), 0);

for (const [description, setup, within] of [
  ["three voters", {}, FAST],
  ["five voters and an observer", { servers: 5, observers: 1 }, FAST],
  ["an observer behind an observer master", OBSERVER_MASTERS, FAST],
  ["a follower without the setting", { servers: 5, slowId: 1 }, SLOW],
  ["a leader without the setting", { slowId: 3 }, SLOW],
  ["an observer without the setting", { observers: 1, slowId: 4 }, SLOW],
  ["an observer without the setting behind an observer master", { ...OBSERVER_MASTERS, slowId: 4 }, SLOW],
  ["an observer that has never started", { observers: 1, absentId: 4 }, SLOW],
] as const) {
  for (const [what, fault] of Object.entries(FAULTS)) {
    test(`with ${description}, a leader that ${what} is replaced after ${within.join(" to ")} ms`, async () => {
      const cluster = await open(setup);
      for (const { name, running } of [cluster.leader, ...cluster.followers])
        assert.equal(running.status().ensemble?.hasShortTimeouts, within === FAST, name);
      await assertFailover(cluster, within, fault);
    });
  }
}

for (const [description, setup] of [
  ["three voters", {}],
  ["five voters", { servers: 5 }],
] as const) {
  test(`with ${description}, a follower that hangs is dropped only after syncLimit`, async () => {
    const cluster = await open(setup);
    const { leader, followers } = cluster;
    const countLearners = () => leader.running.status().ensemble?.leader?.learners ?? Number.NaN;
    const before = countLearners();
    followers.at(-1)?.machine.freeze();
    const [fromMs, toMs] = SLOW;
    // The leader checks syncLimit twice per tick.
    await assertTakes(cluster, [fromMs, toMs + 1000], () => countLearners() < before);
  });
}

test("the second failover of five voters is fast too, although the first leader is still down", async () => {
  const cluster = await open({ servers: 5 });
  await assertFailover(cluster, FAST);
  await cluster.advance(2000);
  await assertFailover(cluster, FAST);
});

for (const { from, to, within } of [
  { from: true, to: false, within: SLOW },
  { from: false, to: true, within: FAST },
]) {
  test(`the timeouts change when a member restarts with fastFailover=${to}`, async () => {
    const cluster = await open({ servers: 5, ...(!from && { slowId: 1 }) });
    assert.equal(cluster.leader.running.status().ensemble?.hasShortTimeouts, from);
    const [server] = cluster.firstThree;
    cluster.kill(server);
    server.configText = server.configText.replace(`fastFailover=${from}`, `fastFailover=${to}`);
    cluster.start(server);
    await cluster.waitUntilServing();
    await cluster.advance(1000);
    assert.equal(cluster.leader.running.status().ensemble?.hasShortTimeouts, to);
    await assertFailover(cluster, within);
  });
}

for (const [description, ids, stallMs] of [
  ["the leader", [3], 1700],
  ["a follower", [1], 7000],
  ["both followers", [1, 2], 7000],
  ["every member", [1, 2, 3, 4], 7000],
] as const) {
  test(`a stall of ${description} for ${stallMs} ms ends no term, and clients are answered after it`, async () => {
    const cluster = await open(OBSERVER_MASTERS);
    const clients = [];
    for (const server of cluster.servers) clients.push(await cluster.rawSession(server, null, 20_000));
    const stalled = ids.map((id) => (cluster.servers[id - 1] as ServerNode).machine);
    for (const machine of stalled) machine.freeze();
    await cluster.advance(stallMs);
    for (const client of clients) client.send(ping);
    for (const machine of stalled) machine.thaw();
    await cluster.advance(600);
    assert.deepEqual(
      clients.map(({ replies }) => replies.length),
      [1, 1, 1, 1],
    );
    await cluster.advance(12_000);
    assert.equal(countTermEnds(cluster), 0);
  });
}

test("two minutes of writes, snapshots, pauses of up to 1.5 s and 3 s fsyncs on a follower end no term", async () => {
  const cluster = await open({ ...OBSERVER_MASTERS, settings: [...OBSERVER_MASTERS.settings, "snapCount=50"] });
  const rng = cluster.sim.rng("crash");
  cluster.disks.setSyncLatency(cluster.firstThree[0], 3000, /log\./);
  const clients = [];
  for (const server of cluster.servers) clients.push((await cluster.connect(server)).zk);
  const writes = [];
  for (const endMs = cluster.sim.loop.nowMs + 120_000; cluster.sim.loop.nowMs < endMs;) {
    for (const zk of clients) writes.push(zk.setData("/", "x".repeat(1000)));
    const paused = cluster.servers.filter(() => rng.chance(1 / 3));
    for (const { machine } of paused) machine.freeze();
    await cluster.advance(rng.ms(0, 1500));
    for (const { machine } of paused) machine.thaw();
    await cluster.advance(300);
  }
  await cluster.waitFor(Promise.all(writes));
  assert.equal(countTermEnds(cluster), 0);
});

test("a leader whose disk hangs steps down only after syncLimit", async () => {
  const cluster = await open();
  const { leader, followers } = cluster;
  cluster.disks.setSyncLatency(leader, 60_000, /log\./);
  await cluster.writeWithoutWaiting(followers[0] as ServerNode, "/a");
  await assertTakes(cluster, [9000, 12_000], () => leader.role !== "leader");
});

for (const members of ["fixed", "changing"] as const) {
  test(`no session expires early under random faults with ${members} members`, async () => {
    for (let seed = 1; seed <= 6; seed++) {
      const report = await runSeed({ seed, servers: seed % 2 === 0 ? 3 : 5, members, detectors: "fastFailover" });
      assert.equal(report.violation, null, failureReport(report));
    }
  });
}
