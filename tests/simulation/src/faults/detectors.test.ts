/** Tests the effect of each failure detector setting on real servers and clients, in simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClientOptions, ZooKeeper } from "@vivarium/client";
import { CLIENT_PORT, clientAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import { failureReport, replayCommand } from "../failure-report.ts";
import { runSeed } from "../run-seed.ts";
import { SimulatedCluster } from "../scenarios/simulated-cluster.ts";

/**
 * Starts a cluster and runs it for 2 s, so that the failure detectors collect samples. Servers ping each other every
 * 100 ms, and syncLimit is one second.
 */
async function openWarmedUpCluster(setting: string): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.open({
    config: () => ["tickTime=200", "maxSessionTimeout=12000", setting],
  });
  await cluster.advance(2000);
  return cluster;
}

async function happensWithin(
  cluster: SimulatedCluster,
  [fromMs, toMs]: readonly [number, number],
  condition: () => boolean,
) {
  const startMs = cluster.sim.loop.nowMs;
  await cluster.until("the condition holds", condition, toMs);
  const tookMs = cluster.sim.loop.nowMs - startMs;
  assert.ok(tookMs >= fromMs, `the condition held too early, after ${tookMs} ms`);
}

/** Connects a client with a 9 s timeout to a follower, and partitions it from the follower right after a reply. */
async function partitionedClient(cluster: SimulatedCluster, options: ClientOptions = {}, pauseMs = 0) {
  const [server] = cluster.firstThree;
  const machine = new Machine(cluster.sim, { name: "c1", address: clientAddress(1), clockRate: 1 });
  machine.boot();
  const ports = { clock: machine.clock, network: machine.network, random: cluster.sim.stream("programs") };
  const zk = new ZooKeeper(`${server.machine.address}:${CLIENT_PORT}`, {
    sessionTimeoutMs: 9000,
    renewSession: false,
    ...ports,
    ...options,
  });
  const { network } = cluster.sim;
  await cluster.waitFor(zk.exists("/"));
  network.partition(machine, server.machine);
  await cluster.advance(pauseMs);
  network.heal(machine, server.machine);
  await cluster.advance(4000);
  await cluster.waitFor(zk.exists("/"));
  network.partition(machine, server.machine);
  const { id } = zk.session;
  return {
    zk,
    heal: () => network.heal(machine, server.machine),
    isClosed: () => server.running.server.connectionOf(id) === undefined,
    isExpired: () => cluster.leader.running.server.sessions.get(id) === undefined,
  };
}

for (const { marginMs, hasRequest, within } of [
  { marginMs: 300, hasRequest: true, within: [300, 350] },
  { marginMs: 300, hasRequest: false, within: [3290, 3350] },
  { marginMs: 60_000, hasRequest: true, within: [5990, 6010] },
] as const) {
  test(`a client with a margin of ${marginMs} ms that ${hasRequest ? "has a request in flight" : "is idle"} disconnects after ${within[0]} ms`, async () => {
    const cluster = await openWarmedUpCluster("");
    const { zk } = await partitionedClient(cluster, { failureDetector: { kind: "phi", marginMs, warmUp: 1 } });
    if (hasRequest) zk.exists("/").catch(() => undefined);
    await happensWithin(cluster, within, () => zk.state === "suspended");
  });
}

test("the client's detector stays armed after the first of two pending replies arrives", async () => {
  const cluster = await openWarmedUpCluster("");
  const { zk, heal } = await partitionedClient(cluster, { failureDetector: { kind: "phi", marginMs: 300, warmUp: 1 } });
  const [follower, , leader] = cluster.firstThree;
  heal();
  cluster.partition(follower, leader);
  const read = zk.exists("/");
  zk.create("/unanswered").catch(() => undefined);
  await cluster.waitFor(read);
  await happensWithin(cluster, [290, 350], () => zk.state === "suspended");
});

test("a suspected client loses its connection early, but keeps its session until the timeout", async () => {
  const cluster = await openWarmedUpCluster("failureDetector.connections=phi marginMs=300 warmUp=1");
  const { isClosed, isExpired } = await partitionedClient(cluster);
  const partitionedAtMs = cluster.sim.loop.nowMs;
  await happensWithin(cluster, [3290, 4500], isClosed);
  await cluster.until("the session expires", isExpired);
  assert.ok(cluster.sim.loop.nowMs - partitionedAtMs >= 9000);
});

for (const { what, marginMs, pauseMs, within } of [
  { what: "at least its timeout", marginMs: 5000, pauseMs: 0, within: [9000, 9400] },
  {
    what: "more than its timeout if its client has paused before",
    marginMs: 5000,
    pauseMs: 5500,
    within: [10_300, 11_500],
  },
  { what: "at most maxSessionTimeout", marginMs: 60_000, pauseMs: 0, within: [12_000, 12_400] },
] as const) {
  test(`the session of a partitioned client lasts ${what}`, async () => {
    const cluster = await openWarmedUpCluster(`failureDetector.sessions=histogram marginMs=${marginMs} warmUp=1`);
    await happensWithin(cluster, within, (await partitionedClient(cluster, {}, pauseMs)).isExpired);
  });
}

test("a client rejects an invalid failure detector option", () => {
  const options = { failureDetector: { kind: "psi" } } as unknown as ClientOptions;
  assert.throws(() => new ZooKeeper("localhost", options), /such as { kind: "phi" }: write one of the kinds/);
});

test("randomly chosen detectors raise suspicions without violating any guarantee", async () => {
  for (let seed = 1; seed < 30; seed++) {
    const report = await runSeed({ seed, servers: 3, runSize: "short", detectors: "random" });
    assert.equal(report.violation, null, failureReport(report));
    assert.match(replayCommand(report), /--detectors random/);
    // The error of a client that leaves a suspected server names the option.
    if (report.trace.some(({ kind, message }) => kind === "session" && message.includes("failureDetector"))) return;
  }
  assert.fail("no detector raised a suspicion");
});
