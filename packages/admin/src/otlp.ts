import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { type HrTime, ValueType } from "@opentelemetry/api";
import { ExportResultCode, millisToHrTime } from "@opentelemetry/core";
import { OTLPMetricExporter } from "@opentelemetry/exporter-metrics-otlp-http";
import { resourceFromAttributes } from "@opentelemetry/resources";
import { AggregationTemporality, DataPointType, type MetricData } from "@opentelemetry/sdk-metrics";
import { type Logger, redactUrl, sharedLookup } from "@vivarium/core/runtime";
import { collectMetrics, type Metric, type Sample } from "@vivarium/server/internal/metric-tables";
import { type ServerStatus, VIVARIUM_VERSION } from "@vivarium/server/internal/service";

export const TIMEOUT_MS = 5000;
/** How long shutdown waits for the final export. */
export const FINAL_EXPORT_TIMEOUT_MS = 1000;
/** The histogram bucket boundaries, used for every unit. */
const BOUNDARIES = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, 60_000];

/**
 * With `sharedLookup`, retries during a DNS outage do not queue up lookups in front of those of other members. The exporter
 * would then ignore the certificates that its environment variables name, so it keeps its own agent if there are any.
 */
export function agentOptions() {
  const hasCertificates = Object.keys(process.env).some((name) => /^OTEL_EXPORTER_OTLP_\w*CERTIFICATE$/.test(name));
  return hasCertificates ? {} : { httpAgentOptions: { keepAlive: true, lookup: sharedLookup } };
}

export interface OtlpOptions {
  /** The collector's URL, such as http://127.0.0.1:4318. */
  readonly endpoint: string;
  readonly intervalMs: number;
  readonly logger: Logger;
  status(): ServerStatus;
}

export interface OtlpExport {
  /** Attempts a final export and stops. */
  close(): Promise<void>;
}

/**
 * Exports the metrics periodically to an OpenTelemetry collector, using OTLP over HTTP with JSON. A collector outage is
 * logged once. Nothing is buffered, because the counters are cumulative.
 */
export function exportByOtlp({ endpoint, intervalMs, logger, status }: OtlpOptions): OtlpExport {
  const exporter = new OTLPMetricExporter({
    url: `${endpoint.replace(/\/$/, "")}/v1/metrics`,
    timeoutMillis: TIMEOUT_MS,
    ...agentOptions(),
  });
  const startTime = millisToHrTime(Date.now());
  let isFailing = false;
  let isSending = false;
  const send = () =>
    new Promise<void>((resolve) => {
      const times = { startTime, endTime: millisToHrTime(Date.now()) };
      const metrics = [...collectMetrics(status())].map((metric) => asMetricData(metric, times));
      const scope = { name: "vivarium", version: VIVARIUM_VERSION };
      exporter.export({ resource: resourceOf(status()), scopeMetrics: [{ scope, metrics }] }, ({ code, error }) => {
        const hasFailed = code !== ExportResultCode.SUCCESS;
        if (hasFailed && !isFailing)
          logger.warn("cannot export metrics to the OpenTelemetry collector", {
            endpoint: redactUrl(endpoint),
            problem: error?.message,
          });
        if (!hasFailed && isFailing)
          logger.info("exporting metrics to the OpenTelemetry collector works again", {
            endpoint: redactUrl(endpoint),
          });
        isFailing = hasFailed;
        resolve();
      });
    });
  const timer = setInterval(async () => {
    if (isSending) return;
    isSending = true;
    await send();
    isSending = false;
  }, intervalMs);
  timer.unref();
  return {
    async close() {
      clearInterval(timer);
      if (!isFailing) await Promise.race([send(), sleep(FINAL_EXPORT_TIMEOUT_MS)]);
      // Do not wait for exports in flight; they are abandoned when the process exits.
      exporter.shutdown().catch(() => {});
    },
  };
}

export function resourceOf({ serverId, clientPort }: ServerStatus) {
  return resourceFromAttributes({
    "service.name": "zookeeper",
    "service.version": VIVARIUM_VERSION,
    "service.instance.id": `${hostname()}:${clientPort}`,
    "zookeeper.server.id": serverId,
  });
}

interface Times {
  readonly startTime: HrTime;
  readonly endTime: HrTime;
}

function asMetricData(metric: Metric, times: Times): MetricData {
  const { name, help: description, unit } = metric;
  const descriptor = { name: `zookeeper.${name}`, description, unit: unitOf(unit), valueType: ValueType.DOUBLE };
  const common = { descriptor, aggregationTemporality: AggregationTemporality.CUMULATIVE };
  const pointOf = <T>({ key }: Sample<unknown>, value: T) => ({
    ...times,
    attributes: metric.keyedBy === undefined || key === undefined ? {} : { [metric.keyedBy]: key },
    value,
  });
  if (metric.kind === "summary") {
    const dataPoints = metric.samples.map((sample) => {
      const { count, total: sum, min, max } = sample.value;
      const buckets = { boundaries: BOUNDARIES, counts: sample.value.histogram(BOUNDARIES) };
      return pointOf(sample, { buckets, count, sum, min, max });
    });
    return { ...common, dataPointType: DataPointType.HISTOGRAM, dataPoints };
  }
  const dataPoints = metric.samples.map((sample) => pointOf(sample, sample.value));
  if (metric.kind === "gauge") return { ...common, dataPointType: DataPointType.GAUGE, dataPoints };
  return { ...common, dataPointType: DataPointType.SUM, isMonotonic: true, dataPoints };
}

/** Converts a unit to UCUM (Unified Code for Units of Measure), which writes counted things in braces. */
function unitOf(unit: string): string {
  if (unit === "ms") return "ms";
  if (unit === "bytes") return "By";
  return unit === "" ? "1" : `{${unit}}`;
}
