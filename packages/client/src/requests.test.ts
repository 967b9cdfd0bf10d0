import assert from "node:assert/strict";
import { test } from "node:test";
import type { Writer } from "@vivarium/core/jute";
import { Stat } from "@vivarium/core/protocol";
import {
  AbortError,
  BadArgumentsError,
  ClosedError,
  ConnectionLossError,
  CreateMode,
  MarshallingError,
  NoNodeError,
  QueueFullError,
  ReplyTooLargeError,
  RequestError,
  RequestTimeoutError,
  UnimplementedError,
} from "./index.ts";
import { startHarness } from "./testing/harness.ts";
import { sampleStat } from "./testing/scripted-server.ts";

const statBody = (writer: Writer): void => Stat.write(writer, sampleStat);

test("xids start at 1, and calls made in one event-loop turn are sent in one write", async () => {
  const { zk, server, run } = await startHarness();
  const before = zk.counters.flushes;
  const calls = Promise.all(Array.from({ length: 100 }, (_, i) => zk.getData(`/n${i}`)));
  await run(1);
  const responses = await calls;
  assert.deepEqual(
    server.received.map((request) => request.xid),
    Array.from({ length: 100 }, (_, i) => i + 1),
  );
  assert.equal(zk.counters.flushes - before, 1);
  assert.deepEqual(
    responses.map(({ data }) => data?.toString()),
    Array.from({ length: 100 }, (_, i) => `/n${i}`),
  );
});

test("calls made while handling one batch of responses are sent in one write", async () => {
  const { zk, run } = await startHarness();
  const before = zk.counters.flushes;
  const chains = Promise.all(
    Array.from({ length: 50 }, async (_, i) => {
      await zk.getData(`/a${i}`);
      await zk.getData(`/b${i}`);
    }),
  );
  await run(1);
  await chains;
  assert.equal(zk.counters.flushes - before, 2);
});

test("at most maxInFlight requests are in flight, in call order", async () => {
  const { zk, server, run } = await startHarness({ maxInFlight: 3 });
  server.responds = false;
  const order: number[] = [];
  const calls = Array.from({ length: 8 }, (_, i) => zk.exists(`/${i}`).then(() => order.push(i)));
  const drained = zk.drained().then(() => order.push(-1));
  await run(1);
  for (let responseCount = 0; responseCount < 8; responseCount++) {
    assert.equal(server.received.length, Math.min(8, responseCount + 3));
    server.last.reply(server.received[responseCount]?.xid ?? 0, 0, statBody);
    await run(1);
  }
  await Promise.all([...calls, drained]);
  assert.deepEqual(
    order.filter((i) => i >= 0),
    [0, 1, 2, 3, 4, 5, 6, 7],
  );
  assert.ok(order.indexOf(-1) >= 5, "drained while calls were waiting");
});

test("calls beyond maxQueuedRequests fail with QueueFullError", async () => {
  const { zk, server, run } = await startHarness({ maxInFlight: 1, maxQueuedRequests: 2 });
  server.responds = false;
  const calls = Promise.allSettled(Array.from({ length: 5 }, () => zk.exists("/")));
  await run(1);
  void zk.close();
  await run(20_000);
  const names = (await calls).map((call) => (call.status === "rejected" ? call.reason.constructor : call.value));
  assert.deepEqual(names.slice(3), [QueueFullError, QueueFullError]);
});

test("the caller may reuse a data buffer immediately, even if the call is queued", async () => {
  const { zk, server, run } = await startHarness({ maxInFlight: 1 });
  const data = Buffer.from("first");
  const calls = [zk.setData("/a", data), zk.setData("/b", data)];
  data.write("other");
  await run(1);
  await Promise.all(calls);
  for (const { body } of server.received) assert.match(Buffer.from(body).toString("latin1"), /first/);
});

test("an error response rejects with the class for its code, or RequestError for an unknown code", async () => {
  const { zk, server, run } = await startHarness();
  for (const [err, Class] of [
    [-101, NoNodeError],
    [-999, RequestError],
  ] as const) {
    server.on("getData", ({ xid }, connection) => connection.reply(xid, err));
    const call = zk.getData("/a");
    call.catch(() => undefined);
    await run(1);
    await assert.rejects(call, (error) => error instanceof Class && error.code === err && error.path === "/a");
  }
});

