import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import type { RequestListener } from "node:http";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { stepsPerAccept } from "@vivarium/test-support";
import { MemoryBudget } from "../base/index.ts";
import { yieldToEventLoop } from "./accept-priority.ts";
import { listenForHttp } from "./http-listener.ts";
import { collectLogs } from "./log/index.ts";

const REQUEST = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";

async function connectTo(t: TestContext, handle: RequestListener, budget = new MemoryBudget()): Promise<Socket> {
  const host = "127.0.0.1";
  const listener = await listenForHttp({
    host,
    port: 0,
    handle,
    budget,
    memoryKind: "admin",
    spareDescriptors: 0,
    maxConnections: 1,
    maxConnectionsOf: () => 1,
    alwaysAdmits: false,
    idleTimeoutMs: 0,
    requestTimeoutMs: 60_000,
    allowedHosts: [],
    logger: collectLogs().logger,
  });
  const socket = connect({ host, port: listener.port, noDelay: true });
  t.after(() => {
    socket.destroy();
    return listener.close();
  });
  return socket;
}

for (const inFlight of [1, 100]) {
  test(`a client with a pipeline depth of ${inFlight} lets waiting connections be accepted first`, {
    skip: process.platform !== "linux",
  }, async (t) => {
    const handler = new EventEmitter();
    const socket: Socket = await connectTo(t, (_, response) => {
      response.end();
      socket.write(REQUEST);
      handler.emit("request");
    });
    socket.resume().write(REQUEST.repeat(inFlight));
    const requests = await stepsPerAccept(() => once(handler, "request"));
    assert.ok(requests < 0.75, `${requests} requests per connection`);
  });
}

test("a client that half-closes after its request gets the response", async (t) => {
  const socket = await connectTo(t, (_, response) => response.end("done"));
  assert.match((await socket.end(REQUEST).toArray()).join(""), /^HTTP\/1.1 200 .*done$/s);
});

test("a request is not started after its connection has closed", async (t) => {
  let started = 0;
  const socket = await connectTo(t, (_, response) => response.end(`${++started}`));
  socket.write(REQUEST);
  await once(socket, "data");
  socket.write(`${REQUEST}not HTTP\r\n\r\n`);
  await once(socket, "close");
  await yieldToEventLoop();
  assert.equal(started, 1);
});

const CHUNKED_HEAD = "PUT / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n";
const TINY_CHUNKS = `${CHUNKED_HEAD}${"1\r\nx\r\n".repeat(5000)}0\r\n\r\n`;

for (const [name, input] of [
  ["pipelined requests", REQUEST.repeat(100)],
  ["the tiny chunks of a pipelined request", REQUEST + TINY_CHUNKS],
  ["tiny chunks that the handler does not read", TINY_CHUNKS],
] as const) {
  test(`a connection is closed if ${name} exhaust the memory budget`, { timeout: 30_000 }, async (t) => {
    const budget = new MemoryBudget(1 << 20);
    const socket = await connectTo(t, () => {}, budget);
    // The server resets the connection if it has unread input.
    socket.on("error", () => {});
    socket.resume().write(input);
    await new Promise((resolve) => socket.once("close", resolve));
    assert.deepEqual([budget.shedCountOf("admin"), budget.usedBytes], [1, 0]);
  });
}

test("a body that the handler reads may be larger than the memory budget", { timeout: 30_000 }, async (t) => {
  const budget = new MemoryBudget(1 << 20);
  const countBytes: RequestListener = async (request, response) => {
    response.end(`${Buffer.concat(await request.toArray()).length}`);
  };
  const socket = await connectTo(t, countBytes, budget);
  const chunk = `400\r\n${"x".repeat(1024)}\r\n`;
  socket.write(`${CHUNKED_HEAD}${chunk.repeat(8000)}0\r\n\r\n`);
  assert.match(String(await once(socket, "data")), /\r\n8192000$/);
  assert.equal(budget.usedBytes, 0);
});

test("a pipelined request is charged until it starts or its connection closes", async (t) => {
  const budget = new MemoryBudget();
  const handler = new EventEmitter();
  const socket = await connectTo(t, (_, response) => handler.emit("request", response), budget);
  socket.resume().write(REQUEST.repeat(3));
  const [first] = await once(handler, "request");
  await yieldToEventLoop();
  const bytesOfTwo = budget.usedBytes;
  assert.ok(bytesOfTwo > 0);
  first.end();
  const [second] = await once(handler, "request");
  assert.equal(budget.usedBytes, bytesOfTwo / 2);
  await once(second.socket.destroy(), "close");
  assert.equal(budget.usedBytes, 0);
});
