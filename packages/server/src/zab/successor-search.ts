import { Capability } from "@vivarium/core/protocol";
import type { LeaderOptions } from "./leader-io.ts";
import type { LearnerLinks } from "./learner-links.ts";
import type { Proposals } from "./proposals.ts";

export interface SuccessorSearchOptions extends Pick<LeaderOptions, "id" | "membership" | "isStopping"> {
  readonly links: LearnerLinks;
  readonly proposals: Proposals;
  /** The PING round that the leader sent when the transfer began. */
  readonly round: number;
  readonly deadlineMs: number;
  /** The successor that a reconfig has named. The leader then stays a voter. Undefined if the next term must do without it. */
  readonly named: number | undefined;
}

/**
 * The second step of a leadership transfer: finds the follower that leads next. The membership does not change.
 *
 * The successor has the leader's whole log, and has answered a PING since the transfer began. Unless one was named, the
 * follower with the lowest ID is preferred: of each pair of servers, the one with the higher ID opens the election connection, so the
 * others have already reached that follower and need no DNS lookup.
 *
 * Safety does not depend on the choice, because the successor runs discovery like an elected leader.
 */
export class SuccessorSearch {
  readonly #options: SuccessorSearchOptions;

  constructor(options: SuccessorSearchOptions) {
    this.#options = options;
  }

  get deadlineMs(): number {
    return this.#options.deadlineMs;
  }

  /** Whether a follower has answered a PING since the transfer began, and understands HANDOVER. */
  isParticipating(serverId: number): boolean {
    const { links, round } = this.#options;
    return links.supports(serverId, Capability.leadershipTransfer) && links.pings.hasAnswered(serverId, round);
  }

  /** @returns the successor's ID; "wait" if it is too early to tell; "election" if there can be no successor */
  decide(nowMs: number): number | "wait" | "election" {
    const { membership, links, proposals, deadlineMs } = this.#options;
    const candidates = possibleSuccessors(this.#options, nowMs);
    if (candidates.length === 0) return "election";
    const isOverdue = nowMs >= deadlineMs;
    // Discovery does not count a follower whose log is longer than the successor's, so a successor that lags could fail
    // to get its quorum.
    const successor = (isOverdue ? candidates : candidates.slice(0, 1)).find(
      (voter) => this.isParticipating(voter) && !links.hasUnacknowledgedProposal(voter),
    );
    // A proposal that is still outstanding would leave its client without a reply from this term.
    const isSettled = proposals.length === 0 && membership.proposed === null;
    const participants = followersOf(this.#options, nowMs).filter((voter) => this.isParticipating(voter));
    const hasQuorum = hasQuorumWith(this.#options, participants);
    if (successor !== undefined && isSettled && hasQuorum) return successor;
    return isOverdue ? "election" : "wait";
  }
}

type Voters = Pick<SuccessorSearchOptions, "id" | "membership" | "isStopping" | "links" | "named">;

/** The followers that could lead next, in the order of preference. One that is stopping counts only towards the quorum. */
export function possibleSuccessors(voters: Voters, nowMs: number): number[] {
  const { membership, isStopping, named } = voters;
  const followers = followersOf(voters, nowMs);
  // A successor without a quorum could not establish its epoch, and waiting for it would only delay the election.
  if (!hasQuorumWith(voters, followers)) return [];
  return followers
    .filter((voter) => membership.weight(voter) > 0 && !isStopping?.(voter))
    .sort((a, b) => Number(b === named) - Number(a === named) || a - b);
}

function followersOf({ id, membership, links }: Voters, nowMs: number): number[] {
  return membership.voters.filter(
    (voter) =>
      voter !== id && links.isResponsiveFollower(voter, nowMs) && links.supports(voter, Capability.leadershipTransfer),
  );
}

function hasQuorumWith({ id, membership, named }: Voters, followers: readonly number[]): boolean {
  return membership.hasQuorum((voter) => followers.includes(voter) || (voter === id && named !== undefined));
}
