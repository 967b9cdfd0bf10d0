// Tests the gateway embedded in a server process, mainly how the server identifies HTTP callers.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { type RequestOptions, request } from "node:https";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { acl, connect, ipACL } from "@vivarium/client";
import { collectLogs } from "@vivarium/core/runtime";
import { parseConfig } from "@vivarium/server/internal/config";
import { createTempDirectory } from "@vivarium/test-support";
import { startFullServer } from "../server/start-full-server.ts";

const pem = (name: string): string => join(import.meta.dirname, `../../../../server/src/tls/testdata/${name}.pem`);

async function serve(t: TestContext, settings: Record<string, unknown>) {
  const dataDir = createTempDirectory();
  const all = {
    dataDir,
    clientPort: 0,
    preAllocSize: 0,
    "gateway.port": 0,
    "admin.enableServer": false,
    "audit.enable": true,
    ...settings,
  };
  const overrides = Object.entries(all).map(([name, value]) => ({ name, value: String(value) }));
  const { logger, records } = collectLogs();
  const server = await startFullServer({ config: parseConfig({ overrides }).config, logger });
  const zk = await connect(`127.0.0.1:${server.address.port}`);
  t.after(async () => {
    await zk.close();
    await server.stop();
  });
  return { zk, port: server.httpPort, log: () => JSON.stringify(records) };
}

test("a caller's certificate is its identity for ACLs and the audit log", async (t) => {
  const { port, log } = await serve(t, {
    "gateway.https": true,
    "ssl.clientAuth": "want",
    "ssl.keyStore.location": pem("server"),
    "ssl.trustStore.location": pem("ca"),
  });
  const statusFor = (owner: string | null, requestOptions: RequestOptions, body = "") =>
    new Promise((resolve) => {
      const certificate = owner === null ? {} : { key: readFileSync(pem(owner)), cert: readFileSync(pem(owner)) };
      request({
        host: "127.0.0.1",
        port,
        servername: "localhost",
        ca: readFileSync(pem("ca")),
        ...certificate,
        ...requestOptions,
      })
        .on("response", (response) => resolve(response.resume().statusCode))
        .on("error", () => resolve("closed"))
        .end(body);
    });
  const operations = [{ op: "create", path: "/bob", acl: [{ scheme: "auth", id: "", perms: "r" }] }];
  assert.equal(await statusFor("bob", { method: "POST", path: "/v1/multi" }, JSON.stringify({ operations })), 200);
  const reads = ["bob", "elsewhere", null, "untrusted"].map((owner) => statusFor(owner, { path: "/v1/nodes/bob" }));
  assert.deepEqual(await Promise.all(reads), [200, 401, 401, "closed"]);
  assert.match(log(), /CN=bob,O=Example/);
});

for (const [proxies, status] of [
  ["127.0.0.0/8", 204],
  ["", 401],
] as const) {
  test(`with trusted proxies "${proxies}" a forwarded address gets ${status} from an ACL that names it`, async (t) => {
    const { zk, port, log } = await serve(t, { "gateway.passAddresses": true, "gateway.trustedProxies": proxies });
    await zk.create("/a", "", { acl: [ipACL("192.0.2.7", "w")] });
    const headers = { "x-forwarded-for": "192.0.2.7" };
    assert.equal((await fetch(`http://127.0.0.1:${port}/v1/nodes/a`, { method: "PUT", headers })).status, status);
    assert.equal(log().includes("192.0.2.7"), status === 204);
  });
}

test("gateway sessions do not count towards maxClientCnxns", async (t) => {
  const { port } = await serve(t, { maxClientCnxns: 1 });
  for (let count = 0; count < 3; count++) {
    assert.equal((await fetch(`http://127.0.0.1:${port}/v1/sessions`, { method: "POST", body: "{}" })).status, 201);
  }
});

const basic = (user: string) => ({ authorization: `Basic ${btoa(`${user}:pass`)}` });
const WITH_ADMIN = { "admin.enableServer": true, "admin.serverAddress": "127.0.0.1", "admin.serverPort": 0 };

async function historyAt(port: number | undefined, path: string, headers: Record<string, string>) {
  const response = await fetch(`http://127.0.0.1:${port}/v1/history${path}`, { headers });
  const { changes } = (await response.json()) as {
    changes?: { what: string; after: { data: string | null }; acl?: string[] }[];
  };
  const maskHash = (entry: string) => entry.replace(/:[^:]{20,}:/, ":HASH:");
  return (
    changes?.map(({ what, after, acl = [] }) => [what, after.data, ...acl.map(maskHash)].join(" ")) ?? response.status
  );
}

