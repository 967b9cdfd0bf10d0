/** The test for each recipe, by name. */
import { barrier, countdownLatch, doubleBarrier } from "./barrier-exercises.ts";
import { treeCache } from "./cache-exercises.ts";
import { changes } from "./changes-exercise.ts";
import { atomicValue, idBlocks } from "./counter-exercises.ts";
import { clusterJob, rateLimiter, twoPhaseCommit } from "./decision-exercises.ts";
import { configuration, discovery } from "./discovery-exercises.ts";
import type { RecipeTest } from "./exercise.ts";
import { persistentNode, setPartitioner } from "./group-exercises.ts";
import { leaderLatch, leaderSelector } from "./leadership-exercises.ts";
import { multiLock, mutex, readWriteLock, semaphore } from "./lock-exercises.ts";
import { queue, shardedQueue } from "./queue-exercises.ts";
import { transact } from "./transact-exercise.ts";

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
