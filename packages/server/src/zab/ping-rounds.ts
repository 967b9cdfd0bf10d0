import type { LearnerLink } from "./learner-link.ts";
import type { Membership } from "./membership.ts";

/**
 * Tracks which PING rounds a quorum has answered. The leader sends each round to all active learners at once, and each
 * learner responds in order. So the number of its responses identifies the last round that it has answered.
 */
export class PingRounds {
  readonly #own: number;
  readonly #membership: Membership;
  readonly #linkOf: (serverId: number) => LearnerLink | undefined;
  #round = 0;
  #answered = 0;

  /** @param linkOf returns a server's connection, if it has one */
  constructor(own: number, membership: Membership, linkOf: (serverId: number) => LearnerLink | undefined) {
    this.#own = own;
    this.#membership = membership;
    this.#linkOf = linkOf;
  }

  /** The last round sent. */
  get round(): number {
    return this.#round;
  }

  begin(): void {
    this.#round++;
  }

  /** Whether a quorum has answered that round, or a later one. */
  isAnswered(round: number): boolean {
    if (round <= this.#answered) return true;
    const isAnswered = round <= this.#round && this.#membership.hasQuorum((id) => this.#hasAnswered(id, round));
    if (isAnswered) this.#answered = round;
    return isAnswered;
  }

  #hasAnswered(serverId: number, round: number): boolean {
    if (serverId === this.#own) return true;
    const link = this.#linkOf(serverId);
    return link?.follower === true && link.answeredRound >= round;
  }
}
