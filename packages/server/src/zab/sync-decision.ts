import { makeZxid, type Zxid, zxidCounter, zxidEpoch } from "@vivarium/core/protocol";
import { type CommittedLog, isSuccessor, type LogEntry } from "./committed-log.ts";

/**
 * How the leader syncs a learner: DIFF, TRUNC followed by a diff, or SNAP.
 *
 * Two histories that share a zxid are identical up to it. A server that has a zxid also has the earlier transactions of
 * that epoch, and the history with which the epoch began. The learner's last zxid therefore determines the plan:
 *
 *   it is in the leader's history                 DIFF from there
 *   the leader has an earlier zxid of its epoch   TRUNC to that zxid, then a diff; the tail was never committed
 *   it is from the leader's current epoch         the same; the learner has the leader's initial history
 *   otherwise                                     SNAP; the learner's earlier history is unknown
 *
 * An Apache learner discards history differently, so `planForApache` chooses between its TRUNC and SNAP.
 *
 * @see LearnerHandler.syncFollower
 */
export type SyncPlan =
  | { readonly mode: "diff"; readonly entries: readonly LogEntry[] }
  | { readonly mode: "trunc"; readonly zxid: Zxid; readonly entries: readonly LogEntry[] }
  /** `zxid` replaces the tree's zxid in the SNAP packet. It stands for the same history. */
  | { readonly mode: "snap"; readonly zxid?: Zxid }
  /** The committed log does not go back far enough, but the transaction log may. */
  | { readonly mode: "readLog" };

/** The state of the learner and the leader from which a sync is planned. */
export interface SyncContext {
  /** The learner's last logged zxid. */
  readonly learner: Zxid;
  /** Whether the learner lacks Vivarium's protocol extension. */
  readonly isApache: boolean;
  /** The leader's epoch. */
  readonly epoch: number;
  /** Whether a quorum has acknowledged NEWLEADER. */
  readonly isEstablished: boolean;
  readonly log: CommittedLog;
}

const snap: SyncPlan = { mode: "snap" };

export function planSync(context: SyncContext): SyncPlan {
  const { learner, log } = context;
  if (learner === log.last) return { mode: "diff", entries: [] };
  const floor = log.floor(learner);
  return floor === undefined ? { mode: "readLog" } : plan(context, floor, log.after(floor));
}

/**
 * Like `planSync`, using entries from the transaction log. They must span the gap between the learner's last zxid and
 * the committed log.
 */
export function planSyncFromDisk(context: SyncContext, disk: readonly LogEntry[]): SyncPlan {
  const { learner, log } = context;
  const first = disk[0];
  const last = disk.at(-1);
  if (first === undefined || last === undefined || first.zxid > learner || last.zxid < log.before) return snap;
  const entries = [...disk, ...log.after(last.zxid)];
  if (entries.some(({ zxid }, index) => index > 0 && !isSuccessor(zxid, (entries[index - 1] as LogEntry).zxid))) {
    return snap;
  }
  const after = entries.findIndex(({ zxid }) => zxid > learner);
  const index = after === -1 ? entries.length : after;
  return plan(context, (entries[index - 1] as LogEntry).zxid, entries.slice(index));
}

/**
 * Chooses between DIFF, TRUNC and SNAP.
 *
 * @param floor the leader's highest zxid that is at most the learner's; `entries` follow it
 */
function plan(context: SyncContext, floor: Zxid, entries: readonly LogEntry[]): SyncPlan {
  const { learner, epoch } = context;
  if (floor === learner) return { mode: "diff", entries };
  // Zxid (e, 0) is not a transaction: the learner has the initial history of epoch e. A leader with later transactions
  // has that history too.
  if (zxidCounter(learner) === 0) return learner > 0 && entries.length > 0 ? { mode: "diff", entries } : snap;
  if (context.isApache) return planForApache(context);
  // TRUNC is sent only within one epoch. Across epochs, the learner may lack the target zxid.
  const hasFloor = zxidEpoch(learner) === zxidEpoch(floor) || zxidEpoch(learner) === epoch;
  return hasFloor && zxidCounter(floor) > 0 ? { mode: "trunc", zxid: floor, entries } : snap;
}

/**
 * Chooses between TRUNC and SNAP for an Apache learner whose last transaction the leader has not committed.
 *
 * That learner never deletes a snapshot, and always loads the one with the highest zxid and then the log after it. TRUNC
 * therefore leaves the transaction in any snapshot that has it, and SNAP hides it only if the new snapshot has a higher
 * zxid. An Apache leader chooses in the same way.
 */
function planForApache({ learner, epoch, isEstablished, log }: SyncContext): SyncPlan {
  if (learner < log.last || log.last < 0) return snap;
  // If the target is not a transaction, Apache's TRUNC keeps the next one. Zxid (epoch, 0) is higher than the learner's,
  // but it stands for the leader's initial history only once that is committed.
  const epochStart = makeZxid(epoch, 0);
  if (zxidCounter(log.last) === 0 && isEstablished && learner < epochStart) return { mode: "snap", zxid: epochStart };
  return { mode: "trunc", zxid: log.last, entries: [] };
}
