// Everything that a caller can make the gateway hold is charged to the memory budget.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { CreateMode } from "@vivarium/client";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { TestServer } from "@vivarium/testkit";
import { type FeedLimits, FeedPool, Feeds } from "./events/feeds.ts";
import { SignIns } from "./sign-ins.ts";
import { startGateway } from "./testing/gateway-fixture.ts";

const MIB = 1 << 20;

async function feedsOf(t: TestContext, limits: Omit<FeedLimits, "maxStreams">) {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  const zk = await server.connect();
  const feeds = new Feeds(zk, new FeedPool({ maxStreams: 100, ...limits }));
  const join = async (path: string) =>
    (await server.advanceUntil(feeds.join(path, true, { client: "a", abort: () => {} }))).feed;
  return { server, zk, join };
}

for (const [title, maxEventBufferBytes, limitBytes] of [
  ["maxEventBufferBytes", MIB, Number.POSITIVE_INFINITY],
  ["an eighth of the budget", 32 * MIB, 8 * MIB],
] as const) {
  test(`the event buffers of all feeds together stay within ${title}, and the largest lose events first`, async (t) => {
    const budget = new MemoryBudget(limitBytes);
    const { server, zk, join } = await feedsOf(t, { maxEventBufferBytes, budget });
    const quiet = await join("/quiet");
    await server.advanceUntil(zk.create("/quiet"));
    const feeds = [];
    for (let depth = 1; depth <= 10; depth++) feeds.push(await join("/a".repeat(depth)));
    await server.advanceUntil(zk.create("/a".repeat(10), Buffer.alloc(60_000, 1), { makeParents: true }));
    await server.advance(100);
    const bufferedBytes = feeds.reduce((sum, { eventBuffer }) => sum + eventBuffer.sizeBytes, 0);
    assert.ok(bufferedBytes > 0 && bufferedBytes <= MIB && budget.usedBytes > bufferedBytes, String(bufferedBytes));
    assert.equal(typeof quiet.eventBuffer.at(0), "object");
    await server.advanceUntil(Promise.all([quiet, ...feeds].map((feed) => feed.close())));
    assert.equal(budget.usedBytes, 0);
  });
}

test("a feed is closed when its pending events exhaust the memory budget", async (t) => {
  const { server, zk, join } = await feedsOf(t, { maxEventBufferBytes: MIB, budget: new MemoryBudget(100_000) });
  const feed = await join("/");
  const transaction = zk.multi();
  for (let nth = 0; nth < 20; nth++) transaction.create(`/${"x".repeat(5000)}${nth}`, null);
  await server.advanceUntil(transaction.commit());
  await server.advance(100);
  assert.equal(feed.isClosed, true);
});

test("a stream that its client does not read is closed when the memory budget is exhausted", async (t) => {
  const budget = new MemoryBudget(300_000);
  const { gateway, server } = await startGateway(t, { budget });
  const zk = await server.connect();
  const slowSocket = connect(gateway.port, "127.0.0.1").on("error", () => {});
  t.after(() => slowSocket.destroy());
  slowSocket.write("GET /v1/events/ HTTP/1.1\r\nHost: localhost\r\n\r\n");
  await once(slowSocket, "readable");
  // Each event takes 360 KB as JSON, and the kernel's buffers take a few of them.
  for (let count = 0; count < 200 && budget.shedCountOf("gateway") === 0; count++) {
    await zk.setData("/", Buffer.alloc(60_000));
  }
  assert.equal(budget.shedCountOf("gateway"), 1);
  await once(slowSocket.resume(), "close");
});

const DEEP = `/deep${`/${"x".repeat(1000)}`.repeat(20)}`;
const requests: [title: string, method: string, address: string, body?: string][] = [
  ["a request body", "PUT", "/v1/nodes/new", "x".repeat(200_000)],
  ["a response", "GET", "/v1/nodes/large/a"],
  ["a recursive listing", "GET", "/v1/children/deep?recursive=true"],
  ["a parsed body", "POST", "/v1/ensemble/members", `{"leaving":[${"1,".repeat(5000)}1]}`],
  ["a short page of a long list", "GET", "/v1/children/wide?limit=1"],
  ["a page after all names of a long list", "GET", "/v1/children/long?after=z"],
  ["a lock report", "GET", "/v1/locks/lock"],
  ["a view of a lock", "GET", "/v1/recipes/lock"],
  ["a search for locks", "GET", "/v1/locks/deep?recursive=true"],
];
for (const [title, method, address, body] of requests) {
  test(`${title} that exceeds the budget loses its connection, and other requests are served`, async (t) => {
    const budget = new MemoryBudget(100_000);
    const { send, server, loggedErrors } = await startGateway(t, { budget });
    await server.seed({
      "/large/a": "x".repeat(200_000),
      [DEEP]: "",
      "/lock/lock-0000000001": "x".repeat(200_000),
      "/wide/a": "",
      ...Object.fromEntries(["a", "b", "c"].map((letter) => [`/long/${letter.repeat(600_000)}`, ""])),
      [`/wide/${"x".repeat(200_000)}`]: "",
    });
    await assert.rejects(send(method, address, body === undefined ? {} : { body }));
    assert.deepEqual([(await send("GET", "/v1/nodes/")).status, budget.usedBytes, loggedErrors()], [200, 0, []]);
  });
}

test("the largest sign-ins are evicted when the memory budget is exhausted", () => {
  const budget = new MemoryBudget(20_000);
  const signIns = new SignIns(100, () => 0, budget);
  const cookies = [10, 8000, 8000, 8000].map((bytes) =>
    signIns.open("a", { user: "", authorization: "x".repeat(bytes) }, false),
  );
  assert.deepEqual(
    cookies.map((cookie) => signIns.find(cookie) !== undefined),
    [true, false, true, true],
  );
});

for (const url of ["/v1/children/a?include=data", "/v1/locks/a"]) {
  test(`${url} is charged for its JSON before all of it is built`, async (t) => {
    const budget = new MemoryBudget(2 * MIB);
    const shedBytes: number[] = [];
    budget.onShed = (_, bytes) => shedBytes.push(bytes);
    const { send, server } = await startGateway(t, { budget });
    const zk = await server.connect();
    const options = { mode: CreateMode.EPHEMERAL_SEQUENTIAL, makeParents: true };
    // Each NUL takes six bytes in JSON, so the response would have 2.9 MB.
    for (let nth = 0; nth < 16; nth++) await zk.create("/a/lock-", Buffer.alloc(30_000), options);
    await assert.rejects(send("GET", url));
    assert.ok(shedBytes.length === 1 && Math.max(...shedBytes) < 2.9e6, String(shedBytes));
  });
}

test("a listing that fits into the memory budget once is sent", async (t) => {
  const { send, server } = await startGateway(t, { budget: new MemoryBudget(2 * MIB) });
  const zk = await server.connect();
  for (let nth = 0; nth < 16; nth++) await zk.create(`/a/${nth}`, "x".repeat(100_000), { makeParents: true });
  const page = await (await send("GET", "/v1/children/a?include=data")).text();
  assert.equal(JSON.parse(page).children.length, 16);
});
