import { Capability } from "@vivarium/core/protocol";
import type { LearnerLinks } from "./learner-links.ts";
import type { Link } from "./link-io.ts";
import type { Membership } from "./membership.ts";

/**
 * The first step of a handover. The members take no more writes, and the leader keeps committing until they have answered
 * those that they had taken. No client then has a request in progress when the term ends, so all connections can be held.
 *
 * Safety does not depend on it, so it waits only for the responsive voters, and only until its deadline.
 */
export class Drain {
  readonly deadlineMs: number;
  /** Whether the leader has answered the requests of its own clients. */
  isLeaderDrained = false;
  readonly #membership: Membership;
  readonly #links: LearnerLinks;
  /** The links on which DRAIN was sent. */
  readonly #asked: readonly Link[];

  constructor({ membership, links, deadlineMs }: { membership: Membership; links: LearnerLinks; deadlineMs: number }) {
    this.deadlineMs = deadlineMs;
    this.#membership = membership;
    this.#links = links;
    this.#asked = links.activeWith(Capability.heldConnections);
  }

  isOver(nowMs: number): boolean {
    if (nowMs >= this.deadlineMs) return true;
    const isAwaited = (id: number): boolean => {
      const learner = this.#links.linkOf(id);
      if (learner === undefined || learner.isDrained || !this.#asked.includes(learner.link)) return false;
      return this.#links.isResponsiveFollower(id, nowMs);
    };
    return this.isLeaderDrained && !this.#membership.voters.some(isAwaited);
  }
}
