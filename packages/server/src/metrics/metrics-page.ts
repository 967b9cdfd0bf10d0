/** Renders the metric definitions as docs/reference/metrics.md. */
import { metricDefinitions } from "./all-metrics.ts";
import type { MetricDefinition } from "./metric.ts";
import { unsupportedMetrics } from "./unsupported-metrics.ts";

export function metricsPage(): string {
  const sections = Object.entries(metricDefinitions).map(([title, rows]) =>
    [`## ${title}`, "", "| Name | Kind | Unit | Description |", "|---|---|---|---|", ...rows.map(line)].join("\n"),
  );
  const missing = unsupportedMetrics.map(
    ({ reason, names }) => `| ${names.map((name) => `\`${name}\``).join(" ")} | ${reason} |`,
  );
  const others = ["## Unsupported metrics", "", "| Apache ZooKeeper metrics | Reason |", "|---|---|", ...missing].join(
    "\n",
  );
  return `${[introduction, ...sections, others].join("\n\n")}\n`;
}

function line({ description }: MetricDefinition): string {
  const { name, kind, unit, help, keyedBy } = description;
  const by = keyedBy === undefined ? "" : ` by ${keyedBy}`;
  const detail = description.kind === "summary" && description.isDetailed ? ", detailed" : "";
  return `| \`${name}\` | ${kind}${by}${detail} | ${unit} | ${help} |`;
}

const introduction = `<!-- Generated from packages/server/src/metrics by \`npm run build && node scripts/metrics-page.mjs\`. Edit the tables there. -->

# Metrics reference

This page lists every metric that a server exports through Prometheus, the four-letter word \`mntr\` and the admin command
\`monitor\`. [Monitoring](../operations/monitoring.md) explains how to collect them and what to alert on.

Metrics that Apache ZooKeeper also has keep their names, kinds and units, so existing dashboards work. The exceptions are
listed under [Unsupported metrics](#unsupported-metrics).

## Counters, gauges and summaries

A gauge is a current value. A counter increases until the server restarts or receives \`srst\`. \`mntr\` prints a summary with the prefixes \`avg_\`,
\`min_\`, \`max_\`, \`cnt_\` and \`sum_\`. A detailed summary also has \`p50_\`, \`p95_\`, \`p99_\` and \`p999_\`. Quantiles cover
every measurement, not a sample, and are accurate to 3%. A per-server or per-namespace metric has the server ID or
namespace in its name, as in \`avg_2_ack_latency\`.

In Prometheus, a summary has \`_sum\`, \`_count\` and the quantiles of about the last ten minutes: \`{quantile="0.5"}\`, plus
\`0.9\` and \`0.99\` for a detailed summary. The server ID or namespace is in the label \`key\`.`;
