/** The data of LEASE packets; see docs/internals/fast-failover.md. */
import { bool, int, number, record } from "../jute/index.ts";

/** From a learner. `sentMs` is the time of the request on the learner's monotonic clock. */
export const LeaseRequest = record({ sentMs: number });

/**
 * From a leader or observer master. The learner may serve clients for `durationMs` from the request's `sentMs`.
 * `hasShortTimeouts` says whether every member has announced `Capability.leases`.
 */
export const LeaseGrant = record({ sentMs: number, durationMs: int, hasShortTimeouts: bool });
