/**
 * Which epochs are plausible. Epochs only grow, and none follows MAX_EPOCH, so one wrong value that spreads to a quorum's
 * disks can use them all up. A server therefore accepts only a limited jump from a peer.
 */
import { MAX_EPOCH } from "@vivarium/core/protocol";
import type { History } from "./foreign-history.ts";

/** The default of the setting `maxEpochJump`. */
export const MAX_EPOCH_JUMP = 10_000;

/** A server that has never had a leader or data has nothing to compare with, and only keeps half of all epochs in reserve. */
const EMPTY_SERVER_EPOCH = MAX_EPOCH >> 1;

/** The highest acceptedEpoch that a leader takes into account. It leaves room for the epoch that follows it. */
export function maxLearnerEpoch(leaderEpoch: number, maxJump: number): number {
  return Math.min(leaderEpoch + maxJump, MAX_EPOCH - 1);
}

/**
 * The highest epoch that a server accepts in a vote or from a leader. It allows two jumps, so that a leader that has just
 * taken the largest one from a learner can still be followed by the others.
 */
export function maxLeaderEpoch(own: History & { epoch: number }, maxJump: number): number {
  const isEmpty = own.lastZxid <= 0 && own.currentEpoch === 0;
  const epoch = isEmpty ? Math.max(own.epoch, EMPTY_SERVER_EPOCH) : own.epoch;
  return Math.min(epoch + 2 * maxJump, MAX_EPOCH);
}

/** Whether other servers could follow this one in the epoch after its acceptedEpoch. */
export function canProposeEpoch(
  { acceptedEpoch, currentEpoch, lastZxid }: History & { acceptedEpoch: number },
  maxJump: number,
): boolean {
  return acceptedEpoch < maxLeaderEpoch({ epoch: currentEpoch, currentEpoch, lastZxid }, maxJump);
}
