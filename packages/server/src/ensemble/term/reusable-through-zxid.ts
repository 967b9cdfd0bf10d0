import type { Zxid } from "@vivarium/core/protocol";
import type { Database } from "../../service/index.ts";
import type { CommittedLog } from "../../zab/index.ts";

/** The value that means that no log entry's memory may be reused yet. See {@link reusableThroughZxid}. */
export const NOTHING_REUSABLE: Zxid = -1;

/**
 * Returns the highest zxid through which an ensemble member may reuse the memory of its log entries.
 *
 * An entry has three destinations, and reaches each of them in zxid order:
 *
 *   entry ─► any queues ─► transaction log   copies it in `Storage.append`
 *         ─► any queues ─► tree              copies its data in `DataTree.apply`
 *         ─► any queues ─► committed log     keeps it for learners, and drops it later
 *
 * The result is the progress of the slowest destination. An entry that waits in a queue has not reached that queue's
 * destination, so its memory is not reused however long it waits. A new queue needs no change here. If you add a
 * destination, add its position to the minimum below.
 *
 * Valid only once the member is synced. Before that, a TRUNC or SNAP can still move all three positions back.
 */
export function reusableThroughZxid(database: Database, committedLog: CommittedLog): Zxid {
  const logged = database.storage.lastAppended;
  const applied = database.tree.lastProcessedZxid;
  return Math.min(logged, applied, committedLog.before);
}
