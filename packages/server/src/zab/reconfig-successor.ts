import type { Zxid } from "@vivarium/core/protocol";
import type { LeaderOptions } from "./leader-io.ts";
import type { LearnerLinks } from "./learner-links.ts";
import type { Proposals } from "./proposals.ts";
import type { NamedLeader } from "./reconfiguration.ts";

const NEVER = Number.POSITIVE_INFINITY;

/**
 * Chooses the leader that takes over when a membership change is committed. The current leader stays if it can, unless
 * the change names another server (`leader=N`). If the leader cannot stay, it designates a successor, so that no
 * election is needed.
 *
 * Only a follower that has acknowledged the change can be the successor: an open connection proves neither that the
 * follower is alive nor that it has the log. A quorum may be faster than the named follower, so the commit waits up to
 * one tick for that follower. After that, the change is committed as if it named no leader. A follower that is stopping is
 * chosen only if the leader must go and no other follower responds.
 *
 * @see Leader.getDesignatedLeader
 */
export class ReconfigSuccessor {
  readonly #options: LeaderOptions;
  readonly #links: LearnerLinks;
  readonly #proposals: Proposals;
  /** The leader that the pending change names, if any. */
  #namedLeader: NamedLeader | undefined;
  #deadlineMs = NEVER;

  constructor(options: LeaderOptions, links: LearnerLinks, proposals: Proposals) {
    this.#options = options;
    this.#links = links;
    this.#proposals = proposals;
  }

  /** When the wait for the named follower ends; Infinity unless the commit is waiting. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** Records the next leader named by the reconfiguration that is being proposed. */
  setNamedLeader(leader: NamedLeader): void {
    this.#namedLeader = leader;
  }

  /** Whether the pending change does nothing but name the next leader. */
  get isLeaderOnlyChange(): boolean {
    return this.#namedLeader?.isOnlyChange === true;
  }

  /** Whether the oldest proposal is a change that a quorum has acknowledged, and that must wait for the named follower. */
  shouldDelayCommit(nowMs: number): boolean {
    const namedLeader = this.#namedLeader?.id;
    if (namedLeader === undefined) return false;
    if (!this.#isWaitingOnlyFor(namedLeader, nowMs)) {
      // The quorum can be lost during the wait, and then no commit clears the deadline. Clear it here, or the timer
      // would fire continuously.
      this.#deadlineMs = NEVER;
      return false;
    }
    this.#deadlineMs = Math.min(this.#deadlineMs, nowMs + this.#options.tickTimeMs);
    return nowMs < this.#deadlineMs;
  }

  /** Whether the oldest proposal is a change that a quorum has acknowledged, and this responsive follower has not. */
  #isWaitingOnlyFor(namedLeader: number, nowMs: number): boolean {
    const zxid = this.#proposals.first;
    if (this.#options.membership.proposed?.version !== zxid || !this.#proposals.isAcknowledged(zxid)) return false;
    return this.#proposals.ackedBy(namedLeader) < zxid && this.#links.isResponsiveFollower(namedLeader, nowMs);
  }

  /**
   * Chooses the next leader. Call when the reconfiguration is committed, before it takes effect.
   *
   * @returns the successor's ID; null if the leader stays; the leader's own ID if it must restart at another address
   *   and there is no candidate
   */
  choose(zxid: Zxid, nowMs: number): number | null {
    const { id, membership, isStopping } = this.#options;
    const namedLeader = this.#namedLeader?.id;
    this.#namedLeader = undefined;
    this.#deadlineMs = NEVER;
    const next = membership.proposed ?? membership.committed;
    const acked = (voter: number): Zxid => this.#proposals.ackedBy(voter);
    const candidates = next.voters.filter((voter) => voter !== id && next.weight(voter) > 0 && acked(voter) >= zxid);
    const responsive = candidates.filter(
      (voter) => this.#links.isResponsiveFollower(voter, nowMs) && !isStopping?.(voter),
    );
    if (namedLeader !== undefined && responsive.includes(namedLeader)) return namedLeader;
    if (membership.keepsLeader(id)) return null;
    // The follower with the longest log loses the fewest writes that are in flight.
    const [best] = (responsive.length > 0 ? responsive : candidates).sort((a, b) => acked(b) - acked(a) || b - a);
    return best ?? id;
  }
}
