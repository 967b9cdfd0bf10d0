/**
 * Whether a write passes a quota. Soft limits are only worth a warning; hard ones refuse writes when the server is told to
 * enforce them. @see ZooKeeperServer.checkQuota
 */
import { type StatsTrack, UNLIMITED } from "@vivarium/core/protocol";

export interface QuotaChange {
  /** Nodes that the write adds. */
  readonly count: number;
  /** Bytes of data that the write adds. */
  readonly bytes: number;
}

/** Which limit a write passes, "hard" meaning that it must be refused. A hard limit hides the soft one beside it. */
export function quotaExceeded(limits: StatsTrack, stats: StatsTrack, change: QuotaChange): "hard" | "soft" | undefined {
  const byCount = passes(stats.count, change.count, limits.countHardLimit, limits.count);
  const byBytes = passes(stats.bytes, change.bytes, limits.byteHardLimit, limits.bytes);
  return byCount === "hard" ? byCount : (byBytes ?? byCount);
}

function passes(now: number, change: number, hard: number, soft: number): "hard" | "soft" | undefined {
  if (change === 0) return undefined;
  if (hard > UNLIMITED) return now + change > hard ? "hard" : undefined;
  return soft > UNLIMITED && now + change > soft ? "soft" : undefined;
}
