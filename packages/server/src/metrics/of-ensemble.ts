/** Figures of agreement: elections, the leader and its learners, proposals. */
import { Role } from "@vivarium/core/protocol";
import { by, counter, distribution, type FigureRow, gauge, summary } from "./figure.ts";

export const ensembleFigures: readonly FigureRow[] = [
  gauge(
    "quorum_size",
    "servers",
    "Members of the ensemble that vote.",
    ({ ensemble }) => ensemble?.membership.voters.length,
  ),
  counter("looking_count", "elections", "Times this server has looked for a leader.", "lookingCount"),
  summary("election_time", "ms", "How long elections took.", "electionTime"),
  summary("unavailable_time", "ms", "How long this server served nobody between two terms.", "unavailable"),
  summary("leader_unavailable_time", "ms", "The same, where it came back as the leader.", "leaderUnavailable"),
  gauge(
    "repair_in_progress",
    "",
    "1 while this member is being repaired from its peers, otherwise 0.",
    ({ ensemble }) => {
      return ensemble && Number(ensemble.repair.state === "repairing");
    },
  ),
  gauge(
    "repair_attempts",
    "repairs",
    "Automatic repairs of this member within `repair.attemptWindowMs`.",
    ({ ensemble }) => {
      return ensemble?.repair.recentAttempts;
    },
  ),
  gauge("join_in_progress", "", "1 while this member is joining an existing cluster, otherwise 0.", ({ ensemble }) => {
    return ensemble && Number(ensemble.repair.state === "joining");
  }),
];

export const leaderFigures: readonly FigureRow[] = [
  gauge("leader_uptime", "ms", "How long this leader has served.", ({ leader, server }) => {
    return leader && server ? server.clock.monotonicMs() - server.startedMs : undefined;
  }),
  gauge(
    "learners",
    "connections",
    "Connections of learners to this leader, however far they are.",
    ({ leader }) => leader?.learners,
  ),
  gauge("synced_followers", "servers", "Followers in step with this leader.", ({ leader }) => leader?.syncedFollowers),
  gauge("synced_non_voting_followers", "servers", "Followers in step that do not vote.", ({ leader }) => {
    return leader?.syncedNonVotingFollowers;
  }),
  gauge("synced_observers", "servers", "Observers that learn from this server.", ({ leader, ensemble }) => {
    return leader?.syncedObservers ?? ensemble?.observers?.length;
  }),
  gauge(
    "pending_syncs",
    "requests",
    "Requests `sync` of this leader's own clients that are not answered yet.",
    ({ leader }) => leader?.pendingSyncs,
  ),
  gauge("last_proposal_size", "bytes", "This leader's last proposal; -1 before the first.", ({ leader }) => {
    return leader?.proposalSizes.last;
  }),
  gauge("max_proposal_size", "bytes", "This leader's largest proposal.", ({ leader }) => leader?.proposalSizes.max),
  gauge("min_proposal_size", "bytes", "This leader's smallest proposal.", ({ leader }) => leader?.proposalSizes.min),
  counter("proposal_count", "transactions", "Transactions proposed as a leader.", "proposals"),
  counter("commit_count", "transactions", "Transactions committed as a leader.", "commits"),
  distribution("quorum_ack_latency", "ms", "From a proposal to the acknowledgement of a quorum.", "quorumAck"),
  by("server").distribution("ack_latency", "ms", "From a proposal to one server's acknowledgement.", "acks"),
  counter("snap_count", "snapshots", "Whole snapshots sent to bring learners into step.", "snapshotsSent"),
  counter("diff_count", "differences", "Learners brought into step without a snapshot.", "differencesSent"),
  summary(
    "inflight_snap_count",
    "learners",
    "Learners that were being sent a snapshot when one more was.",
    "snapshotsUnderWay",
  ),
  summary(
    "inflight_diff_count",
    "learners",
    "Learners that were being sent what they lacked when one more was.",
    "differencesUnderWay",
  ),
  counter(
    "revalidate_count",
    "sessions",
    "Sessions that learners asked this leader about, because their clients had moved.",
    "revalidationsHeard",
  ),
];

export const learnerFigures: readonly FigureRow[] = [
  gauge("observer_master_id", "", "The server that this observer learns from.", ({ ensemble }) => {
    return ensemble?.membership.self.role === Role.observer ? (ensemble.masterId ?? undefined) : undefined;
  }),
  counter(
    "learner_proposal_received_count",
    "transactions",
    "Transactions proposed to this learner.",
    "proposalsReceived",
  ),
  counter(
    "learner_commit_received_count",
    "transactions",
    "Transactions committed to this learner.",
    "commitsReceived",
  ),
  distribution(
    "proposal_latency",
    "ms",
    "From a transaction's birth on the leader to the arrival of its proposal here.",
    "proposalLatency",
  ),
  distribution(
    "commit_propagation_latency",
    "ms",
    "From a transaction's birth on the leader to the arrival of its commit here.",
    "commitLatency",
  ),
  summary("follower_sync_time", "ms", "How long this follower took to come into step.", "followerSync"),
  summary("observer_sync_time", "ms", "How long this observer took to come into step.", "observerSync"),
];
