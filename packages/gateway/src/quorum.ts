import type { ServerView } from "@vivarium/client";
import { Role, type VersionedMembership } from "@vivarium/core/protocol";

/** How far the voters that answer are from a quorum. */
export interface QuorumStatus {
  /** The number of participants. */
  readonly voters: number;
  /** The voters that answer, whether or not they serve clients. */
  readonly answering: number;
  /** The voters that could not be asked. */
  readonly unknown: number;
  /** The smallest number of further voters with which those that answer are a quorum. */
  readonly missing: number;
}

type Answer = Pick<ServerView, "id" | "state" | "responseTimeMs">;

const answers = ({ state }: Answer): boolean => state !== "no answer" && state !== "unknown";
/** A port that closes the connection without a response may require TLS, or belong to a proxy for a dead server. */
const isUnknown = (server: Answer): boolean =>
  server.state === "unknown" || (!answers(server) && server.responseTimeMs !== null);

/**
 * Returns a smallest set of voters that completes a quorum: more than half of the weight in more than half of the
 * groups. Without groups, all voters form one group, and weights do not apply.
 * @see QuorumMaj, QuorumHierarchical
 */
function missingVoters(membership: VersionedMembership, voters: number[], present: readonly Answer[]): number[] {
  const { groups, weights } = membership;
  const weightOf = (id: number) => (groups.size === 0 ? 1 : voters.includes(id) ? (weights.get(id) ?? 1) : 0);
  const sum = (ids: readonly number[]) => ids.reduce((total, id) => total + weightOf(id), 0);
  const isPresent = (id: number) => present.some((server) => server.id === id);
  const weightedGroups = (groups.size === 0 ? [voters] : [...groups.values()]).filter((ids) => sum(ids) > 0);
  const missingByGroup = weightedGroups.map((ids) => {
    const heaviestFirst = ids.filter((id) => !isPresent(id)).sort((a, b) => weightOf(b) - weightOf(a));
    let count = 0;
    while (2 * sum([...ids.filter(isPresent), ...heaviestFirst.slice(0, count)]) <= sum(ids)) count++;
    return heaviestFirst.slice(0, count);
  });
  missingByGroup.sort((a, b) => a.length - b.length);
  return missingByGroup.slice(0, Math.floor(weightedGroups.length / 2) + 1).flat();
}

/** Compares the servers that answer with a quorum. `summary` says in words what the ensemble lacks if it has no leader. */
export function checkQuorum(
  membership: VersionedMembership,
  servers: readonly Answer[],
): { quorum: QuorumStatus; summary: string } {
  const voters = membership.members.filter(({ role }) => role === Role.participant).map(({ id }) => id);
  const voting = servers.filter(({ id }) => id !== null && voters.includes(id));
  const [answering, unknown] = [voting.filter(answers), voting.filter(isUnknown)];
  const missing = missingVoters(membership, voters, answering).sort((a, b) => a - b);
  const quorum = {
    voters: voters.length,
    answering: answering.length,
    unknown: unknown.length,
    missing: missing.length,
  };
  const count = `${answering.length} of ${voters.length} voters ${answering.length === 1 ? "answers" : "answer"}`;
  if (missing.length === 0) {
    const advice = "If this lasts, check their logs and the network between them.";
    return { quorum, summary: `${count}, which is enough for a quorum, but none is the leader. ${advice}` };
  }
  // With groups, not every voter helps.
  const example = membership.groups.size === 0 ? "" : `, such as ${missing.map((id) => `server ${id}`).join(" and ")}`;
  if (unknown.length === 0) {
    return { quorum, summary: `No quorum: ${count}. A quorum needs ${missing.length} more${example}.` };
  }
  const caveat = `The state of ${unknown.length} ${unknown.length === 1 ? "voter" : "voters"} is unknown.`;
  return { quorum, summary: `${count}. A quorum needs up to ${missing.length} more${example}. ${caveat}` };
}
