import assert from "node:assert/strict";
import { test } from "node:test";
import { digestACL, fourLetterWord, worldACL } from "@vivarium/client";
import { errorOf, startGateway } from "./testing/gateway-fixture.ts";

const PROBLEM = "application/problem+json";

test("a node is created, read, updated and deleted, and its data is preserved byte for byte", async (t) => {
  const { send, server } = await startGateway(t);
  const bytes = new Uint8Array(256).map((_, index) => index);
  const created = await send("PUT", "/v1/nodes/a/%E2%82%AC%2Fb%20c?parents=true", { body: bytes });
  assert.deepEqual([created.status, created.headers.get("location")], [201, "/v1/nodes/a/%E2%82%AC/b%20c"]);
  const read = await send("GET", "/v1/nodes/a/€/b c");
  assert.deepEqual(new Uint8Array(await read.arrayBuffer()), bytes);
  assert.equal(read.headers.get("content-type"), "application/octet-stream");
  assert.equal(read.headers.get("etag"), created.headers.get("etag"));
  assert.match(read.headers.get("znode-stat") ?? "", /version=0, .*ephemeralowner="0x0", datalength=256/);

  assert.equal((await send("PUT", "/v1/nodes/a/€/b c", { body: "text" })).status, 204);
  const json = await send("GET", "/v1/nodes/a/€/b c", { headers: { accept: "application/json" } });
  const { path, text, stat } = (await json.json()) as { path: string; text: string; stat: { version: number } };
  assert.deepEqual([path, text, stat.version], ["/a/€/b c", "text", 1]);

  assert.deepEqual(await errorOf(await send("DELETE", "/v1/nodes/a")), {
    status: 409,
    code: "NOTEMPTY",
    type: PROBLEM,
  });
  assert.equal((await send("DELETE", "/v1/nodes/a?recursive=true")).status, 204);
  assert.deepEqual(server.dump(), {});
});

test("If-Match rejects a write after the node was changed or recreated", async (t) => {
  const { send } = await startGateway(t);
  const first = (await send("PUT", "/v1/nodes/a", { body: "1" })).headers.get("etag") ?? "";
  const write = (etag: string, body: string) => send("PUT", "/v1/nodes/a", { body, headers: { "if-match": etag } });
  const second = await write(first, "2");
  assert.equal(second.status, 204);
  const staleWrite = await write(first, "3");
  assert.equal(staleWrite.headers.get("etag"), second.headers.get("etag"), "the error has the current ETag");
  assert.deepEqual(await errorOf(staleWrite), { status: 412, code: "BADVERSION", type: PROBLEM });

  assert.equal((await send("DELETE", "/v1/nodes/a", { headers: { "if-match": first } })).status, 412);
  assert.equal((await send("DELETE", "/v1/nodes/a")).status, 204);
  await send("PUT", "/v1/nodes/a", { body: "another" });
  assert.equal((await write(first, "4")).status, 412, "the recreated node has the same version");
  assert.equal(await (await send("GET", "/v1/nodes/a")).text(), "another");
});

test("If-None-Match makes a write create-only and a read conditional", async (t) => {
  const { send } = await startGateway(t);
  const headers = { "if-none-match": "*" };
  const created = await send("PUT", "/v1/nodes/a", { body: "1", headers });
  assert.equal(created.status, 201);
  assert.equal((await send("PUT", "/v1/nodes/a", { body: "2", headers })).status, 412);
  const etag = created.headers.get("etag") ?? "";
  const conditionalRead = await send("GET", "/v1/nodes/a", { headers: { "if-none-match": etag } });
  assert.deepEqual([conditionalRead.status, await conditionalRead.text()], [304, ""]);
});

test("POST creates a sequential child", async (t) => {
  const { send } = await startGateway(t);
  const post = async () => (await send("POST", "/v1/nodes/queue?prefix=item-&parents=true")).headers.get("location");
  assert.deepEqual(
    [await post(), await post()],
    ["/v1/nodes/queue/item-0000000000", "/v1/nodes/queue/item-0000000001"],
  );
});

