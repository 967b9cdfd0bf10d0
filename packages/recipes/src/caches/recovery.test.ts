// Tests how caches and changes() recover missed changes, with watch replay and with each fallback, by counting requests.

import assert from "node:assert/strict";
import { NoAuthError, text, worldACL, type ZooKeeper } from "@vivarium/client";
import type { TestServerOptions } from "@vivarium/testkit";
import { MissingChrootError } from "../index.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";
import { type ChangeEvent, ChildrenCache, changes, TreeCache } from "./index.ts";

const NODES = 200;
/** More than the requests of a watch replay and of reading the changed nodes, and far fewer than NODES. */
const FEW_REQUESTS = 12;

interface Situation {
  readonly replays: boolean;
  readonly server?: TestServerOptions;
  /** Runs after the missed changes, while the client is still disconnected. */
  meanwhile?(context: TestContext): Promise<unknown>;
}

const SITUATIONS: Record<string, Situation> = {
  "with watch replay": { replays: true },
  "with extensions disabled": { replays: false, server: { settings: { extensionsEnabled: false } } },
  "beyond the server's history": {
    replays: false,
    server: { settings: { watchHistoryBytes: 128 * 1024 } },
    async meanwhile({ zk }) {
      for (let at = 0; at < 10; at++) await zk.create(`/${"x".repeat(40_000)}${at}`);
    },
  },
};

const MISSED = ["deleted /app/n0", "created /app/n0", "deleted /app/n1", "dataChanged /app/n2"];

async function seed({ server, zk }: TestContext): Promise<number> {
  await server.seed({ app: Object.fromEntries(Array.from({ length: NODES }, (_, at) => [`n${at}`, "old"])) });
  return (await zk.setData("/app", "")).mzxid;
}

async function makeMissedChanges(zk: ZooKeeper): Promise<void> {
  await zk.multi().delete("/app/n0").create("/app/n0", "new").commit();
  await zk.delete("/app/n1");
  await zk.setData("/app/n2", "new");
}

const describe = ({ type, path }: ChangeEvent): string => (path === undefined ? type : `${type} ${path}`);

function assertRequests(requests: number, replays: boolean): void {
  assert.ok(replays ? requests <= FEW_REQUESTS : requests >= NODES, `${requests} requests`);
}

/** Collects the events of `changes` until the client is closed. */
function follow(zk: ZooKeeper, since?: number): string[] {
  const received: string[] = [];
  void (async () => {
    for await (const event of changes(zk, "/app", { since })) received.push(describe(event));
  })();
  return received;
}

for (const [situation, { replays, server: options, meanwhile }] of Object.entries(SITUATIONS)) {
  const cost = replays ? "without reading the subtree" : "by reading the subtree";

  /** Makes changes while `client` is disconnected, and checks the number of requests with which it recovers. */
  const interrupt = async (context: TestContext, client: ZooKeeper): Promise<void> => {
    await context.advance();
    const before = client.counters.requests;
    context.server.disconnect(client);
    await makeMissedChanges(context.zk);
    await meanwhile?.(context);
    assert.notEqual(client.state, "connected");
    await context.advance(3000);
    assertRequests(client.counters.requests - before, replays);
  };

  recipeTest(
    `${situation}, a cache recovers from a disconnection ${cost}`,
    async (context) => {
      await seed(context);
      const client = await context.connect();
      const cache = await new TreeCache(client, "/app", { codec: text }).start();
      const received: string[] = [];
      cache.onChange((batch) => received.push(...batch.map(describe)));
      await interrupt(context, client);
      assert.deepEqual(received.sort(), MISSED.toSorted());
      const values = [0, 1, 2, 3].map((at) => cache.get(`/app/n${at}`)?.data);
      assert.deepEqual([values, cache.size, cache.isCurrent], [["new", undefined, "new", "old"], NODES, true]);
      await cache.close();
    },
    options,
  );

  recipeTest(
    `${situation}, changes() recovers from a disconnection ${cost}`,
    async (context) => {
      await seed(context);
      const client = await context.connect();
      const received = follow(client);
      await interrupt(context, client);
      assert.deepEqual(received.filter((line) => line !== "caughtUp").sort(), MISSED.toSorted());
    },
    options,
  );

  recipeTest(
    `${situation}, changes() resumes from a zxid ${cost}`,
    async (context) => {
      const since = await seed(context);
      await makeMissedChanges(context.zk);
      await meanwhile?.(context);
      const client = await context.connect();
      const received = follow(client, since);
      await context.advance();
      const inferred = ["gap /app", "created /app/n0", "dataChanged /app/n2"];
      assert.deepEqual(received.splice(0), [...(replays ? MISSED : inferred), "caughtUp"]);
      assertRequests(client.counters.requests, replays);
      await context.zk.delete("/app/n3");
      await context.advance();
      assert.deepEqual(received, ["deleted /app/n3"]);
    },
    options,
  );
}

