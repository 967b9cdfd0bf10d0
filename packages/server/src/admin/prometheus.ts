/**
 * Exposes the metrics to Prometheus, with the names and labels of Apache ZooKeeper's PrometheusMetricsProvider. The
 * server records the metrics itself; `prom-client` only formats them and adds the process metrics.
 */

import { escapeControls } from "@vivarium/core/runtime";
import { collectDefaultMetrics, type Metric as PrometheusMetric, Registry } from "prom-client";
import {
  collectMetrics,
  type Distribution,
  type Metric,
  RecentQuantiles,
  type Sample,
  type ServerStatus,
} from "../service/index.ts";

export interface PrometheusExporter {
  readonly contentType: string;
  text(): Promise<string>;
}

export interface PrometheusExporterOptions {
  status(): ServerStatus;
  /** Whether to include the Node.js process metrics. */
  readonly includesProcessMetrics: boolean;
}

export function prometheusExporter({ status, includesProcessMetrics }: PrometheusExporterOptions): PrometheusExporter {
  const process = new Registry();
  if (includesProcessMetrics) collectDefaultMetrics({ register: process });
  const recent = new RecentQuantiles();
  return {
    contentType: process.contentType,
    async text() {
      const registry = new Registry();
      for (const metric of collectMetrics(status())) registry.registerMetric(asMetric(metric, recent));
      const parts = [await registry.metrics(), includesProcessMetrics ? await process.metrics() : ""];
      return parts.filter((part) => part !== "").join("\n");
    },
  };
}

interface Value {
  readonly value: number;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly metricName?: string;
}

/** Adapts a metric's current values for a `prom-client` registry. */
function asMetric(metric: Metric, recent: RecentQuantiles): PrometheusMetric {
  const { name, kind: type, unit } = metric;
  const help = unit === "ms" || unit === "bytes" ? `${metric.help} In ${unit}.` : metric.help;
  const values = metric.kind === "summary" ? summaryValues(metric, recent) : metric.samples.map(plainValue);
  // The metric classes of prom-client keep their own values. A registry needs only `name` and `get`.
  return { name, get: async () => ({ name, type, help, values, aggregator: "sum" }) } as unknown as PrometheusMetric;
}

const labelsOf = ({ key }: Sample<unknown>) => (key === undefined ? {} : { key: escapeControls(key) });

function plainValue(sample: Sample<number>): Value {
  return { value: sample.value, labels: labelsOf(sample) };
}

function summaryValues({ name, samples, isDetailed }: Metric & { kind: "summary" }, recent: RecentQuantiles): Value[] {
  const parts = isDetailed ? [0.5, 0.9, 0.99] : [0.5];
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
