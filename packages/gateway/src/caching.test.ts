import assert from "node:assert/strict";
import { test } from "node:test";
import { digestACL, worldACL, type ZooKeeper } from "@vivarium/client";
import { startGateway } from "./testing/gateway-fixture.ts";

const TYPES = ["application/octet-stream", "application/json"];

const CHANGES: [title: string, change: (zk: ZooKeeper) => Promise<unknown>, statusOfWrite: number][] = [
  ["a new child", (zk) => zk.create("/a/child"), 204],
  ["a child that came and went", (zk) => zk.multi().create("/a/child").delete("/a/child").commit(), 204],
  ["a new ACL", (zk) => zk.setACL("/a", [worldACL("rwa")]), 204],
  ["new data", (zk) => zk.setData("/a", "2"), 412],
  ["a recreation", (zk) => zk.multi().delete("/a").create("/a", "1").commit(), 412],
];

for (const [title, change, statusOfWrite] of CHANGES) {
  for (const accept of TYPES) {
    test(`after ${title}, a cached ${accept} is outdated, and a write with its ETag gets ${statusOfWrite}`, async (t) => {
      const { send, server } = await startGateway(t);
      await server.seed({ "/a": "1" });
      const etag = (await send("GET", "/v1/nodes/a", { headers: { accept } })).headers.get("etag") ?? "";
      const revalidate = () => send("GET", "/v1/nodes/a", { headers: { accept, "if-none-match": etag } });
      assert.equal((await revalidate()).status, 304);
      await change(await server.connect());
      assert.equal((await revalidate()).status, 200);
      assert.equal((await send("PUT", "/v1/nodes/a", { headers: { "if-match": etag } })).status, statusOfWrite);
    });
  }
}

test("the ETag of the raw data does not validate the JSON", async (t) => {
  const { send } = await startGateway(t);
  const etag = (await send("PUT", "/v1/nodes/a")).headers.get("etag") ?? "";
  const headers = { accept: "application/json", "if-none-match": etag };
  assert.equal((await send("GET", "/v1/nodes/a", { headers })).status, 200);
});

test("the usage of a quota is outdated although its Stat has not changed", async (t) => {
  const { send, server } = await startGateway(t);
  await server.seed({
    "/a": "1",
    "/zookeeper/quota/a/zookeeper_limits": "count=9,bytes=-1",
    "/zookeeper/quota/a/zookeeper_stats": "count=0,bytes=0",
  });
  const address = "/v1/nodes/zookeeper/quota/a/zookeeper_stats";
  const etag = (await send("GET", address)).headers.get("etag") ?? "";
  await send("PUT", "/v1/nodes/a", { body: "22" });
  const response = await send("GET", address, { headers: { "if-none-match": etag } });
  assert.deepEqual([response.status, await response.text()], [200, "count=1,bytes=2"]);
});

test("If-Match accepts a tag of only the mzxid and the version", async (t) => {
  const { send, server } = await startGateway(t);
  await server.seed({ "/a": "1" });
  const headers = { "if-match": `"${server.node("/a")?.stat.mzxid}.0"` };
  const write = async () => (await send("PUT", "/v1/nodes/a", { headers })).status;
  assert.deepEqual([await write(), await write()], [204, 412]);
});

test("an ACL with masked hashes has its own ETag, which also allows a write", async (t) => {
  const { send, server } = await startGateway(t);
  await (await server.connect()).create("/a", null, { acl: [worldACL("r"), digestACL("anna", "pass")] });
  const authorization = `Basic ${btoa("anna:pass")}`;
  const masked = (await send("GET", "/v1/acl/a")).headers.get("etag") ?? "";
  const complete = await send("GET", "/v1/acl/a", { headers: { authorization } });
  assert.notEqual(complete.headers.get("etag"), masked);
  const headers = { authorization, "if-match": masked };
  assert.equal((await send("PUT", "/v1/acl/a", { headers, body: await complete.text() })).status, 204);
});

test("no cache may reuse a response without asking the gateway", async (t) => {
  const { send } = await startGateway(t);
  assert.equal((await send("GET", "/v1/nodes/")).headers.get("cache-control"), "no-cache");
  for (const address of ["children/", "acl/", "locks/", "recipes/", "services/", "events/?wait=0", "sign-in", "none"]) {
    assert.equal((await send("GET", `/v1/${address}`)).headers.get("cache-control"), "no-store", address);
  }
});
