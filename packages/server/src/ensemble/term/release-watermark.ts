import type { Zxid } from "@vivarium/core/protocol";
import type { Database } from "../../service/index.ts";
import type { CommittedLog } from "../../zab/index.ts";

/** The value that means that no log entry's memory may be reused yet. See {@link releaseWatermark}. */
export const NOTHING_RELEASED: Zxid = -1;

/**
 * The release watermark of an ensemble member: the memory of log entries up to this zxid may be reused.
 *
 * An entry has three destinations, and reaches each of them in zxid order:
 *
 *   entry ─► any queues ─► transaction log   copies it in `Storage.append`
 *         ─► any queues ─► tree              copies its data in `DataTree.apply`
 *         ─► any queues ─► committed log     keeps it for learners, and drops it later
 *
 * The watermark is the progress of the slowest destination. An entry that waits in a queue has not reached that queue's
 * destination, so it is above the watermark however long it waits. A new queue needs no change here. If you add a
 * destination, add its position to the minimum below.
 *
 * Valid only once the member is synced. Before that, a TRUNC or SNAP can still move all three positions back.
 */
export function releaseWatermark(database: Database, committedLog: CommittedLog): Zxid {
  const logged = database.storage.lastAppended;
  const applied = database.tree.lastProcessedZxid;
  return Math.min(logged, applied, committedLog.before);
}
