import type { SessionPasswordStatus } from "../auth/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import { tenantUsages } from "../requests/index.ts";
import type { DigestAlarm, EnsembleStatus, ServerInService } from "../service/index.ts";
import { connectionMetrics, packetMetrics } from "./client-metrics.ts";
import { cpuMetrics } from "./cpu-metrics.ts";
import { quotaMetrics, storageMetrics, treeMetrics, watchMetrics } from "./data-metrics.ts";
import { ensembleMetrics, leaderMetrics, learnerMetrics } from "./ensemble-metrics.ts";
import type { Metric, MetricDefinition } from "./metric.ts";
import { pipelineMetrics } from "./pipeline-metrics.ts";
import { processMetrics } from "./process-metrics.ts";
import { quotaSums } from "./quota-sums.ts";
import { operationMetrics, requestMetrics } from "./request-metrics.ts";
import { resolutionMetrics } from "./resolution-metrics.ts";
import { tenantMetrics } from "./tenant-metrics.ts";

/** All metric definitions, grouped by topic. */
export const metricDefinitions: Readonly<Record<string, readonly MetricDefinition[]>> = {
  "Ensemble and elections": ensembleMetrics,
  Leader: leaderMetrics,
  "Followers and observers": learnerMetrics,
  "Connections and sessions": connectionMetrics,
  "Network traffic": packetMetrics,
  "Request latency and throttling": requestMetrics,
  "Request pipeline": pipelineMetrics,
  "Write resolution": resolutionMetrics,
  "Requests by type": operationMetrics,
  "Znodes and digests": treeMetrics,
  Watches: watchMetrics,
  Quotas: quotaMetrics,
  "Usage by tenant": tenantMetrics,
  "Fsync, snapshots and archiving": storageMetrics,
  "Process memory and file descriptors": processMetrics,
  "CPU and threads": cpuMetrics,
};

const rows = Object.values(metricDefinitions).flat();

/** Reads the current values. Omits metrics that do not apply to this server's role, or while it is not serving. */
export function* collectMetrics(status: {
  readonly server: ServerInService | null;
  readonly stats: ServerStats;
  readonly digestAlarm?: DigestAlarm["state"];
  readonly missingUsages?: ReadonlyMap<string, boolean> | undefined;
  readonly sessionPasswords?: SessionPasswordStatus | undefined;
  readonly ensemble?: EnsembleStatus | undefined;
}): Generator<Metric, void, void> {
  const { server, ensemble } = status;
  const tenants = server === null ? [] : tenantUsages(server);
  const source = { ...status, ensemble, leader: ensemble?.leader, quotas: quotaSums(server), tenants };
  for (const row of rows) {
    const metric = row.read(source);
    if (metric !== undefined) yield metric;
  }
}