test("an aborted or timed-out request stays in flight until its response arrives", async () => {
  const { zk, server, run } = await startHarness();
  server.responds = false;
  const controller = new AbortController();
  const aborted = zk.setData("/a", "", { signal: controller.signal });
  const shortTimeoutCall = zk.setData("/b", "", { timeoutMs: 100 });
  const unaffectedCall = zk.exists("/c");
  await run(1);
  controller.abort();
  await assert.rejects(aborted, (error) => error instanceof AbortError && error.mayHaveHappened);
  const timedOut = assert.rejects(
    shortTimeoutCall,
    (error) => error instanceof RequestTimeoutError && error.mayHaveHappened,
  );
  await run(200);
  await timedOut;
  for (const { xid } of server.received) server.last.reply(xid, 0, statBody);
  await run(1);
  assert.deepEqual(await unaffectedCall, sampleStat);
  assert.equal(server.connects.length, 1);
});

test("a call that is aborted while queued is never sent", async () => {
  const { zk, server, run } = await startHarness({ maxInFlight: 1 });
  const first = zk.exists("/1");
  const controller = new AbortController();
  const second = zk.setData("/2", "", { signal: controller.signal });
  controller.abort();
  await assert.rejects(second, (error) => error instanceof AbortError && !error.mayHaveHappened);
  await run(1);
  await first;
  assert.deepEqual(server.ops, ["exists"]);
});

test("after a connection loss, reads are resent in order and writes fail with mayHaveHappened", async () => {
  const { zk, server, run } = await startHarness({ resolveWrites: false });
  server.responds = false;
  const read = zk.getData("/r");
  const write = zk.setData("/w", "");
  const last = zk.getData("/l");
  const rejection = assert.rejects(write, (error) => {
    assert.ok(error instanceof ConnectionLossError && error.mayHaveHappened);
    assert.match(error.message, /10\.0\.0\.1:2181/);
    return true;
  });
  await run(1);
  server.responds = true;
  server.last.close();
  await run(500);
  await rejection;
  assert.deepEqual([(await read).data?.toString(), (await last).data?.toString()], ["/r", "/l"]);
  assert.deepEqual(server.ops, ["getData", "setData", "getData", "getData", "getData"]);
  assert.equal(zk.counters.resent, 2);
});

test("a read fails after readRetries connection losses", async () => {
  const { zk, server, run } = await startHarness({ readRetries: 2 });
  server.on("getData", (_, connection) => connection.close());
  const call = assert.rejects(zk.getData("/poison"), (error) => {
    return error instanceof ConnectionLossError && !error.mayHaveHappened;
  });
  await run(5000);
  await call;
  assert.equal(server.ops.length, 3);
  assert.equal(zk.state, "connected");
});

test("a response above maxReplyBytes fails only its own call, without a retry", async () => {
  const { zk, server, run } = await startHarness({ maxReplyBytes: 1000 });
  server.on("getData", ({ xid }, connection) => {
    connection.reply(xid, 0, (writer) => {
      writer.buffer(Buffer.alloc(2000));
      Stat.write(writer, sampleStat);
    });
  });
  const large = assert.rejects(zk.getData("/large"), (error) => {
    return error instanceof ReplyTooLargeError && /is 2088 bytes.*maxReplyBytes is 1000/.test(error.message);
  });
  const small = zk.exists("/small");
  await run(500);
  await large;
  assert.deepEqual(await small, sampleStat);
  assert.equal(server.ops.filter((op) => op === "getData").length, 1);
});

const malformedResponses: [
  string,
  (connection: import("./testing/scripted-server.ts").ServerConnection, xid: number) => void,
][] = [
  ["a response with the wrong xid", (connection, xid) => connection.reply(xid + 1, 0, statBody)],
  ["a truncated record", (connection, xid) => connection.reply(xid, 0, (writer) => writer.int(1))],
  ["a negative length", (connection) => connection.writeRaw(Buffer.from([255, 255, 255, 255]))],
];
for (const [description, send] of malformedResponses) {
  test(`${description} closes the connection, and the event names the server`, async () => {
    const { zk, server, run, events } = await startHarness({ readRetries: 0 });
    server.on("exists", ({ xid }, connection) => send(connection, xid));
    const call = assert.rejects(
      zk.exists("/a"),
      (error) => error instanceof ConnectionLossError || error instanceof MarshallingError,
    );
    await run(500);
    await call;
    const suspended = events.find((event) => event.type === "suspended");
    assert.ok(suspended?.type === "suspended" && suspended.server === "10.0.0.1:2181");
    assert.equal(zk.state, "connected");
  });
}

