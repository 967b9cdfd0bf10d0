// Bugs in early commits, which both the scenarios and the random runs must find. See docs/internals/early-commits.md.
import type { Edit } from "@vivarium/test-support/mutants";

interface Bug extends Edit {
  readonly bug: string;
  readonly also?: readonly Edit[];
}

export const BEFORE_LEADER_FSYNC: Bug = {
  bug: "a follower commits early without waiting for the leader's fsync",
  file: "zab/leader.ts",
  from: "this.#links.feed.propose(zxid, entry);",
  to: "this.#links.feed.propose(zxid, entry); this.#links.earlyCommits.announce(zxid, this.#links.feed.followers);",
  also: [
    { file: "zab/leader.ts", from: "zxid < this.#proposals.first)", to: "true)" },
    { file: "ensemble/term/durable-before-sent.ts", from: "case QuorumPacketType.DURABLE:", to: "case null:" },
  ],
};

export const BEFORE_FOLLOWER_FSYNC: Bug = {
  bug: "a follower commits early without waiting for its own fsync",
  file: "zab/learner.ts",
  from: "Math.min(this.#durable, this.#durableOnLeader)",
  to: "this.#durableOnLeader",
};

export const WITHOUT_QUORUM: Bug = {
  bug: "a follower commits early although it and the leader are no quorum",
  file: "zab/early-commits.ts",
  from: "membership.hasQuorum((id) => id === ownId || id === serverId)",
  to: "membership.isVoter(serverId)",
};

export const WITHOUT_JOINING_RULE: Bug = {
  bug: "a leader syncs a follower whose early commits it has not committed",
  file: "zab/early-commits.ts",
  from: "this.#announced.get(memberIdOf(learner.serverId)) ?? -1",
  to: "-1",
};
