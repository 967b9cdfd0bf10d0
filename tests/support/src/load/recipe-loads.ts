import { json, type ZooKeeper } from "@vivarium/client";
import {
  AtomicLong,
  AtomicValue,
  Barrier,
  ClusterJob,
  CountdownLatch,
  DelayQueue,
  DoubleBarrier,
  IdBlocks,
  inspectLocks,
  LeaderLatch,
  LeaderSelector,
  MultiLock,
  Mutex,
  PersistentNode,
  PriorityQueue,
  Queue,
  RateLimiter,
  ReadWriteLock,
  Semaphore,
  ServiceDiscovery,
  SetPartitioner,
  ShardedQueue,
  SharedCount,
  TtlNode,
  TwoPhaseCommit,
  transact,
} from "@vivarium/recipes";
import { FOLLOWER_LOADS } from "./follower-loads.ts";
import type { Load, LoadRun } from "./load-run.ts";

const codec = json<number>();
/** A count or rate that no run reaches. */
const UNREACHABLE = 1_000_000;
/** The time between two items of one producer, in round trips. Together, the producers stay below a queue's capacity. */
const PUT_PAUSE = 12;
const increment = (value: number): number => value + 1;

interface Contender {
  readonly zk: ZooKeeper;
  readonly path: string;
  /** The client's name. It replaces the host name and process id in nodes, which are not deterministic. */
  readonly holder: string;
  readonly run: LoadRun;
  /** A short task for the holder of a lock. */
  readonly task: () => Promise<void>;
}

function contendersOf(run: LoadRun): Contender[] {
  const task = (): Promise<void> => run.sleep(1 / 4);
  return run.clients.map((zk, index) => ({ zk, path: run.path, holder: `c${index + 1}`, run, task }));
}

/** Each client makes the call that `prepare` returns, either one at a time or at a steady rate. */
function calls(
  mode: "repeat" | "stream",
  roundTrips: number,
  prepare: (contender: Contender) => () => Promise<unknown>,
): Load {
  return {
    roundTrips,
    start(run) {
      for (const contender of contendersOf(run)) run[mode](`a call of ${contender.holder}`, prepare(contender));
    },
  };
}

/** Each client runs an endless loop, which must keep calling `worked`. */
function loops(roundTrips: number, loop: (contender: Contender, worked: () => void) => Promise<unknown>): Load {
  return {
    roundTrips,
    start(run) {
      for (const contender of contendersOf(run)) {
        run.background(loop(contender, run.heartbeat(`the next task of ${contender.holder}`)));
      }
    },
  };
}

/** Each client produces and consumes items. The limit applies from the call of `put` to the start of the job. */
function jobs<Recipe extends Pick<Queue<number>, "run">>(
  create: (zk: ZooKeeper, path: string, options: { codec: typeof codec; onError(error: unknown): void }) => Recipe,
  put: (queue: Recipe, item: number) => Promise<unknown>,
): Load {
  return {
    roundTrips: 30,
    start(run) {
      const deliveries: (() => void)[] = [];
      for (const contender of contendersOf(run)) {
        const queue = create(contender.zk, run.path, { codec, onError: (error) => run.fail(error) });
        const produce = (): Promise<unknown> => {
          deliveries.push(run.begin(`the delivery of an item of ${contender.holder}`));
          return put(queue, deliveries.length - 1);
        };
        run.stream(`a put of ${contender.holder}`, produce, PUT_PAUSE);
        run.background(queue.run((item) => deliveries[item]?.(), { signal: run.signal }));
      }
    },
  };
}

/** The limit for recipes that retry after a conflict. */
const OPTIMISTIC = 30;

