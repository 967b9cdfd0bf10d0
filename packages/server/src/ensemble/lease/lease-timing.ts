export const MAX_HEARTBEAT_MS = 250;
/** A lease ends two heartbeats before the other members give up on its holder. */
const LEASE_HEARTBEATS = 6;
const TIMEOUT_HEARTBEATS = 8;

/**
 * The time that a new leader adds to the timeout of each session. All leases of earlier terms end within it, whatever
 * the other members' settings are, and even if their clocks run a quarter slower.
 */
export const EARLIER_LEASES_MS = TIMEOUT_HEARTBEATS * MAX_HEARTBEAT_MS;

/** The times of `fastFailover`, in milliseconds. See docs/internals/fast-failover.md. */
export interface LeaseTiming {
  /** The time between two pings, and between two requests for a lease. */
  readonly heartbeatMs: number;
  /** How long the leader's lease lasts from a ping that a quorum has answered. */
  readonly leaseMs: number;
  /** The short timeout: the silence after which a member closes a quorum connection. */
  readonly timeoutMs: number;
}

/** @param syncTimeoutMs syncLimit in milliseconds. The times shrink with it if it is below the short timeout. */
export function leaseTiming(syncTimeoutMs: number): LeaseTiming {
  const heartbeatMs = Math.min(MAX_HEARTBEAT_MS, syncTimeoutMs / TIMEOUT_HEARTBEATS);
  return { heartbeatMs, leaseMs: LEASE_HEARTBEATS * heartbeatMs, timeoutMs: TIMEOUT_HEARTBEATS * heartbeatMs };
}
