/** Tests how a client with default options reacts to frozen servers, with real servers in simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode, ZooKeeper } from "@vivarium/client";
import { SeededRandom } from "@vivarium/core/runtime";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, clientAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import { SimulatedCluster } from "../scenarios/simulated-cluster.ts";

const addressOf = ({ machine }: ServerNode): string => `${machine.address}:${CLIENT_PORT}`;

function openCluster(syncLimit: number): Promise<SimulatedCluster> {
  return SimulatedCluster.open({
    config: () => ["tickTime=2000", `syncLimit=${syncLimit}`, "maxSessionTimeout=40000"],
  });
}

/** Returns a client that knows all servers, is connected to `server`, and owns the ephemeral node `/owned`. */
async function connectTo(cluster: SimulatedCluster, server: ServerNode): Promise<ZooKeeper> {
  const machine = new Machine(cluster.sim, { name: "c1", address: clientAddress(1), clockRate: 1 });
  machine.boot();
  const { clock, network } = machine;
  for (let seed = 1; ; seed++) {
    const zk = new ZooKeeper(cluster.servers.map(addressOf).join(), { clock, network, random: new SeededRandom(seed) });
    await cluster.waitFor(zk.connected());
    if (zk.server === addressOf(server)) {
      await cluster.waitFor(zk.create("/owned", "", { mode: CreateMode.EPHEMERAL }));
      return zk;
    }
    await cluster.waitFor(zk.close());
  }
}

for (const role of ["leader", "follower"]) {
  test(`the client of a ${role} completes a write within 6 s after the leader freezes, and keeps its session`, async () => {
    const cluster = await openCluster(1);
    const [follower, , leader] = cluster.firstThree;
    const zk = await connectTo(cluster, role === "leader" ? leader : follower);
    const { id } = zk.session;
    leader.machine.freeze();
    const frozenAtMs = cluster.sim.loop.nowMs;
    await cluster.waitFor(zk.setData("/owned", "written"));
    const pauseMs = cluster.sim.loop.nowMs - frozenAtMs;
    assert.ok(pauseMs <= 6000, `the write took ${pauseMs} ms`);
    leader.machine.thaw();
    await cluster.advance(2 * 30_000);
    assert.equal((await cluster.waitFor(zk.exists("/owned")))?.ephemeralOwner, id);
  });
}

test("the client stays connected while all servers are frozen for 8 s", async () => {
  const cluster = await openCluster(5);
  const zk = await connectTo(cluster, cluster.firstThree[0]);
  const events: string[] = [];
  zk.onSessionEvent(({ type }) => events.push(type));
  for (const { machine } of cluster.servers) machine.freeze();
  const write = zk.setData("/owned", "written");
  await cluster.advance(8000);
  for (const { machine } of cluster.servers) machine.thaw();
  await cluster.waitFor(write);
  await cluster.advance(10_000);
  assert.deepEqual(events, []);
});