test("a recursive listing is paginated and returns each name once", async (t) => {
  const { send, server } = await startGateway(t);
  await server.seed({ "/a": "", "/a/b": "1", "/a/b/c": "2", "/a/d": "3", "/a!": "", "/e": "" });
  type Page = { children: { name: string; text?: string }[]; next?: string };
  const listedEntries: string[] = [];
  let next: string | undefined = "";
  while (next !== undefined) {
    const address = `/v1/children/?recursive=true&limit=2&include=data&after=${encodeURIComponent(next)}`;
    const page = (await (await send("GET", address)).json()) as Page;
    for (const { name, text } of page.children)
      if (!name.startsWith("zookeeper")) listedEntries.push(`${name}=${text}`);
    next = page.next;
  }
  assert.deepEqual(listedEntries, ["a=", "a/b=1", "a/b/c=2", "a/d=3", "a!=", "e="]);
});

test("a page ends early when its data is large, and the next page continues after it", async (t) => {
  const { send, server } = await startGateway(t);
  const names = Array.from({ length: 40 }, (_, index) => `n${String(index).padStart(2, "0")}`);
  await server.seed(Object.fromEntries(names.map((name) => [`/a/${name}`, "x".repeat(100_000)])));
  const listedEntries: string[] = [];
  let pages = 0;
  for (let next: string | undefined = ""; next !== undefined; pages++) {
    const response = await send("GET", `/v1/children/a?include=data&after=${next}`);
    const page = (await response.json()) as { children: { name: string }[]; next?: string };
    listedEntries.push(...page.children.map(({ name }) => name));
    next = page.next;
  }
  assert.deepEqual([listedEntries, pages], [names, 3]);
});

test("a multi is atomic, and a failure identifies the operation", async (t) => {
  const { send, server } = await startGateway(t);
  const multi = (operations: object[]) => send("POST", "/v1/multi", { body: JSON.stringify({ operations }) });
  const create = { op: "create", path: "/a", text: "1" };
  const good = await multi([
    create,
    { op: "set", path: "/a", base64: "/w==", version: 0 },
    { op: "check", path: "/a" },
  ]);
  const { results } = (await good.json()) as { results: { path: string; stat?: { version: number } }[] };
  assert.deepEqual(
    results.map(({ path, stat }) => [path, stat?.version]),
    [
      ["/a", 0],
      ["/a", 1],
      ["/a", undefined],
    ],
  );
  const bad = await multi([
    { op: "create", path: "/b" },
    { op: "delete", path: "/a", version: 7 },
  ]);
  const { code, index, path } = (await bad.json()) as { code: string; index: number; path: string };
  assert.deepEqual([bad.status, code, index, path], [412, "BADVERSION", 1, "/a"]);
  assert.deepEqual(Object.keys(server.dump()), ["/a"]);
});

test("ACLs are checked against the request's Basic credentials", async (t) => {
  const { send, server } = await startGateway(t);
  const zk = await server.connect();
  await zk.create("/secret", "x", { acl: [digestACL("ann", "pw"), worldACL("c")] });
  const as = (user: string) => ({ headers: { authorization: `Basic ${Buffer.from(user).toString("base64")}` } });
  const anonymous = await send("GET", "/v1/nodes/secret");
  assert.match(anonymous.headers.get("www-authenticate") ?? "", /^Basic/);
  assert.equal(anonymous.status, 401);
  const deniedResponse = await send("GET", "/v1/nodes/secret", as("ann:wrong"));
  assert.equal(deniedResponse.status, 403);
  assert.match(JSON.stringify(await deniedResponse.json()), /needs READ in the ACL of \/secret.*vivarium acl check/);
  assert.equal(await (await send("GET", "/v1/nodes/secret", as("ann:pw"))).text(), "x");
  assert.equal((await send("GET", "/v1/nodes/", { headers: { authorization: "Bearer x" } })).status, 401);
});

