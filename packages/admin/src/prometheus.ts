import { escapeControls } from "@vivarium/core/runtime";
import { collectMetrics, type Metric, type Sample } from "@vivarium/server/internal/metric-tables";
import { type Distribution, RecentQuantiles } from "@vivarium/server/internal/metrics";
import type { ServerStatus } from "@vivarium/server/internal/service";
import { collectDefaultMetrics, type Metric as PrometheusMetric, Registry } from "prom-client";
import { DiskMetrics } from "./disk-metrics.ts";
import { jvmMetrics } from "./jvm-metrics.ts";
import type { MetricFamily, MetricValue } from "./metric-family.ts";
import { type PrometheusNames, prometheusNames } from "./prometheus-names.ts";

export interface PrometheusExporter {
  readonly contentType: string;
  text(): Promise<string>;
}

export interface PrometheusExporterOptions {
  status(): ServerStatus;
  /** Whether to include the process metrics: `process_`, `nodejs_` and `jvm_`. */
  readonly includesProcessMetrics: boolean;
}

/**
 * Exposes the metrics to Prometheus, with the names and labels of Apache ZooKeeper's PrometheusMetricsProvider. The
 * server records the metrics itself; `prom-client` only formats them and adds the process metrics.
 */
export function prometheusExporter({ status, includesProcessMetrics }: PrometheusExporterOptions): PrometheusExporter {
  const process = new Registry();
  if (includesProcessMetrics) collectDefaultMetrics({ register: process });
  const recent = new RecentQuantiles();
  const { dataDir, dataLogDir } = status().config;
  const names = prometheusNames[status().config.prometheusNames];
  const disks = new DiskMetrics({ dataDir, dataLogDir });
  return {
    contentType: process.contentType,
    async text() {
      const diskFamilies = await disks.read();
      const serverFamilies = [...collectMetrics(status())].map((metric) => familyOf(metric, recent, names));
      recent.forgetUnread();
      const families = [
        ...diskFamilies,
        ...serverFamilies,
        ...(includesProcessMetrics ? await jvmMetrics(status(), process) : []),
      ];
      const registry = new Registry();
      for (const family of families) registry.registerMetric(asMetric({ ...family, name: names.nameOf(family) }));
      const parts = [await registry.metrics(), includesProcessMetrics ? await process.metrics() : ""];
      return parts.filter((part) => part !== "").join("\n");
    },
  };
}

/** The metric classes of `prom-client` keep their own values. A registry needs only `name` and `get`. */
function asMetric(family: MetricFamily): PrometheusMetric {
  return { name: family.name, get: async () => ({ ...family, aggregator: "sum" }) } as unknown as PrometheusMetric;
}

function familyOf(metric: Metric, recent: RecentQuantiles, { quantiles }: PrometheusNames): MetricFamily {
  const { name, kind: type, unit } = metric;
  const help = unit === "ms" || unit === "bytes" ? `${metric.help} In ${unit}.` : metric.help;
  const values = metric.kind === "summary" ? summaryValues(metric, recent, quantiles) : metric.samples.map(plainValue);
  return { name, type, help, values };
}

const labelsOf = ({ key }: Sample<unknown>) => (key === undefined ? {} : { key: escapeControls(key) });

function plainValue(sample: Sample<number>): MetricValue {
  return { value: sample.value, labels: labelsOf(sample) };
}

function summaryValues(
  { name, samples, isDetailed }: Metric & { kind: "summary" },
  recent: RecentQuantiles,
  detailedQuantiles: readonly number[],
): MetricValue[] {
  const parts = isDetailed ? detailedQuantiles : [0.5];
  const nowMs = performance.now();
  return samples.flatMap((sample: Sample<Distribution>) => {
    const labels = labelsOf(sample);
    const quantile = recent.quantiles(`${name} ${sample.key ?? ""}`, sample.value, nowMs);
    return [
      ...parts.map((part) => ({ value: quantile(part), labels: { ...labels, quantile: part } })),
      { value: sample.value.total, labels, metricName: `${name}_sum` },
      { value: sample.value.count, labels, metricName: `${name}_count` },
    ];
  });
}
