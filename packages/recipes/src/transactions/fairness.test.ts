import assert from "node:assert/strict";
import {
  BadVersionError,
  type Clock,
  json,
  type Network,
  Perms,
  type Stat,
  worldACL,
  type ZooKeeper,
} from "@vivarium/client";
import { ignoring } from "@vivarium/client/internal";
import type { TestServer } from "@vivarium/testkit";
import { pause } from "../core/abort.ts";
import {
  AtomicLong,
  Configuration,
  IdBlocks,
  type OptimisticTransaction,
  RateLimiter,
  ServiceDiscovery,
  transact,
} from "../index.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";

const PATH = "/app/value";
const codec = json<number>();

type Workload = (zk: ZooKeeper, index: number) => () => Promise<unknown>;

/** Connects a client whose requests take `roundTripMs` to reach the server. */
function connectAt({ server, zk, connect }: TestContext, roundTripMs: number): Promise<ZooKeeper> {
  const direct = server.clientOptions.network;
  const network: Network = {
    listen: direct.listen.bind(direct),
    connect(target) {
      const connection = direct.connect(target);
      const write = connection.write.bind(connection);
      connection.write = (bytes) => {
        const copy = Buffer.from(bytes);
        zk.environment.clock.setTimer(roundTripMs, () => write(copy));
        return true;
      };
      return connection;
    },
  };
  return server.advanceUntil(connect({ network }));
}

async function increment(tx: OptimisticTransaction, path = PATH): Promise<void> {
  const node = await tx.get(path, { codec });
  if (node === null) tx.create(path, 1, { codec });
  else tx.setData(path, node.data + 1, { codec });
}

const queueNodes = (server: TestServer): string[] =>
  Object.keys(server.dump()).filter((path) => path.includes(".waiters"));

const counting: Workload = (zk) => {
  const counter = new AtomicLong(zk, PATH);
  return () => counter.increment();
};

const workloads: Record<string, Workload> = {
  AtomicLong: counting,
  IdBlocks(zk) {
    const ids = new IdBlocks(zk, PATH, { size: 1 });
    return () => ids.next();
  },
  RateLimiter(zk) {
    const limiter = new RateLimiter(zk, PATH, { limit: 100_000 });
    return () => limiter.tryAcquire();
  },
  Configuration(zk) {
    const configuration = new Configuration(zk, PATH, { codec, initial: 0 });
    return () => configuration.set(1);
  },
  transact: (zk) => () => transact(zk, increment),
  "transact with journalPath": (zk) => () => transact(zk, increment, { journalPath: "/journal" }),
  "transact on overlapping nodes": (zk, index) => () =>
    transact(zk, async (tx) => {
      for (const offset of [0, 1]) await increment(tx, `${PATH}-${(index + offset) % 3}`);
    }),
  "transact that only reads two busy nodes": (zk, index) => () =>
    transact(zk, async (tx) => {
      if (index < 2) await increment(tx, `${PATH}-${index}`);
      else await Promise.all([tx.get(`${PATH}-0`), tx.get(`${PATH}-1`)]);
    }),
};

/** Keeps all clients busy until each has completed several calls, and fails if one gets too far ahead before that. */
async function assertProgress(context: TestContext, roundTripsMs: number[], workload: Workload): Promise<void> {
  const { server } = context;
  const requiredCalls = 4;
  const maxCalls = (6 * requiredCalls * Math.max(...roundTripsMs)) / Math.min(...roundTripsMs);
  const clients: ZooKeeper[] = [];
  for (const roundTripMs of roundTripsMs) clients.push(await connectAt(context, roundTripMs));
  const counts = clients.map(() => 0);
  const loops = clients.map(workload).map(async (call, index) => {
    for (let count = 1; Math.min(...counts) < requiredCalls && Math.max(...counts) < maxCalls; count++) {
      await call();
      counts[index] = count;
    }
  });
  await server.advanceUntil(Promise.all(loops));
  await server.advance(1000);
  const remaining = queueNodes(server);
  await server.advanceUntil(Promise.all(clients.map((client) => client.close())));
  assert.ok(Math.min(...counts) >= requiredCalls, `completed calls: ${counts.join(", ")}`);
  assert.deepEqual(remaining, []);
}