recipeTest("after a watch replay, changes() falls back to a scan without repeating a change", async (context) => {
  const { server, zk, connect, advance } = context;
  const since = await seed(context);
  await makeMissedChanges(zk);
  const client = await connect({ renewSession: true });
  const received = follow(client, since);
  await advance();
  assert.deepEqual(received.splice(0), [...MISSED, "caughtUp"]);
  await server.expireSession(client);
  await zk.setData("/app/n3", "new");
  await advance(5000);
  assert.deepEqual(received.splice(0), ["dataChanged /app/n3", "caughtUp"]);
  await server.expireSession(client);
  await zk.delete("/app/n4");
  await advance(5000);
  assert.deepEqual(received, ["deleted /app/n4", "caughtUp"]);
});

recipeTest("changes() falls back to a scan if the replay exceeds maxQueuedEvents", async (context) => {
  const since = await seed(context);
  await makeMissedChanges(context.zk);
  const received = follow(await context.connect({ maxQueuedEvents: 2 }), since);
  await context.advance();
  assert.deepEqual(received, ["gap /app", "created /app/n0", "dataChanged /app/n2", "caughtUp"]);
});

recipeTest("resuming by watch replay rejects for an unreadable path or a missing chroot", async ({ server, zk }) => {
  const since = (await zk.create("/secret", null, { acl: [worldACL("d")] })).stat.czxid;
  await assert.rejects(server.advanceUntil(changes(zk, "/secret", { since }).next()), NoAuthError);
  await assert.rejects(server.advanceUntil(changes(zk.chroot("/none"), "/a", { since }).next()), MissingChrootError);
});

/** Creates children of /app whose names need several pages, and exceed the server's limit for getChildren. */
async function createLargeDirectory(zk: ZooKeeper): Promise<string[]> {
  const names = Array.from({ length: 100 }, (_, at) => `${"n".repeat(8000)}${at}`);
  await zk.create("/app");
  for (const name of names) await zk.create(`/app/${name}`);
  return names;
}
const SMALL_RESPONSES = { maxReplyBytes: 400_000 };

recipeTest("caches and changes() load a directory that does not fit into one response", async (context) => {
  const names = await createLargeDirectory(context.zk);
  const client = await context.connect(SMALL_RESPONSES);
  await assert.rejects(client.getChildren("/app"), { name: "ReplyTooLargeError" });
  const received = follow(client, 0);
  const cache = await context.server.advanceUntil(new ChildrenCache(client, "/app").start());
  await context.advance();
  assert.deepEqual([cache.names, received.length], [names.toSorted(), names.length + 2]);
  await cache.close();
});

recipeTest(
  "a scan reports a child that is deleted between two pages",
  async ({ server, zk, advance }) => {
    const names = await createLargeDirectory(zk);
    for (const [roundTrips, name] of names.slice(-8).entries()) {
      const received = follow(zk, zk.session.lastZxid);
      for (let left = roundTrips; left > 0; left--) await zk.exists("/");
      await server.advanceUntil(zk.delete(`/app/${name}`));
      await advance();
      assert.ok(
        received.includes("gap /app") || received.includes(`deleted /app/${name}`),
        `after ${roundTrips} round trips`,
      );
    }
  },
  { settings: { watchHistoryBytes: 0 } },
);
