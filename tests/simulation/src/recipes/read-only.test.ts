import assert from "node:assert/strict";
import { test } from "node:test";
import { Barrier, changes } from "@vivarium/recipes";
import { CLIENT_PORT, clientAddress } from "../ensemble/zoo-cfg.ts";
import { ClusterClient } from "../scenarios/cluster-client.ts";
import { SimulatedCluster } from "../scenarios/simulated-cluster.ts";

test("changes() continues on a read-only server, which refuses sync", async () => {
  const cluster = await SimulatedCluster.open({ config: () => ["readonlymode.enabled=true"] });
  const [s1, s2, s3] = cluster.firstThree;
  await cluster.write(s3, "/before");
  const { zk } = new ClusterClient(cluster.sim, {
    name: "reader",
    address: clientAddress(100),
    connectString: `${s1.machine.address}:${CLIENT_PORT}`,
    readOnly: true,
  });
  cluster.kill(s2, s3);
  await cluster.until("the client is in read-only mode", () => zk.state === "readOnly");
  const events = changes(zk, "/before", { since: 0 });
  const nextType = async (): Promise<string | undefined> => (await cluster.waitFor(events.next())).value?.type;
  assert.deepEqual([await nextType(), await nextType()], ["created", "caughtUp"]);

  cluster.start(s2, s3);
  await cluster.until("the client is connected", () => zk.state === "connected");
  await cluster.waitFor(zk.delete("/before"));
  let type = await nextType();
  while (type === "caughtUp") type = await nextType();
  assert.equal(type, "deleted");
  await cluster.waitFor(events.return());
});

for (const isSetBeforePartition of [true, false]) {
  const title = isSetBeforePartition ? "that knows the barrier" : "that has missed the barrier";
  test(`Barrier.wait blocks on a read-only server ${title}, and ends when the barrier is removed`, async () => {
    const cluster = await SimulatedCluster.open({ config: () => ["readonlymode.enabled=true"] });
    const [s1, s2, s3] = cluster.firstThree;
    await cluster.write(s1, isSetBeforePartition ? "/barrier" : "/other");
    cluster.kill(s1);
    if (!isSetBeforePartition) await cluster.write(s3, "/barrier");
    const connectString = cluster.firstThree.map(({ machine }) => `${machine.address}:${CLIENT_PORT}`).join();
    const { zk } = new ClusterClient(cluster.sim, {
      name: "waiter",
      address: clientAddress(100),
      connectString,
      readOnly: true,
      renewedSessionTimeoutMs: 4000,
    });
    await cluster.until("the client is connected", () => zk.state === "connected");
    let settled = 0;
    const wait = (): Promise<void> => new Barrier(zk, "/barrier").wait().finally(() => settled++);
    const sleep = (ms: number): Promise<void> =>
      cluster.waitFor(new Promise<void>((resolve) => zk.environment.clock.setTimer(ms, resolve)));
    const early = wait();
    await sleep(1000);

    // The client abandons its session, and with it the last zxid that it has seen.
    cluster.kill(s2, s3);
    await cluster.until("the session is abandoned", () => zk.state === "connecting");
    cluster.start(s1);
    await cluster.until("the client is in read-only mode", () => zk.state === "readOnly");
    const waiting = Promise.all([early, wait()]);
    waiting.catch(() => undefined);
    await sleep(5000);
    assert.equal(settled, 0);

    cluster.start(s2, s3);
    await cluster.until("the client is connected", () => zk.state === "connected");
    await sleep(10_000);
    assert.equal(settled, 0);
    await cluster.waitFor(zk.delete("/barrier"));
    await cluster.waitFor(waiting);
  });
}
