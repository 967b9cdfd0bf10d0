import { type StatsTrack, UNLIMITED } from "@vivarium/core/protocol";

export interface QuotaChange {
  /** Nodes that the write adds. */
  readonly count: number;
  /** Bytes of data that the write adds. */
  readonly bytes: number;
}

/**
 * Returns the kind of limit that a write exceeds, if any. A soft limit only causes a warning. A hard limit rejects the
 * write if quotas are enforced, and overrides the soft limit on the same quantity.
 *
 * @see ZooKeeperServer.checkQuota
 */
export function quotaExceeded(limits: StatsTrack, stats: StatsTrack, change: QuotaChange): "hard" | "soft" | undefined {
  const byCount = exceededLimit(stats.count, change.count, limits.countHardLimit, limits.count);
  const byBytes = exceededLimit(stats.bytes, change.bytes, limits.byteHardLimit, limits.bytes);
  return byCount === "hard" ? byCount : (byBytes ?? byCount);
}

function exceededLimit(now: number, change: number, hard: number, soft: number): "hard" | "soft" | undefined {
  if (change === 0) return undefined;
  if (hard > UNLIMITED) return now + change > hard ? "hard" : undefined;
  return soft > UNLIMITED && now + change > soft ? "soft" : undefined;
}
