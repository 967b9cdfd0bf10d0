import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, Stat } from "@vivarium/core/protocol";
import { type ACL, type ClientOptions, Perms, SessionClosedRequireSaslAuthError, worldACL } from "../index.ts";
import { startHarness } from "../testing/harness.ts";
import { type Body, sampleStat } from "../testing/scripted-server.ts";

const realNode: Body = (writer) => {
  writer.ustring("write-resolution");
  Stat.write(writer, sampleStat);
};

test("a client that only connects, reads and closes sends no discovery read", async () => {
  const { zk, server, run } = await startHarness();
  await Promise.all([zk.getData("/a"), zk.close(), run(1)]);
  assert.deepEqual([server.discoveries, server.ops], [0, ["getData", "closeSession"]]);
});

test("discovery runs once for each connection that writes, ignores the chroot and keeps the call order", async () => {
  const { zk, server, run } = await startHarness({ chroot: "/app" });
  await Promise.all([zk.exists("/a"), zk.delete("/a"), zk.getData("/a"), zk.setData("/a", ""), run(1)]);
  assert.deepEqual([server.discoveries, server.ops], [1, ["exists", "delete", "getData", "setData"]]);
  server.last.close();
  await run(500);
  await Promise.all([zk.delete("/a"), run(1)]);
  assert.equal(server.discoveries, 2);
  assert.deepEqual([zk.counters.requests, zk.counters.succeeded, zk.counters.refused], [5, 5, 0]);
});

for (const options of [{ extensions: false }, { resolveWrites: false }] satisfies ClientOptions[]) {
  test(`with ${JSON.stringify(options)}, a write is sent without discovery`, async () => {
    const { zk, server, run } = await startHarness(options);
    server.features = ["write-resolution"];
    await Promise.all([zk.delete("/a"), run(1)]);
    assert.deepEqual([server.discoveries, server.ops], [0, ["delete"]]);
  });
}

for (const [name, err, body] of [
  ["no node", ErrorCode.NONODE, undefined],
  ["a real node", ErrorCode.OK, realNode],
  ["a real node that the client may not read", ErrorCode.NOAUTH, undefined],
] as const) {
  test(`a server with ${name} at the discovery path has no features`, async () => {
    const { zk, server, run } = await startHarness();
    server.on("discovery", ({ xid }, connection) => connection.reply(xid, err, body));
    const [features] = await Promise.all([zk.features(), zk.delete("/a"), run(1)]);
    assert.deepEqual([features, server.ops], [[], ["delete"]]);
  });
}

for (const [extensions, expected] of [
  [true, ["paged-children", "from-the-future"]],
  [false, []],
] as const) {
  test(`features returns ${expected.length} of the server's 2 features with extensions: ${extensions}`, async () => {
    const { zk, server, run } = await startHarness({ extensions });
    server.features = ["paged-children", "from-the-future"];
    const [features] = await Promise.all([zk.features(), run(1)]);
    assert.deepEqual(features, expected);
  });
}

test("a server that requires authentication fails the first write with its own error", async () => {
  const { zk, server, run } = await startHarness();
  server.on("discovery", ({ xid }, connection) => connection.reply(xid, ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH));
  await Promise.all([assert.rejects(zk.delete("/a"), SessionClosedRequireSaslAuthError), run(1)]);
  assert.deepEqual(server.ops, []);
});

test("a throttled discovery read does not fail an ordinary write, and is not taken as an answer", async () => {
  const { zk, server, run } = await startHarness();
  server.on("discovery", ({ xid }, connection) => connection.reply(xid, ErrorCode.THROTTLEDOP));
  await Promise.all([zk.delete("/a"), zk.delete("/b"), run(1)]);
  await Promise.all([assert.rejects(zk.deleteSubtree("/a", { atomic: true }), { name: "ThrottledOpError" }), run(1)]);
  assert.deepEqual([server.discoveries, server.ops], [2, ["delete", "delete"]]);
});

test("a credential does not overtake a write that waits for discovery", async () => {
  const { zk, server, run } = await startHarness();
  await Promise.all([zk.create("/a"), zk.addAuth("digest", "u:p"), zk.create("/b"), run(1)]);
  assert.deepEqual(server.ops, ["create2", "auth", "create2"]);
});

test("the caller may reuse the buffers and ACLs of a transaction that waits for discovery", async () => {
  const { zk, server, run } = await startHarness();
  server.on("multi", ({ xid }, connection) => connection.reply(xid, ErrorCode.NONODE));
  const commit = (data: Buffer, acl: ACL[]): Promise<void> =>
    assert.rejects(zk.multi().create("/a", data, { acl }).commit(), { name: "NoNodeError" });
  const [data, entry] = [Buffer.from("old"), worldACL("r")];
  const first = commit(data, [entry]);
  data.write("new");
  entry.perms = Perms.ALL;
  await Promise.all([first, commit(Buffer.from("old"), [worldACL("r")]), run(1)]);
  assert.deepEqual(server.received[0]?.body, server.received[1]?.body);
});
