/** Checks that locks and elections outlast a period in which their client is connected to a read-only server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ZooKeeper } from "@vivarium/client";
import { ClusterJob, LeaderLatch, Mutex, Semaphore } from "@vivarium/recipes";
import { CLIENT_PORT, clientAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import { SimulatedCluster } from "../scenarios/simulated-cluster.ts";

async function openCluster() {
  const cluster = await SimulatedCluster.open({ config: () => ["readonlymode.enabled=true"] });
  const [s1, s2, s3] = cluster.firstThree;
  const machine = new Machine(cluster.sim, { name: "user", address: clientAddress(100), clockRate: 1 });
  machine.boot();
  // A read-only server does not resume a session, so the client gets there only by renewing its session.
  const zk = new ZooKeeper(`${s1.machine.address}:${CLIENT_PORT}`, {
    readOnly: true,
    sessionTimeoutMs: 4000,
    clock: machine.clock,
    network: machine.network,
    random: cluster.sim.stream("programs").fork("user"),
    onSessionEvent: () => undefined,
  });
  await cluster.until("the client is connected", () => zk.state === "connected");
  const loseQuorum = async (): Promise<void> => {
    cluster.kill(s2, s3);
    await cluster.until("the client is in read-only mode", () => zk.state === "readOnly");
  };
  const restoreQuorum = async (): Promise<void> => {
    // The server has responded to all earlier requests once this read completes.
    await cluster.waitFor(zk.exists("/"));
    cluster.start(s2, s3);
    await cluster.until("the client is connected", () => zk.state === "connected");
  };
  return { cluster, zk, loseQuorum, restoreQuorum };
}

test("a lock that is released on a read-only server passes to the next waiter when the quorum returns", async () => {
  const { cluster, zk, loseQuorum, restoreQuorum } = await openCluster();
  const mutex = new Mutex(zk, "/lock");
  const lock = await cluster.waitFor(mutex.acquire());
  const waiting = mutex.acquire();
  await loseQuorum();
  await cluster.waitFor(lock.release());
  await restoreQuorum();
  assert.ok((await cluster.waitFor(waiting)).isHeld);
});

test("acquisitions that start on a read-only server wait for a quorum", async () => {
  const { cluster, zk, loseQuorum, restoreQuorum } = await openCluster();
  await loseQuorum();
  const acquiring = Promise.all([
    new Mutex(zk, "/lock").acquire(),
    new Semaphore(zk, "/pool", { limit: 1 }).tryAcquire(),
  ]);
  await restoreQuorum();
  assert.ok((await cluster.waitFor(acquiring)).every((handle) => handle?.isHeld));
});

test("a latch resigns on a read-only server, and leads again when the quorum returns", async () => {
  const { cluster, zk, loseQuorum, restoreQuorum } = await openCluster();
  const latch = new LeaderLatch(zk, "/leader");
  await cluster.waitFor(latch.waitForLeadership());
  await loseQuorum();
  assert.equal(latch.isLeader, false);
  await restoreQuorum();
  assert.ok((await cluster.waitFor(latch.waitForLeadership())).isHeld);
});

test("a cluster job that starts on a read-only server runs when the quorum returns", async () => {
  const { cluster, zk, loseQuorum, restoreQuorum } = await openCluster();
  await loseQuorum();
  const controller = new AbortController();
  const running = new ClusterJob(zk, "/job", { everyMs: 100 }).run(() => controller.abort(), controller);
  await restoreQuorum();
  await cluster.waitFor(running);
  assert.ok(controller.signal.aborted);
});
