import type { PipelineStats } from "../metrics/index.ts";
import { counter, distribution, type MetricDefinition, type MetricSource, summary } from "./metric.ts";

function field<Name extends keyof PipelineStats>(name: Name): (source: MetricSource) => PipelineStats[Name] {
  return ({ stats }) => stats.pipeline[name];
}

/**
 * Metrics for the stages of a request. They have the names of Apache ZooKeeper's request processors, and are measured
 * where this server does the same work.
 */
export const pipelineMetrics: readonly MetricDefinition[] = [
  counter(
    "prep_processor_request_queued",
    "requests",
    "Writes that this server received for validation as a leader. Apache ZooKeeper also counts the leader's reads.",
    field("writesSubmitted"),
  ),
  summary(
    "prep_processor_queue_size",
    "requests",
    "Forwarded requests that were waiting on the leader when another one arrived.",
    field("forwardedQueueSize"),
  ),
  distribution(
    "prep_processor_queue_time_ms",
    "ms",
    "Time that a forwarded request waited on the leader. For a server's own clients, see `request_throttle_queue_time_ms`.",
    field("forwardedWait"),
  ),
  summary(
    "prep_process_time",
    "ms",
    "Time to validate a write and encode its transaction. Sampled.",
    field("prepareTime"),
  ),
  distribution(
    "close_session_prep_time",
    "ms",
    "Time to prepare the transaction that closes a session and deletes its ephemeral nodes.",
    field("closeSessionPrepareTime"),
  ),
  summary(
    "proposal_process_time",
    "ms",
    "Time to queue a transaction for the log and the followers. Sampled.",
    field("proposeTime"),
  ),
  counter("outstanding_changes_queued", "changes", "Changes to nodes that were prepared.", field("changesQueued")),
  counter(
    "outstanding_changes_removed",
    "changes",
    "Prepared changes to nodes that were applied or rolled back.",
    field("changesRemoved"),
  ),
  summary(
    "requests_in_session_queue",
    "requests",
    "Length of a session's queue after a request entered it. The queue holds writes in flight and the reads behind them.",
    field("sessionQueueLength"),
  ),
  summary(
    "pending_session_queue_size",
    "sessions",
    "Sessions with queued requests when a batch of commits started.",
    field("sessionsWaiting"),
  ),
  summary(
    "write_commit_proc_req_queued",
    "requests",
    "Writes in all session queues when a batch of commits started.",
    field("writesWaiting"),
  ),
  summary(
    "read_commit_proc_req_queued",
    "requests",
    "Reads in all session queues when a batch of commits started.",
    field("readsWaiting"),
  ),
  summary(
    "commit_commit_proc_req_queued",
    "transactions",
    "Commits that were not applied yet when a batch started.",
    field("commitsWaiting"),
  ),
  counter(
    "request_commit_queued",
    "transactions",
    "Commits that this server applied while it served clients.",
    ({ stats }) => stats.pipeline.batchWrites.total,
  ),
  summary("write_commit_proc_issued", "transactions", "Commits applied in one batch.", field("batchWrites")),
  summary(
    "read_commit_proc_issued",
    "requests",
    "Reads answered without queuing each time a connection's input was processed.",
    field("immediateReads"),
  ),
  summary(
    "session_queues_drained",
    "requests",
    "Times that a session's queue advanced in one batch of commits: once for each answered write.",
    field("batchLocalWrites"),
  ),
  summary(
    "reads_after_write_in_session_queue",
    "requests",
    "Queued reads that were answered after one write.",
    field("readsAfterWrite"),
  ),
  summary(
    "reads_issued_from_session_queue",
    "requests",
    "Queued reads that were answered in one batch of commits.",
    field("batchReads"),
  ),
  summary(
    "commit_process_time",
    "ms",
    "Time to apply a batch of commits and answer the requests that waited for it. Sampled.",
    field("batchTime"),
  ),
  summary(
    "write_batch_time_in_commit_processor",
    "ms",
    "The same measurement as `commit_process_time`, because queued reads are answered within the batch.",
    field("batchTime"),
  ),
  distribution(
    "local_write_committed_time_ms",
    "ms",
    "Time that a committed write of this server's own client waited to be applied. Sampled.",
    field("localCommitWait"),
  ),
  distribution(
    "server_write_committed_time_ms",
    "ms",
    "Like `local_write_committed_time_ms`, for the writes of other servers' clients and internal writes. Sampled.",
    field("remoteCommitWait"),
  ),
  distribution(
    "write_final_proc_time_ms",
    "ms",
    "Time to apply a transaction to the tree and trigger its watches. Sampled.",
    field("applyTime"),
  ),
  distribution(
    "read_final_proc_time_ms",
    "ms",
    "Time to execute a read and encode its response. Sampled.",
    field("readTime"),
  ),
];
