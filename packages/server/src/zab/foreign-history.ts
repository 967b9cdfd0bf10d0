import { type Zxid, zxidCounter, zxidEpoch } from "@vivarium/core/protocol";

/** A server's history, as reported in its vote and in ACKEPOCH. */
export interface History {
  /** The server's currentEpoch, or -1 if it did not report one. */
  readonly currentEpoch: number;
  readonly lastZxid: Zxid;
}

export interface LeaderHistory {
  readonly epoch: number;
  /** The leader's currentEpoch before this term. */
  readonly epochBefore: number;
  /** The last proposed zxid. */
  readonly lastZxid: Zxid;
}

/**
 * Whether a server's history cannot belong to this leader's ensemble. This happens when an operator empties the data
 * directories of a quorum, restores old ones, or adds a member of another ensemble.
 *
 * A transaction is proposed only after a quorum has made its epoch current. The quorum of every later leader intersects
 * that quorum, so this leader's previous currentEpoch was that epoch or a later one. Also, a server that has accepted
 * an epoch never follows an earlier one. A history that contradicts this has been lost by a quorum, and a server that
 * still has it would win the next election against that quorum.
 */
export function isForeign({ currentEpoch, lastZxid }: History, leader: LeaderHistory): boolean {
  if (currentEpoch > leader.epoch) return true;
  // Zxid (e, 0) marks the start of an epoch and is not a transaction.
  if (lastZxid <= 0 || zxidCounter(lastZxid) === 0) return false;
  const epoch = zxidEpoch(lastZxid);
  return epoch === leader.epoch ? lastZxid > leader.lastZxid : epoch > leader.epochBefore;
}
