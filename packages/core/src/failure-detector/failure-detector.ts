/**
 * Tells from the heartbeats of a peer when its silence means that it is gone. Times are milliseconds of one monotonic clock,
 * the receiver's. Before the first heartbeat nobody is suspected.
 */
export interface FailureDetector {
  /**
   * A heartbeat has arrived. `sequence` is its number, where the sender keeps a schedule and counts: then those that were lost
   * are known. Without numbers each is due one interval after the one before, as ZooKeeper's pings are. Give all a number, or none.
   */
  heartbeat(atMs: number, sequence?: number): void;
  /** From 0 up. It never falls while the peer is silent, and reaches 1 at the deadline. */
  suspicion(nowMs: number): number;
  /** From then on the peer is suspected, unless a heartbeat comes first. */
  deadline(): number;
}

/** What detectors are made with; each takes what it has a use for. */
export interface Tuning {
  /** How often the peer sends. */
  readonly intervalMs: number;
  /** Added to whatever was learnt: a pause that is forgiven though none was ever seen. Default half an interval. */
  readonly marginMs: number;
  /** Heartbeats that are remembered. Default 200. */
  readonly window: number;
  /** Of phi: with normal jitter, one heartbeat in 10 to this power is mistaken for a failure. Default 8. */
  readonly threshold: number;
  /** Of the histogram: a silence is suspect when it is as long as this share of those remembered. Default 1, the longest. */
  readonly quantile: number;
}

export const NEVER = Number.POSITIVE_INFINITY;

/** The suspicion of a detector that only knows yes and no: how much of the time until its deadline has passed. */
export function timeUsed({ lastMs, deadlineMs }: { lastMs: number; deadlineMs: number }, nowMs: number): number {
  if (deadlineMs === NEVER) return 0;
  return deadlineMs > lastMs ? Math.max(0, nowMs - lastMs) / (deadlineMs - lastMs) : 1;
}
