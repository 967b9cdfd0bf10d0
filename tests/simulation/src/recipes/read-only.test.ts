import assert from "node:assert/strict";
import { test } from "node:test";
import { changes } from "@vivarium/recipes";
import { CLIENT_PORT, clientAddress } from "../ensemble/zoo-cfg.ts";
import { ClusterClient } from "../scenarios/cluster-client.ts";
import { TestCluster } from "../scenarios/test-cluster.ts";

test("changes() continues on a read-only server, which refuses sync", async () => {
  const cluster = await TestCluster.open({ rules: {}, config: () => ["readonlymode.enabled=true"] });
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
