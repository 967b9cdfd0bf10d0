/** Checks puts that are part of another transaction. */
import assert from "node:assert/strict";
import {
  type CreateResult,
  NodeExistsError,
  RequestTimeoutError,
  type Stat,
  text,
  type ZooKeeper,
} from "@vivarium/client";
import type { TestServer } from "@vivarium/testkit";
import { ObservedClient } from "../contract/observed-client.ts";
import {
  type BaseQueue,
  ClusterJob,
  DelayQueue,
  LeaderSelector,
  Mutex,
  NotHeldError,
  type PreparedPut,
  PriorityQueue,
  Queue,
  ShardedQueue,
  transact,
} from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

const PATH = "/queues/jobs";
const codec = text;

type Open = (zk: ZooKeeper) => { queue: BaseQueue<string>; prepare(value: string): Promise<PreparedPut> };

const KINDS: Readonly<Record<string, Open>> = {
  Queue: (zk) => {
    const queue = new Queue(zk, PATH, { codec });
    return { queue, prepare: (value) => queue.preparePut(value, { id: value }) };
  },
  PriorityQueue: (zk) => {
    const queue = new PriorityQueue(zk, PATH, { codec, format: "kazoo" });
    return { queue, prepare: (value) => queue.preparePut(value, { priority: 1 }) };
  },
  DelayQueue: (zk) => {
    const queue = new DelayQueue(zk, PATH, { codec });
    return { queue, prepare: (value) => queue.preparePut(value, { delayMs: 10 }) };
  },
  ShardedQueue: (zk) => {
    const queue = new ShardedQueue(zk, PATH, { codec, shardItems: 1 });
    return { queue, prepare: (value) => queue.preparePut(value) };
  },
};

/** Each commits a put together with the creation of a node. */
const COMMITS: Readonly<Record<string, (zk: ZooKeeper, put: PreparedPut, path: string) => Promise<unknown>>> = {
  multi: (zk, put, path) => put.addTo(zk.multi()).create(path).commit(),
  guard: (zk, put, path) => new Mutex(zk, "/lock").run((lock) => lock.guard((tx) => put.addTo(tx).create(path))),
  done: async (zk, put, path) => {
    const input = new Queue(zk, "/input", { codec });
    await input.put("input");
    const item = await input.take();
    await item.done((tx) => put.addTo(tx).create(path)).finally(() => item.release());
  },
  transact: (zk, put, path) =>
    transact(zk, (tx) => {
      put.addTo(tx);
      tx.create(path);
    }),
};

for (const [kind, open] of Object.entries(KINDS)) {
  for (const [name, commit] of Object.entries(COMMITS)) {
    recipeTest(`${kind}: a put in ${name} is atomic, also if it is the queue's first`, async ({ server, zk }) => {
      const { queue, prepare } = open(zk);
      await commit(zk, await prepare("a"), "/a");
      await assert.rejects(commit(zk, await prepare("refused"), "/a"), NodeExistsError);
      await commit(zk, await prepare("b"), "/b");
      for (const value of ["a", "b"]) {
        const item = await server.advanceUntil(queue.take());
        assert.equal(item.value, value);
        await item.done();
      }
      assert.equal(await queue.size(), 0);
    });
  }
}

recipeTest("a guarded put has a typed result, and adds nothing after the lock is lost", async ({ zk }) => {
  const queue = new Queue(zk, PATH, { codec });
  const put = await queue.preparePut("a");
  const lock = await new Mutex(zk, "/lock").acquire();
  const results: [Stat, CreateResult] = await lock.guard((tx) => put.addTo(tx.setData("/queues", "1")));
  assert.equal(results[1].path, (await queue.peek())?.path);
  await zk.delete(lock.path);
  await assert.rejects(
    lock.guard((tx) => put.addTo(tx)),
    NotHeldError,
  );
  assert.equal(await queue.size(), 1);
  await lock.release();
});

recipeTest("preparePut waits while the queue is full", async ({ server, zk, assertPending }) => {
  const queue = new Queue(zk, PATH, { codec, maxItems: 1 });
  await queue.put("a");
  await assert.rejects(server.advanceUntil(queue.preparePut("b", { timeoutMs: 100 })), RequestTimeoutError);
  const preparing = queue.preparePut("b");
  await assertPending(preparing);
  await (await queue.take()).done();
  await preparing;
});

