import type { LearnerLink } from "./learner-link.ts";
import type { Membership } from "./membership.ts";

/**
 * Tracks which PING rounds a quorum has answered. The leader sends each round to all active learners at once, and each
 * learner responds in order. So the number of its responses identifies the last round that it has answered.
 */
export class PingRounds {
  readonly #ownId: number;
  readonly #membership: Membership;
  readonly #linkOf: (serverId: number) => LearnerLink | undefined;
  #round = 0;
  #lastAnsweredRound = 0;

  /** @param linkOf returns a server's connection, if it has one */
  constructor(ownId: number, membership: Membership, linkOf: (serverId: number) => LearnerLink | undefined) {
    this.#ownId = ownId;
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
    if (round <= this.#lastAnsweredRound) return true;
    const isAnswered = round <= this.#round && this.#membership.hasQuorum((id) => this.hasAnswered(id, round));
    if (isAnswered) this.#lastAnsweredRound = round;
    return isAnswered;
  }

  /** Whether a follower has answered that round, or a later one. */
  hasAnswered(serverId: number, round: number): boolean {
    if (serverId === this.#ownId) return true;
    const link = this.#linkOf(serverId);
    return link?.follower === true && link.answeredRound >= round;
  }
}
