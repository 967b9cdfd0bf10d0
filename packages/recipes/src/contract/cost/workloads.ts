/** The operation whose cost is measured, for each recipe. See "Costs" in ../README.md. */
import { json, text, type ZooKeeper } from "@vivarium/client";
import {
  AtomicLong,
  AtomicValue,
  Barrier,
  type Cache,
  ChildrenCache,
  ClusterJob,
  Configuration,
  CountdownLatch,
  changes,
  DelayQueue,
  DoubleBarrier,
  FeatureFlags,
  Group,
  IdBlocks,
  inspectLocks,
  LeaderLatch,
  LeaderSelector,
  MultiLock,
  Mutex,
  NodeCache,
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
  TreeCache,
  TtlNode,
  TwoPhaseCommit,
  transact,
} from "../../index.ts";
import type { BaseQueue } from "../../queues/base-queue.ts";
import { PARENT, PATH } from "../scenario.ts";

export const COSTS = ["requests", "bytes", "writes", "watch events", "round trips"] as const;
export type Cost = (typeof COSTS)[number];

/** One of the clients that run the operation. */
export interface Contender {
  readonly zk: ZooKeeper;
  /** Its position among the contenders, from 0. */
  readonly index: number;
  readonly contenders: number;
  /** The small or large value to store. */
  readonly value: string;
  /** Resolves when all contenders have called it. It sends no request. */
  meet(): Promise<void>;
}

export interface Workload {
  /** Whether the operation stores or reads `value`. Only then is it also measured with a large one. */
  readonly hasValues?: true;
  /** The costs that must grow with the number of contenders. docs/recipes/index.md must say why. */
  readonly grows?: readonly Cost[];
  /** Runs once on another client, before the measurement. */
  prepare?(contender: Omit<Contender, "index" | "meet">): Promise<unknown>;
  /** Runs once in each contender, and closes what it has opened. */
  operate(contender: Contender): Promise<unknown>;
  /** Reads all children of `PATH` with their data, for the check of bulk loads. */
  load?(zk: ZooKeeper): Promise<unknown>;
}

const codec = text;
const doNothing = (): void => undefined;
const namesOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `name-${index}`);

/** Keeps a recipe or a handle open while `work` runs. */
async function whileOpen<Open extends AsyncDisposable>(
  opening: Promise<Open>,
  work: (open: Open) => unknown,
): Promise<void> {
  const open = await opening;
  await work(open);
  await open[Symbol.asyncDispose]();
}

/** Runs an endless loop until it calls `stop`. */
function untilStopped(run: (stop: () => void, options: { signal: AbortSignal }) => Promise<void>): Promise<void> {
  const controller = new AbortController();
  return run(() => controller.abort(), { signal: controller.signal });
}

/** An update that waits in a writer queue. */
function update(operate: Workload["operate"]): Workload {
  return { operate, grows: ["requests", "bytes"] };
}

/** Each contender loads the cache, and follows one change. */
function cache(create: (zk: ZooKeeper) => Cache<string>, changedPath: string): Workload {
  return {
    hasValues: true,
    prepare: ({ zk, value }) => zk.multi().create(PATH, value).create(`${PATH}/child`, value).commit(),
    operate: ({ zk, index, value, meet }) =>
      whileOpen(create(zk).start(), async (cache) => {
        const changed = new Promise((resolve) => cache.onChange(resolve));
        await meet();
        await Promise.all([changed, index === 0 && zk.setData(changedPath, value)]);
      }),
  };
}

/** Each contender adds one item, and then takes one. */
function queue<Recipe extends BaseQueue<string>>(
  create: (zk: ZooKeeper) => Recipe,
  put: (queue: Recipe, value: string) => Promise<void>,
): Workload {
  return {
    grows: ["requests", "bytes", "writes", "watch events"],
    hasValues: true,
    async operate({ zk, value }) {
      const queue = create(zk);
      await put(queue, value);
      await (await queue.take()).done();
    },
  };
}

