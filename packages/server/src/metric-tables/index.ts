/** The name and description of every metric, and how its value is read from a running server. */

export { tenantUsages } from "../requests/index.ts";
export { collectMetrics, metricDefinitions } from "./all-metrics.ts";
export type { Metric, Sample } from "./metric.ts";
