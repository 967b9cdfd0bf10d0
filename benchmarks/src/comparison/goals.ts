import type { Role } from "./target.ts";

/** A limit on the ratio between the medians of Vivarium and of a peer in the same run. */
export interface Goal {
  readonly key: string;
  readonly peer: Exclude<Role, "candidate">;
  readonly atLeast?: number;
  readonly atMost?: number;
}

/** The performance goals. The baseline is Apache ZooKeeper, or Curator for the recipes. */
export const goals: readonly Goal[] = [
  // Three servers
  { key: "sequential.leader", peer: "baseline", atLeast: 1.3 },
  { key: "sequential.follower", peer: "baseline", atLeast: 1.3 },
  { key: "zones.2ms.write", peer: "baseline", atLeast: 1.4 },
  { key: "zones.60ms.write", peer: "baseline", atLeast: 1.7 },
  { key: "failover.hung.writing.median", peer: "baseline", atMost: 0.3 },
  { key: "ensemble.reads", peer: "baseline", atLeast: 4 },
  { key: "ensemble.writes", peer: "baseline", atLeast: 3 },
  { key: "ensemble.memory", peer: "baseline", atMost: 0.3 },
  { key: "ensemble.storm", peer: "baseline", atMost: 0.8 },
  { key: "fixed.read.p99", peer: "baseline", atMost: 0.5 },
  { key: "fixed.write.p99", peer: "baseline", atMost: 0.5 },
  // One server
  { key: "reads", peer: "baseline", atLeast: 5 },
  { key: "reads.p99", peer: "baseline", atMost: 0.5 },
  { key: "writes", peer: "baseline", atLeast: 2.5 },
  { key: "writes.p99", peer: "baseline", atMost: 0.5 },
  { key: "sequential.read", peer: "baseline", atMost: 0.4 },
  { key: "sequential.write", peer: "baseline", atMost: 0.85 },
  { key: "connections.500.writes", peer: "baseline", atLeast: 1 },
  { key: "tls.reads", peer: "baseline", atLeast: 2.5 },
  { key: "tls.writes", peer: "baseline", atLeast: 2.5 },
  { key: "memory.peak", peer: "baseline", atMost: 0.2 },
  { key: "restart", peer: "baseline", atMost: 0.25 },
  // Recipes at a round trip of 20 ms
  { key: "recipes.distant.lock", peer: "baseline", atLeast: 1 },
  { key: "recipes.distant.passedLock", peer: "baseline", atLeast: 1 },
  { key: "recipes.distant.queue", peer: "baseline", atLeast: 1 },
  { key: "recipes.distant.count", peer: "baseline", atLeast: 1 },
  { key: "recipes.distant.sharedCount", peer: "baseline", atLeast: 1 },
  { key: "recipes.distant.cache", peer: "baseline", atMost: 0.7 },
  // The limit of the runtime
  { key: "sequential.leader", peer: "bare", atLeast: 0.6 },
  { key: "reads", peer: "bare", atLeast: 0.6 },
  { key: "writes", peer: "bare", atLeast: 0.6 },
];
