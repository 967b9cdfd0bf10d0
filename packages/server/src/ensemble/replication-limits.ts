import { limitInBytes } from "@vivarium/core/base";
import type { ServerConfig } from "../config/index.ts";
import { MAX_CATCH_UP_BYTES } from "../zab/index.ts";

/** Half of the send queue at which a connection between servers is closed in any case. */
const MAX_BACKLOG_BYTES = 128 << 20;

/**
 * The sizes of a member's replication buffers, in bytes. They are charged to the memory budget but never shed by it: a
 * client must not be able to push out a follower. So they bound themselves, and together stay near `replicationMemoryLimit`.
 */
export interface ReplicationLimits {
  /** The committed log in memory, and what is read from the log on disk for one learner. */
  readonly catchUpBytes: number;
  /** The cap on `observerMaster.sizeLimit`. */
  readonly observerLogBytes: number;
  /** Committed transactions in the send queues of all learners together. */
  readonly backlogBytes: number;
  /** Transactions that wait for this member's own disk. */
  readonly diskBacklogBytes: number;
  /** The writes in flight from this member's clients. The leader holds those of all members, in several copies. */
  readonly writeWindowBytes: number;
  /** A leader with more than this proposed or waiting to be proposed stops reading learners that do not vote. */
  readonly outstandingBytes: number;
}

/**
 * @param budgetBytes the limit of the memory budget
 * @param memberCount voters and observers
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
  };
}
