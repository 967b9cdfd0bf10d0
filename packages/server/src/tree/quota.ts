import { type StatsTrack, UNLIMITED } from "@vivarium/core/protocol";
import { NONE, type NodeStore } from "./store/node-store.ts";

/** A number of nodes, and the bytes of their data. */
export interface Size {
  readonly count: number;
  readonly bytes: number;
}

export type Limits = Readonly<Pick<StatsTrack, "count" | "bytes" | "countHardLimit" | "byteHardLimit">>;

/** The size of a subtree, including its root. */
export function subtreeSize(nodes: NodeStore, path: string): Size {
  const root = nodes.findPath(path);
  if (root === NONE) return { count: 0, bytes: 0 };
  return {
    count: 1 + nodes.descendants(root),
    bytes: Math.max(0, nodes.dataLength(root)) + nodes.dataBytesBelow(root),
  };
}

/**
 * Returns the kind of limit that a write exceeds, if any. A soft limit only causes a warning. A hard limit rejects the
 * write if quotas are enforced, and overrides the soft limit on the same quantity. A quantity that does not grow
 * exceeds no limit.
 *
 * @see ZooKeeperServer.checkQuota
 */
export function quotaExceeded(limits: Limits, stats: Size, change: Size): "hard" | "soft" | undefined {
  const byCount = exceededLimit(stats.count, change.count, limits.countHardLimit, limits.count);
  const byBytes = exceededLimit(stats.bytes, change.bytes, limits.byteHardLimit, limits.bytes);
  return byCount === "hard" ? byCount : (byBytes ?? byCount);
}

function exceededLimit(now: number, change: number, hard: number, soft: number): "hard" | "soft" | undefined {
  if (change <= 0) return undefined;
  if (hard > UNLIMITED) return now + change > hard ? "hard" : undefined;
  return soft > UNLIMITED && now + change > soft ? "soft" : undefined;
}
