/** Tests how caches, selections and `changes()` start, fail and stop. */
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import {
  AbortError,
  CodecError,
  json,
  RequestTimeoutError,
  SessionExpiredError,
  text,
  worldACL,
  ZooKeeper,
} from "@vivarium/client";
import { ChildrenCache, changes, MissingChrootError, NodeCache, RecipeClosedError, TreeCache } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

interface Limits {
  signal?: AbortSignal;
  timeoutMs?: number;
}

/** Each reader loads /app, stops again, and resolves to whether it saw /app/a. */
const READERS: Record<string, (zk: ZooKeeper, limits?: Limits) => Promise<boolean>> = {
  NodeCache: async (zk, limits) => {
    const cache = await new NodeCache(zk, "/app/a", { onError: () => undefined }).start(limits);
    await cache.close();
    return cache.node !== undefined;
  },
  TreeCache: async (zk, limits) => {
    const cache = await new TreeCache(zk, "/app", { onError: () => undefined }).start(limits);
    await cache.close();
    return cache.has("/app/a");
  },
  values: async (zk, limits) => {
    const cache = new ChildrenCache(zk, "/app", { onError: () => undefined });
    for await (const names of cache.select((view) => view.names).values(limits)) {
      await cache.close();
      return names.includes("a");
    }
    return false;
  },
  changes: async (zk, limits) => {
    for await (const { type, path } of changes(zk, "/app", { since: 0, ...limits })) {
      if (type === "caughtUp" || path === "/app/a") return path === "/app/a";
    }
    return false;
  },
};

for (const [name, read] of Object.entries(READERS)) {
  recipeTest(`${name} survives an outage that began before it started`, async ({ server, connect, advance }) => {
    await server.seed({ app: { a: "1" } });
    const client = await connect({ renewSession: true });
    server.pause();
    const readers = [read(client)];
    await advance(8000);
    readers.push(read(client));
    await advance(60_000);
    server.resume();
    assert.deepEqual(await server.advanceUntil(Promise.all(readers)), [true, true]);
  });

  recipeTest(`${name} can start before the first connection`, async ({ server, advance }) => {
    await server.seed({ app: { a: "1" } });
    server.pause();
    const client = new ZooKeeper(server.connectString, { ...server.clientOptions, renewSession: true });
    const reading = read(client);
    await advance(60_000);
    server.resume();
    assert.equal(await server.advanceUntil(reading), true);
    await client.close();
  });

  recipeTest(
    `${name} leaves no server watch if it times out before addWatch returns`,
    async ({ server, zk, advance }) => {
      server.delay(100);
      await assert.rejects(server.advanceUntil(read(zk, { timeoutMs: 10 })), RequestTimeoutError);
      await advance(1000);
      assert.deepEqual(server.leaks().watches, []);
    },
  );

  recipeTest(`${name} rejects if the chroot is missing`, async ({ server, zk }) => {
    await assert.rejects(server.advanceUntil(read(zk.chroot("/missing"))), MissingChrootError);
  });

  recipeTest(`${name} needs no permission on the chroot`, async ({ server, zk }) => {
    await zk.create("/private", null, { acl: [worldACL("a")] });
    assert.equal(await server.advanceUntil(read(zk.chroot("/private"))), false);
  });
}

recipeTest("a cache can be started after a cancelled start, but not after close", async ({ server, zk }) => {
  await zk.create("/n", "1");
  const cache = new NodeCache(zk, "/n", { codec: text });
  await assert.rejects(cache.start({ signal: AbortSignal.abort() }), AbortError);
  server.delay(100);
  await assert.rejects(server.advanceUntil(cache.start({ timeoutMs: 250 })), RequestTimeoutError);
  assert.equal((await server.advanceUntil(cache.start())).value, "1");
  await server.advanceUntil(cache.close());
  await cache.ended;
  await assert.rejects(cache.start(), RecipeClosedError);
});

