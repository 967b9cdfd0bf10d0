import { Capability } from "@vivarium/core/protocol";
import type { LearnerLinks } from "./learner-links.ts";
import type { Link } from "./link-io.ts";
import type { Membership } from "./membership.ts";

export interface DrainOptions {
  readonly membership: Membership;
  readonly links: LearnerLinks;
  /** The PING round that the leader sends together with DRAIN. */
  readonly round: number;
  readonly startMs: number;
  readonly timeoutMs: number;
}

/**
 * The first step of a leadership transfer. The members take no more writes, and the leader keeps committing until they
 * have answered those that they had taken. That keeps the clients whose requests the next term could not replay.
 *
 * Safety does not depend on it, and all writes wait meanwhile. So it waits only for voters, and only for half of its
 * timeout for one that does not answer a PING.
 */
export class Drain {
  /** Whether the leader has answered the requests of its own clients. */
  isLeaderDrained = false;
  readonly #options: DrainOptions;
  /** The links on which DRAIN is sent. A learner that connects later never gets it, and so never responds. */
  readonly #asked: readonly Link[];
  #waitsForSilentVoters = true;

  constructor(options: DrainOptions) {
    this.#options = options;
    this.#asked = options.links.activeWith(Capability.heldConnections);
  }

  /** When `isOver` must be called next. */
  get deadlineMs(): number {
    const { startMs, timeoutMs } = this.#options;
    return startMs + (this.#waitsForSilentVoters ? timeoutMs / 2 : timeoutMs);
  }

  isOver(nowMs: number): boolean {
    const { membership, links, round } = this.#options;
    if (nowMs >= this.deadlineMs) this.#waitsForSilentVoters = false;
    if (nowMs >= this.deadlineMs) return true;
    const isAwaited = (id: number): boolean => {
      const learner = links.linkOf(id);
      if (learner === undefined || learner.isDrained || !this.#asked.includes(learner.link)) return false;
      return (
        links.pings.hasAnswered(id, round) || (this.#waitsForSilentVoters && links.isResponsiveFollower(id, nowMs))
      );
    };
    return this.isLeaderDrained && !membership.voters.some(isAwaited);
  }
}