recipeTest("preparePut does not use a shard that other clients have emptied and deleted", async ({ zk }) => {
  const open = (): ShardedQueue<string> => new ShardedQueue(zk, PATH, { codec, shardItems: 2 });
  const [idle, busy] = [open(), open()];
  await idle.preparePut("unused");
  for (const value of ["a", "b", "c"]) await busy.put(value);
  for (let left = 3; left > 0; left--) await (await busy.take()).done();
  await (await idle.preparePut("d")).addTo(zk.multi()).commit();
  assert.equal((await busy.peek())?.value, "d");
});

recipeTest("addTo accepts only a transaction with the queue's chroot", async ({ zk }) => {
  await zk.create("/app");
  const app = zk.chroot("/app");
  const put = await new Queue(app, PATH, { codec }).preparePut("a");
  await put.addTo(app.multi()).commit();
  assert.throws(() => put.addTo(zk as never), /expected a transaction/);
  assert.throws(() => put.addTo(zk.multi()), /the chroot of the transaction is '\/'; expected '\/app'/);
  await assert.rejects(
    transact(zk, (tx) => put.addTo(tx)),
    /the chroot of the transaction/,
  );
});

const FAULTS: Readonly<Record<string, (server: TestServer, zk: ZooKeeper) => unknown>> = {
  "a lost reply": () => undefined,
  "a lost reply and an expiry": (server, zk) => server.expireSession(zk),
};

/** Each advances the cursor and adds a job in one transaction, again and again until `signal` is aborted. */
const SCHEDULERS: Readonly<
  Record<string, (zk: ZooKeeper, prepare: ReturnType<Open>["prepare"], signal: AbortSignal) => Promise<void>>
> = {
  "a cron claim": (zk, prepare, signal) =>
    new ClusterJob(zk, "/cron", { everyMs: 500 }).run(() => undefined, {
      signal,
      claim: async (tx) => {
        const next = String(Number((await tx.get("/cursor"))?.data) + 1);
        (await prepare(next)).addTo(tx);
        tx.setData("/cursor", next);
      },
    }),
  guard: (zk, prepare, signal) =>
    new LeaderSelector(zk, "/leader", { onError: () => undefined }).run(
      async (lock, stop) => {
        while (!stop.aborted) {
          const { data, stat } = await zk.getData("/cursor");
          const next = String(Number(data) + 1);
          const put = await prepare(next);
          await lock.guard((tx) => put.addTo(tx).setData("/cursor", next, { version: stat.version }));
          await new Promise<void>((resolve) => zk.environment.clock.setTimer(500, resolve));
        }
      },
      { signal },
    ),
};

for (const [name, schedule] of Object.entries(SCHEDULERS)) {
  for (const [fault, inject] of Object.entries(FAULTS)) {
    recipeTest(`with ${name}, the cursor advances once per job after ${fault} at any request`, async (context) => {
      const { server, zk, advance } = context;
      for (let lostAt = 1; lostAt <= 25; lostAt++) {
        await zk.create(`/${lostAt}/cursor`, "0", { makeParents: true });
        const client = new ObservedClient(Number.POSITIVE_INFINITY);
        await client.connect(server, { resolveWrites: false, backoff: { maxMs: 50 } });
        client.onReply = () => {
          if (client.replies !== lostAt) return undefined;
          queueMicrotask(() => inject(server, client.zk));
          return "drop";
        };
        const view = client.zk.chroot(`/${lostAt}`);
        const queue = new Queue(view, PATH, { codec });
        const stop = new AbortController();
        const running = schedule(view, (value) => queue.preparePut(value), stop.signal);
        await advance(4000);
        stop.abort();
        await server.advanceUntil(running);
        assert.ok(client.replies > lostAt);
        const jobs: number[] = [];
        for (let item = await queue.tryTake(); item !== null; item = await queue.tryTake()) {
          jobs.push(Number(item.value));
          await item.done();
        }
        const cursor = Number(server.node(`/${lostAt}/cursor`)?.data);
        assert.ok(cursor >= 3, `reply ${lostAt}: the scheduler stopped at ${cursor}`);
        assert.deepEqual(
          jobs,
          Array.from({ length: cursor }, (_, index) => index + 1),
          `reply ${lostAt}`,
        );
        await client.zk.close();
      }
    });
  }
}
