/** The test for each recipe, by name. */
import { barrier, countdownLatch, doubleBarrier } from "./barriers.ts";
import { childrenCache, featureFlags, nodeCache, treeCache } from "./caches.ts";
import { changes } from "./change-feed.ts";
import { atomicLong, atomicValue, idBlocks, sharedCount } from "./counters.ts";
import { configuration, discovery, serviceProvider } from "./discovery-and-configuration.ts";
import { clusterJob, rateLimiter, twoPhaseCommit } from "./exactly-once.ts";
import { group, persistentNode, setPartitioner, ttlNode } from "./groups.ts";
import { leaderLatch, leaderSelector } from "./leadership.ts";
import { lockInspection, multiLock, mutex, readWriteLock, semaphore } from "./locks.ts";
import { delayQueue, kazooQueue, priorityQueue, queue, shardedQueue } from "./queues.ts";
import type { RecipeTest } from "./recipe-test-types.ts";
import { transact, transactRecreated, transactThrowing } from "./transact.ts";

export const RECIPE_TESTS: Readonly<Record<string, RecipeTest>> = {
  mutex,
  readWriteLock,
  multiLock,
  semaphore,
  lockInspection,
  leaderSelector,
  leaderLatch,
  transact,
  transactThrowing,
  transactRecreated,
  atomicValue,
  atomicLong,
  sharedCount,
  idBlocks,
  barrier,
  doubleBarrier,
  countdownLatch,
  queue,
  kazooQueue,
  priorityQueue,
  delayQueue,
  shardedQueue,
  twoPhaseCommit,
  rateLimiter,
  clusterJob,
  changes,
  treeCache,
  childrenCache,
  nodeCache,
  featureFlags,
  persistentNode,
  ttlNode,
  group,
  setPartitioner,
  discovery,
  serviceProvider,
  configuration,
};
