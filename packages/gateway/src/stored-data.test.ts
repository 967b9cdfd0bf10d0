/** Any client can store long names and deep paths. What the gateway does with them must stay bounded. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { CreateMode, Perms } from "@vivarium/client";
import { readWindow } from "./name-window.ts";
import { startGateway } from "./testing/gateway-fixture.ts";
import { visiblePaths } from "./visible-paths.ts";

test("a window of very long names ends early", async (t) => {
  const zk = await (await startGateway(t)).server.connect();
  for (let index = 0; index < 20; index++) await zk.create(`/${index}${"x".repeat(900_000)}`);
  const { isLast } = await readWindow(zk, "/", { from: "", count: 100, reserveMemory() {} });
  assert.equal(isLast, false);
});

test("the nearest ancestor of a deep, missing path is found with few reads", async (t) => {
  const zk = await (await startGateway(t)).server.connect();
  const path = "/a".repeat(500);
  const { mock } = t.mock.method(zk, "getData");
  assert.deepEqual(await visiblePaths(zk, [path]), [path]);
  assert.ok(mock.callCount() < 20, `${mock.callCount()} reads`);
});

test("a long search text, which would be compared with every path, is refused", async (t) => {
  const { send } = await startGateway(t);
  assert.equal((await send("GET", `/v1/ensemble/clients?search=${"a".repeat(251)}`)).status, 400);
});

test("a page has at most 100,000 names, whatever limit the caller asks for", async (t) => {
  const { send, server } = await startGateway(t);
  const zk = await server.connect();
  await zk.create("/a/last", null, { makeParents: true });
  for (let batch = 0; batch < 20; batch++) {
    const transaction = zk.multi();
    for (let count = 0; count < 5000; count++) transaction.create(`/a/${batch}-${count}`);
    await transaction.commit();
  }
  const response = await send("GET", "/v1/children/a?limit=1000000");
  const { children, next } = (await response.json()) as { children: unknown[]; next?: string };
  assert.deepEqual([children.length, next], [100_000, "9-999"]);
});

/** V8 hashes a string of this length only by its length, so that all such keys of a Map or a Set collide. */
const UNHASHED = "x".repeat(16_384);

/** Collects the lengths of such keys in all Maps and Sets, until the test ends. */
function unhashedKeys(t: TestContext): number[] {
  const lengths: number[] = [];
  for (const [prototype, name] of [
    [Map.prototype, "set"],
    [Set.prototype, "add"],
  ] as const) {
    // `t.mock` would record a stack trace for every call in the process.
    const original = Reflect.get(prototype, name);
    Reflect.set(prototype, name, function (this: unknown, key: unknown, value: unknown) {
      if (typeof key === "string" && key.length >= UNHASHED.length) lengths.push(key.length);
      return original.call(this, key, value);
    });
    t.after(() => Reflect.set(prototype, name, original));
  }
  return lengths;
}

const LONG_ENTRY = `queue-|${UNHASHED}|0000000000`;
const EPHEMERAL = { mode: CreateMode.EPHEMERAL };
const UNREADABLE = { acl: [{ perms: Perms.ADMIN, id: { scheme: "world", id: "anyone" } }] };

for (const [address, paths, options, expected] of [
  ["/v1/children/a?recursive=true", [`/a/${UNHASHED}`], UNREADABLE, /"unreadable":\["x"\]/],
  ["/v1/ensemble/clients?search=xxx", [`/${UNHASHED}/a`], EPHEMERAL, /"ephemerals":1/],
  ["/v1/recipes/q", [`/q/${LONG_ENTRY}`, `/q-locks/${LONG_ENTRY}`], {}, /"running":\{"total":1/],
  ["/v1/locks/a?recursive=true", [`/a/${UNHASHED}/lock-0000000000`], EPHEMERAL, /"holder":"x"/],
] as const) {
  test(`GET ${address} uses no long text as the key of a Map or a Set`, async (t) => {
    const { send, server } = await startGateway(t, {}, { time: "real" });
    const zk = await server.connect();
    await zk.create("/a");
    for (const path of paths) await zk.create(path, UNHASHED, { ...options, makeParents: true });
    const lengths = unhashedKeys(t);
    assert.match((await (await send("GET", address)).text()).replaceAll(UNHASHED, "x"), expected);
    assert.deepEqual(lengths, []);
  });
}

for (const [address, expected] of [
  ["/v1/children/q?limit=1", /"next":/],
  ["/v1/children/q?limit=1&order=created", /"next":/],
  ["/v1/recipes/q?limit=1", /"waiting":\{"total":40/],
  ["/v1/locks/q", /"isComplete":true/],
] as const) {
  test(`GET ${address} reads a list that is too large for one reply a page at a time`, async (t) => {
    const { send, server } = await startGateway(t, { client: { maxReplyBytes: 2 << 20 } });
    const zk = await server.connect();
    const options = { mode: CreateMode.PERSISTENT_SEQUENTIAL, makeParents: true };
    for (let count = 0; count < 40; count++) await zk.create(`/q/queue-|${"x".repeat(60_000)}|`, null, options);
    assert.match((await (await send("GET", address)).text()).replaceAll(/x{100,}/g, "x"), expected);
  });
}
