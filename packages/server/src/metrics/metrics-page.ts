/** The table of figures as a page: docs/metrics.md. */
import { figureRows } from "./all-figures.ts";
import type { FigureRow } from "./figure.ts";
import { notHere } from "./not-here.ts";

export function metricsPage(): string {
  const sections = Object.entries(figureRows).map(([title, rows]) =>
    [`## ${title}`, "", "| name | kind | of | |", "|---|---|---|---|", ...rows.map(line)].join("\n"),
  );
  const missing = notHere.map(({ reason, names }) => `| ${names.map((name) => `\`${name}\``).join(" ")} | ${reason} |`);
  const others = ["## Not here", "", "| Apache's | why |", "|---|---|", ...missing].join("\n");
  return `${[introduction, ...sections, others].join("\n\n")}\n`;
}

function line({ described }: FigureRow): string {
  const { name, kind, unit, help, keyedBy } = described;
  const by = keyedBy === undefined ? "" : ` by ${keyedBy}`;
  const detail = described.kind === "summary" && described.isDetailed ? ", in detail" : "";
  return `| \`${name}\` | ${kind}${by}${detail} | ${unit} | ${help} |`;
}

const introduction = `<!-- Generated from packages/server/src/metrics by \`npm run build && node scripts/metrics-page.mjs\`. Edit the tables there. -->

# Metrics

What a server tells of itself, under the names, of the kinds and in the units of Apache ZooKeeper 3.9.5, so that
dashboards and alerts made for it work unchanged. The four-letter word \`mntr\`, the admin command
\`monitor\` and the page for Prometheus give them all ([operate.md](operate.md#how-is-it)).

A counter grows until the server restarts or is told \`srst\`. A summary is told by \`mntr\` as \`avg_\`, \`min_\`, \`max_\`,
\`cnt_\` and \`sum_\`, and in detail as \`p50_\`, \`p95_\`, \`p99_\` and \`p999_\` too. These are true quantiles: of all that was
measured, not of a sample, within 3 %. A figure by server or namespace has that in front of its name, \`avg_2_ack_latency\`.

For Prometheus a summary has the quantiles of about the last ten minutes, \`{quantile="0.5"}\` and in detail \`0.9\` and \`0.99\` too, with
\`_sum\` and \`_count\`; servers and namespaces are the label \`key\`.`;
