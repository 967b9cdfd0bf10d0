/** Discovery and write resolution between the real client and a real server, where they meet other features. */
import assert from "node:assert/strict";
import { CREATOR_ALL_ACL, SessionClosedRequireSaslAuthError } from "@vivarium/client";
import { serverTest } from "./node-test.ts";

const test = serverTest({ time: "virtual" });
const enforcingTest = serverTest({
  time: "virtual",
  checkLeaks: false,
  users: { bob: "secret" },
  settings: { "enforce.auth.enabled": true, "enforce.auth.schemes": "sasl" },
});

enforcingTest("a write is resent with the identities from SASL and addAuth", async ({ server }) => {
  const zk = await server.connect({ sasl: { user: "bob", password: "secret" } });
  await zk.addAuth("digest", "alice:secret");
  server.dropNextRequest("create");
  await server.advanceUntil(zk.create("/private", null, { acl: CREATOR_ALL_ACL }));
  assert.deepEqual(
    server.node("/private")?.acl.map(({ id }) => id.scheme),
    ["sasl", "digest"],
  );
  assert.deepEqual([zk.counters.connects, zk.counters.resentWrites], [2, 1]);
});

enforcingTest(
  "with enforced authentication, a write without credentials gets the server's error",
  async ({ server }) => {
    const zk = await server.connect();
    // An early discovery read would end the session before the caller could call addAuth.
    await server.advance(100);
    assert.equal(zk.counters.connects, 1);
    await assert.rejects(zk.create("/n"), SessionClosedRequireSaslAuthError);
  },
);

test("a resolved write settles after its watch event, and reads around it keep their order", async ({ server }) => {
  const zk = await server.connect();
  await Promise.all([zk.create("/changed", "old"), zk.create("/unchanged", "same")]);
  const order: string[] = [];
  const listener = (event: { type: string }): void => void order.push(event.type);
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
