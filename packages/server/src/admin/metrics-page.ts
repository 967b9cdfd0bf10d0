/**
 * Exposes the metrics to Prometheus, with the names and labels of Apache ZooKeeper's PrometheusMetricsProvider. The
 * server records the metrics itself; `prom-client` only formats them and adds the process metrics.
 */

import { escapeControls } from "@vivarium/core/runtime";
import { collectDefaultMetrics, type Metric as PrometheusMetric, Registry } from "prom-client";
import { type Distribution, type Figure, figuresOf, Recent, type Sample, type ServerFacts } from "../service/index.ts";

export interface MetricsPage {
  readonly contentType: string;
  text(): Promise<string>;
}

export interface MetricsPageOptions {
  facts(): ServerFacts;
  /** Whether to include the Node.js process metrics. */
  readonly ofProcess: boolean;
}

export function metricsPage({ facts, ofProcess }: MetricsPageOptions): MetricsPage {
  const process = new Registry();
  if (ofProcess) collectDefaultMetrics({ register: process });
  const recent = new Recent();
  return {
    contentType: process.contentType,
    async text() {
      const registry = new Registry();
      for (const figure of figuresOf(facts())) registry.registerMetric(asMetric(figure, recent));
      const parts = [await registry.metrics(), ofProcess ? await process.metrics() : ""];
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
function asMetric(figure: Figure, recent: Recent): PrometheusMetric {
  const { name, kind: type, unit } = figure;
  const help = unit === "ms" || unit === "bytes" ? `${figure.help} In ${unit}.` : figure.help;
  const values = figure.kind === "summary" ? summaryValues(figure, recent) : figure.samples.map(plainValue);
  // The metric classes of prom-client keep their own values. A registry needs only `name` and `get`.
  return { name, get: async () => ({ name, type, help, values, aggregator: "sum" }) } as unknown as PrometheusMetric;
}

const labelsOf = ({ key }: Sample<unknown>) => (key === undefined ? {} : { key: escapeControls(key) });

function plainValue(sample: Sample<number>): Value {
  return { value: sample.value, labels: labelsOf(sample) };
}

function summaryValues({ name, samples, isDetailed }: Figure & { kind: "summary" }, recent: Recent): Value[] {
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
