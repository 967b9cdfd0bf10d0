/**
 * Checks every recipe against every missing permission. A denied recipe must report an actionable error, stop sending
 * requests, and delete the nodes that it is allowed to delete.
 */
import assert from "node:assert/strict";
import { json, text, worldACL, type ZooKeeper } from "@vivarium/client";
import * as recipes from "./index.ts";
import { recipeTest, remainingEphemerals } from "./testing/recipe-test.ts";

const PATH = "/guarded/it";
const WAIT = { timeoutMs: 30_000 };

async function useAndClose<T extends { close(): Promise<void> }>(
  recipe: T,
  use: (recipe: T) => Promise<unknown>,
): Promise<void> {
  try {
    await use(recipe);
  } finally {
    await recipe.close();
  }
}

async function useQueue(queue: Pick<recipes.Queue<string>, "take">, put: Promise<void>): Promise<void> {
  await put;
  const item = await queue.take(WAIT);
  await item.done().finally(() => item.release());
}

/** Runs a long-running recipe until it invokes its callback for the first time. */
async function runUntilFirstCallback(
  run: (callback: () => void, options: { signal: AbortSignal }) => Promise<void>,
): Promise<void> {
  const controller = new AbortController();
  await run(() => controller.abort(), controller);
}

const recipeScenarios: Readonly<Record<string, (zk: ZooKeeper) => Promise<unknown>>> = {
  Mutex: (zk) => new recipes.Mutex(zk, PATH).run((lock) => lock.guard((tx) => tx.check("/")), WAIT),
  ReadWriteLock: async (zk) => {
    const lock = new recipes.ReadWriteLock(zk, PATH);
    await (await lock.downgrade(await lock.write.acquire(WAIT))).release();
  },
  MultiLock: (zk) => new recipes.MultiLock(zk, ["/free", PATH]).run(() => undefined, WAIT),
  Semaphore: (zk) => new recipes.Semaphore(zk, PATH, { limit: 1 }).run(() => undefined, WAIT),
  inspectLocks: (zk) => recipes.inspectLocks(zk, [PATH]),
  LeaderLatch: (zk) => useAndClose(new recipes.LeaderLatch(zk, PATH), (latch) => latch.waitForLeadership(WAIT)),
  LeaderSelector: (zk) =>
    runUntilFirstCallback((callback, options) => new recipes.LeaderSelector(zk, PATH).run(callback, options)),
  Barrier: async (zk) => {
    const barrier = new recipes.Barrier(zk, `${PATH}/barrier`);
    await barrier.set();
    await barrier.remove();
    await barrier.wait(WAIT);
  },
  DoubleBarrier: (zk) => new recipes.DoubleBarrier(zk, PATH, { members: 1 }).run(() => undefined, WAIT),
  CountdownLatch: async (zk) => {
    const latch = new recipes.CountdownLatch(zk, `${PATH}/latch`, { count: 1 });
    await latch.countDown(WAIT);
    await latch.wait(WAIT);
  },
  AtomicLong: (zk) => new recipes.AtomicLong(zk, PATH).increment(WAIT),
  IdBlocks: (zk) => new recipes.IdBlocks(zk, `${PATH}/ids`).next(WAIT),
  Queue: (zk) => {
    const queue = new recipes.Queue(zk, PATH, { codec: text });
    return useQueue(queue, queue.put("a", WAIT));
  },
  ShardedQueue: (zk) => {
    const queue = new recipes.ShardedQueue(zk, PATH, { codec: text });
    return useQueue(queue, queue.put("a", WAIT));
  },
  RateLimiter: (zk) => new recipes.RateLimiter(zk, PATH, { limit: 1 }).acquire(1, WAIT),
  ClusterJob: (zk) =>
    runUntilFirstCallback((callback, options) =>
      new recipes.ClusterJob(zk, PATH, { everyMs: 50 }).run(callback, options),
    ),
  TwoPhaseCommit: async (zk) => {
    const commit = new recipes.TwoPhaseCommit(zk, `${PATH}/commit`);
    await Promise.all([commit.propose(["a"], null, WAIT), commit.proposal(WAIT).then(() => commit.vote("a", WAIT))]);
    await commit.forget();
  },
  TreeCache: (zk) => useAndClose(new recipes.TreeCache(zk, PATH), (cache) => cache.start(WAIT)),
  ServiceDiscovery: async (zk) =>
    useAndClose(await new recipes.ServiceDiscovery(zk, PATH).register({ name: "api" }, WAIT), async () => undefined),
  Configuration: (zk) =>
    useAndClose(new recipes.Configuration(zk, PATH, { codec: json(), initial: 0 }), async (config) => {
      await config.start(WAIT);
      await config.set(1, WAIT);
      await config.rollOut(2, { percent: 1, ...WAIT });
    }),
  FeatureFlags: (zk) =>
    useAndClose(new recipes.FeatureFlags(zk, PATH, { a: true }), async (flags) => {
      await flags.start(WAIT);
      await flags.set("a", false, WAIT);
    }),
  Group: async (zk) => useAndClose(await new recipes.Group(zk, PATH).join("a", "", WAIT), async () => undefined),
  SetPartitioner: (zk) =>
    runUntilFirstCallback((callback, options) => new recipes.SetPartitioner(zk, PATH, ["a"]).run(callback, options)),
  PersistentNode: (zk) =>
    useAndClose(new recipes.PersistentNode(zk, `${PATH}/node`), async (node) => {
      await node.start(WAIT);
      await node.set("a", WAIT);
    }),
  TtlNode: (zk) => useAndClose(new recipes.TtlNode(zk, `${PATH}/node`, "a", { ttlMs: 1000 }), (node) => node.start()),
  transact: (zk) =>
    recipes.transact(
      zk,
      async (tx) => {
        if ((await tx.get(`${PATH}/a`)) === null) tx.create(`${PATH}/a`);
        tx.setData(PATH, "a");
      },
      WAIT,
    ),
  changes: async (zk) => {
    for await (const { type } of recipes.changes(zk, PATH, { since: 0 })) if (type === "caughtUp") break;
  },
};

const PERMISSIONS = { CREATE: "rwda", DELETE: "rwca", READ: "wcda", WRITE: "rcda" };
/** Upper bound on the requests before a recipe fails. A retry loop without a delay would send thousands. */
const MAX_REQUESTS = 60;

for (const [name, use] of Object.entries(recipeScenarios)) {
  for (const [missing, grantedPermissions] of Object.entries(PERMISSIONS)) {
    recipeTest(
      `${name} without the ${missing} permission succeeds or reports NoAuthError, and sends few requests`,
      async ({ server, zk, connect, advance }) => {
        await zk.create(PATH, null, { makeParents: true });
        await zk.setACL(PATH, [worldACL(grantedPermissions)]);
        const user = await connect();
        const before = user.counters.requests;
        const error = await server.advanceUntil(use(user)).then(
          () => null,
          (error) => error,
        );
        await advance();
        const requests = user.counters.requests - before;
        assert.ok(requests <= MAX_REQUESTS, `${requests} requests`);
        if (error !== null)
          assert.match(`${error}`, /^NoAuthError: .* in the ACL of \/guarded\/it; authenticate with addAuth/);
        // Nodes may remain only if DELETE is denied, and then the recipe must have reported an error.
        if (missing !== "DELETE" || error === null) assert.deepEqual(remainingEphemerals(server), []);
        await user.close();
      },
      { settings: { extendedTypesEnabled: true } },
    );
  }
}
