/** Discovery and write resolution between the real client and a real server, where they meet other features. */
import assert from "node:assert/strict";
import { CREATOR_ALL_ACL, digestId, SessionClosedRequireSaslAuthError, type WatchEvent } from "@vivarium/client";
import { serverTest } from "./node-test.ts";

const test = serverTest({ time: "virtual" });
const enforcingTest = serverTest({
  time: "virtual",
  checkLeaks: false,
  settings: { "enforce.auth.enabled": true, "enforce.auth.schemes": "digest" },
});

enforcingTest("with enforced authentication, a client can connect first and authenticate later", async ({ server }) => {
  const zk = await server.connect();
  await server.advance(100);
  await zk.addAuth("digest", "alice:secret");
  server.dropNextRequest("create");
  await server.advanceUntil(zk.create("/private", null, { acl: CREATOR_ALL_ACL }));
  assert.deepEqual(server.node("/private")?.acl[0]?.id, digestId("alice", "secret"));
  assert.deepEqual([zk.counters.connects, zk.counters.resentWrites], [2, 1]);
});

enforcingTest(
  "with enforced authentication, a write without credentials gets the server's error",
  async ({ server }) => {
    await assert.rejects((await server.connect()).create("/n"), SessionClosedRequireSaslAuthError);
  },
);

test("a resolved write settles after its watch event, and reads around it keep their order", async ({ server }) => {
  const zk = await server.connect();
  await Promise.all([zk.create("/changed", "old"), zk.create("/unchanged", "same")]);
  const order: string[] = [];
  const listener = (event: WatchEvent): unknown => order.push(event.type);
  const watch = await zk.addWatch("/changed", { listener });
  server.dropNextReply("getData");
  const [unchanged, before, , after] = await server.advanceUntil(
    Promise.all([
      zk.getData("/unchanged"),
      zk.getData("/changed").catch((error: Error) => error.name),
      zk.setData("/changed", "new").then(() => order.push("settled")),
      zk.getData("/changed"),
    ]),
  );
  assert.deepEqual([String(unchanged.data), before, String(after.data)], ["same", "ConnectionLossError", "new"]);
  assert.deepEqual([order, after.stat.version], [["dataChanged", "settled"], 1]);
  await watch.close();
});

test("after a restart of a standalone server, the outcome is unknown and the write is not resent", async ({
  server,
}) => {
  const zk = await server.connect();
  await zk.create("/n");
  server.dropNextReply("setData");
  const write = assert.rejects(zk.setData("/n", "1"), { name: "ConnectionLossError", mayHaveHappened: true });
  await server.advance(0);
  await server.restart();
  await server.advanceUntil(write);
  assert.equal(server.node("/n")?.stat.version, 1);
});
