import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-base";
import { connect } from "@vivarium/client";
import { startAdminFixture } from "./testing/admin-fixture.ts";

// All spans of a test are exported in one batch, when the admin server closes.
process.env["OTEL_BSP_SCHEDULE_DELAY"] = "600000";

interface SentSpan {
  name: string;
  traceId: string;
  parentSpanId?: string;
  attributes: { key: string; value: { stringValue: string } }[];
}

/**
 * Performs a write and a failing read.
 * @returns the client's spans, and the first batch that the collector receives
 */
async function trace(t: TestContext, settings: Record<string, string>, isTraced: boolean) {
  const collector = createServer().listen(0, "127.0.0.1").unref();
  await once(collector, "listening");
  const sent = new Promise<SentSpan[]>((resolve) => {
    collector.on("request", async (request, response) => {
      const body = JSON.parse(await text(request));
      response.writeHead(200, { connection: "close" }).end("{}");
      if (request.url === "/v1/traces") resolve(body.resourceSpans[0].scopeSpans[0].spans);
    });
  });
  const { port } = collector.address() as AddressInfo;
  const bed = await startAdminFixture(t, { "otlp.endpoint": `http://127.0.0.1:${port}`, ...settings });
  // The collector closes after the server, whose final export would otherwise wait for its timeout.
  t.after(() => collector.close());
  const own = new InMemorySpanExporter();
  const tracer = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(own)] }).getTracer("test");
  const zk = await connect(`127.0.0.1:${bed.server.address.port}`, { trackConfig: false, ...(isTraced && { tracer }) });
  await zk.create("/a", "x");
  await assert.rejects(zk.getData("/none"), { name: "NoNodeError" });
  await zk.close();
  await bed.admin.close();
  return { own: own.getFinishedSpans(), sent };
}

const attributeOf = ({ attributes }: SentSpan, name: string) =>
  attributes.find(({ key }) => key === name)?.value.stringValue;

test("the server's span for a request is a child of the client's span", async (t) => {
  const { own, sent } = await trace(t, {}, true);
  assert.deepEqual(
    (await sent).map(({ traceId, parentSpanId }) => [traceId, parentSpanId]),
    own.map((span) => [span.spanContext().traceId, span.spanContext().spanId]),
  );
  const outcomes = (await sent).map(
    (span) => `${attributeOf(span, "zookeeper.path")} ${attributeOf(span, "db.response.status_code")}`,
  );
  assert.deepEqual(outcomes, ["/a OK", "/none NONODE"]);
});

test("otlp.sampleRate traces the requests of clients that send no trace context", async (t) => {
  const { sent } = await trace(t, { "otlp.sampleRate": "1" }, false);
  assert.deepEqual(
    (await sent).map((span) => span.parentSpanId ?? attributeOf(span, "zookeeper.path")),
    // The requests without a path are openStream and closeSession.
    ["/zookeeper/extensions", "/", "/a", "/none", "/"],
  );
});

test("a client sends no trace context to a server that has tracing disabled", async (t) => {
  const { own } = await trace(t, { "otlp.traces": "false" }, true);
  assert.deepEqual(
    own.map(({ status }) => status.code),
    [0, 2],
  );
});
