/** Checks that `JSON.stringify` accepts what the client and the recipes return. */
import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { CreateMode, REQUEST_CHANNEL, type SessionEvent, type ZooKeeper } from "@vivarium/client";
import { inspectLocks, Mutex, NodeCache, transact } from "./index.ts";
import { recipeTest } from "./testing/recipe-test.ts";

const throughJson = (value: unknown) => JSON.parse(JSON.stringify(value));
const idOf = (zk: ZooKeeper): string => `0x${BigInt.asUintN(64, zk.session.id).toString(16)}`;

/** Each result contains the ID of the session, which owns /app/node. */
const RESULTS: Record<string, (zk: ZooKeeper) => Promise<unknown>> = {
  create: (zk) => zk.create("/other", "", { mode: CreateMode.EPHEMERAL }),
  exists: (zk) => zk.exists("/app/node"),
  getData: (zk) => zk.getData("/app/node"),
  getACL: (zk) => zk.getACL("/app/node"),
  getChildren: (zk) => zk.getChildren("/app/node"),
  getChildrenWithData: (zk) => zk.getChildrenWithData("/app"),
  multi: (zk) => zk.multi().setData("/app/node", "").create("/other").commit(),
  multiRead: (zk) => zk.multiRead().getData("/app/node").getData("/missing").getChildrenWithData("/app").commit(),
  session: async (zk) => zk.session,
  "a request trace": async (zk) => {
    const traces: unknown[] = [];
    const record = (trace: unknown): void => void traces.push(trace);
    subscribe(REQUEST_CHANNEL, record);
    await zk.exists("/").finally(() => unsubscribe(REQUEST_CHANNEL, record));
    return traces;
  },
  "a cached node": async (zk) => {
    const cache = await new NodeCache(zk, "/app/node").start();
    const { node } = cache;
    await cache.close();
    return node;
  },
  "a transaction's own writes": (zk) =>
    transact(zk, (tx) => {
      tx.setData("/app/node", "new");
      tx.create("/other");
      return Promise.all([tx.get("/app/node"), tx.get("/other")]);
    }),
};

for (const [name, read] of Object.entries(RESULTS)) {
  recipeTest(`JSON shows the session ID in hexadecimal: ${name}`, async ({ zk }) => {
    await zk.create("/app/node", "", { mode: CreateMode.EPHEMERAL, makeParents: true });
    assert.match(JSON.stringify(await read(zk)), new RegExp(`"${idOf(zk)}"`));
    await zk.delete("/app/node");
    if (await zk.exists("/other")) await zk.delete("/other");
  });
}

recipeTest("JSON shows contenders and deadlocks", async ({ zk, connect, advance }) => {
  const other = await connect();
  const held = [await new Mutex(zk, "/a").acquire(), await new Mutex(other, "/b").acquire()];
  const controller = new AbortController();
  const waiting = Promise.allSettled([
    new Mutex(zk, "/b").acquire(controller),
    new Mutex(other, "/a").acquire(controller),
  ]);
  await advance(100);
  const { locks, deadlocks } = throughJson(await inspectLocks(zk, ["/a", "/b"]));
  assert.equal(locks[0].holders[0].sessionId, idOf(zk));
  assert.ok([idOf(zk), idOf(other)].includes(deadlocks[0][0].sessionId));
  controller.abort();
  await waiting;
  await Promise.all(held.map((lock) => lock.release()));
});

recipeTest("JSON shows session events with their errors, and never the session's password", async (context) => {
  const { zk, server, advance } = context;
  const events: SessionEvent[] = [];
  const stopListening = zk.onSessionEvent((event) => events.push(event));
  server.disconnect(zk);
  await advance(2000);
  stopListening();
  const [suspended] = throughJson(events);
  assert.deepEqual([suspended.sessionId, typeof suspended.error.message], [idOf(zk), "string"]);
  assert.deepEqual(Object.keys(throughJson(zk.session)), ["id", "lastZxid"]);
});

recipeTest("JSON accepts an error whose cause it cannot represent", async ({ zk }) => {
  const error = await zk.exists("/", { signal: AbortSignal.abort(1n) }).catch((reason) => reason);
  assert.deepEqual([throughJson(error).name, error.cause], ["AbortError", 1n]);
});

recipeTest("a Stat remains a plain object", async ({ zk }) => {
  const { stat } = await zk.create("/node");
  assert.deepEqual(stat, { ...stat });
  assert.deepEqual(structuredClone(stat), stat);
  assert.deepEqual(throughJson(stat), { ...stat, ephemeralOwner: "0x0" });
});