test("a request above maxRequestBytes, including a multi, is rejected without being sent", async () => {
  const { zk, server, run } = await startHarness({ maxRequestBytes: 1000 });
  const calls = [zk.setData("/a", Buffer.alloc(990)), zk.multi().setData("/a", Buffer.alloc(990)).commit()];
  const rejections = calls.map((call) =>
    assert.rejects(call, (error) => error instanceof BadArgumentsError && /maxRequestBytes/.test(error.message)),
  );
  await run(1);
  await Promise.all(rejections);
  assert.equal(server.received.length, 0);
});

test("requests stay queued while the socket applies backpressure", async () => {
  const { zk, server, run, network } = await startHarness();
  network.cut("10.0.1.1", "10.0.0.1");
  const before = zk.counters.sentBytes;
  const calls = Array.from({ length: 60 }, (_, i) => zk.setData(`/${i}`, Buffer.alloc(500_000)));
  await run(10);
  assert.ok(zk.counters.sentBytes - before < 3_000_000, `${zk.counters.sentBytes - before} bytes in buffers`);
  network.heal("10.0.1.1", "10.0.0.1");
  await run(10);
  await Promise.all(calls);
  assert.equal(server.received.length, 60);
});

test("an UNIMPLEMENTED response may arrive ahead of earlier responses", async () => {
  const { zk, server, run } = await startHarness();
  server.responds = false;
  server.on("whoAmI", ({ xid }, connection) => connection.reply(xid, -6));
  const read = zk.getData("/a");
  const unknown = assert.rejects(zk.whoAmI(), UnimplementedError);
  await run(1);
  await unknown;
  server.responds = true;
  server.last.close();
  await run(500);
  assert.ok(await read);
  assert.equal(server.ops.filter((op) => op === "whoAmI").length, 1);
});

test("every call fails after close", async () => {
  const { zk, run } = await startHarness();
  const closed = zk.close();
  await assert.rejects(zk.getData("/a"), ClosedError);
  await run(1);
  await closed;
  await assert.rejects(zk.addAuth("digest", "a:b"), ClosedError);
});

test("credentials are sent first on every connection", async () => {
  const { zk, server, run } = await startHarness({ auth: [{ scheme: "digest", auth: "a:b" }] });
  server.on("auth", (_, connection) => connection.reply(-4));
  const second = zk.addAuth("digest", "c:d");
  await run(1);
  server.last.reply(-4);
  await run(1);
  await second;
  server.received.length = 0;
  server.last.close();
  const read = zk.exists("/");
  await run(500);
  await read;
  assert.deepEqual(server.ops.slice(-3), ["auth", "auth", "exists"]);
});

test("a rejected credential terminates the client", async () => {
  const { zk, server, run, eventTypes } = await startHarness();
  server.on("auth", (_, connection) => connection.reply(-4, -115));
  const rejection = assert.rejects(zk.addAuth("bogus", "x"), /rejected the scheme "bogus"/);
  await run(1);
  await rejection;
  assert.deepEqual([zk.state, eventTypes().at(-1)], ["authFailed", "authFailed"]);
});

test("a sequential create of / under a chroot creates a child of the chroot", async () => {
  const { zk, server, run } = await startHarness({ connectString: "10.0.0.1:2181/app" });
  const options = { mode: CreateMode.PERSISTENT_SEQUENTIAL };
  server.responds = false;
  for (const more of [{}, { makeParents: true }, { protected: true }]) void zk.create("/", "", { ...options, ...more });
  void zk.multi().create("/", "", options).commit();
  await run(1);
  const paths = server.received.map(({ body }) => /\/app(\/(_c_)?)?/.exec(Buffer.from(body).toString("latin1"))?.[0]);
  assert.deepEqual(paths, ["/app/", "/app/", "/app/_c_", "/app/"]);
});

test("the error of a closed client does not claim that the session has expired", async () => {
  const { zk, run } = await startHarness();
  await Promise.all([zk.close(), run(1)]);
  await assert.rejects(zk.exists("/a"), ({ name, message, stack }: Error) => {
    assert.deepEqual([name, message], ["ClosedError", "CLOSED in exists /a: the client was closed"]);
    return stack?.includes("SESSIONEXPIRED") === false;
  });
});
