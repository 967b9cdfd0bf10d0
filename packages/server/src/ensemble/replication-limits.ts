import type { ServerConfig } from "../config/index.ts";
import { limitInBytes } from "../memory/index.ts";
import { MAX_CATCH_UP_BYTES } from "../zab/index.ts";

/** The upper bound of `backlogBytes`: half of the hard limit on the send queue of a connection between servers. */
const MAX_BACKLOG_BYTES = 128 << 20;

/**
 * The limits on a member's replication buffers, in bytes. The buffers are charged to the memory budget, but the budget
 * never closes their connections: a client must not be able to get a follower disconnected. Instead, the buffers
 * enforce these limits themselves, and together stay near `replicationMemoryLimit`.
 */
export interface ReplicationLimits {
  /**
   * The limit on the committed log in memory, and also on the range that is read from the log on disk for one learner.
   */
  readonly catchUpBytes: number;
  /** The cap on `observerMaster.sizeLimit`. */
  readonly observerLogBytes: number;
  /** The limit on the committed transactions in the send queues of all learners together. */
  readonly backlogBytes: number;
  /** The limit on the transactions that wait to be written to this member's own disk. */
  readonly diskBacklogBytes: number;
  /**
   * The limit on the writes in flight from this member's clients. It is small because the leader holds several copies
   * of the in-flight writes of every member.
   */
  readonly writeWindowBytes: number;
  /** When proposed and queued requests exceed this size, the leader stops reading from non-voting learners. */
  readonly outstandingBytes: number;
  /**
   * When the transactions that are proposed and not yet applied exceed this size, the leader refuses large writes that
   * Apache servers forward. It includes the largest write of each member, by which a write window can be exceeded.
   */
  readonly inFlightBytes: number;
}

/**
 * Divides `replicationMemoryLimit` among a member's replication buffers.
 *
 * @param budgetBytes the limit of the memory budget
 * @param memberCount the number of voters and observers
 */
export function replicationLimits(config: ServerConfig, budgetBytes: number, memberCount: number): ReplicationLimits {
  const quarterBytes = Math.ceil(limitInBytes(config.replicationMemoryLimit, budgetBytes) / 4);
  return {
    catchUpBytes: Math.min(quarterBytes, MAX_CATCH_UP_BYTES),
    observerLogBytes: Math.min(quarterBytes, config.observerMasterSizeLimit),
    backlogBytes: Math.min(quarterBytes, MAX_BACKLOG_BYTES),
    diskBacklogBytes: quarterBytes,
    writeWindowBytes: Math.ceil(quarterBytes / 2 / Math.max(1, memberCount)),
    outstandingBytes: quarterBytes,
    inFlightBytes: Math.min(quarterBytes, MAX_BACKLOG_BYTES / 2) + memberCount * config.maxBufferBytes,
  };
}
