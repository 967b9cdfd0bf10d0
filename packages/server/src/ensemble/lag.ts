/**
 * For how long a learner has been behind its leader: since the first ping that told of a transaction which is still not
 * applied here. Pings come twice a tick, so a learner that keeps up is never behind, however much there is to do.
 */
import type { Zxid } from "@vivarium/core/protocol";

export class Lag {
  /** What the leader had proposed at that ping. */
  #awaited: Zxid = -1;
  #sinceMs = 0;

  /** The leader says how far it is. */
  heard(leaderZxid: Zxid, appliedZxid: Zxid, nowMs: number): void {
    if (this.#awaited > appliedZxid) return;
    this.#awaited = leaderZxid;
    this.#sinceMs = nowMs;
  }

  ms(appliedZxid: Zxid, nowMs: number): number {
    return this.#awaited > appliedZxid ? nowMs - this.#sinceMs : 0;
  }
}
