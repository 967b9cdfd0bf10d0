// Settings of what looks at single requests: their rates, the heaviest paths, bytes by namespace.

import { decimal, flag, integer, strictFlag } from "./kinds.ts";
import { built, optional } from "./setting.ts";

/** Up to what a timer can wait for. */
const minutes = (min: number) => integer({ min, max: 35_000, unit: "minutes", scale: 60_000 });

export const trafficSettings = {
  rateMaxWaitMs: built("rateLimit.maxWait", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "2000",
    doc: "For how long a rateLimit.X makes a request wait, a quarter of its session's timeout at most; if that is not enough it is refused with THROTTLEDOP. Vivarium's own.",
  }),
  countsNamespaces: optional("metrics.perNamespace", {
    form: "property",
    kind: strictFlag,
    doc: "Counts read_per_namespace and write_per_namespace. Left out: where the admin server, the page for Prometheus or otlp.endpoint is on. Vivarium's own.",
  }),
  maxNamespaces: built("metrics.maxNamespaces", {
    form: "property",
    kind: integer({ min: 0 }),
    default: "100",
    doc: "Namespaces that these tell apart; those that come later are counted together, as _others. Vivarium's own.",
  }),
  pathStatsEnabled: built("pathStats.enabled", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Writes the busiest paths and clients since the last report into the log. `vivarium top` works without.",
  }),
  pathStatsSampleRate: built("pathStats.sampleRate", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0.1",
    doc: "Share of requests looked at for that; less where there are very many.",
  }),
  pathStatsMaxDepth: built("pathStats.maxDepth", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "6",
    doc: "Depth to which paths are told apart.",
  }),
  pathStatsRows: built("pathStats.topPathMax", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "20",
    doc: "Paths and clients listed.",
  }),
  pathStatsFirstMs: built("pathStats.initialDelay", {
    form: "property",
    kind: minutes(0),
    default: "5",
    doc: "Time to the first report.",
  }),
  pathStatsIntervalMs: built("pathStats.delay", {
    form: "property",
    kind: minutes(1),
    default: "5",
    doc: "Time between reports.",
  }),
};
