import { metricDefinitions } from "../all-metrics.ts";
import type { MetricDefinition } from "../metric.ts";
import { unsupportedMetrics } from "./unsupported-metrics.ts";

/** Renders the metric definitions as docs/reference/metrics.md. */
export function metricsPage(): string {
  const sections = Object.entries(metricDefinitions).map(([title, rows]) =>
    [`## ${title}`, "", "| Name | Kind (unit) | Description |", "|---|---|---|", ...lines(rows)].join("\n"),
  );
  const missing = unsupportedMetrics.map(
    ({ reason, names }) => `| ${names.map((name) => `\`${name}\``).join(" ")} | ${reason} |`,
  );
  const others = ["## Unsupported metrics", "", "| Apache ZooKeeper metrics | Reason |", "|---|---|", ...missing].join(
    "\n",
  );
  return `${[introduction, ...sections, prometheusOnly, others].join("\n\n")}\n`;
}

/** Metrics that differ only in a part of their names. Each family has one row, with this description. */
const FAMILIES: readonly (readonly [names: RegExp, help: string])[] = [
  [/^op_count_(?!total$)/, "Requests of that type answered by this server."],
  [/^memory_budget_(?!limit_)\w+_bytes$/, "Buffers in that category of the memory budget."],
  [
    /^memory_budget_\w+_shed_count$/,
    "Consumers in that category that were disconnected because the budget was exhausted.",
  ],
];

function lines(metrics: readonly MetricDefinition[]): string[] {
  const descriptions = metrics.map(({ description }) => description);
  return descriptions.flatMap((description) => {
    const [pattern, help = description.help] = FAMILIES.find(([names]) => names.test(description.name)) ?? [];
    const names = descriptions
      .map(({ name }) => name)
      .filter((name) => pattern?.test(name) ?? name === description.name);
    return names[0] === description.name ? [line(names, { ...description, help })] : [];
  });
}

function line(names: readonly string[], description: MetricDefinition["description"]): string {
  const { kind, unit, help, keyedBy } = description;
  const by = keyedBy === undefined ? "" : ` by ${keyedBy}`;
  const detail = description.kind === "summary" && description.isDetailed ? ", detailed" : "";
  // "Connections refused by a limit" and `watch_bytes` need no unit.
  const isUnitEvident = help.toLowerCase().startsWith(`${unit} `) || names.every((name) => name.endsWith(`_${unit}`));
  const inUnit = unit === "" || isUnitEvident ? "" : ` (${unit})`;
  return `| ${names.map((name) => `\`${name}\``).join(", ")} | ${kind}${by}${detail}${inUnit} | ${help} |`;
}

const introduction = `<!-- Generated from packages/server/src/metric-tables by \`node scripts/docs/metrics-page.ts\`. Edit the tables there. -->

# Metrics reference

This page lists every metric that a server exports through Prometheus, the four-letter word \`mntr\` and the admin command
\`monitor\`. [Monitoring](../operations/monitoring.md) explains how to collect them and what to alert on.

Metrics that Apache ZooKeeper also has keep their names, kinds and units. Some of Apache's metrics have no equivalent and are
[not exported](#unsupported-metrics), so a few panels of an [existing dashboard](../operations/monitoring.md#existing-dashboards-and-alerts) stay empty.

## Counters, gauges and summaries

The unit follows the kind, unless the name ends with it or the description starts with it. A gauge is a current value. A counter increases until the server restarts or receives \`srst\`. \`mntr\` prints a summary with the prefixes \`avg_\`,
\`min_\`, \`max_\`, \`cnt_\` and \`sum_\`. A detailed summary also has \`p50_\`, \`p95_\`, \`p99_\` and \`p999_\`. Quantiles are
whole numbers, and are accurate to 3%. A per-server or per-namespace metric has the server ID or
namespace in its name, as in \`avg_2_ack_latency\`.

In Prometheus, a summary has \`_sum\`, \`_count\` and the quantiles of about the last ten minutes: \`{quantile="0.5"}\`, plus
\`0.9\` and \`0.99\` for a detailed summary. The server ID or namespace is in the label \`key\`. With
[\`metrics.prometheusNames=3.10\`](../operations/monitoring.md#existing-dashboards-and-alerts), counters end in \`_total\`, and \`0.95\` replaces \`0.9\`.

A summary covers every event, unless it is marked "Sampled". Such a step takes microseconds, so a busy server times as few as one call in 127
and weights the result. The sum is then an estimate, the count lags by up to 126, and the maximum can miss a slow call.`;

const prometheusOnly = `## Prometheus only

These metrics are not in \`mntr\`, \`monitor\` or the OpenTelemetry export.

| Name | Kind | Description |
|---|---|---|
| \`disk_free_bytes\` | gauge by directory | Space that the server can still use for \`dataDir\` and for \`dataLogDir\`. |
| \`disk_size_bytes\` | gauge by directory | Size of the file system that holds the directory. |

Unless \`metricsProvider.exportJvmInfo\` is false, the endpoint also has the \`process_\` and \`nodejs_\` metrics of \`prom-client\`, and
[equivalents of the \`jvm_\` metrics](../operations/monitoring.md#jvm-metrics).`;
