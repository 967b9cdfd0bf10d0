/** The highest costs that the checks accept: about a quarter above the measured ones. The docs state them. */

export type Bound = readonly [requests: number, kB: number];

/** The bounds per operation of `WORKLOADS`, with 20 and with 200 contenders. By default, `many` equals `few`. */
export const BOUNDS: Readonly<Record<string, { readonly few: Bound; readonly many?: Bound }>> = {
  AtomicLong: { few: [32, 6], many: [54, 10] },
  AtomicValue: { few: [32, 6], many: [54, 10] },
  Barrier: { few: [7, 0.8] },
  changes: { few: [7, 0.8] },
  ChildrenCache: { few: [10, 1.4] },
  ClusterJob: { few: [42, 5.5] },
  Configuration: { few: [56, 9], many: [120, 20] },
  CountdownLatch: { few: [50, 9], many: [185, 32] },
  DelayQueue: { few: [28, 7.2], many: [130, 28] },
  DoubleBarrier: { few: [22, 5] },
  FeatureFlags: { few: [48, 8.5], many: [75, 14] },
  Group: { few: [12, 1.4] },
  IdBlocks: { few: [32, 6], many: [54, 10] },
  inspectLocks: { few: [4, 0.8] },
  LeaderLatch: { few: [12, 2.6] },
  LeaderSelector: { few: [12, 2.6] },
  MultiLock: { few: [17, 3.8] },
  Mutex: { few: [12, 2.6] },
  NodeCache: { few: [10, 1.4] },
  PersistentNode: { few: [15, 1.8] },
  PriorityQueue: { few: [43, 22], many: [220, 125] },
  Queue: { few: [32, 7], many: [138, 25] },
  RateLimiter: { few: [34, 6.5], many: [55, 11] },
  ReadWriteLock: { few: [12, 2.8] },
  Semaphore: { few: [20, 4] },
  ServiceDiscovery: { few: [15, 3] },
  ServiceProvider: { few: [9, 1.4] },
  SetPartitioner: { few: [56, 14], many: [300, 200] },
  ShardedQueue: { few: [37, 9.2], many: [147, 33] },
  SharedCount: { few: [32, 6], many: [54, 10] },
  transact: { few: [39, 7], many: [72, 13] },
  TreeCache: { few: [10, 1.4] },
  TtlNode: { few: [20, 3.3] },
  TwoPhaseCommit: { few: [21, 3.5], many: [32, 28] },
};

/** The bounds per element of `SIZED_WORKLOADS`, with 100 and with 1,000 elements. */
export const SIZED_BOUNDS: Readonly<Record<string, Bound>> = {
  changes: [0.7, 0.25],
  ChildrenCache: [1.3, 0.3],
  Group: [1.3, 0.3],
  inspectLocks: [1.3, 0.4],
  MultiLock: [8, 1.8],
  ServiceProvider: [1.3, 0.6],
  SetPartitioner: [11, 2.2],
  transact: [5, 0.8],
  TreeCache: [1.3, 0.3],
};

/** Returns the bounds of a recipe as docs/recipes/index.md writes them. */
export function boundTexts(recipe: string): string[] {
  const bounds = [BOUNDS[recipe]?.few, BOUNDS[recipe]?.many, SIZED_BOUNDS[recipe]];
  return bounds.flatMap((bound) => (bound === undefined ? [] : ` ${bound[0]} (${bound[1]} kB)`));
}
