import assert from "node:assert/strict";
import {
  acl,
  CodecError,
  CreateMode,
  json,
  NoAuthError,
  SessionExpiredError,
  text,
  type ZooKeeper,
} from "@vivarium/client";
import { recipeTest } from "../testing/recipe-test.ts";
import { ChildrenCache, NodeCache, type NodeChange, TreeCache } from "./index.ts";

function drainChanges(changes: NodeChange[]): string[] {
  return changes.splice(0).map(({ type, path, observed }) => `${type} ${path}${observed ? "" : " ?"}`);
}

recipeTest("a tree cache loads all nodes and tracks their changes", async ({ server, zk, connect, advance }) => {
  await server.seed({ app: { a: "1", b: { c: "3" } }, other: "x" });
  const cache = new TreeCache(await connect(), "/app", { codec: text });
  assert.deepEqual([cache.isCurrent, cache.isConsistent], [false, false]);
  const changes: NodeChange[] = [];
  cache.onChange((batch) => changes.push(...batch));
  await cache.start();
  assert.deepEqual([cache.size, cache.children("/app"), cache.get("/app/b/c")?.data], [4, ["a", "b"], "3"]);
  assert.deepEqual([...cache.nodes()].map(({ path }) => path).sort(), ["/app", "/app/a", "/app/b", "/app/b/c"]);
  const { stat } = await zk.create("/app/b/d", "4");
  await zk.delete("/app/a");
  await zk.setData("/other", "y");
  await advance();
  assert.deepEqual(drainChanges(changes), ["created /app/b/d", "deleted /app/a"]);
  const { path, data, czxid, version, ephemeralOwner } = cache.get("/app/b/d") ?? assert.fail();
  assert.deepEqual([path, data, czxid, version, ephemeralOwner], ["/app/b/d", "4", stat.czxid, 0, 0n]);
  assert.equal(cache.has("/app/a"), false);
  await cache.close();
  await advance();
  assert.deepEqual(server.leaks().watches, []);
});

recipeTest("each node is read once, and only nodes with children are listed", async ({ server, connect }) => {
  const leaves = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`leaf-${at}`, "1"]));
  await server.seed({ app: { a: leaves, b: leaves } });
  const cacheClient = await connect();
  const before = cacheClient.counters.requests;
  const cache = await new TreeCache(cacheClient, "/app").start();
  const requests = cacheClient.counters.requests - before;
  const [watch, last] = [1, 1];
  assert.deepEqual([cache.size, requests], [203, watch + 203 + 3 + last]);
  await cache.close();
});

recipeTest("a transaction becomes visible atomically", async ({ zk, connect, advance }) => {
  await zk.multi().create("/t").create("/t/a", "1").create("/t/b", "1").commit();
  const cache = new TreeCache(await connect(), "/t", { codec: text });
  await cache.start();
  const observedValues: string[] = [];
  cache.onChange(() =>
    observedValues.push(`${cache.get("/t/a")?.data} ${cache.get("/t/b")?.data} ${cache.children("/t")}`),
  );
  for (const value of ["2", "3"]) await zk.multi().setData("/t/a", value).setData("/t/b", value).commit();
  await zk.multi().delete("/t/a").create("/t/c").commit();
  await advance();
  assert.equal(observedValues.at(-1), "undefined 3 b,c");
  for (const view of observedValues) assert.match(view, /^(2 2 a,b|3 3 a,b|undefined 3 b,c)$/);
  await cache.close();
});

recipeTest(
  "without watch replay, a node re-created during a disconnection is reported as deleted and created, even with the same version",
  async ({ server, zk, connect, advance }) => {
    await server.seed({ app: { again: "old", gone: "", kept: "", set: "1" } });
    const cacheClient = await connect();
    const cache = new TreeCache(cacheClient, "/app", { codec: text });
    await cache.start();
    const changes: NodeChange[] = [];
    cache.onChange((batch) => changes.push(...batch));
    server.disconnect(cacheClient);
    await zk.delete("/app/again");
    await zk.create("/app/again", "new");
    await zk.delete("/app/gone");
    await zk.setData("/app/set", "2");
    assert.equal(cache.isCurrent, false);
    await advance(3000);
    assert.deepEqual(drainChanges(changes).sort(), [
      "created /app/again ?",
      "dataChanged /app/set ?",
      "deleted /app/again ?",
      "deleted /app/gone ?",
    ]);
    assert.deepEqual([cache.get("/app/again")?.data, cache.get("/app/set")?.data, cache.isCurrent], ["new", "2", true]);
    await cache.close();
  },
  { settings: { extensionsEnabled: false } },
);

recipeTest(
  "a cache continues in a renewed session, and fails if the session is not renewed",
  async ({ server, zk, connect, advance }) => {
    const renewing = await connect({ renewSession: true });
    const cache = new NodeCache(renewing, "/n", { codec: text });
    await cache.start();
    assert.equal(cache.value, undefined);
    await server.expireSession(renewing);
    await zk.create("/n", "1");
    await advance(5000);
    assert.equal(cache.value, "1");
    await zk.setData("/n", "2");
    await advance();
    assert.equal(cache.value, "2");
    const last = new NodeCache(await connect(), "/n", { codec: text });
    await last.start();
    await cache.close();
    await renewing.close();
    const other = await connect();
    const expiringCache = new NodeCache(other, "/n", { codec: text });
    await expiringCache.start();
    const loop = (async () => {
      for await (const value of expiringCache) assert.equal(value, "2");
    })();
    loop.catch(() => undefined);
    await server.expireSession(other);
    await assert.rejects(server.advanceUntil(loop), SessionExpiredError);
    await assert.rejects(expiringCache.ended, SessionExpiredError);
    assert.equal(expiringCache.isCurrent, false);
    await last.close();
  },
);