test("an ACL is read and replaced, with its own ETag", async (t) => {
  const { send } = await startGateway(t);
  await send("PUT", "/v1/nodes/a");
  const read = await send("GET", "/v1/acl/a");
  assert.deepEqual(await read.json(), { acl: [{ scheme: "world", id: "anyone", perms: "rwcda" }] });
  const body = JSON.stringify({ acl: [{ scheme: "world", id: "anyone", perms: "ra" }] });
  assert.equal((await send("PUT", "/v1/acl/a", { body, headers: { "if-match": `"${2 ** 32}"` } })).status, 412);
  const headers = { "if-match": read.headers.get("etag") ?? "" };
  assert.equal((await send("PUT", "/v1/acl/a", { body, headers })).status, 204);
  assert.equal((await send("PUT", "/v1/acl/a", { body, headers })).status, 412);
  assert.equal((await send("PUT", "/v1/nodes/a", { body: "x" })).status, 401);
});

test("updating a node needs no permission on its parent", async (t) => {
  const { send } = await startGateway(t);
  await send("PUT", "/v1/nodes/a/b?parents=true");
  await send("PUT", "/v1/acl/a", { body: '{"acl":[{"scheme":"world","id":"anyone","perms":"r"}]}' });
  assert.equal((await send("PUT", "/v1/nodes/a/b", { body: "new" })).status, 204);
});

test("a recursive delete of the root deletes nothing", async (t) => {
  const { send } = await startGateway(t);
  await send("PUT", "/v1/nodes/a");
  assert.equal((await send("DELETE", "/v1/nodes/?recursive=true")).status, 400);
  assert.equal((await send("GET", "/v1/nodes/a")).status, 200);
});

test("a failed multi has a result code for each operation", async (t) => {
  const { send } = await startGateway(t);
  const operations = ["/a", "/none/b", "/c"].map((path) => ({ op: "create", path }));
  const deniedResponse = await send("POST", "/v1/multi", { body: JSON.stringify({ operations }) });
  const { results } = (await deniedResponse.json()) as { results: { code: string }[] };
  assert.deepEqual(
    results.map(({ code }) => code),
    ["OK", "NONODE", "RUNTIMEINCONSISTENCY"],
  );
});

test("a multi creates a sequential node and returns its path", async (t) => {
  const fixture = await startGateway(t);
  const operations = [
    { op: "create", path: "/q" },
    { op: "create", path: "/q/n-", sequential: true },
  ];
  const response = await fixture.send("POST", "/v1/multi", { body: JSON.stringify({ operations }) });
  const { results } = (await response.json()) as { results: { path: string }[] };
  assert.equal(results[1]?.path, "/q/n-0000000000");
});

test("weak ETags and lists match, and an unusable precondition never becomes an unconditional write", async (t) => {
  const fixture = await startGateway(t);
  const etag = (await fixture.send("PUT", "/v1/nodes/a", { body: "1" })).headers.get("etag") ?? "";
  const cases: [method: string, url: string, headers: Record<string, string>, status: number][] = [
    ["GET", "/v1/nodes/a", { "if-none-match": `"0.0", W/${etag}` }, 304],
    ["PUT", "/v1/nodes/a", { "if-match": "garbage" }, 412],
    ["PUT", "/v1/nodes/a", { "if-none-match": etag }, 412],
    ["PUT", "/v1/nodes/missing", { "if-match": "*" }, 412],
    ["DELETE", "/v1/nodes/a?recursive=true", { "if-match": etag }, 422],
    ["PUT", "/v1/nodes/a", { "if-match": `W/${etag}` }, 204],
  ];
  for (const [method, url, headers, status] of cases) {
    assert.equal((await fixture.send(method, url, { headers })).status, status, `${method} ${JSON.stringify(headers)}`);
  }
});

test("a read syncs if and only if it asks to be linearizable", async (t) => {
  const { send, server } = await startGateway(t);
  await send("PUT", "/v1/nodes/a");
  const { network, clock } = server.clientOptions;
  const syncs = async () =>
    Number(
      /^zk_op_count_sync\t(\d+)$/m.exec(await fourLetterWord(server.connectString, "mntr", { network, clock }))?.[1],
    );
  const queries = { "": 0, "linearizable=false": 0, "linearizable=true": 1, "consistency=sync": 1 };
  for (const route of ["nodes", "children", "acl", "locks"]) {
    for (const [query, expected] of Object.entries(queries)) {
      const before = await syncs();
      const { status } = await send("GET", `/v1/${route}/a?${query}`);
      assert.deepEqual([status, (await syncs()) - before], [200, expected], `${route}?${query}`);
    }
  }
});
