/** The counters and summaries that the rest of the server writes to. `metric-tables` names and reads them. */

export { ConnectionStats } from "./connection-stats.ts";
export { CpuMonitor } from "./cpu-monitor.ts";
export { namespaceKey } from "./namespace-key.ts";
export type { PipelineStats } from "./pipeline-stats.ts";
export { RecentQuantiles } from "./recent-quantiles.ts";
export { SampledTimer } from "./sampled-timer.ts";
export { type NotKeptReason, ServerStats, type TenantCounters } from "./server-stats.ts";
export { Distribution } from "./summary.ts";