for (const [name, workload] of Object.entries(workloads)) {
  for (const roundTripsMs of [
    [20, 20, 20],
    [2, 20, 150],
  ]) {
    recipeTest(`${name}: no client starves with round trips of ${roundTripsMs.join(", ")} ms`, async (context) => {
      await context.zk.create("/app");
      await assertProgress(context, roundTripsMs, workload);
    });
  }
}

recipeTest("no client starves if the counter's parent is read-only", async (context) => {
  await context.zk.create(PATH, null, { makeParents: true });
  await context.zk.setACL("/app", [worldACL(Perms.READ)]);
  await assertProgress(context, [20, 20, 150], counting);
});

recipeTest("a transaction with a slow callback does not starve", async (context) => {
  await context.zk.create("/app");
  const workload: Workload = (zk, index) => () =>
    transact(zk, async (tx) => {
      await increment(tx);
      if (index === 1) await pause(zk.environment.clock, 1500, undefined);
    });
  await assertProgress(context, [20, 150], workload);
});

for (const roundTripMs of [1000, 2000]) {
  recipeTest(`a client with a round trip of ${roundTripMs} ms does not starve`, async (context) => {
    await context.zk.create("/app");
    await assertProgress(context, [roundTripMs / 10, roundTripMs], counting);
  });
}

for (const [blockMs, starves] of [
  [2000, false],
  [4000, false],
  [12_000, true],
] as const) {
  const outcome = starves ? "does not stall other writers" : "does not starve";
  recipeTest(`a callback that blocks the event loop for ${blockMs} ms ${outcome}`, async (context) => {
    const { server, zk, connect } = context;
    await zk.create("/app");
    const base = server.clientOptions.clock;
    let blockedUntilMs = 0;
    const clock: Clock = {
      monotonicMs: () => base.monotonicMs(),
      wallMs: () => base.wallMs(),
      defer: (callback) => base.defer(callback),
      setTimer(delayMs, callback, options) {
        let timer = base.setTimer(delayMs, fire, options);
        function fire(): void {
          const restMs = blockedUntilMs - base.monotonicMs();
          if (restMs > 0) timer = base.setTimer(restMs, fire, options);
          else callback();
        }
        return { cancel: () => timer.cancel() };
      },
    };
    const [busy, blocking] = [await connectAt(context, 100), await connect({ clock, sessionTimeoutMs: 30_000 })];
    let isBusy = true;
    let longestCallMs = 0;
    const keepWriting = async (): Promise<void> => {
      while (isBusy) {
        const startMs = base.monotonicMs();
        await transact(busy, increment);
        longestCallMs = Math.max(longestCallMs, base.monotonicMs() - startMs);
      }
    };
    const work = async (tx: OptimisticTransaction): Promise<void> => {
      await increment(tx);
      blockedUntilMs = base.monotonicMs() + blockMs;
      await pause(base, blockMs, undefined);
    };
    const writing = transact(blocking, work, { maxAttempts: 4 }).finally(() => (isBusy = false));
    await server.advanceUntil(Promise.allSettled([writing, keepWriting()]));
    await server.advanceUntil(Promise.all([busy.close(), blocking.close()]));
    if (!starves) return void (await writing);
    await assert.rejects(writing, { name: "TooManyConflictsError" });
    assert.ok(longestCallMs < 3000, `another call took ${longestCallMs} ms`);
  });
}

