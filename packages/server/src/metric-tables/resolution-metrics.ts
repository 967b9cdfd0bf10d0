import { counter, gauge, type MetricDefinition } from "./metric.ts";

/** Metrics for write resolution. See docs/internals/write-resolution.md. */
export const resolutionMetrics: readonly MetricDefinition[] = [
  counter(
    "write_resolution_known_count",
    "connections",
    "Reconnections after which this server told the client the outcome of all its interrupted writes.",
    "resolutionsKnown",
  ),
  counter(
    "write_resolution_unknown_count",
    "connections",
    "Reconnections after which this server did not know the outcomes, so that the writes failed with a connection loss.",
    "resolutionsUnknown",
  ),
  counter(
    "write_resolution_outcomes_count",
    "requests",
    "Replies that were lost with a connection and that this server delivered from its history.",
    "outcomesReturned",
  ),
  counter(
    "write_resolution_fenced_count",
    "requests",
    "Writes that this server, as leader, refused because their connection had been replaced or their session had ended.",
    "writesFenced",
  ),
  gauge(
    "write_history_retention_ms",
    "ms",
    "The time in which writes last filled `writeHistoryBytes`. A client that takes longer to reconnect gets no outcomes. 0 until the history is full.",
    "writeHistoryRetentionMs",
  ),
];
