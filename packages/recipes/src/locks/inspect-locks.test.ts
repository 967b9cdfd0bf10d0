import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { CreateMode, text, type ZooKeeper } from "@vivarium/client";
import {
  DoubleBarrier,
  inspectLocks,
  LeaderLatch,
  LeaderSelector,
  LOCK_CHANNEL,
  type LockTrace,
  Mutex,
  Queue,
  ReadWriteLock,
  Semaphore,
} from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

recipeTest("holders and waiters are reported for every format", async ({ zk, connect, advance }) => {
  const other = await connect();
  const table = new ReadWriteLock(zk, "/l/table", { holder: "reader" });
  const readers = [await table.read.acquire(), await table.read.acquire()];
  const writing = new ReadWriteLock(other, "/l/table", { holder: "writer" }).write.acquire();
  const mutex = await new Mutex(zk, "/l/m", { format: "kazoo", holder: "python" }).acquire();
  await advance();
  const { locks, deadlocks } = await inspectLocks(zk, ["/l/table", "/l/m", "/l/none"]);
  assert.deepEqual(
    locks.map(({ holders, waiting }) => [holders.map(({ holder }) => holder), waiting.map(({ holder }) => holder)]),
    [
      [["reader", "reader"], ["writer"]],
      [["python"], []],
      [[], []],
    ],
  );
  assert.deepEqual(deadlocks, []);
  for (const handle of [...readers, mutex]) await handle.release();
  await (await writing).release();
});

recipeTest("a deadlock is detected", async ({ server, zk, connect, advance }) => {
  const clients = [zk, await connect(), await connect()];
  const paths = ["/l/a", "/l/b", "/l/c"];
  const mutexOf = (at: number, path: number): Mutex =>
    new Mutex(clients[at] as typeof zk, paths[path % 3] as string, { holder: `task ${at}` });
  const handles = await Promise.all(clients.map((_, at) => mutexOf(at, at).acquire()));
  const waiting = clients.map((_, at) => mutexOf(at, at + 1).acquire({ timeoutMs: 1000 }));
  await advance();
  const { deadlocks } = await inspectLocks(zk, paths);
  assert.deepEqual(
    deadlocks.map((cycle) => cycle.map(({ holder, waitsFor }) => `${holder} ${waitsFor}`).sort()),
    [["task 0 /l/b", "task 1 /l/c", "task 2 /l/a"]],
  );
  await server.advanceUntil(Promise.allSettled(waiting));
  for (const handle of handles) await handle.release();
});

recipeTest("lock events are published on the diagnostics channel", async ({ server, zk, connect, advance }) => {
  const received: string[] = [];
  const listener = (message: unknown): void => {
    const { event, path, kind, tookMs } = message as LockTrace;
    received.push(`${event} ${kind} ${path} ${tookMs}`);
  };
  subscribe(LOCK_CHANNEL, listener);
  try {
    const mutex = new Mutex(zk, "/l/m");
    const first = await mutex.acquire();
    await assert.rejects(server.advanceUntil(mutex.acquire({ timeoutMs: 300 })));
    const next = mutex.acquire();
    await advance(200);
    await first.release();
    const second = await next;
    assert.equal(second.isHeld, true);
    await (await connect()).delete(second.path);
    await advance();
    await second.release();
  } finally {
    unsubscribe(LOCK_CHANNEL, listener);
  }
  const expected = ["acquired lock /l/m 0", "gaveUp lock /l/m 300", "released lock /l/m 500", "acquired lock /l/m 200"];
  assert.deepEqual(received, [...expected, "lost lock /l/m 0"]);
});

recipeTest("two tasks of one process that take turns are not a deadlock", async ({ zk, advance }) => {
  const mutex = new Mutex(zk, "/l/m");
  const lock = await mutex.acquire();
  const next = mutex.acquire();
  await advance();
  assert.deepEqual((await inspectLocks(zk, ["/l/m"])).deadlocks, []);
  await lock.release();
  await (await next).release();
});

recipeTest("persistent sequential nodes are not a deadlock", async ({ zk }) => {
  const options = { mode: CreateMode.PERSISTENT_SEQUENTIAL, makeParents: true };
  for (const data of ["x", "y"]) await zk.create("/a/to-", data, options);
  for (const data of ["y", "x"]) await zk.create("/b/to-", data, options);
  assert.deepEqual((await inspectLocks(zk, ["/a", "/b"])).deadlocks, []);
});

const ignore = () => undefined;
async function takeJob(zk: ZooKeeper, id?: string): Promise<void> {
  const queue = new Queue(zk, "/r", { codec: text, onError: ignore });
  await queue.put("job", { id });
  await queue.take();
}