for (const killAtMs of [210, 320, 440]) {
  recipeTest(`an outage after ${killAtMs} ms does not make writers ask for a longer lifetime`, async (context) => {
    const { server, zk, advance } = context;
    await zk.create("/app");
    const clients = await Promise.all([20, 30, 40, 50, 60].map((roundTripMs) => connectAt(context, roundTripMs)));
    let isBusy = true;
    const writers = clients.map(async (client) => {
      const counter = new AtomicLong(client, "/app/count");
      while (isBusy) await counter.increment();
    });
    await advance(killAtMs);
    await server.kill();
    await advance(5000);
    await server.restart();
    const lifetimes = new Set<string>();
    for (let step = 0; step < 100; step++) {
      await advance(20);
      for (const [lifetime] of server
        .leaks()
        .ephemerals.join()
        .matchAll(/\d+ms(?=-)/g))
        lifetimes.add(lifetime);
    }
    isBusy = false;
    await server.advanceUntil(Promise.all(writers));
    await server.advanceUntil(Promise.all(clients.map((client) => client.close())));
    assert.deepEqual([...lifetimes], ["1000ms"]);
  });
}

recipeTest("a callback that hangs at the head of the queue does not block other writers", async (context) => {
  const { server, zk } = context;
  await zk.create(PATH, "0", { makeParents: true });
  const controller = new AbortController();
  const hangOnceQueued = async (tx: OptimisticTransaction): Promise<void> => {
    if (queueNodes(server).length > 0) await new Promise(() => undefined);
    await increment(tx);
    await zk.setData(PATH, "0");
  };
  const hanging = transact(await context.connect(), hangOnceQueued, { signal: controller.signal });
  await server.advance(100);
  assert.notDeepEqual(queueNodes(server), []);
  await server.advanceUntil(transact(zk, increment));
  controller.abort();
  await assert.rejects(hanging, { name: "AbortError" });
  assert.deepEqual(queueNodes(server), []);
});

recipeTest("a busy counter does not starve a client that ignores the queue", async (context) => {
  const { server, zk } = context;
  await zk.create(PATH, Buffer.alloc(8), { makeParents: true });
  const [busy, plain] = [await connectAt(context, 20), await connectAt(context, 20)];
  const counter = new AtomicLong(busy, PATH);
  let isBusy = true;
  const keepCounting = async (): Promise<void> => {
    while (isBusy) await counter.increment();
  };
  const loop = keepCounting();
  await server.advance(200);
  let written: Stat | null = null;
  for (let attempts = 0; written === null && attempts < 10; attempts++) {
    await server.advance(7);
    const { data, stat } = await server.advanceUntil(plain.getData(PATH));
    const writing = plain.setData(PATH, data, { version: stat.version });
    written = await server.advanceUntil(writing.catch(ignoring(BadVersionError)));
  }
  isBusy = false;
  await server.advanceUntil(loop);
  await server.advanceUntil(Promise.all([busy.close(), plain.close()]));
  assert.notEqual(written, null);
});

/** Leaves an empty queue in /app, by closing the session of its only waiter. */
async function abandonQueue({ server, zk, connect }: TestContext): Promise<void> {
  await zk.create(PATH, "0", { makeParents: true });
  const waiter = await connect();
  const closing = transact(waiter, async (tx) => {
    if (queueNodes(server).length > 0) await waiter.close();
    await increment(tx);
    await zk.setData(PATH, "0");
  });
  await assert.rejects(server.advanceUntil(closing));
  assert.equal(queueNodes(server).length, 1);
}

recipeTest("an abandoned queue does not block a transaction that deletes its parent", async (context) => {
  const { server, zk } = context;
  await abandonQueue(context);
  const deleteAll = (tx: OptimisticTransaction): void => {
    tx.delete(PATH);
    tx.delete("/app");
  };
  await server.advanceUntil(transact(zk, deleteAll, { maxAttempts: 2 }));
  assert.equal(await zk.exists("/app"), null);
});

recipeTest("service discovery does not list a queue as a service", async (context) => {
  await abandonQueue(context);
  assert.deepEqual(await new ServiceDiscovery(context.zk, "/app").names(), ["value"]);
});