recipeTest("close() does not wait for an outage, and the view then ages", async ({ server, connect, advance }) => {
  const cache = await new TreeCache(await connect({ renewSession: true }), "/app").start();
  server.pause();
  await advance(8000);
  await cache.close();
  server.resume();
  await advance(30_000);
  assert.deepEqual([cache.isCurrent, server.leaks().watches], [false, []]);
});

recipeTest(
  "errors of listeners, selectors and codecs are reported, and the cache continues",
  async ({ zk, advance }) => {
    await zk.create("/n", "1");
    const errors: unknown[] = [];
    const cache = await new NodeCache(zk, "/n", { codec: json(), onError: (error) => errors.push(error) }).start();
    const failures = ["onChange", "subscribe", "selector"].map((message) => new Error(message));
    const unsubscribers = [
      cache.onChange(() => assert.fail(failures[0])),
      cache.subscribe(() => Promise.reject(failures[1])),
      cache.select(({ value }) => value === 1 || assert.fail(failures[2])).subscribe(() => undefined),
    ];
    await zk.setData("/n", "2");
    await advance();
    assert.deepEqual(new Set(errors.splice(0)), new Set(failures));
    for (const unsubscribe of unsubscribers) unsubscribe();
    for (const data of ["{", "3"]) {
      await zk.setData("/n", data);
      await advance();
    }
    assert.deepEqual([errors.map((error) => error instanceof CodecError), cache.value], [[true], 3]);
    await cache.close();
  },
);

recipeTest("the error that ends a cache is reported", async ({ server, connect }) => {
  const client = await connect();
  const errors: unknown[] = [];
  const onError = (error: unknown): number => errors.push(error);
  const unwatched = await new NodeCache(client, "/a", { onError }).start();
  const expiring = await new NodeCache(client, "/b", { onError }).start();
  await client.removeWatches("/a");
  await assert.rejects(server.advanceUntil(unwatched.ended), /the watch on \/a was removed/);
  await server.expireSession(client);
  await assert.rejects(server.advanceUntil(expiring.ended), SessionExpiredError);
  assert.equal(errors.length, 2);
});

recipeTest("finished values() loops retain neither values nor listeners", async ({ zk, advance }) => {
  await zk.create("/n", "0");
  const cache = await new NodeCache(zk, "/n", { codec: text }).start();
  const { signal } = new AbortController();
  const yielded: WeakRef<object>[] = [];
  const iterate = async (): Promise<void> => {
    for await (const value of cache.select((view) => ({ text: view.value })).values({ signal })) {
      if (yielded.push(new WeakRef(value)) % 5 === 0) break;
      await zk.setData("/n", `${yielded.length}`);
    }
  };
  for (let loop = 0; loop < 4; loop++) await iterate();
  await advance();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  assert.equal(yielded.filter((value) => value.deref() !== undefined).length, 0);
  assert.equal(getEventListeners(signal, "abort").length, 0);
  await cache.close();
});

recipeTest("invalid arguments throw a TypeError that names them", async ({ zk }) => {
  const cache = new NodeCache(zk, "/n");
  const calls: [() => unknown, RegExp][] = [
    [() => new NodeCache("/n" as never, "/n"), /expected a ZooKeeper client, as in new NodeCache\(zk, "\/path"\)/],
    [() => new ChildrenCache(zk, "n"), /ChildrenCache: the path is 'n'/],
    [() => new NodeCache(zk, "/n", { codec: json as never }), /codec: json\(\)/],
    [() => new NodeCache(zk, "/n", { depth: 1 } as never), /unknown option depth/],
    [() => new TreeCache(zk, "/n", { depth: -1 }), /depth is -1/],
    [() => new TreeCache(zk, "/n", { maxReads: 0 }), /maxReads is 0/],
    [() => cache.onChange(undefined as never), /expected a function/],
    [() => cache.start({ timeout: 1 } as never), /use timeoutMs/],
    [() => cache.values(5 as never).next(), /the options are 5/],
    [() => changes(zk, "/n", { since: "5" as never }).next(), /since is '5'/],
  ];
  for (const [call, message] of calls) await assert.rejects(async () => call(), { name: "TypeError", message });
});
