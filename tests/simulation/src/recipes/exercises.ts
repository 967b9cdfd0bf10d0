/** The exercise for each recipe, by name. */
import { barrier, countdownLatch, doubleBarrier } from "./barrier-plays.ts";
import { treeCache } from "./cache-plays.ts";
import { changes } from "./changes-play.ts";
import { atomicValue, idBlocks } from "./counter-plays.ts";
import { configuration, discovery } from "./discovery-plays.ts";
import { persistentNode, setPartitioner } from "./group-plays.ts";
import { leaderLatch, leaderSelector } from "./leadership-plays.ts";
import { multiLock, mutex, readWriteLock, semaphore } from "./lock-plays.ts";
import { clusterJob, rateLimiter, twoPhaseCommit } from "./once-plays.ts";
import type { Exercise } from "./play.ts";
import { queue, shardedQueue } from "./queue-plays.ts";
import { transact } from "./transact-play.ts";

export const EXERCISES: Readonly<Record<string, Exercise>> = {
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