recipeTest(
  "a selection keeps the same value until it changes, through getSnapshot, subscribe and iteration",
  async ({ zk, connect, advance }) => {
    await zk.create("/s", "{}", { mode: CreateMode.PERSISTENT });
    await zk.create("/s/a", '{"port":1}');
    const cache = new TreeCache(await connect(), "/s", { codec: json<{ port: number }>() });
    const selection = cache.select(({ get }) => get.call(cache, "/s/a")?.data);
    const nodes = cache.select((view) => view.children("/s").map((name) => view.get(`/s/${name}`)));
    assert.equal(selection.getSnapshot(), undefined);
    let calls = 0;
    const stop = selection.subscribe(() => calls++);
    await cache.start();
    const first = selection.getSnapshot();
    const firstNodes = nodes.getSnapshot();
    assert.deepEqual([first, calls], [{ port: 1 }, 1]);
    await zk.setData("/s", '{"x":1}');
    await advance();
    assert.deepEqual([selection.getSnapshot() === first, nodes.getSnapshot() === firstNodes, calls], [true, true, 1]);
    const observedValues: unknown[] = [];
    const controller = new AbortController();
    const loop = (async () => {
      for await (const value of selection.values({ signal: controller.signal })) observedValues.push(value?.port);
    })();
    await advance();
    await zk.setData("/s/a", '{"port":2}');
    await advance();
    assert.deepEqual([observedValues, calls], [[1, 2], 2]);
    stop();
    controller.abort();
    await loop;
    await zk.delete("/s/a");
    await advance();
    assert.deepEqual([observedValues, calls, selection.getSnapshot()], [[1, 2], 2, undefined]);
    await cache.close();
  },
);

recipeTest(
  "unreadable and invalid nodes are listed in problems and do not affect other nodes",
  async ({ zk, connect, advance }) => {
    await zk.create("/p");
    await zk.create("/p/good", "1");
    await zk.create("/p/bad", "{");
    await zk.create("/p/secret", "1", { acl: [acl("digest", "other:user", "r")] });
    const cache = new ChildrenCache(await connect(), "/p", { codec: json<number>() });
    await cache.start();
    assert.deepEqual(cache.names, ["bad", "good", "secret"]);
    assert.deepEqual([...cache.entries], [["good", 1]]);
    assert.deepEqual([...cache.problems.keys()].sort(), ["/p/bad", "/p/secret"]);
    assert.ok(cache.problems.get("/p/bad") instanceof CodecError);
    assert.ok(cache.problems.get("/p/secret") instanceof NoAuthError);
    const secret = new NodeCache(await connect(), "/p/secret");
    await secret.start();
    assert.deepEqual([secret.value, [...secret.problems.keys()]], [undefined, ["/p/secret"]]);
    await secret.close();
    await zk.setData("/p/bad", "2");
    await zk.create("/p/good/below", "not of interest");
    await advance();
    assert.deepEqual(
      [...cache.entries],
      [
        ["bad", 2],
        ["good", 1],
      ],
    );
    assert.deepEqual([...cache.problems.keys()], ["/p/secret"]);
    await cache.close();
  },
);

recipeTest("the first view's zxid includes a deletion that happened just before the load", async (context) => {
  const { server, zk } = context;
  const writer = await server.connect();
  const { stat } = await writer.create("/node");
  const cache = new NodeCache(zk, "/node");
  // The deletion's event arrives together with the response to addWatch. A later event is pending at the first view.
  server.delay(100);
  const firstView = cache.start().then(({ zxid, node }) => ({ zxid, node }));
  await server.advance(0);
  const deleted = writer.delete("/node");
  await server.advance(150);
  const created = writer.create("/node");
  const { zxid, node } = await server.advanceUntil(firstView);
  await server.advanceUntil(Promise.all([deleted, created, cache.close()]));
  assert.equal(node, undefined);
  assert.ok(zxid > stat.czxid, "the node still existed at the view's zxid");
});

recipeTest("a child is listed if its re-created parent changes again before it is read", async ({ server, zk }) => {
  await server.seed({ parent: null });
  const writer = await server.connect();
  const cache = await new ChildrenCache(zk, "/parent").start();
  const changes: NodeChange[] = [];
  cache.onChange((batch) => changes.push(...batch));
  await Promise.all([
    writer.multi().delete("/parent").create("/parent").create("/parent/a").commit(),
    writer.setData("/parent", "changed"),
  ]);
  await server.advance(0);
  assert.deepEqual(cache.names, ["a"]);
  assert.deepEqual(drainChanges(changes).sort(), ["created /parent", "created /parent/a", "deleted /parent"]);
  await cache.close();
});

const LATER_CHANGES: Record<string, (zk: ZooKeeper) => Promise<unknown>> = {
  updated: (zk) => zk.setData("/app/p", "2"),
  "updated with its child": (zk) => zk.multi().setData("/app/p/c", "2").setData("/app/p", "2").commit(),
  "created again": (zk) => zk.multi().delete("/app/p/c").delete("/app/p").create("/app/p").create("/app/p/c").commit(),
};

for (const [name, change] of Object.entries(LATER_CHANGES)) {
  recipeTest(`a cache reports a parent before its child if the parent is ${name} at once`, async ({ zk, advance }) => {
    await zk.create("/app");
    const cache = await new TreeCache(zk, "/app").start();
    const created: string[] = [];
    cache.onChange((all) => created.push(...all.filter(({ type }) => type === "created").map(({ path }) => path)));
    await Promise.all([zk.create("/app/p", "1"), zk.create("/app/p/c", "1"), change(zk)]);
    await advance();
    assert.deepEqual(created.slice(0, 2), ["/app/p", "/app/p/c"]);
    await cache.close();
  });
}
