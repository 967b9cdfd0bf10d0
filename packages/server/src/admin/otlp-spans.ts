/**
 * Sends the spans of requests to an OpenTelemetry collector. Its library makes their ids, gathers them and writes the protocol;
 * the variables OTEL_BSP_* bound its queue, and what does not fit in is lost, never waited for.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { ROOT_CONTEXT, SpanKind, SpanStatusCode, type Tracer, trace } from "@opentelemetry/api";
import { ExportResultCode, parseTraceParent } from "@opentelemetry/core";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { BasicTracerProvider, BatchSpanProcessor, type SpanExporter } from "@opentelemetry/sdk-trace-base";
import { ErrorCode, errorName } from "@vivarium/core/protocol";
import { redactUrl } from "@vivarium/core/runtime";
import { VIVARIUM_VERSION } from "../service/index.ts";
import type { RequestSpan, Traffic } from "../traffic/index.ts";
import { LAST_WORDS_MS, type OtlpExport, type OtlpOptions, resourceOf, TIMEOUT_MS } from "./otlp.ts";

type Options = Omit<OtlpOptions, "intervalMs">;

export function exportSpans(traffic: Traffic, options: Options): OtlpExport {
  const batches = new BatchSpanProcessor(exporterTo(options));
  let tracer: Tracer | undefined;
  traffic.sendSpans((span) => {
    // Only a server that serves knows its port.
    tracer ??= new BasicTracerProvider({ resource: resourceOf(options.facts()), spanProcessors: [batches] }).getTracer(
      "vivarium",
      VIVARIUM_VERSION,
    );
    record(tracer, span);
  });
  return {
    close: () => Promise.race([batches.shutdown().catch(() => {}), sleep(LAST_WORDS_MS, undefined, { ref: false })]),
  };
}

/** Says once that the collector is away. */
function exporterTo({ endpoint, logger }: Options): SpanExporter {
  const exporter = new OTLPTraceExporter({
    url: `${endpoint.replace(/\/$/, "")}/v1/traces`,
    timeoutMillis: TIMEOUT_MS,
  });
  let isAway = false;
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        const isRefused = result.code !== ExportResultCode.SUCCESS;
        if (isRefused && !isAway)
          logger.warn("the OpenTelemetry collector takes no traces", {
            endpoint: redactUrl(endpoint),
            problem: result.error?.message,
          });
        isAway = isRefused;
        done(result);
      }),
    shutdown: () => exporter.shutdown(),
  };
}

function record(
  tracer: Tracer,
  { traceParent, op, path, session, clientAddress, tookMs, err, zxid }: RequestSpan,
): void {
  const parent = parseTraceParent(traceParent ?? "");
  const context = parent === null ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, { ...parent, isRemote: true });
  const attributes = {
    "db.system.name": "zookeeper",
    "db.operation.name": op,
    "db.response.status_code": errorName(err),
    "client.address": clientAddress,
    "zookeeper.path": path,
    "zookeeper.session": session,
    "zookeeper.zxid": `0x${zxid.toString(16)}`,
  };
  const endMs = performance.now();
  const span = tracer.startSpan(op, { kind: SpanKind.SERVER, startTime: endMs - tookMs, attributes }, context);
  // Codes from APIERROR down are answers, such as that there is no such node, and no failures of a server.
  if (err !== ErrorCode.OK && err > ErrorCode.APIERROR)
    span.setStatus({ code: SpanStatusCode.ERROR, message: errorName(err) });
  span.end(endMs);
}
