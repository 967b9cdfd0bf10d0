import type { Writer } from "@vivarium/core/jute";
import { TRACE_CONTEXT_OP } from "@vivarium/core/protocol";
import { bindToCaller } from "./caller-context.ts";
import type { Request } from "./request.ts";

/**
 * The part of an OpenTelemetry tracer that the client uses. Pass `trace.getTracer("name")` from `@opentelemetry/api`.
 */
export interface ClientTracer {
  /** Starts a child of the caller's active span. */
  startSpan(
    name: string,
    options: { kind: number; attributes: Record<string, string> },
  ): {
    spanContext(): { traceId: string; spanId: string; traceFlags: number };
    setStatus(status: { code: number; message: string }): unknown;
    end(): void;
  };
}

// OpenTelemetry's SpanKind.CLIENT, SpanStatusCode.ERROR and TraceFlags.SAMPLED.
const CLIENT = 2;
const ERROR = 2;
const SAMPLED = 1;

/** Creates a span for each call with the application's tracer, without depending on OpenTelemetry. */
export function beginSpan(request: Request, tracer: ClientTracer): void {
  const { operation, path, onOutcome } = request;
  const attributes = { "db.system.name": "zookeeper", "db.operation.name": operation.name, "zookeeper.path": path };
  const span = tracer.startSpan(operation.name, { kind: CLIENT, attributes });
  const { traceId, spanId, traceFlags } = span.spanContext();
  if (traceFlags & SAMPLED) request.traceParent = `00-${traceId}-${spanId}-01`;
  request.onOutcome = bindToCaller((error: Error | undefined) => {
    onOutcome?.(error);
    if (error !== undefined) span.setStatus({ code: ERROR, message: error.message });
    span.end();
  });
}

/** Writes the trace context packet that precedes the request with this xid. */
export function writeSpan(writer: Writer, xid: number, traceParent: string): void {
  const at = writer.claim(4);
  writer.int(xid);
  writer.int(TRACE_CONTEXT_OP);
  writer.ustring(traceParent);
  writer.setSize(at);
}
