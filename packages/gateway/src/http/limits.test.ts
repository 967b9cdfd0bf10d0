import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { type GatewayFixture, startGateway } from "../testing/gateway-fixture.ts";

function sendRaw({ gateway }: GatewayFixture, text: string): Socket {
  const socket = connect(gateway.port, "127.0.0.1")
    .setEncoding("utf8")
    .on("error", () => {});
  socket.write(text);
  return socket;
}
const head = (line: string, ...headers: string[]) =>
  [`${line} HTTP/1.1`, "Host: localhost", ...headers, "\r\n"].join("\r\n");

async function untilStatus(status: number, sendRequest: () => Promise<Response>): Promise<Headers> {
  for (;;) {
    const response = await sendRequest();
    await response.arrayBuffer();
    if (response.status === status) return response.headers;
  }
}

test("malformed HTTP gets an error status with problem details", async (t) => {
  const fixture = await startGateway(t);
  const cases: [text: string, status: number][] = [
    ["ruok\r\n\r\n", 400],
    ["GET /v1/nodes/ HTTP/1.1\r\nConnection: close\r\n\r\n", 400],
    [head("GET /v1/nodes/%2e%2e/a", "Connection: close"), 400],
    [head("GET /", `X: ${"x".repeat(20_000)}`), 431],
  ];
  for (const [text, status] of cases) {
    assert.match(
      (await sendRaw(fixture, text).toArray()).join(""),
      new RegExp(`^HTTP/1.1 ${status} .*"detail":"\\w+ `, "s"),
    );
  }
});

test("two requests that arrive together are handled in order", async (t) => {
  const fixture = await startGateway(t);
  const text = `${head("PUT /v1/nodes/a", "Content-Length: 3")}one${head("GET /v1/nodes/a", "Connection: close")}`;
  assert.match((await sendRaw(fixture, text).toArray()).join(""), /^HTTP\/1.1 201 .*HTTP\/1.1 200 .*one$/s);
});

test("the rate limit applies to each client behind a proxy separately", async (t) => {
  const { send } = await startGateway(t, { maxRequestsPerSecond: 1, trustedProxies: ["127.0.0.1"] });
  const from = (address: string, path: string) => send("GET", path, { headers: { "x-forwarded-for": address } });
  for (const path of ["/v1/nodes/", "/nothing"]) {
    assert.equal((await untilStatus(429, () => from("192.0.2.1", path))).get("retry-after"), "1");
  }
  assert.equal((await from("192.0.2.2", "/v1/nodes/")).status, 200);
});

test("a connection beyond the per-client limit replaces an idle one, and is closed if all are busy", async (t) => {
  const fixture = await startGateway(t, { maxConnectionsPerClient: 1 });
  const idle = sendRaw(fixture, head("GET /v1/nodes/"));
  await once(idle, "data");
  await Promise.all([once(sendRaw(fixture, head("GET /v1/events/")), "data"), once(idle, "close")]);
  await assert.rejects(fixture.send("GET", "/v1/nodes/"));
});

test("an unfinished upload blocks only large bodies, and only until its client disconnects", async (t) => {
  const budget = new MemoryBudget();
  const fixture = await startGateway(t, { maxBufferedBytes: 100_000, budget });
  await fixture.send("PUT", "/v1/nodes/large", { body: "x".repeat(50_000) });
  const slowSocket = sendRaw(fixture, `${head("PUT /v1/nodes/slow", "Content-Length: 90000")}${"x".repeat(80_000)}`);
  while (budget.usedBytes < 80_000) await new Promise(setImmediate);
  await fixture.send("PUT", "/v1/nodes/small");
  assert.equal((await fixture.send("GET", "/v1/nodes/large")).status, 503);
  assert.equal((await fixture.send("PUT", "/v1/nodes/small", { body: "x" })).status, 204);
  slowSocket.destroy();
  await untilStatus(200, () => fixture.send("GET", "/v1/nodes/large"));
  assert.deepEqual([(await fixture.send("GET", "/v1/nodes/slow")).status, fixture.loggedErrors()], [404, []]);
});

test("a stalled reader gets a gap when it reads again, and frees its slot when it disconnects", async (t) => {
  const fixture = await startGateway(t, { maxStreams: 1 });
  const zk = await fixture.server.connect();
  const slowSocket = sendRaw(fixture, head("GET /v1/events/"));
  await once(slowSocket, "readable");
  const poll = () => fixture.send("GET", "/v1/events/?wait=0");
  assert.equal((await poll()).status, 503);
  // Each NUL takes six bytes in JSON, so this is far more than the socket and the feed's event buffer can hold.
  for (let count = 0; count < 80; count++) await zk.setData("/", Buffer.alloc(60_000));
  let text = "";
  for await (const chunk of slowSocket) {
    text = text.slice(-10) + chunk;
    if (text.includes('"gap"')) break;
  }
  assert.match(text, /"gap"/);
  await untilStatus(200, poll);
});

test("only allowed origins get CORS headers", async (t) => {
  const { send } = await startGateway(t, { allowedOrigins: ["https://a.example"] });
  for (const [origin, allowed] of [
    ["https://a.example", "https://a.example"],
    ["https://b.example", null],
  ] as const) {
    for (const method of ["OPTIONS", "GET"]) {
      const { ok, headers } = await send(method, "/v1/nodes/", {
        headers: { origin, "access-control-request-method": "PUT" },
      });
      assert.deepEqual([ok, headers.get("access-control-allow-origin")], [true, allowed]);
    }
  }
});
