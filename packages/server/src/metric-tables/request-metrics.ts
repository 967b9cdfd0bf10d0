/** Metrics for request latency, throttling and counts by type. */
import { ExtendedOp, OpCode } from "@vivarium/core/protocol";
import { counter, distribution, fraction, gauge, labeledBy, type MetricDefinition } from "./metric.ts";

export const requestMetrics: readonly MetricDefinition[] = [
  fraction(
    "avg_latency",
    "ms",
    "Average time from a request's arrival to its response.",
    ({ stats }) => stats.latency.average,
  ),
  gauge(
    "max_latency",
    "ms",
    "Longest time from a request's arrival to its response.",
    ({ stats }) => stats.latency.max,
  ),
  gauge(
    "min_latency",
    "ms",
    "Shortest time from a request's arrival to its response.",
    ({ stats }) => stats.latency.min,
  ),
  distribution("readlatency", "ms", "Time from a read's arrival to its response.", "readLatency"),
  distribution("updatelatency", "ms", "Time from a write's arrival to its response.", "updateLatency"),
  gauge(
    "outstanding_requests",
    "requests",
    "Requests that are not answered yet.",
    ({ server }) => server?.dispatcher.outstanding,
  ),
  counter(
    "request_throttle_wait_count",
    "connections",
    "Times a connection was paused because of a request limit.",
    "throttleWaits",
  ),
  distribution("request_throttle_queue_time_ms", "ms", "Time that throttled requests waited.", "throttleWait"),
  counter(
    "throttled_ops",
    "requests",
    "Requests answered THROTTLEDOP after waiting for too long, or because an Apache member forwarded too many.",
    "throttledOps",
  ),
  counter(
    "stale_requests",
    "requests",
    "Requests that were older than their session's timeout.",
    "staleRequestsDropped",
  ),
  counter(
    "stale_requests_dropped",
    "requests",
    "Stale requests that were dropped; always equal to `stale_requests`.",
    "staleRequestsDropped",
  ),
  counter("stale_replies", "requests", "Writes that completed after their client had disconnected.", "staleReplies"),
  counter(
    "large_requests_rejected",
    "requests",
    "Requests refused by `largeRequestMaxBytes`.",
    "largeRequestsRejected",
  ),
  labeledBy("rule").counter(
    "rate_limit_waits",
    "requests",
    "Times a `rateLimit.X` made a connection wait.",
    "rateWaits",
  ),
  labeledBy("rule").counter(
    "rate_limit_refusals",
    "requests",
    "Requests that a `rateLimit.X` refused.",
    "rateRefusals",
  ),
  labeledBy("namespace").summary(
    "read_per_namespace",
    "bytes",
    "Size of the path, data and Stat of each read (`metrics.perNamespace`). Beyond 100 existing namespaces, the name is `_others`.",
    "readBytes",
  ),
  labeledBy("namespace").summary(
    "write_per_namespace",
    "bytes",
    "Size of the path and data of each write (`metrics.perNamespace`), limited in the same way.",
    "writeBytes",
  ),
];

/** Request types under their metric names in Apache ZooKeeper 3.10, and those of the protocol extensions. */
const OPERATIONS = {
  add_watch: [OpCode.addWatch],
  check: [OpCode.check],
  check_watches: [OpCode.checkWatches],
  check_not_exists: [ExtendedOp.checkNotExists],
  close_session: [OpCode.closeSession],
  create: [OpCode.create, OpCode.create2, OpCode.createContainer, OpCode.createTTL],
  create_if_not_exists: [ExtendedOp.createIfNotExists],
  create_session: [OpCode.createSession],
  delete: [OpCode.delete],
  exists: [OpCode.exists],
  get_acl: [OpCode.getACL],
  get_all_children_number: [OpCode.getAllChildrenNumber],
  get_children: [
    OpCode.getChildren,
    OpCode.getChildren2,
    ExtendedOp.listChildren,
    ExtendedOp.listWaiters,
    ExtendedOp.findChildren,
  ],
  get_data: [OpCode.getData],
  get_ephemerals: [OpCode.getEphemerals],
  get_lifetime: [ExtendedOp.getLifetime],
  list_filtered: [ExtendedOp.filteredList],
  list_with_data: [ExtendedOp.listWithData],
  multi: [OpCode.multi],
  multi_read: [OpCode.multiRead],
  open_stream: [ExtendedOp.openStream],
  ping: [OpCode.ping],
  reconfig: [OpCode.reconfig],
  remove_recursive: [ExtendedOp.removeRecursive],
  remove_watches: [OpCode.removeWatches],
  set_acl: [OpCode.setACL],
  set_data: [OpCode.setData],
  set_watches: [OpCode.setWatches, OpCode.setWatches2],
  sync: [OpCode.sync],
  who_am_i: [OpCode.whoAmI],
} as const;

export const operationMetrics: readonly MetricDefinition[] = [
  counter("op_count_total", "requests", "Requests answered by this server.", ({ stats }) => stats.operations()),
  ...Object.entries(OPERATIONS).map(([name, types]) =>
    counter(`op_count_${name}`, "requests", `Requests of type ${name} answered by this server.`, ({ stats }) =>
      stats.operations(...types),
    ),
  ),
];
