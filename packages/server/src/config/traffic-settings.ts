// Settings for rate limits, path statistics and per-namespace metrics.

import { decimal, flag, integer, strictFlag } from "./kinds.ts";
import { optional, withDefault } from "./setting.ts";

/** A duration in minutes. The maximum is just below the longest delay that a timer supports. */
const minutes = (min: number) => integer({ min, max: 35_000, unit: "minutes", scale: 60_000 });

export const trafficSettings = {
  namespaceMetricsEnabled: optional("metrics.perNamespace", {
    form: "property",
    kind: strictFlag,
    doc: "Enables the metrics read_per_namespace and write_per_namespace. If unset, they are enabled when the admin server, the Prometheus endpoint or otlp.endpoint is.",
    whenToChange:
      "Enable it if you collect these metrics only with mntr. Disable it to save their cost on every request.",
  }),
  pathStatsEnabled: withDefault("pathStats.enabled", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Periodically logs the busiest paths and clients since the previous report. `vivarium top` does not need this.",
  }),
  pathStatsSampleRate: withDefault("pathStats.sampleRate", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0.1",
    doc: "Fraction of requests sampled for path statistics. The rate is reduced under heavy load.",
  }),
  pathStatsMaxDepth: withDefault("pathStats.maxDepth", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "6",
    doc: "Path depth at which path statistics are aggregated.",
  }),
  pathStatsRows: withDefault("pathStats.topPathMax", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "20",
    doc: "Number of paths and clients in each report.",
  }),
  pathStatsFirstMs: withDefault("pathStats.initialDelay", {
    form: "property",
    kind: minutes(0),
    default: "5",
    doc: "Delay before the first path statistics report.",
  }),
  pathStatsIntervalMs: withDefault("pathStats.delay", {
    form: "property",
    kind: minutes(1),
    default: "5",
    doc: "Interval between path statistics reports.",
  }),
};
