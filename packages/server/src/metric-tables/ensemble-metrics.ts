/** Metrics for replication: elections, the leader, learners and proposals. */
import { Role } from "@vivarium/core/protocol";
import { counter, distribution, gauge, labeledBy, type MetricDefinition, summary } from "./metric.ts";

export const ensembleMetrics: readonly MetricDefinition[] = [
  gauge(
    "quorum_size",
    "servers",
    "Voting members of the ensemble.",
    ({ ensemble }) => ensemble?.membership.voters.length,
  ),
  gauge(
    "fast_failover",
    "",
    "1 while a silent leader is replaced after 2 seconds, because every member has set fastFailover. Otherwise 0.",
    ({ ensemble }) => (ensemble ? Number(ensemble.hasShortTimeouts) : undefined),
  ),
  counter(
    "connections_kept_count",
    "connections",
    "Client connections that stayed open through a leader change.",
    "connectionsKept",
  ),
  labeledBy("reason").counter(
    "connections_not_kept_count",
    "connections",
    "Client connections that were closed because a term ended.",
    "connectionsNotKept",
  ),
  counter(
    "requests_replayed_count",
    "requests",
    "Requests that were unanswered when a term ended, and that this server processed again under the next leader.",
    "requestsReplayed",
  ),
  counter("looking_count", "elections", "Times this server has entered leader election.", "lookingCount"),
  summary("election_time", "ms", "Duration of leader elections.", "electionTime"),
  summary(
    "unavailable_time",
    "ms",
    "Time between two terms during which this server served no clients.",
    "unavailable",
  ),
  summary(
    "leader_unavailable_time",
    "ms",
    "Like `unavailable_time`, but only when this server became the leader.",
    "leaderUnavailable",
  ),
  gauge(
    "repair_in_progress",
    "",
    "1 while this member is being repaired from its peers, or is damaged and waits for a leader, otherwise 0.",
    ({ ensemble }) => {
      return ensemble && Number(ensemble.repair.state === "repairing");
    },
  ),
  gauge("repair_attempts", "repairs", "Automatic repairs of this member in the last 24 hours.", ({ ensemble }) => {
    return ensemble?.repair.recentAttempts;
  }),
  gauge("join_in_progress", "", "1 while this member is joining an existing cluster, otherwise 0.", ({ ensemble }) => {
    return ensemble && Number(ensemble.repair.state === "joining");
  }),
];

export const leaderMetrics: readonly MetricDefinition[] = [
  gauge("leader_uptime", "ms", "How long this leader has served.", ({ leader, server }) => {
    return leader && server ? server.clock.monotonicMs() - server.startedMs : undefined;
  }),
  gauge(
    "learners",
    "connections",
    "Learners connected to this leader, whether synced or not.",
    ({ leader }) => leader?.learners,
  ),
  gauge("synced_followers", "servers", "Followers synced with this leader.", ({ leader }) => leader?.syncedFollowers),
  gauge("synced_non_voting_followers", "servers", "Synced followers that do not vote.", ({ leader }) => {
    return leader?.syncedNonVotingFollowers;
  }),
  gauge("synced_observers", "servers", "Synced observers that replicate from this server.", ({ leader, ensemble }) => {
    return leader?.syncedObservers ?? ensemble?.observers?.length;
  }),
  gauge(
    "pending_syncs",
    "requests",
    "Unanswered `sync` requests of this leader's own clients.",
    ({ leader }) => leader?.pendingSyncs,
  ),
  gauge("last_proposal_size", "bytes", "Size of this leader's last proposal; -1 before the first.", ({ leader }) => {
    return leader?.proposalSizes.last;
  }),
  gauge(
    "max_proposal_size",
    "bytes",
    "Size of this leader's largest proposal.",
    ({ leader }) => leader?.proposalSizes.max,
  ),
  gauge(
    "min_proposal_size",
    "bytes",
    "Size of this leader's smallest proposal.",
    ({ leader }) => leader?.proposalSizes.min,
  ),
  counter("proposal_count", "transactions", "Transactions proposed as a leader.", "proposals"),
  counter("commit_count", "transactions", "Transactions committed as a leader.", "commits"),
  distribution("quorum_ack_latency", "ms", "Time from a proposal to its acknowledgement by a quorum.", "quorumAck"),
  labeledBy("server").distribution(
    "ack_latency",
    "ms",
    "Time from a proposal to its acknowledgement by one server.",
    "acks",
  ),
  labeledBy("server").summary(
    "learner_handler_qp_size",
    "packets",
    "Packets that were queued for a learner when they were written to its connection.",
    "learnerQueueSizes",
  ),
  labeledBy("server").distribution(
    "learner_handler_qp_time_ms",
    "ms",
    "Time that the first of those packets was queued.",
    "learnerQueueWaits",
  ),
  counter("snap_count", "snapshots", "Learners synced by sending a full snapshot.", "snapshotsSent"),
  counter("diff_count", "syncs", "Learners synced without a snapshot.", "diffsSent"),
  summary(
    "inflight_snap_count",
    "learners",
    "Concurrent snapshot syncs, sampled when one starts.",
    "snapshotSyncsInFlight",
  ),
  summary("inflight_diff_count", "learners", "Concurrent diff syncs, sampled when one starts.", "diffSyncsInFlight"),
  counter(
    "revalidate_count",
    "sessions",
    "Sessions that learners revalidated with this leader after a client reconnected.",
    "revalidationsReceived",
  ),
];

export const learnerMetrics: readonly MetricDefinition[] = [
  gauge("observer_master_id", "", "ID of the server that this observer replicates from.", ({ ensemble }) => {
    return ensemble?.membership.self.role === Role.observer ? (ensemble.masterId ?? undefined) : undefined;
  }),
  counter(
    "learner_proposal_received_count",
    "transactions",
    "Proposals received by this learner.",
    "proposalsReceived",
  ),
  counter("learner_commit_received_count", "transactions", "Commits received by this learner.", "commitsReceived"),
  distribution(
    "proposal_latency",
    "ms",
    "Time from a transaction's creation on the leader to the arrival of its proposal on this server.",
    "proposalLatency",
  ),
  distribution(
    "commit_propagation_latency",
    "ms",
    "Time from a transaction's creation on the leader to the arrival of its commit on this server.",
    "commitLatency",
  ),
  distribution(
    "proposal_ack_creation_latency",
    "ms",
    "Time from a transaction's creation on the leader until it is durable on this server, which may be the leader.",
    "ackCreation",
  ),
  distribution(
    "om_commit_process_time_ms",
    "ms",
    "Time that this follower took to pass a commit on to its observers (`observerMasterPort`). Sampled.",
    "observerRelay",
  ),
  summary("follower_sync_time", "ms", "Time this follower took to sync with the leader.", "followerSync"),
  summary("observer_sync_time", "ms", "Time this observer took to sync.", "observerSync"),
];
