/**
 * Apache ZooKeeper 3.9.5 metrics that this server does not export, with the reasons. Exporting a constant zero would
 * hide that nothing is measured.
 */
export const unsupportedMetrics: readonly { readonly reason: string; readonly names: readonly string[] }[] = [
  {
    reason:
      "There is no commit processor. A read is answered on arrival, or after its session's earlier writes; see `readlatency` and `updatelatency`.",
    names: splitNames(`
      read_commit_proc_req_queued write_commit_proc_req_queued commit_commit_proc_req_queued request_commit_queued
      read_commit_proc_issued write_commit_proc_issued read_commitproc_time_ms write_commitproc_time_ms
      local_write_committed_time_ms server_write_committed_time_ms commit_process_time write_batch_time_in_commit_processor
      concurrent_request_processing_in_commit_processor time_waiting_empty_pool_in_commit_processor_read_ms
      requests_in_session_queue pending_session_queue_size reads_after_write_in_session_queue
      reads_issued_from_session_queue session_queues_drained requests_not_forwarded_to_commit_processor
      skip_learner_request_to_next_processor_count`),
  },
  {
    reason:
      "There are no request processor queues. Writes are prepared, and reads and committed writes are executed, in the event-loop turn in which they arrive.",
    names: splitNames(`
      prep_processor_queue_time_ms prep_processor_queue_size prep_processor_request_queued prep_process_time
      proposal_process_time close_session_prep_time sync_process_time read_final_proc_time_ms write_final_proc_time_ms
      learner_request_processor_queue_size outstanding_changes_queued outstanding_changes_removed`),
  },
  {
    reason: "Packets for other servers are written directly to the socket, and sockets are closed without waiting.",
    names: splitNames("learner_handler_qp_size learner_handler_qp_time_ms socket_closing_time"),
  },
  {
    reason: "An acknowledgement is sent as soon as its fsync completes; see `sync_processor_queue_and_flush_time_ms`.",
    names: ["proposal_ack_creation_latency"],
  },
  {
    reason: "There is no response cache. Responses are serialized directly from the tree.",
    names: splitNames(`
      response_packet_cache_hits response_packet_cache_misses response_packet_get_children_cache_hits
      response_packet_get_children_cache_misses`),
  },
  {
    reason: "There is no dead-watcher cleaner. The watch table removes the watches of a closed connection itself.",
    names: splitNames(`
      add_dead_watcher_stall_time dead_watchers_queued dead_watchers_cleared dead_watchers_cleaner_latency`),
  },
  { reason: "There is no Netty.", names: ["netty_queued_buffer_capacity"] },
  { reason: "The server logs the first unrecoverable error and shuts down.", names: ["unrecoverable_error_count"] },
  {
    reason: "A commit is forwarded to observers in the event-loop turn in which it arrives.",
    names: splitNames("om_proposal_process_time_ms om_commit_process_time_ms"),
  },
  {
    reason: "Checks of the `ensemble` scheme are not counted. Rejected clients are logged.",
    names: splitNames("ensemble_auth_success ensemble_auth_fail ensemble_auth_skip"),
  },
  {
    reason: "Depends on `leader.maxTimeToWaitForEpoch`, which this version does not implement.",
    names: ["quit_leading_due_to_disloyal_voter"],
  },
];

function splitNames(text: string): string[] {
  return text.trim().split(/\s+/);
}
