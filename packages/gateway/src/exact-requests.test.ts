import assert from "node:assert/strict";
import { request } from "node:http";
import { test } from "node:test";
import { worldACL } from "@vivarium/client";
import { type GatewayFixture, startGateway } from "./testing/gateway-fixture.ts";

interface Content {
  readonly body?: string | Buffer;
  readonly headers?: Record<string, string>;
}

/** Sends a request such as "GET /nodes/a". Unlike `fetch`, it does not normalize the URL. */
function statusOf({ gateway }: GatewayFixture, line: string, { body = "", headers }: Content = {}) {
  const [method, address] = line.split(" ");
  const target = { host: "127.0.0.1", port: gateway.port, method, path: `/v1${address}` };
  return new Promise<number | undefined>((resolve, reject) => {
    request({ ...target, headers: { ...headers, "content-length": Buffer.byteLength(body) } })
      .on("response", (response) => resolve(response.resume().statusCode))
      .on("error", reject)
      .end(body);
  });
}

async function openSession({ send }: GatewayFixture) {
  const { id } = (await (await send("POST", "/v1/sessions", { body: "{}" })).json()) as { id: string };
  return { id, headers: { "zookeeper-session": id } };
}

const json = (value: unknown) => ({ body: JSON.stringify(value) });
const multi = (operation: object) => json({ operations: [operation] });
const open = [{ scheme: "world", id: "anyone", perms: "rwcda" }];
const masked = [...open, { scheme: "digest", id: "anna:x", perms: "rwcda" }];
const tree = { "/a": "1", "/a/b": "2" };

test("every route refuses a malformed path", async (t) => {
  const fixture = await startGateway(t);
  await fixture.server.seed(tree);
  const before = fixture.server.dump();
  const { headers } = await openSession(fixture);
  const malformed = ["//", "//a", "/a/", "/a//b", "/a/.", "/a/./b", "/x/../a", "/a/..", "/../nodes/a"];
  const routes = [
    ...["nodes", "children", "acl", "events", "locks", "history", "recipes", "services", "overview"].map(
      (name) => `GET /${name}PATH`,
    ),
    ...["PUT /nodesPATH?parents=true", "POST /nodesPATH?parents=true", "DELETE /nodesPATH?recursive=true"],
    ...["PUT /aclPATH", "POST /locksPATH", "DELETE /locksPATH", "POST /redrivePATH?name=dead-0000000000"],
  ];
  for (const path of [...malformed, "/x/%2e%2E/a", "/x%2F..%2Fa", "/a\\b", "/a#b", "/a%%32%46b", "/%ff", "/é"]) {
    for (const line of routes.map((route) => route.replace("PATH", path))) {
      const content = { headers, ...(line.startsWith("PUT") && json({ acl: open })) };
      assert.equal(await statusOf(fixture, line, content), 400, line);
    }
  }
  for (const path of [...malformed, "", "a"]) {
    assert.equal(await statusOf(fixture, "POST /events", json({ paths: [path] })), 400, path);
    for (const op of ["create", "set", "delete", "check"]) {
      assert.equal(await statusOf(fixture, "POST /multi", multi({ op, path })), 400, `${op} ${path}`);
    }
  }
  assert.deepEqual(fixture.server.dump(), before);
});

test("the root and unusual names are addressable", async (t) => {
  const fixture = await startGateway(t);
  const paths = ["/...", "/.a", "/%2e%2e", "/%2F", "/a\\b", "/a#b", "/a+b", "/-"];
  for (const path of paths) await statusOf(fixture, `PUT /nodes/${encodeURIComponent(path.slice(1))}`);
  assert.deepEqual(Object.keys(fixture.server.dump()).sort(), paths.sort());
  const statuses = { "GET /nodes": 200, "GET /children/": 200, "PUT /nodes/": 204, "POST /nodes/": 201 };
  for (const [line, status] of Object.entries(statuses)) assert.equal(await statusOf(fixture, line), status, line);
});

