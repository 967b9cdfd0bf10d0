/** The phases of a learner's term, in order. */
export const LearnerPhase = {
  /** Waiting for LEADERINFO. */
  discovery: 0,
  /** Waiting for DIFF, TRUNC or SNAP. */
  accepted: 1,
  /** Receiving the leader's history, which ends with NEWLEADER. */
  syncing: 2,
  /** The learner has acknowledged NEWLEADER and waits for UPTODATE. */
  synced: 3,
  serving: 4,
  ended: 5,
} as const;
export type LearnerPhase = (typeof LearnerPhase)[keyof typeof LearnerPhase];
