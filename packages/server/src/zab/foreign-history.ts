/**
 * Which histories a leader can tell to be none of its ensemble's: somebody has emptied the directories of a quorum, has put
 * back old ones, or has brought a member of another ensemble.
 *
 * A transaction is proposed only when a quorum has made its epoch current. The quorum of every later leader shares a
 * member with that one; so this leader had that epoch as current too, or a later one, before it began its own. And
 * who has accepted an epoch follows none before it. What contradicts this was forgotten by a quorum, and whoever still
 * has it would win the next election from those who have forgotten.
 */
import { type Zxid, zxidCounter, zxidEpoch } from "@vivarium/core/protocol";

/** What a server has, as its vote and ACKEPOCH tell it. */
export interface History {
  /** The epoch that its history belongs to; -1 if it does not say. */
  readonly currentEpoch: number;
  readonly lastZxid: Zxid;
}

export interface LeadersHistory {
  readonly epoch: number;
  /** The epoch that was current before this one. */
  readonly epochBefore: number;
  /** The last that was proposed. */
  readonly lastZxid: Zxid;
}

export function isForeign({ currentEpoch, lastZxid }: History, leader: LeadersHistory): boolean {
  if (currentEpoch > leader.epoch) return true;
  // (e, 0) is no transaction.
  if (lastZxid <= 0 || zxidCounter(lastZxid) === 0) return false;
  const epoch = zxidEpoch(lastZxid);
  return epoch === leader.epoch ? lastZxid > leader.lastZxid : epoch > leader.epochBefore;
}