test("each history entry is authorized by the ACL that the node had at the time", async (t) => {
  const { zk, port } = await serve(t, WITH_ADMIN);
  await zk.addAuth("digest", "anna:pass");
  const owner = acl("auth", "", "rwcda");
  await zk.create("/a", "secret", { acl: [owner] });
  await zk.setData("/a", "public");
  await zk.setACL("/a", [owner, acl("world", "anyone", "r")]);
  const whileReadable = ["acl public digest:anna:x:cdrwa world:anyone:r"];
  assert.deepEqual(await historyAt(port, "/a", {}), whileReadable);
  assert.deepEqual(await historyAt(port, "/a", basic("eve")), whileReadable);
  await zk.setACL("/a", [owner]);
  await zk.setData("/a", "secret again");
  assert.equal(await historyAt(port, "/a", {}), 401);
  assert.equal((await fetch(`http://127.0.0.1:${port}/v1/nodes/a`, { method: "DELETE" })).status, 204);
  assert.deepEqual(await historyAt(port, "/a", {}), [], "the ACL at the deletion applies to all entries");
  assert.deepEqual(await historyAt(port, "/a", basic("anna")), [
    "created secret digest:anna:HASH:cdrwa",
    "changed public",
    "acl public digest:anna:HASH:cdrwa world:anyone:r",
    "acl public digest:anna:HASH:cdrwa",
    "changed secret again",
    "deleted  digest:anna:HASH:cdrwa",
  ]);
});

test("roles restrict the history of a deleted node", async (t) => {
  const superDigest = `root:${createHash("sha1").update("root:pass").digest("base64")}`;
  const { zk, port } = await serve(t, { ...WITH_ADMIN, "DigestAuthenticationProvider.superDigest": superDigest });
  await zk.addAuth("digest", "root:pass");
  await zk.create("/a", "secret");
  await zk.delete("/a");
  await zk.create("/zookeeper/roles", JSON.stringify({ all: { members: ["world:anyone"], paths: { "/b": "r" } } }));
  assert.deepEqual(await historyAt(port, "/a", {}), []);
  assert.deepEqual(await historyAt(port, "/a", basic("root")), [
    "created secret world:anyone:cdrwa",
    "deleted  world:anyone:cdrwa",
  ]);
});

const addresses: [title: string, settings: object, headers: Record<string, string>, isLocal: boolean][] = [
  ["a caller at 127.0.0.1", {}, {}, true],
  ["a remote caller", { "gateway.trustedProxies": "127.0.0.1" }, { "x-forwarded-for": "192.0.2.7" }, false],
  ["a caller behind an unlisted proxy", {}, { "x-forwarded-for": "192.0.2.7" }, false],
  [
    "a caller behind an unlisted proxy, with passAddresses",
    { "gateway.passAddresses": true },
    { forwarded: "for=192.0.2.7" },
    false,
  ],
];
for (const [title, settings, headers, isLocal] of addresses) {
  test(`ACLs for ip:127.0.0.1 ${isLocal ? "apply" : "do not apply"} to ${title}`, async (t) => {
    const { zk, port } = await serve(t, { ...WITH_ADMIN, "admin.trustRootAcl": true, ...settings });
    const local = [ipACL("127.0.0.1", "rwcda")];
    for (const path of ["/a", "/deleted"]) await zk.create(path, "", { acl: local });
    await zk.delete("/deleted");
    await zk.setACL("/", local);
    const sendRequest = (method: string, address: string, extraHeaders = {}, body?: string) =>
      fetch(`http://127.0.0.1:${port}${address}`, {
        method,
        headers: { ...headers, ...extraHeaders },
        ...(body && { body }),
      });
    const { id } = (await (await sendRequest("POST", "/v1/sessions", {}, "{}")).json()) as { id: string };
    const allowed = [
      (await sendRequest("GET", "/v1/nodes/a")).ok,
      (await sendRequest("GET", "/v1/nodes/a", basic("eve"))).ok,
      (await sendRequest("GET", "/v1/nodes/a", { "zookeeper-session": id })).ok,
      String(await historyAt(port, "/deleted", headers)).includes("created"),
      (await sendRequest("DELETE", "/v1/ensemble/clients/0x1")).status !== 401,
    ];
    assert.deepEqual(allowed, new Array(allowed.length).fill(isLocal));
  });
}

test("where authentication is required, the gateway sends no four-letter word for an anonymous caller", async (t) => {
  const required = { "enforce.auth.enabled": true, "enforce.auth.schemes": "digest" };
  const { port } = await serve(t, { ...required, "4lw.commands.whitelist": "*" });
  for (const address of ["", "/metrics", "/clients"]) {
    const statusFor = async (headers: Record<string, string>) =>
      (await fetch(`http://127.0.0.1:${port}/v1/ensemble${address}`, { headers })).status;
    assert.deepEqual([await statusFor(basic("anna")), await statusFor({})], [200, 401], address);
  }
});

test("gateway buffers count towards the server's memory budget", async (t) => {
  const { port } = await serve(t, { memoryLimit: 0, bufferMemoryLimit: 1 << 20, "jute.maxbuffer": 4 << 20 });
  // The gateway would respond with 400 if it buffered the entire body before parsing it.
  await assert.rejects(fetch(`http://127.0.0.1:${port}/v1/multi`, { method: "POST", body: "x".repeat(2 << 20) }));
});