/** The load of each recipe, by the name of its export. The limits are for three contenders, and include the first use. */
export const RECIPE_LOADS: Readonly<Record<string, Load>> = {
  ...FOLLOWER_LOADS,
  Mutex: calls("repeat", 20, ({ zk, path, holder, task }) => {
    const mutex = new Mutex(zk, path, { holder });
    return () => mutex.run(task);
  }),
  ReadWriteLock: calls("repeat", 20, ({ zk, path, holder, task }) => {
    const lock = new ReadWriteLock(zk, path, { holder });
    return () => (holder === "c1" ? lock.write : lock.read).run(task);
  }),
  Semaphore: calls("repeat", 30, ({ zk, path, holder, task }) => {
    const semaphore = new Semaphore(zk, path, { limit: 2, holder });
    return () => semaphore.run(task);
  }),
  MultiLock: calls("repeat", 30, ({ zk, path, holder, task }) => {
    const locks = new MultiLock(zk, [path, `${path}-2`], { holder });
    return () => locks.run(task);
  }),
  inspectLocks: calls("repeat", 20, ({ zk, path, holder, task }) => {
    const mutex = new Mutex(zk, path, { holder });
    return () => (holder === "c1" ? inspectLocks(zk, [path]) : mutex.run(task));
  }),
  LeaderLatch: calls("repeat", 20, ({ zk, path, holder, task }) => async () => {
    const latch = new LeaderLatch(zk, path, { holder });
    await latch.waitForLeadership();
    await task();
    await latch.close();
  }),
  LeaderSelector: loops(20, ({ zk, path, holder, run, task }, worked) =>
    new LeaderSelector(zk, path, { holder }).run(() => task().then(worked), { signal: run.signal }),
  ),
  SetPartitioner: loops(30, ({ zk, path, holder, run }, worked) =>
    new SetPartitioner(zk, path, ["a", "b", "c"], { name: holder }).run(
      async (_item, _lock, stop) => {
        while (!stop.aborted) await run.sleep(1).then(worked);
      },
      { signal: run.signal },
    ),
  ),
  ClusterJob: {
    roundTrips: 20,
    start(run) {
      // A tick may run on any client, so the nearest one may get all of them.
      const worked = run.heartbeat("the next tick");
      const everyMs = Math.ceil(5 * run.roundTripMs);
      for (const zk of run.clients) {
        run.background(new ClusterJob(zk, run.path, { everyMs }).run(worked, { signal: run.signal }));
      }
    },
  },
  AtomicValue: calls("repeat", OPTIMISTIC, ({ zk, path }) => {
    const value = new AtomicValue(zk, path, { codec, initial: 0 });
    return () => value.update(increment);
  }),
  AtomicLong: calls("stream", OPTIMISTIC, ({ zk, path }) => {
    const counter = new AtomicLong(zk, path);
    return () => counter.increment();
  }),
  SharedCount: calls("repeat", OPTIMISTIC, ({ zk, path }) => {
    const count = new SharedCount(zk, path);
    return () => count.update(increment);
  }),
  IdBlocks: calls("repeat", OPTIMISTIC, ({ zk, path }) => {
    const ids = new IdBlocks(zk, path, { size: 1 });
    return () => ids.next();
  }),
  RateLimiter: calls("stream", OPTIMISTIC, ({ zk, path }) => {
    const limiter = new RateLimiter(zk, path, { limit: UNREACHABLE });
    return () => limiter.acquire();
  }),
  CountdownLatch: calls("repeat", OPTIMISTIC, ({ zk, path }) => {
    const latch = new CountdownLatch(zk, path, { count: UNREACHABLE });
    return () => latch.countDown();
  }),
  transact: calls(
    "repeat",
    OPTIMISTIC,
    ({ zk, path }) =>
      () =>
        transact(zk, async (tx) => {
          const node = await tx.get(path, { codec });
          if (node === null) tx.create(path, 1, { codec });
          else tx.setData(path, node.data + 1, { codec });
        }),
  ),
  Queue: jobs(
    (zk, path, options) => new Queue(zk, path, options),
    (queue, item) => queue.put(item),
  ),
  PriorityQueue: jobs(
    (zk, path, options) => new PriorityQueue(zk, path, { ...options, format: "kazoo" }),
    (queue, item) => queue.put(item, { priority: 1 }),
  ),
  DelayQueue: jobs(
    (zk, path, options) => new DelayQueue(zk, path, options),
    (queue, item) => queue.put(item, { delayMs: 0 }),
  ),
  ShardedQueue: jobs(
    (zk, path, options) => new ShardedQueue(zk, path, options),
    (queue, item) => queue.put(item),
  ),
  Barrier: calls("repeat", 12, ({ zk, path, holder, run }) => async () => {
    const barrier = new Barrier(run.writer, `${path}-${holder}`);
    await barrier.set();
    await Promise.all([new Barrier(zk, barrier.path).wait(), run.sleep(1).then(() => barrier.remove())]);
  }),
  DoubleBarrier: calls("repeat", 20, ({ zk, path, run, task }) => {
    const barrier = new DoubleBarrier(zk, path, { members: run.clients.length });
    return () => barrier.run(task);
  }),
  TwoPhaseCommit: {
    roundTrips: 20,
    start(run) {
      const contenders = contendersOf(run);
      const sites = contenders.map(({ holder }) => holder);
      let count = 0;
      run.repeat("a commit", () => {
        const path = `${run.path}-${++count}`;
        const votes = contenders.map(async ({ zk, holder }) => {
          const site = new TwoPhaseCommit(zk, path);
          await site.proposal();
          await site.vote(holder);
        });
        return Promise.all([new TwoPhaseCommit(run.writer, path).propose(sites, null), ...votes]);
      });
    },
  },
  // `set` writes one value at a time, so its page tells callers to await each call.
  PersistentNode: calls("repeat", 12, ({ zk, path, holder }) => {
    const node = new PersistentNode(zk, `${path}-${holder}`, "0");
    let version = 0;
    return () => node.set(String(++version));
  }),
  TtlNode: calls("repeat", 12, ({ zk, path, holder }) => async () => {
    const node = new TtlNode(zk, `${path}-${holder}`, "", { ttlMs: 60_000 });
    await node.start();
    await node.close();
  }),
  ServiceDiscovery: calls("repeat", 20, ({ zk, path, holder }) => async () => {
    const discovery = new ServiceDiscovery(zk, path);
    const registration = await discovery.register({ name: "api", id: holder, address: holder });
    await discovery.instances("api");
    await registration.close();
  }),
};
