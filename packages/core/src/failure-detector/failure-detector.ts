/**
 * Decides from a peer's heartbeats when to suspect that it has failed. Times are milliseconds on the receiver's
 * monotonic clock. The peer is never suspected before its first heartbeat.
 */
export interface FailureDetector {
  /**
   * Records a heartbeat. Pass `sequence` if the sender numbers its heartbeats and sends them on a fixed schedule, so
   * that lost ones are detected. Without it, each heartbeat is due one interval after the previous one, like
   * ZooKeeper's pings. Pass it either always or never.
   */
  heartbeat(atMs: number, sequence?: number): void;
  /** Returns the suspicion level, 0 or more. It never decreases between heartbeats, and reaches 1 at the deadline. */
  suspicion(nowMs: number): number;
  /** Returns the time at which the peer becomes suspected unless a heartbeat arrives first. */
  deadline(): number;
}

/** The parameters of all detectors. Each detector uses the ones that apply to it. */
export interface DetectorTuning {
  /** The time between the peer's heartbeats. */
  readonly intervalMs: number;
  /**
   * A safety margin added to the estimate, to tolerate pauses longer than any observed so far. Default half an
   * interval.
   */
  readonly marginMs: number;
  /** The number of recent heartbeats used for the estimate. Default 200. */
  readonly window: number;
  /**
   * For `phi`: the value of φ at which the peer is suspected. With normally distributed jitter, one heartbeat in
   * 10^threshold causes a false suspicion. Default 8.
   */
  readonly threshold: number;
  /**
   * For `histogram`: the peer is suspected when its silence reaches this quantile of the recent gaps between
   * heartbeats. Default 1, the longest gap.
   */
  readonly quantile: number;
}

export const NEVER = Number.POSITIVE_INFINITY;

/**
 * The suspicion level of a binary detector: the elapsed fraction of the time between the last heartbeat and the
 * deadline.
 */
export function elapsedFraction({ lastMs, deadlineMs }: { lastMs: number; deadlineMs: number }, nowMs: number): number {
  if (deadlineMs === NEVER) return 0;
  return deadlineMs > lastMs ? Math.max(0, nowMs - lastMs) / (deadlineMs - lastMs) : 1;
}
