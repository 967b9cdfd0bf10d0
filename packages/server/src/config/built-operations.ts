// Settings of what tells how a server is. Facts: reference/zookeeper-features.md 4.2, 4.3, 4.5.

import { decimal, flag, host, integer, type Kind, list, port, strictFlag, word } from "./kinds.ts";
import { built, optional } from "./setting.ts";

const milliseconds = integer({ min: 0, unit: "ms" });

export const pauseSettings = {
  pauseMonitor: built("jvm.pause.monitor", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Notices when the process stood still: the metric jvm_pause_time_ms, and lines in the log.",
  }),
  pauseMonitorIntervalMs: built("jvm.pause.sleep.time.ms", {
    form: "zoo.cfg",
    kind: integer({ min: 1, unit: "ms" }),
    default: "500",
    doc: "How often it looks.",
  }),
  pauseInfoMs: built("jvm.pause.info-threshold.ms", {
    form: "zoo.cfg",
    kind: milliseconds,
    default: "1000",
    doc: "A longer pause is worth a line at level info.",
  }),
  pauseWarnMs: built("jvm.pause.warn-threshold.ms", {
    form: "zoo.cfg",
    kind: milliseconds,
    default: "10000",
    doc: "A longer pause is worth a warning.",
  }),
};

/** Which of Apache's classes is meant; it loads others by their name, which only Java can. */
const metricsProvider: Kind<"default" | "none" | "prometheus"> = {
  label: "class name",
  parse(text) {
    const name = text.split(".").at(-1);
    if (name === "PrometheusMetricsProvider") return { value: "prometheus" };
    if (name === "NullMetricsProvider") return { value: "none" };
    if (name === "DefaultMetricsProvider") return { value: "default" };
    return {
      value: "default",
      note: "is a class that only Java can load; metrics are told by mntr and the admin server",
    };
  },
};

export const metricsSettings = {
  metricsProvider: built("metricsProvider.className", {
    form: "zoo.cfg",
    kind: metricsProvider,
    default: "org.apache.zookeeper.metrics.impl.DefaultMetricsProvider",
    doc: "With org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider there is a page for Prometheus, /metrics.",
  }),
  metricsHost: built("metricsProvider.httpHost", {
    form: "zoo.cfg",
    kind: host,
    default: "0.0.0.0",
    doc: "Address of that page.",
  }),
  metricsPort: built("metricsProvider.httpPort", {
    form: "zoo.cfg",
    kind: port,
    default: "7000",
    doc: "Port of that page.",
  }),
  metricsOfProcess: built("metricsProvider.exportJvmInfo", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "true",
    doc: "Adds what Node.js knows of its process: processor time, heap, garbage collection, delays of the event loop.",
  }),
};

const collectorUrl: Kind<string> = {
  label: "address",
  parse: (text) =>
    /^https?:\/\/[^\s/]+/.test(text) ? { value: text } : { problem: "an address such as http://127.0.0.1:4318" },
};

export const otlpSettings = {
  otlpEndpoint: optional("otlp.endpoint", {
    form: "property",
    kind: collectorUrl,
    doc: "Sends metrics and traces to this OpenTelemetry collector, by OTLP over HTTP: http://127.0.0.1:4318. Vivarium's own.",
  }),
  otlpIntervalMs: built("otlp.interval", {
    form: "property",
    kind: integer({ min: 100, unit: "ms" }),
    default: "60000",
    doc: "How often metrics are sent. Vivarium's own.",
  }),
  otlpTraces: built("otlp.traces", {
    form: "property",
    kind: strictFlag,
    default: "true",
    doc: "A request that its client traces gets a span here too, as a child of the client's. Vivarium's own.",
  }),
  otlpSampleRate: built("otlp.sampleRate", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0",
    doc: "Share of all other requests that get a span, in a trace of its own. Vivarium's own.",
  }),
};

export const adminSettings = {
  adminEnabled: built("admin.enableServer", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Runs the HTTP admin server: commands, /livez and /readyz for probes, /metrics. Apache's default is true before 3.10.",
  }),
  adminHost: built("admin.serverAddress", {
    form: "property",
    kind: host,
    default: "0.0.0.0",
    doc: "Address it listens on.",
  }),
  adminPort: built("admin.serverPort", {
    form: "property",
    kind: port,
    default: "8080",
    doc: "Port it listens on. If it is in use, the log says so and clients are served without an admin server.",
  }),
  adminCommandUrl: built("admin.commandURL", {
    form: "property",
    kind: word("path"),
    default: "/commands",
    doc: "Path under which its commands are.",
  }),
  adminIdleTimeoutMs: built("admin.idleTimeout", {
    form: "property",
    kind: milliseconds,
    default: "30000",
    doc: "Idle time after which its connections close.",
  }),
  adminMaxConnections: built("admin.maxConnections", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "256",
    doc: "Open connections of the admin port, and of the metrics port. Beyond it, the client with the most connections loses one. Vivarium's own.",
  }),
  adminMaxConnectionsPerClient: built("admin.maxConnectionsPerClient", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "128",
    doc: "The same for one IPv4 address or IPv6 /64 network. Beyond it, a new connection replaces an older one of that client. Vivarium's own.",
  }),
  httpAllowedHosts: built("http.allowedHosts", {
    form: "property",
    kind: list,
    default: "",
    doc: "Further host names of the admin, metrics and gateway ports, separated by commas, such as zk.example.com or *.example.com. Unknown names are refused to prevent DNS rebinding; * accepts all. Vivarium's own.",
  }),
  adminForceHttps: built("admin.forceHttps", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "It speaks HTTPS only, with the files of ssl.quorum.",
  }),
  adminPortUnification: built("admin.portUnification", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "It speaks HTTPS and HTTP on one port.",
  }),
  adminNeedClientAuth: built("admin.needClientAuth", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Whoever comes by HTTPS has to show a certificate that ssl.quorum.trustStore.location vouches for.",
  }),
  adminSnapshotEnabled: built("admin.snapshot.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Offers the command snapshot.",
  }),
  adminRestoreEnabled: built("admin.restore.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Offers the command restore.",
  }),
  adminIntervalMs: built("admin.rateLimiterIntervalInMS", {
    form: "property",
    kind: milliseconds,
    default: "300000",
    doc: "Pause between two restore commands. Between two snapshot commands it is a thousandth of that, as in Apache ZooKeeper.",
  }),
  adminTrustsForwardedFor: built("IPAuthenticationProvider.usexforwardedfor", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Takes the last address of the header X-Forwarded-For for the client's, where a proxy stands before the admin server.",
  }),
  adminMaxLagMs: built("admin.maxLag", {
    form: "property",
    kind: milliseconds,
    default: "10000",
    doc: "A server that has been behind its leader for longer is not ready, says /readyz. Vivarium's own.",
  }),
};
