/** The test for each recipe, by name. */
import { barrier, countdownLatch, doubleBarrier } from "./barriers.ts";
import { changes } from "./change-feed.ts";
import { atomicValue, idBlocks } from "./counters.ts";
import { configuration, discovery } from "./discovery-and-configuration.ts";
import { clusterJob, rateLimiter, twoPhaseCommit } from "./exactly-once.ts";
import { persistentNode, setPartitioner } from "./groups.ts";
import { leaderLatch, leaderSelector } from "./leadership.ts";
import { multiLock, mutex, readWriteLock, semaphore } from "./locks.ts";
import { queue, shardedQueue } from "./queues.ts";
import type { RecipeTest } from "./recipe-test-types.ts";
import { transact } from "./transact.ts";
import { treeCache } from "./tree-cache.ts";

export const RECIPE_TESTS: Readonly<Record<string, RecipeTest>> = {
  mutex,
  readWriteLock,
  multiLock,
  semaphore,
  leaderSelector,
  leaderLatch,
  transact,
  atomicValue,
  idBlocks,
  barrier,
  doubleBarrier,
  countdownLatch,
  queue,
  shardedQueue,
  twoPhaseCommit,
  rateLimiter,
  clusterJob,
  changes,
  treeCache,
  persistentNode,
  setPartitioner,
  discovery,
  configuration,
};