/** The workloads by recipe. */
export const WORKLOADS: Readonly<Record<string, Workload>> = {
  AtomicLong: update(({ zk }) => new AtomicLong(zk, PATH).increment()),
  AtomicValue: {
    ...update(({ zk, index, value }) => new AtomicValue(zk, PATH, { codec, initial: "" }).set(value + index)),
    hasValues: true,
  },
  Barrier: {
    prepare: ({ zk }) => new Barrier(zk, PATH).set(),
    operate({ zk, index, meet }) {
      const barrier = new Barrier(zk, PATH);
      return Promise.all([barrier.wait(), meet().then(() => (index === 0 ? barrier.remove() : undefined))]);
    },
  },
  changes: {
    hasValues: true,
    prepare: ({ zk, value }) => zk.create(PATH, value),
    async operate({ zk, index, value, meet }) {
      for await (const { type } of changes(zk, PATH)) {
        if (type === "caughtUp") await meet().then(() => (index === 0 ? zk.setData(PATH, value) : undefined));
        else if (type !== "created") return;
      }
    },
  },
  ChildrenCache: {
    ...cache((zk) => new ChildrenCache(zk, PATH, { codec }), `${PATH}/child`),
    load: (zk) => whileOpen(new ChildrenCache(zk, PATH).start(), doNothing),
  },
  // The processes compete for three ticks.
  ClusterJob: {
    async operate({ zk, meet }) {
      await meet();
      const job = new ClusterJob(zk, PATH, { everyMs: 1000 });
      await untilStopped((stop, options) => {
        zk.environment.clock.setTimer(3000, stop);
        return job.run(doNothing, options);
      });
    },
  },
  Configuration: {
    ...update(({ zk, index, value }) =>
      new Configuration(zk, PATH, { codec: json<string>(), initial: "" }).set(value + index),
    ),
    hasValues: true,
  },
  CountdownLatch: {
    grows: ["requests", "bytes", "watch events"],
    async operate({ zk, contenders }) {
      const latch = new CountdownLatch(zk, PATH, { count: contenders });
      await latch.countDown();
      await latch.wait();
    },
  },
  DelayQueue: queue(
    (zk) => new DelayQueue(zk, PATH, { codec }),
    (queue, value) => queue.put(value, { delayMs: 0 }),
  ),
  DoubleBarrier: {
    operate: ({ zk, contenders }) => new DoubleBarrier(zk, PATH, { members: contenders }).run(doNothing),
  },
  FeatureFlags: {
    ...update(({ zk, index, value }) =>
      new FeatureFlags(zk, PATH, { dark: false }).set("dark", { on: [value + index] }),
    ),
    hasValues: true,
  },
  Group: {
    hasValues: true,
    operate: ({ zk, index, value, meet }) => whileOpen(new Group(zk, PATH).join(`name-${index}`, value), meet),
    load: (zk) => whileOpen(new Group(zk, PATH).start(), doNothing),
  },
  IdBlocks: update(({ zk }) => new IdBlocks(zk, PATH).next()),
  inspectLocks: {
    prepare: ({ zk }) => new Mutex(zk, PATH).acquire(),
    operate: ({ zk }) => inspectLocks(zk, [PATH]),
  },
  LeaderLatch: {
    operate: ({ zk }) => whileOpen(new LeaderLatch(zk, PATH).start(), (latch) => latch.waitForLeadership()),
  },
  LeaderSelector: {
    operate: ({ zk }) => untilStopped((stop, options) => new LeaderSelector(zk, PATH).run(stop, options)),
  },
  MultiLock: { operate: ({ zk }) => new MultiLock(zk, [PATH, `${PATH}-2`]).run(doNothing) },
  Mutex: { operate: ({ zk }) => new Mutex(zk, PATH).run(doNothing) },
  NodeCache: cache((zk) => new NodeCache(zk, PATH, { codec }), PATH),
  PersistentNode: {
    hasValues: true,
    operate: ({ zk, index, value }) =>
      whileOpen(new PersistentNode(zk, `${PATH}/name-${index}`, "").start(), (node) => node.set(value)),
  },
  PriorityQueue: {
    ...queue(
      (zk) => new PriorityQueue(zk, PATH, { codec }),
      (queue, value) => queue.put(value, { priority: 1 }),
    ),
    // 200 contenders make the queue long enough to be followed. With this backlog, fewer contenders follow it too.
    prepare({ zk }) {
      const backlog = new PriorityQueue(zk, PATH, { codec });
      return Promise.all(namesOf(100).map((name) => backlog.put(name, { priority: 2 })));
    },
  },
  Queue: queue(
    (zk) => new Queue(zk, PATH, { codec }),
    (queue, value) => queue.put(value),
  ),
  RateLimiter: update(({ zk }) => new RateLimiter(zk, PATH, { limit: 1000 }).acquire()),
  ReadWriteLock: {
    operate: ({ zk, index }) => new ReadWriteLock(zk, PATH)[index % 4 === 0 ? "write" : "read"].run(doNothing),
  },
  Semaphore: { operate: ({ zk }) => new Semaphore(zk, PATH, { limit: 2 }).run(doNothing) },
  ServiceDiscovery: {
    hasValues: true,
    operate: ({ zk, value, meet }) =>
      whileOpen(new ServiceDiscovery(zk, PATH).register({ name: "api", payload: { value } }), meet),
  },
  ServiceProvider: {
    hasValues: true,
    prepare: ({ zk, value }) => new ServiceDiscovery(zk, PARENT).register({ name: "api", payload: { value } }),
    operate: ({ zk }) =>
      whileOpen(new ServiceDiscovery(zk, PARENT).service("api").start(), (provider) => provider.run(doNothing)),
  },
  SetPartitioner: {
    grows: ["requests", "bytes", "watch events"],
    operate({ zk, index, meet }) {
      const partitioner = new SetPartitioner(zk, PATH, namesOf(10), { name: `name-${index}` });
      return untilStopped((stop, options) => {
        void meet().then(() => zk.environment.clock.setTimer(1000, stop));
        return partitioner.run(doNothing, options);
      });
    },
  },
  ShardedQueue: queue(
    (zk) => new ShardedQueue(zk, PATH, { codec }),
    (queue, value) => queue.put(value),
  ),
  SharedCount: update(({ zk }) => new SharedCount(zk, PATH).update((count) => count + 1)),
  transact: {
    ...update(({ zk, value }) =>
      transact(zk, async (tx) => {
        await tx.get(PATH);
        tx.setData(PATH, value);
      }),
    ),
    hasValues: true,
    prepare: ({ zk, value }) => zk.create(PATH, value),
  },
  TreeCache: {
    ...cache((zk) => new TreeCache(zk, PATH, { codec }), `${PATH}/child`),
    load: (zk) => whileOpen(new TreeCache(zk, PATH).start(), doNothing),
  },
  TtlNode: {
    hasValues: true,
    operate: ({ zk, index, value }) =>
      whileOpen(new TtlNode(zk, `${PATH}/name-${index}`, value, { ttlMs: 600_000 }).start(), doNothing),
  },
  TwoPhaseCommit: {
    grows: ["bytes"],
    hasValues: true,
    async operate({ zk, index, contenders, value }) {
      const commit = new TwoPhaseCommit(zk, PATH);
      const vote = commit.proposal().then(() => commit.vote(`name-${index}`));
      await Promise.all([vote, index === 0 && commit.propose(namesOf(contenders), value)]);
    },
  },
};
