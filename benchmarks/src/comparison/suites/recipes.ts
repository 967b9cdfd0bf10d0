import {
  type BenchmarkResult,
  createMany,
  fillerData,
  megabytes,
  opsPerSecond,
  seconds,
  withSessions,
} from "../../../../packages/cli/src/load-generator/index.ts";
import { withDelayingProxy } from "../delaying-proxy.ts";
import { warmUp } from "../load-server.ts";
import { hostsOf, network, untilServing } from "../server-probes.ts";
import { halfTheRounds, type Suite } from "../suite.ts";
import type { RecipeTask } from "../target.ts";
import { filledPath } from "./memory.ts";

const CACHED_ZNODES = 100_000;
/** The number and size of the znodes in the cache with large values. */
const LARGE_ZNODES = 2000;
const LARGE_ZNODE_KB = 10;
/** Number of concurrent waiters, consumers or increments. */
const CONCURRENCY = 50;
/** Number of queue items added at once. */
const BATCH = 1000;
/** Number of items that wait in a queue with a backlog. */
const BACKLOG = 10_000;
/** The round trip of a client in a nearby region. */
const ROUND_TRIP_MS = 20;

const largePath = (index: number): string => (index === 0 ? "/large" : `/large/n${index}`);

type ThroughputBenchmark = readonly [task: RecipeTask, title: string];

const throughputBenchmarks: readonly ThroughputBenchmark[] = [
  ["lock", "sequential lock acquire and release"],
  ["passedLock", `a lock passed among ${CONCURRENCY} waiters`],
  ["queue", `queue items added and processed, ${CONCURRENCY} at a time`],
  ["count", "sequential counter increments"],
  ["countAtOnce", `counter increments, ${CONCURRENCY} at once`],
];

const backlogBenchmarks: readonly ThroughputBenchmark[] = [
  ["queueBacklog", `queue items added and processed, with a backlog of ${BACKLOG}`],
  ["priorityBacklog", `priority queue items added and processed, with a backlog of ${BACKLOG}`],
  ["delayBacklog", `sequential delay queue items added and processed, with a backlog of ${BACKLOG}`],
];

const distantBenchmarks: readonly ThroughputBenchmark[] = [
  ...throughputBenchmarks,
  ["sharedCount", "counter increments by the slowest of 3 busy clients"],
];

const distantCaches: readonly (readonly [task: RecipeTask, content: string])[] = [
  ["cache", `${CACHED_ZNODES} znodes`],
  ["largeCache", `${LARGE_ZNODES} znodes of ${LARGE_ZNODE_KB} KB`],
];

/**
 * Compares the client-side cost of the recipes with Curator's. Each task runs in a separate process against the same
 * kind of server, with fsync off.
 */
export const recipes: Suite = {
  name: "recipes",
  about: "recipes compared with Curator on the same server: locks, queue, counter, cache; also at a 20 ms round trip",
  roles: ["candidate", "baseline"],
  rounds: halfTheRounds,
  async run(context) {
    const { target, sharedServer, scale, record, setStatus } = context;
    await using server = await sharedServer.start();
    const withCuratorPrefix = (title: string) => `compared with Curator: ${title}`;
    const run = (task: RecipeTask, { port }: { port: number } = server): Promise<Readonly<Record<string, number>>> => {
      setStatus(task);
      return target.runRecipe(
        task,
        { port },
        { seconds: scale.seconds, concurrency: CONCURRENCY, batch: BATCH, backlog: BACKLOG },
      );
    };
    await untilServing(server.port);
    await warmUp(context, [server], { connections: CONCURRENCY, window: 1, sizeBytes: 100, readPercent: 50 });
    for (const [task, title] of [...throughputBenchmarks, ...backlogBenchmarks]) {
      record(opsPerSecond(`recipes.${task}`, withCuratorPrefix(title), (await run(task))["perSecond"] ?? Number.NaN));
    }
    await withSessions(network, hostsOf(server), { count: 1 }, async ([session]) => {
      if (session === undefined) return;
      await createMany(session, CACHED_ZNODES, filledPath, { data: fillerData(100) });
      await createMany(session, LARGE_ZNODES, largePath, { data: fillerData(LARGE_ZNODE_KB * 1000) });
    });
    const cache = await run("cache");
    const results: BenchmarkResult[] = [
      seconds(
        "recipes.cache",
        withCuratorPrefix(`initial load of a cache with ${CACHED_ZNODES} znodes`),
        cache["seconds"] ?? Number.NaN,
      ),
      megabytes(
        "recipes.cache.memory",
        withCuratorPrefix("memory of the loaded cache"),
        cache["megabytes"] ?? Number.NaN,
      ),
    ];
    for (const result of results) record(result);
    await withDelayingProxy(server, ROUND_TRIP_MS, async (proxy) => {
      const titleOf = (title: string) => withCuratorPrefix(`${title}, ${ROUND_TRIP_MS} ms round trip`);
      for (const [task, title] of distantBenchmarks) {
        const { perSecond = Number.NaN } = await run(task, proxy);
        record(opsPerSecond(`recipes.distant.${task}`, titleOf(title), perSecond));
      }
      for (const [task, content] of distantCaches) {
        const { seconds: loadSeconds = Number.NaN } = await run(task, proxy);
        record(seconds(`recipes.distant.${task}`, titleOf(`initial load of a cache with ${content}`), loadSeconds));
      }
    });
  },
};