const refusals: [line: string, status: number, content?: Content][] = [
  ["PUT /nodes", 400],
  ["PUT /acl", 400, json({ acl: open })],
  ["DELETE /nodes?recursive=true", 400],
  ["DELETE /nodes/?recursive=true", 400],
  ["DELETE /nodes/%2F?recursive=true", 400],
  ["DELETE /nodes//?recursive=true", 400],
  ["DELETE /nodes/.?recursive=true", 400],
  ["DELETE /nodes/a/..?recursive=true", 400],
  ["POST /nodes/a?prefix=b/", 400],
  ["POST /nodes/a?prefix=%ff", 400],
  ["GET /children/a?after=/b", 400],
  ["GET /children/a?limit=0x10", 400],
  ["GET /events/a?wait=", 400],
  ["PUT /nodes/a?=x", 400],
  ["PUT /nodes/a?__proto__=x", 400],
  ["PUT /nodes/a?kind=container", 409],
  ["PUT /nodes/a?ttlMs=1000", 409],
  ["PUT /nodes/a?kind=persistent&ttlMs=1000", 409],
  ["PUT /nodes/a?ttlMs=1000", 409, { headers: { "if-match": "*" } }],
  ["PUT /nodes/a?kind=ephemeral", 422, { headers: { "if-match": "*" } }],
  ["PUT /nodes/a", 412, { headers: { "if-match": "*", "if-none-match": "*" } }],
  ["PUT /nodes/a", 400, { headers: { "content-range": "bytes 1-1/2" }, body: "x" }],
  ["PUT /nodes/a", 400, { headers: { "if-unmodified-since": new Date(0).toUTCString() } }],
  ["PUT /nodes/a", 415, { headers: { "content-encoding": "gzip" } }],
  ["PUT /nodes/a", 401, { headers: { authorization: `Basic ${btoa("anna:\xff")}` } }],
  ["POST /nodes/a", 400, { headers: { "if-match": '"1.1"' } }],
  ["PUT /acl/a", 422, json({ acl: masked })],
  ["POST /multi", 422, multi({ op: "create", path: "/c", acl: masked })],
  ["POST /multi", 422, multi({ op: "set", path: "/a", text: "x", base64: "eQ==" })],
  ["POST /multi", 400, multi({ op: "set", path: "/a", base64: "e!==" })],
  ["POST /multi", 400, multi({ op: "set", path: "/a", text: "\ud800" })],
  ["POST /multi", 400, { body: Buffer.from(multi({ op: "set", path: "/a", text: "\xff" }).body, "latin1") }],
  ["POST /multi", 400, { body: '{"operations":[{"op":"set","path":"/c","path":"/a"}]}' }],
  ["POST /events", 422, json({ paths: ["/a"], since: { "/a/": 1 } })],
  ["DELETE /nodes/a/b", 400, json({ version: 7 })],
  ["DELETE /nodes/a/b", 400, { headers: { "if-none-match": "*" } }],
  ["DELETE /nodes/a?recursive=true&recursive=false", 400],
];

test("a request is refused without a change if a part of it would be ignored or altered", async (t) => {
  const fixture = await startGateway(t, {}, { settings: { extendedTypesEnabled: true } });
  await fixture.server.seed(tree);
  const before = fixture.server.dump();
  const outcomes: string[] = [];
  for (const [line, , content] of refusals) outcomes.push(`${line} ${await statusOf(fixture, line, content)}`);
  assert.deepEqual(
    outcomes,
    refusals.map(([line, status]) => `${line} ${status}`),
  );
  assert.deepEqual(fixture.server.dump(), before);
});

test("a PUT with a kind updates only a node with the matching owner", async (t) => {
  const fixture = await startGateway(t);
  await fixture.server.seed(tree);
  const [owner, other] = [await openSession(fixture), await openSession(fixture)];
  assert.equal(await statusOf(fixture, "PUT /nodes/me?kind=ephemeral", owner), 201);
  // An update needs no permission to create.
  await (await fixture.server.connect()).setACL("/a", [worldACL("rw")]);
  assert.equal(await statusOf(fixture, "PUT /nodes/new?kind=persistent"), 201);
  const cases = [
    ["a?kind=persistent", owner, 204],
    ["a/b?kind=persistent", owner, 204],
    ["me?kind=ephemeral", owner, 204],
    ["me?kind=ephemeral", other, 409],
    ["me?kind=persistent", owner, 409],
    ["a?kind=ephemeral", owner, 409],
    ["me", other, 204],
  ] as const;
  for (const condition of [{}, { "if-match": "*" }]) {
    for (const [index, [address, { headers }, status]] of cases.entries()) {
      const content = { body: `case ${index}`, headers: { ...headers, ...condition } };
      assert.equal(await statusOf(fixture, `PUT /nodes/${address}`, content), status, content.body);
      assert.equal(Object.values(fixture.server.dump()).includes(content.body), status === 204);
    }
  }
});

test("the ETag of an ACL survives a change of the data, but not a recreation", async (t) => {
  const { send } = await startGateway(t);
  for (const [method, status] of Object.entries({ DELETE: 412, PUT: 204 })) {
    await send("PUT", "/v1/nodes/a");
    const headers = { "if-match": (await send("GET", "/v1/acl/a")).headers.get("etag") ?? "" };
    await send(method, "/v1/nodes/a");
    await send("PUT", "/v1/nodes/a");
    assert.equal((await send("PUT", "/v1/acl/a", { headers, ...json({ acl: open }) })).status, status);
  }
});

test("a recursive read reports that it could not list a node", async (t) => {
  const { send, server } = await startGateway(t);
  await server.seed({ "/a/b/c": "" });
  await (await server.connect()).setACL("/a/b", [worldACL("a")]);
  const read = async (name: string) => (await send("GET", `/v1/${name}/a?recursive=true`)).json();
  assert.deepEqual(await read("children"), { path: "/a", children: [{ name: "b" }], unreadable: ["b"] });
  assert.deepEqual(await read("locks"), { locks: [], deadlocks: [], isComplete: false });
});

test("a held lock cannot be acquired again under another holder name", async (t) => {
  const fixture = await startGateway(t);
  const session = await openSession(fixture);
  const acquire = (holder: string) => statusOf(fixture, `POST /locks/a?holder=${holder}`, session);
  assert.deepEqual([await acquire("anna"), await acquire("anna"), await acquire("bob")], [200, 200, 409]);
});

test("closing a session fails while no server can delete its ephemeral nodes", async (t) => {
  const fixture = await startGateway(t, { client: { requestTimeoutMs: 100 } });
  const { id } = await openSession(fixture);
  await fixture.server.kill();
  const { status } = await fixture.advanceDuring(100, fixture.send("DELETE", `/v1/sessions/${id}`));
  assert.ok([503, 504].includes(status), `status ${status}`);
});
