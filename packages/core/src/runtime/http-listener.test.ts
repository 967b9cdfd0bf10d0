import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { EventEmitter, once } from "node:events";
import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { needsLinux, slowSteps, stepsPerAccept } from "@vivarium/test-support";
import { yieldToEventLoop } from "./accept-priority.ts";
import { type HttpListenOptions, listenForHttp } from "./http-listener.ts";
import { collectLogs } from "./log/index.ts";

const REQUEST = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";

async function connectTo(
  t: TestContext,
  handle: RequestListener,
  options: Partial<HttpListenOptions> = {},
): Promise<Socket> {
  const host = "127.0.0.1";
  const listener = await listenForHttp({
    host,
    port: 0,
    handle,
    budget: new MemoryBudget(),
    memoryKind: "admin",
    spareDescriptors: 0,
    maxConnections: 1,
    maxConnectionsOf: () => 1,
    alwaysAdmits: false,
    idleTimeoutMs: 0,
    requestTimeoutMs: 60_000,
    allowedHosts: [],
    logger: collectLogs().logger,
    ...options,
  });
  // The server resets a connection that it closes with unread input.
  const socket = connect({ host, port: listener.port, noDelay: true }).on("error", () => {});
  t.after(() => {
    socket.destroy();
    return listener.close();
  });
  return socket;
}

const closingOf = (socket: Socket) => new Promise((resolve) => socket.once("close", resolve));

test(
  "a busy client lets waiting connections be accepted first",
  needsLinux("connections that are queued before connect returns"),
  async (t) => {
    const handler = new EventEmitter();
    const socket: Socket = await connectTo(t, (_, response) => {
      response.end();
      socket.write(REQUEST);
      handler.emit("request");
    });
    socket.resume().write(REQUEST);
    const requests = await stepsPerAccept(() => once(handler, "request"));
    assert.ok(requests < 0.75, `${requests} requests per connection`);
  },
);

test("a client that half-closes after its request gets a response that is written at once", async (t) => {
  const socket = await connectTo(t, (_, response) => response.end("done"));
  assert.match((await socket.end(REQUEST).toArray()).join(""), /^HTTP\/1.1 200 .*done$/s);
});

for (const [allowsHalfClose, expected] of [
  [true, /^HTTP\/1.1 200 .*done$/s],
  [false, /^$/],
] as const) {
  test(`with allowsHalfClose=${allowsHalfClose}, a response that follows a half-close matches ${expected}`, async (t) => {
    const answerAfterEnd: RequestListener = ({ socket }, response) => socket.once("end", () => response.end("done"));
    const socket = await connectTo(t, answerAfterEnd, { allowsHalfClose });
    assert.match((await socket.end(REQUEST).toArray()).join(""), expected);
  });
}

test("a request is not started after its connection has closed", async (t) => {
  let started = 0;
  const socket = await connectTo(t, (request, response) => {
    response.end(`${++started}`, () => request.socket.destroy());
  });
  socket.resume().write(`${REQUEST}${REQUEST}`);
  await closingOf(socket);
  await yieldToEventLoop();
  assert.equal(started, 1);
});

const head = (headers: string) => `PUT / HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`;
const CHUNKED = "Transfer-Encoding: chunked\r\n";
const tinyChunks = (count: number) => `${"1\r\nx\r\n".repeat(count)}0\r\n\r\n`;
const countBytes: RequestListener = async (request, response) => {
  response.end(`${Buffer.concat(await request.toArray()).length}`);
};

/** Collects every request that Node.js parses, including those that it answers itself. */
function parsedRequests(t: TestContext): IncomingMessage[] {
  const requests: IncomingMessage[] = [];
  const collect = (message: unknown) => requests.push((message as { request: IncomingMessage }).request);
  subscribe("http.server.request.start", collect);
  t.after(() => unsubscribe("http.server.request.start", collect));
  return requests;
}

