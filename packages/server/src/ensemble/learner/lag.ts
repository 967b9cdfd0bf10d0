import type { Zxid } from "@vivarium/core/protocol";

/**
 * Measures how long a learner has been behind its leader: the time since the first ping that announced a transaction
 * that is still unapplied. The leader pings twice per tick, so a learner that keeps up reports almost no lag under any
 * load.
 */
export class Lag {
  /** The leader's last proposed zxid in the ping that is being tracked. */
  #awaitedZxid: Zxid = -1;
  #sinceMs = 0;

  /** Records the zxid in a ping from the leader. */
  onPing(leaderZxid: Zxid, appliedZxid: Zxid, nowMs: number): void {
    if (this.#awaitedZxid > appliedZxid) return;
    this.#awaitedZxid = leaderZxid;
    this.#sinceMs = nowMs;
  }

  ms(appliedZxid: Zxid, nowMs: number): number {
    return this.#awaitedZxid > appliedZxid ? nowMs - this.#sinceMs : 0;
  }
}
