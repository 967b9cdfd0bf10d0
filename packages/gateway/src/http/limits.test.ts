import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { type Bed, openBed } from "../testing/bed.ts";

function sendRaw({ gateway }: Bed, text: string): Socket {
  const socket = connect(gateway.port, "127.0.0.1")
    .setEncoding("utf8")
    .on("error", () => {});
  socket.write(text);
  return socket;
}
const head = (line: string, ...headers: string[]) =>
  [`${line} HTTP/1.1`, "Host: localhost", ...headers, "\r\n"].join("\r\n");

async function untilStatus(status: number, ask: () => Promise<Response>): Promise<Headers> {
  for (;;) {
    const response = await ask();
    await response.arrayBuffer();
    if (response.status === status) return response.headers;
  }
}

test("malformed HTTP gets an error status with problem details", async (t) => {
  const bed = await openBed(t);
  const cases: [text: string, status: number][] = [
    ["ruok\r\n\r\n", 400],
    ["GET /v1/nodes/ HTTP/1.1\r\nConnection: close\r\n\r\n", 400],
    [head("GET /v1/nodes/%2e%2e/a", "Connection: close"), 400],
    [head("GET /", `X: ${"x".repeat(20_000)}`), 431],
  ];
  for (const [text, status] of cases) {
    assert.match(
      (await sendRaw(bed, text).toArray()).join(""),
      new RegExp(`^HTTP/1.1 ${status} .*"detail":"\\w+ `, "s"),
    );
  }
});

test("pipelined requests are handled in order", async (t) => {
  const bed = await openBed(t);
  const text = `${head("PUT /v1/nodes/a", "Content-Length: 3")}one${head("HEAD /v1/events/a")}`;
  const first = `${head("PUT /v1/nodes/b", "Content-Length: 3")}two${head("GET /v1/nodes/b")}`;
  assert.match(
    (await sendRaw(bed, first + text).toArray()).join(""),
    /^HTTP\/1.1 201 .*twoHTTP\/1.1 201 .*event-stream/s,
  );
});

test("the rate limit applies to each client behind a proxy separately", async (t) => {
  const { send } = await openBed(t, { maxRequestsPerSecond: 1, trustedProxies: ["127.0.0.1"] });
  const from = (address: string, path: string) => send("GET", path, { headers: { "x-forwarded-for": address } });
  for (const path of ["/v1/nodes/", "/znodes/v1/", "/nothing"]) {
    assert.equal((await untilStatus(429, () => from("192.0.2.1", path))).get("retry-after"), "1");
  }
  assert.equal((await from("192.0.2.2", "/v1/nodes/")).status, 200);
});

test("a connection beyond the per-client limit replaces an idle one, and is closed if all are busy", async (t) => {
  const bed = await openBed(t, { maxConnectionsPerClient: 1 });
  const idle = sendRaw(bed, head("GET /v1/nodes/"));
  await once(idle, "data");
  await Promise.all([once(sendRaw(bed, head("GET /v1/events/")), "data"), once(idle, "close")]);
  await assert.rejects(bed.send("GET", "/v1/nodes/"));
});

test("an unfinished upload blocks only large bodies, and only until its client disconnects", async (t) => {
  const bed = await openBed(t, { maxBufferedBytes: 100_000 });
  await bed.send("PUT", "/v1/nodes/large", { body: "x".repeat(50_000) });
  const slow = sendRaw(bed, `${head("PUT /v1/nodes/slow", "Content-Length: 90000")}${"x".repeat(80_000)}`);
  await bed.send("PUT", "/v1/nodes/small");
  await untilStatus(503, () => bed.send("GET", "/v1/nodes/large"));
  assert.equal((await bed.send("PUT", "/v1/nodes/small", { body: "x" })).status, 204);
  slow.destroy();
  await untilStatus(200, () => bed.send("GET", "/v1/nodes/large"));
  assert.deepEqual([(await bed.send("GET", "/v1/nodes/slow")).status, bed.loggedErrors()], [404, []]);
});

test("a stalled reader gets a gap when it resumes, and frees its slot when it disconnects", async (t) => {
  const bed = await openBed(t, { maxStreams: 1 });
  const zk = await bed.server.connect();
  const slow = sendRaw(bed, head("GET /v1/events/"));
  await once(slow, "readable");
  const poll = () => bed.send("GET", "/v1/events/?wait=0");
  assert.equal((await poll()).status, 503);
  // Each NUL takes six bytes in JSON, so this is far more than the socket and the journal can hold.
  for (let count = 0; count < 80; count++) await zk.setData("/", Buffer.alloc(60_000));
  let text = "";
  for await (const chunk of slow) {
    text = text.slice(-10) + chunk;
    if (text.includes('"gap"')) break;
  }
  assert.match(text, /"gap"/);
  await untilStatus(200, poll);
});

test("only allowed origins get CORS headers", async (t) => {
  const { send } = await openBed(t, { allowedOrigins: ["https://a.example"] });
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