/** Hands each connection to the server after its first bytes have arrived, as a port for both HTTP and HTTPS does. */
const afterFirstBytes = {
  attachTo(server: Server) {
    const listeners = server.listeners("connection");
    server.removeAllListeners("connection").on("connection", (socket: Socket) => {
      socket.once("data", (bytes) => {
        socket.pause().unshift(bytes);
        for (const listener of listeners) listener.call(server, socket);
        socket.resume();
      });
    });
  },
};

for (const [name, request, tls] of [
  ["request", REQUEST, undefined],
  ["request that Node.js answers itself", head("Expect: x\r\n"), undefined],
  ["request among the first bytes", REQUEST, afterFirstBytes],
] as const) {
  test(`a third unfinished ${name} closes the connection, and stops the parser`, async (t) => {
    const requests = parsedRequests(t);
    const { logger, records } = collectLogs();
    const socket = await connectTo(t, () => {}, { tls, logger });
    socket.resume().write(REQUEST + request.repeat(2000));
    await closingOf(socket);
    assert.ok(requests.length >= 3 && requests.length < 64, `${requests.length} requests were parsed`);
    assert.match(JSON.stringify(records), /closed an HTTP connection that pipelines requests/);
  });
}

test("a second request waits for the first response, and is charged until it starts", async (t) => {
  const budget = new MemoryBudget();
  const handler = new EventEmitter();
  const socket = await connectTo(t, (_, response) => handler.emit("request", response), { budget });
  socket.resume().write(REQUEST.repeat(2));
  const [first] = await once(handler, "request");
  await yieldToEventLoop();
  assert.equal(budget.usedBytes, 64 << 10);
  first.end();
  await once(handler, "request");
  assert.equal(budget.usedBytes, 0);
});

for (const [count, status] of [
  [100, 200],
  [101, 431],
  [1100, 431],
] as const) {
  test(`a request with ${count} headers gets status ${status}`, async (t) => {
    const socket = await connectTo(t, countBytes);
    socket.write(head("a:b\r\n".repeat(count - 2) + CHUNKED) + tinyChunks(3));
    assert.match(String(await once(socket, "data")), new RegExp(`^HTTP/1.1 ${status} `));
  });
}

/** Each input ends with a body of one-byte chunks that no handler reads. */
const unreadBodies = {
  "the first request": head(CHUNKED),
  "a waiting request": REQUEST + head(CHUNKED),
  "a request that waits behind another body": head(CHUNKED) + tinyChunks(17_000) + head(CHUNKED),
  "a waiting request that Node.js answers itself": REQUEST + head(`Expect: x\r\n${CHUNKED}`),
};

for (const [name, start] of Object.entries(unreadBodies)) {
  test(`the unread body of ${name} pauses its connection, which is charged until it closes`, async (t) => {
    const requests = parsedRequests(t);
    const budget = new MemoryBudget();
    const socket = await connectTo(t, () => {}, { budget });
    socket.write(start + tinyChunks(100_000));
    while (requests[0]?.socket.isPaused() !== true) await yieldToEventLoop();
    for (let turn = 0; turn < 20; turn++) await yieldToEventLoop();
    const { socket: accepted } = requests[0];
    assert.ok(accepted.bytesRead < 300_000, `${accepted.bytesRead} bytes were read`);
    for (const request of requests) assert.ok(request.readableLength <= 1024, "the stream holds one chunk");
    assert.ok(budget.usedBytes >= 16 << 10 && budget.usedBytes <= 264 << 10, `${budget.usedBytes} bytes are charged`);
    await closingOf(accepted.destroy());
    assert.equal(budget.usedBytes, 0);
  });

  test(`a connection is closed if the unread body of ${name} exhausts the memory budget`, async (t) => {
    const budget = new MemoryBudget(8 << 10);
    const owners: unknown[] = [];
    budget.onShed = ({ owner }) => owners.push(owner);
    const socket = await connectTo(t, () => {}, { budget });
    socket.resume().write(start + tinyChunks(10_000));
    await closingOf(socket);
    assert.deepEqual([owners, budget.usedBytes], [["127.0.0.1"], 0]);
  });
}

