// cspell:ignore recusive
import assert from "node:assert/strict";
import { type IncomingMessage, request } from "node:http";
import { connect, createConnection } from "node:net";
import { text as textOf } from "node:stream/consumers";
import { test } from "node:test";
import { startGateway } from "./testing/gateway-fixture.ts";

const invalidRequests: [method: string, address: string, status: number, body?: string][] = [
  ["GET", "/nothing", 404],
  ["GET", "/v1/nodesX", 404],
  ["PATCH", "/v1/nodes/a", 405],
  ["GET", "/v1/nodes/%zz", 400],
  ["GET", "/v1/nodes/a%00b", 400],
  ["GET", "/v1/nodes/a//b", 400],
  ["GET", "/v1/nodes/a/", 400],
  ["GET", "/v1/nodes/a?consistency=perhaps", 400],
  ["GET", "/v1/nodes/a?recusive=true", 400],
  ["GET", "/v1/children/?limit=0", 400],
  ["GET", "/v1/children/?limit=x", 400],
  ["GET", "/v1/locks/a//", 400],
  ["GET", "/v1/locks/a%00b?recursive=true", 400],
  ["POST", "/v1/multi", 400, "{"],
  ["POST", "/v1/multi", 400, "null"],
  ["POST", "/v1/multi", 400, '{"operations":[{"op":"destroy","path":"/"}]}'],
  ["POST", "/v1/multi", 400, '{"operations":[{"op":"create","path":"no slash"}]}'],
  ["PUT", "/v1/nodes/big", 413, "x".repeat(2000)],
  ["DELETE", "/v1/nodes/", 400],
  ["DELETE", "/v1/nodes/none", 404],
];

test("an invalid request gets an error status with a message, and is not logged as an internal error", async (t) => {
  const { send, loggedErrors } = await startGateway(t, { maxBodyBytes: 1000 });
  for (const [method, address, status, body] of invalidRequests) {
    const response = await send(method, address, body === undefined ? {} : { body });
    const problem = (await response.json()) as { status: number; detail: string };
    assert.deepEqual([response.status, problem.status], [status, status], `${method} ${address}: ${problem.detail}`);
    assert.match(problem.detail, / .*[^ ]$/);
  }
  assert.deepEqual(loggedErrors(), []);
});

test("errors give advice in terms of the REST API", async (t) => {
  const { send } = await startGateway(t);
  const multi = (operation: object) => ({ body: JSON.stringify({ operations: [{ op: "create", ...operation }] }) });
  await send("POST", "/v1/multi", multi({ path: "/locked", acl: [{ scheme: "world", id: "anyone", perms: "r" }] }));
  const cases: [string, string, RegExp, RequestInit?][] = [
    ["PUT", "/v1/nodes/a/b", /parents=true/],
    ["POST", "/v1/nodes/a", /parents=true/],
    ["POST", "/v1/multi", /create it in an earlier operation/, multi({ path: "/a/b" })],
    ["PUT", "/v1/nodes/locked", /Authorization header/],
  ];
  for (const [method, address, advice, init] of cases) {
    assert.match(await (await send(method, address, init)).text(), advice, `${method} ${address}`);
  }
});

test("/healthz passes only while the gateway is connected to a server", async (t) => {
  // The gateway sends four-letter words to the real port of this number, on which nothing listens.
  const { send, server, gateway, advanceDuring } = await startGateway(t, {}, { port: 1 });
  /** Sends HTTP/1.0 without a Host header, as HAProxy does. */
  const statusWithoutHost = async (line: string) => {
    const socket = createConnection(gateway.port, "127.0.0.1");
    socket.write(`${line} HTTP/1.0\r\n\r\n`);
    return Number((await textOf(socket)).split(" ")[1]);
  };
  await send("GET", "/v1/nodes/");
  assert.deepEqual(await (await send("GET", "/healthz")).json(), { ok: true });
  for (const line of ["GET /healthz", "HEAD /healthz", "OPTIONS /healthz", "OPTIONS /"]) {
    assert.equal(await statusWithoutHost(line), 200, line);
  }
  await server.kill();
  await server.advance(0);
  assert.equal((await advanceDuring(1000, send("GET", "/healthz"))).status, 503);
  assert.equal(await advanceDuring(1000, statusWithoutHost("OPTIONS /")), 503);
  const clients = await advanceDuring(5000, send("GET", "/v1/ensemble/clients"));
  const { total } = (await clients.json()) as { total: unknown };
  assert.equal(total, null, "the number of sessions is unknown");
});