/** Recipes in which the second process is not blocked until the first one releases something. */
const bystanders: [title: string, path: string, holders: number, join: (zk: ZooKeeper) => Promise<unknown>][] = [
  ["a LeaderLatch", "/r", 1, (zk) => new LeaderLatch(zk, "/r", { onError: ignore }).start()],
  ["a LeaderSelector", "/r", 1, (zk) => new LeaderSelector(zk, "/r").campaign()],
  ["an election in kazoo's format", "/r", 1, (zk) => new LeaderSelector(zk, "/r", { format: "kazoo" }).campaign()],
  ["a queue", "/r-locks", 2, (zk) => takeJob(zk)],
  ["a queue with ids", "/r-locks", 2, (zk) => takeJob(zk, "17")],
  ["a semaphore", "/r/leases", 2, (zk) => new Semaphore(zk, "/r", { limit: 2 }).acquire()],
  ["a double barrier", "/r", 2, (zk) => new DoubleBarrier(zk, "/r", { members: 2 }).enter()],
  [
    "an unknown recipe",
    "/r",
    1,
    (zk) => zk.create("/r/n-", null, { mode: CreateMode.EPHEMERAL_SEQUENTIAL, makeParents: true }),
  ],
];
for (const [title, path, holders, join] of bystanders) {
  recipeTest(
    `two processes in ${title} that take turns at a mutex are not a deadlock`,
    async ({ connect, advance }) => {
      const [first, second] = [await connect(), await connect()];
      for (const zk of [first, second]) {
        join(zk).catch(ignore);
        await advance(10);
      }
      await new Mutex(second, "/m").acquire();
      new Mutex(first, "/m").acquire().catch(ignore);
      await advance();
      const { locks, deadlocks } = await inspectLocks(first, [path, "/m"]);
      assert.deepEqual([locks[0]?.holders.length, locks[0]?.waiting.length, deadlocks], [holders, 2 - holders, []]);
      for (const zk of [first, second]) await zk.close();
    },
  );
}

for (const [title, storesLimit] of [
  ["a semaphore with one lease", true],
  ["a semaphore without a stored limit, as in Curator,", false],
] as const) {
  recipeTest(`${title} and a mutex can be a deadlock`, async ({ connect, advance }) => {
    const [first, second] = [await connect(), await connect()];
    if (!storesLimit) await first.create("/r/leases", null, { makeParents: true });
    await new Semaphore(first, "/r", { limit: 1 }).acquire();
    await new Mutex(second, "/m").acquire();
    new Semaphore(second, "/r", { limit: 1 }).acquire().catch(ignore);
    new Mutex(first, "/m").acquire().catch(ignore);
    await advance();
    const { locks, deadlocks } = await inspectLocks(first, ["/r/leases", "/m"]);
    assert.deepEqual([locks[0]?.holders.length, locks[0]?.waiting.length, deadlocks.length], [1, 1, 1]);
    for (const zk of [first, second]) await zk.close();
  });
}

recipeTest("two processes that take turns at a semaphore are not a deadlock", async ({ connect, advance }) => {
  const [first, second] = [await connect(), await connect()];
  for (const zk of [first, second, first]) {
    new Semaphore(zk, "/r", { limit: 1 }).acquire().catch(ignore);
    await advance(10);
  }
  const { locks, deadlocks } = await inspectLocks(first, ["/r/leases", "/r/locks"]);
  assert.deepEqual([locks.map(({ waiting }) => waiting.length), deadlocks], [[1, 1], []]);
  for (const zk of [first, second]) await zk.close();
});

recipeTest("a waiter for several leases holds none of them", async ({ zk, advance }) => {
  const semaphore = new Semaphore(zk, "/r", { limit: 2 });
  await semaphore.acquire();
  semaphore.acquire({ leases: 2 }).catch(ignore);
  await advance(10);
  const { locks } = await inspectLocks(zk, ["/r/leases"]);
  assert.deepEqual([locks[0]?.holders.length, locks[0]?.waiting.length], [1, 2]);
  await zk.close();
});

recipeTest("the ownership node of a job is no contender, even if its name ends in digits", async ({ zk }) => {
  for (const name of ["queue-0000000007", "queue-0000000007.abcdef0123456789"])
    await zk.create(`/r/${name}`, null, { mode: CreateMode.EPHEMERAL, makeParents: true });
  const { locks } = await inspectLocks(zk, ["/r"]);
  assert.deepEqual(
    locks[0]?.holders.map(({ kind }) => kind),
    ["job"],
  );
  await zk.close();
});

/** Each lock is a list of contenders: "rNAME" for a reader, or "wNAME" for a writer. */
const graphs: [title: string, locks: string[][], cycleLengths: number[]][] = [
  [
    "two separate cycles are both reported",
    [
      ["wa", "wb"],
      ["wb", "wa"],
      ["wc", "wd"],
      ["wd", "wc"],
    ],
    [2, 2],
  ],
  [
    "a participant in two cycles is reported once",
    [
      ["wa", "wb", "wc"],
      ["rb", "rc", "wa"],
    ],
    [2],
  ],
  ["two readers that both wait to write are a deadlock", [["ra", "rb", "wa", "wb"]], [2]],
  ["a participant that waits for a cycle is not part of it", [["wa", "wx", "wb"], ["wx"], ["wb", "wa"]], [2]],
  ["a long cycle is reported", Array.from({ length: 300 }, (_, at) => [`w${at}`, `w${(at + 1) % 300}`]), [300]],
];
for (const [title, locks, cycleLengths] of graphs) {
  recipeTest(title, async ({ zk }) => {
    const transaction = zk.multi();
    for (const [index, contenders] of locks.entries()) {
      transaction.create(`/${index}`, null);
      for (const contender of contenders) {
        const prefix = `/${index}/${contender.startsWith("r") ? "__READ__" : "__WRIT__"}`;
        transaction.create(prefix, contender.slice(1), { mode: CreateMode.EPHEMERAL_SEQUENTIAL });
      }
    }
    await transaction.commit();
    let count = 0;
    const paths = locks.map((_, index) => `/${index}`);
    const { deadlocks } = await inspectLocks(zk, paths, { onContender: () => void count++ });
    assert.deepEqual([deadlocks.map(({ length }) => length), count], [cycleLengths, locks.flat().length]);
    await zk.close();
  });
}