for (const [name, bodyBytes, minBytes, maxBytes] of [
  ["a small unread body is charged by its size", 2000, 1, 16 << 10],
  ["the unparsed input of a paused connection is charged too", 60_000, 40_000, 128 << 10],
] as const) {
  test(name, async (t) => {
    const budget = new MemoryBudget();
    const socket = await connectTo(t, () => {}, { budget });
    socket.write(head(`Content-Length: ${bodyBytes}\r\n`) + "x".repeat(bodyBytes));
    while (budget.usedBytes === 0) await yieldToEventLoop();
    assert.ok(budget.usedBytes >= minBytes && budget.usedBytes <= maxBytes, `${budget.usedBytes} bytes are charged`);
  });
}

for (const [name, body, sizeBytes] of [
  ["large chunks", `${`400\r\n${"x".repeat(1024)}\r\n`.repeat(8000)}0\r\n\r\n`, 8_192_000],
  ["one-byte chunks", tinyChunks(100_000), 100_000],
] as const) {
  test(`a handler reads a body of ${name}, and the connection can then be reused`, async (t) => {
    const budget = new MemoryBudget(256 << 10);
    const socket = await connectTo(t, countBytes, { budget });
    for (let round = 0; round < 2; round++) {
      socket.write(head(CHUNKED) + body);
      assert.match(String(await once(socket, "data")), new RegExp(`\r\n${sizeBytes}$`));
      assert.equal(budget.usedBytes, 0);
    }
  });
}

test("an unread body is discarded after the response, and the connection can then be reused", async (t) => {
  const budget = new MemoryBudget();
  const answerLater: RequestListener = (_, response) => void yieldToEventLoop().then(() => response.end("done"));
  const socket = await connectTo(t, answerLater, { budget });
  for (const request of [head(CHUNKED) + tinyChunks(100_000), REQUEST]) {
    socket.write(request);
    assert.match(String(await once(socket, "data")), /done$/);
  }
  assert.equal(budget.usedBytes, 0);
});

test("a body of one-byte chunks is parsed over many turns", async (t) => {
  const steps = slowSteps(t, 0.1);
  const socket = await connectTo(t, (request, response) => {
    request.on("data", (chunk: Buffer) => {
      for (const _byte of chunk) steps.take();
    });
    request.on("end", () => response.end(`${steps.take() - 1}`));
  });
  socket.write(head(CHUNKED) + tinyChunks(20_000));
  assert.match(`${await once(socket, "data")}`, /20000$/);
  // The parser gets 1 KiB at a time.
  assert.ok(steps.mostPerTurn < 400, `${steps.mostPerTurn} chunks in one turn`);
});

test("pipelined requests whose previous responses end together start over many turns", async (t) => {
  const count = 40;
  const steps = slowSteps(t, 2);
  const firstResponses: ServerResponse[] = [];
  let started = 0;
  const handle: RequestListener = (_, response) => {
    if (++started <= count) firstResponses.push(response);
    else steps.take();
  };
  const first = await connectTo(t, handle, { maxConnections: count, maxConnectionsOf: () => count });
  await once(first, "connect");
  const others = Array.from({ length: count - 1 }, () => connect(first.remotePort ?? 0, "127.0.0.1"));
  for (const socket of [first, ...others])
    socket
      .on("error", () => {})
      .resume()
      .write(REQUEST.repeat(2));
  while (started < count) await yieldToEventLoop();
  for (const response of firstResponses) response.end();
  while (started < 2 * count) await yieldToEventLoop();
  assert.ok(steps.mostPerTurn < count / 2, `${steps.mostPerTurn} requests started in one turn`);
});
