/**
 * Limits on the epochs that a server accepts from its peers. Epochs only grow and end at MAX_EPOCH, so one corrupt
 * value that reaches the disks of a quorum could exhaust them. A server therefore accepts only a limited jump.
 */
import { MAX_EPOCH } from "@vivarium/core/protocol";
import type { History } from "./foreign-history.ts";

/** The default of the setting `maxEpochJump`. */
export const MAX_EPOCH_JUMP = 10_000;

/**
 * The epoch that a server without data assumes when it checks a peer's epoch, because it has none of its own. It
 * accepts the lower half of all epochs and keeps the rest in reserve.
 */
const EMPTY_SERVER_EPOCH = MAX_EPOCH >> 1;

/**
 * The highest acceptedEpoch that a leader accepts from a learner. It is below MAX_EPOCH, so that a new epoch can
 * follow.
 */
export function maxLearnerEpoch(leaderEpoch: number, maxJump: number): number {
  return Math.min(leaderEpoch + maxJump, MAX_EPOCH - 1);
}

/**
 * The highest epoch that a server accepts in a vote or in LEADERINFO. It allows two jumps, so that servers can still
 * follow a leader that has just accepted the maximum jump from a learner.
 */
export function maxLeaderEpoch(ownHistory: History & { epoch: number }, maxJump: number): number {
  const isEmpty = ownHistory.lastZxid <= 0 && ownHistory.currentEpoch === 0;
  const epoch = isEmpty ? Math.max(ownHistory.epoch, EMPTY_SERVER_EPOCH) : ownHistory.epoch;
  return Math.min(epoch + 2 * maxJump, MAX_EPOCH);
}

/** Whether other servers would accept this server as leader of epoch `acceptedEpoch + 1`. */
export function canProposeEpoch(
  { acceptedEpoch, currentEpoch, lastZxid }: History & { acceptedEpoch: number },
  maxJump: number,
): boolean {
  return acceptedEpoch < maxLeaderEpoch({ epoch: currentEpoch, currentEpoch, lastZxid }, maxJump);
}