test("a chunked body is accepted up to the size limit, and so is a PUT without a body", async (t) => {
  const { send, gateway } = await startGateway(t, { maxBodyBytes: 1000 });
  const statusOf = (path: string, chunks: readonly string[], headers: Record<string, string>) =>
    new Promise((resolve, reject) => {
      const outgoing = request({ port: gateway.port, host: "127.0.0.1", path, method: "PUT", headers }, (response) =>
        resolve(response.resume().statusCode),
      ).on("error", reject);
      for (const chunk of chunks) outgoing.write(chunk);
      outgoing.end();
    });
  const chunked = { "transfer-encoding": "chunked" };
  assert.equal(await statusOf("/v1/nodes/a", ["one ", "two"], chunked), 201);
  assert.equal(await (await send("GET", "/v1/nodes/a")).text(), "one two");
  assert.equal(await statusOf("/v1/nodes/a", ["x".repeat(800), "x".repeat(800)], chunked), 413);

  const socket = connect(gateway.port, "127.0.0.1");
  socket.write("PUT /v1/nodes/b HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  assert.match((await socket.setEncoding("utf8").toArray()).join(""), /^HTTP\/1.1 201 /, "as sent by curl -X PUT");
});

test("CSRF and DNS rebinding requests are rejected", async (t) => {
  const { send, gateway } = await startGateway(t, { allowedOrigins: ["https://console.example.com"] });
  const host = `127.0.0.1:${gateway.port}`;
  const statusWith = (headers: Record<string, string>, method = "PUT") =>
    new Promise((resolve, reject) => {
      const options = { port: gateway.port, host: "127.0.0.1", path: "/v1/nodes/a", method, headers };
      request(options, (response) => resolve(response.resume().statusCode))
        .on("error", reject)
        .end();
    });
  assert.equal(await statusWith({ host, origin: "https://evil.example" }), 403);
  assert.equal(await statusWith({ host, origin: "null" }), 403);
  assert.equal(await statusWith({ host, "sec-fetch-site": "cross-site" }), 403);
  assert.equal(await statusWith({ host: "evil.example" }, "GET"), 421);
  assert.equal((await send("GET", "/v1/nodes/a")).status, 404, "nothing was created");
  assert.equal(await statusWith({ host, origin: `http://${host}` }), 201);
  assert.equal(await statusWith({ host, origin: "https://console.example.com" }), 204);
});

test("node data is served so that browsers cannot render it as HTML", async (t) => {
  const { send } = await startGateway(t);
  await send("PUT", "/v1/nodes/a", { body: "<script>alert(1)</script>" });
  const { headers } = await send("GET", "/v1/nodes/a", { headers: { accept: "text/html" } });
  assert.equal(headers.get("content-type"), "application/octet-stream");
  assert.equal(headers.get("x-content-type-options"), "nosniff");
  assert.match(headers.get("content-security-policy") ?? "", /sandbox/);
  assert.equal(headers.get("access-control-allow-origin"), null);
});

test("requests fail with 503 or 504 while no server is reachable", async (t) => {
  const { send, server, advanceDuring } = await startGateway(t, { client: { requestTimeoutMs: 100 } });
  await server.kill();
  assert.ok([503, 504].includes((await advanceDuring(100, send("GET", "/v1/nodes/"))).status));
});

test("a browser may use an unknown name only over HTTPS through a trusted proxy", async (t) => {
  const overHttps = { "x-forwarded-proto": "https", "sec-fetch-site": "none" };
  const cases = [
    [["127.0.0.1"], overHttps, 200],
    [["127.0.0.1"], { ...overHttps, "x-forwarded-proto": "http" }, 421],
    // A plain HTTP page that sets the header itself, in a browser at the proxy's address.
    [["127.0.0.1"], { "x-forwarded-proto": "https" }, 421],
    [[], overHttps, 421],
  ] as const;
  for (const [trustedProxies, sent, status] of cases) {
    const { gateway } = await startGateway(t, { host: "0.0.0.0", trustedProxies });
    const headers = { host: "zk.example.com", "user-agent": "Mozilla/5.0", ...sent };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ port: gateway.port, host: "127.0.0.1", path: "/v1/nodes/", headers }, resolve)
        .on("error", reject)
        .end();
    });
    assert.deepEqual(
      [response.resume().statusCode, response.headers["cross-origin-resource-policy"]],
      [status, "same-origin"],
    );
  }
});
