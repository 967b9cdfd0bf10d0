import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode, Reader } from "@vivarium/core/jute";
import {
  CONFIG_PATH,
  ErrorCode,
  EventType,
  OpenStreamRequest,
  OpenStreamResponse,
  Stat,
  type WriteOutcome,
} from "@vivarium/core/protocol";
import { type CallOptions, type ClientOptions, RequestError, type ZooKeeper } from "../index.ts";
import { SEND_ONCE } from "../retry.ts";
import { startHarness } from "../testing/harness.ts";
import { type ReceivedRequest, sampleStat } from "../testing/scripted-server.ts";

/** The ID of the nth stream is n times this. */
const STREAM_ID = 100;
/** The zxid of every recorded outcome. */
const OUTCOME_ZXID = 150;

const pathOf = ({ body }: ReceivedRequest): string => new Reader(body).ustring();

/** Describes how a call has ended so far. */
function track(call: Promise<unknown>): { result: string } {
  const tracked = { result: "pending" };
  call.then(
    () => Object.assign(tracked, { result: "ok" }),
    (error: unknown) => {
      assert.ok(error instanceof RequestError, String(error));
      tracked.result = error.name.replace("Error", "") + (error.mayHaveHappened ? "?" : "");
    },
  );
  return tracked;
}

/** Starts a client with an open stream. The server then leaves all calls unanswered until `reconnect`. */
async function startStream(options: ClientOptions = {}) {
  const harness = await startHarness(options);
  const { zk, server, run } = harness;
  const anchors: number[] = [];
  const history = { isKnown: true, outcomes: [] as WriteOutcome[], err: 0, isSilent: false };
  server.features = ["write-resolution"];
  const answerOpenStream = (xid: number): void =>
    server.last.reply(xid, history.err, (out) => OpenStreamResponse.write(out, history), anchors.length * STREAM_ID);
  server.on("openStream", ({ xid, body }) => {
    anchors.push(decode(OpenStreamRequest, body).anchorZxid);
    if (!history.isSilent) answerOpenStream(xid);
  });
  server.zxid = -1;
  await Promise.all([zk.delete("/first"), run(1)]);
  server.responds = false;
  let receivedBefore = 0;
  const xidOf = (path: string): number =>
    server.received.findLast((r) => r.op !== "openStream" && r.op !== "auth" && pathOf(r) === path)?.xid ?? 0;
  return {
    ...harness,
    anchors,
    history,
    xidOf,
    answerOpenStream,
    /** Records that the write to this path was logged. */
    log(path: string, err = 0): void {
      const body = encode(Stat, { ...sampleStat, version: 7 });
      history.outcomes.push({ xid: xidOf(path), zxid: OUTCOME_ZXID, err, body });
    },
    async reconnect(responds = true): Promise<void> {
      await run(1);
      receivedBefore = server.received.length;
      server.responds = responds;
      server.last.close();
      await run(1000);
    },
    /** The paths of the calls that were sent since the last `reconnect`. */
    resent: (): string[] =>
      server.received
        .slice(receivedBefore)
        .filter(({ op }) => op !== "openStream" && op !== "auth")
        .map(pathOf),
  };
}

/** The first letter of a path selects the operation. */
function call(zk: ZooKeeper, path: string, options: CallOptions = {}): Promise<unknown> {
  if (path.startsWith("/w")) return zk.setData(path, "x", options);
  if (path.startsWith("/s")) return zk.sync(path, options);
  return path.startsWith("/a") ? zk.getACL(path, options) : zk.getData(path, options);
}

interface Case {
  name: string;
  calls: string;
  logged?: string;
  aborted?: string;
  timedOut?: string;
  options?: ClientOptions;
  /** A question mark stands for `mayHaveHappened`. */
  results: string;
  resent: string;
}

const CASES: Case[] = [
  { name: "logged writes are not resent", calls: "/w1 /w2", logged: "/w1 /w2", results: "ok ok", resent: "" },
  {
    name: "calls after the last logged write are resent in order",
    calls: "/w1 /r1 /w2 /s1 /w3",
    logged: "/w1",
    results: "ok ok ok ok ok",
    resent: "/r1 /w2 /s1 /w3",
  },
  {
    name: "a write before a logged write is not resent, nor is any later write",
    calls: "/w1 /w2 /w3 /r1",
    logged: "/w2",
    results: "ConnectionLoss ok ConnectionLoss ok",
    resent: "/r1",
  },
  {
    name: "a read without a Stat to check fails before a logged write, and does not prevent resends",
    calls: "/a1 /s1 /r1 /w1 /w2",
    logged: "/w1",
    results: "ConnectionLoss ok ok ok ok",
    resent: "/s1 /r1 /w2",
  },
  {
    name: "an aborted write and the writes after it are not resent",
    calls: "/w1 /w2 /w3",
    aborted: "/w2",
    results: "ok Abort? ConnectionLoss",
    resent: "/w1",
  },
  {
    name: "a write that timed out is matched with its outcome, and later writes are not resent",
    calls: "/w1 /w2 /w3",
    timedOut: "/w1",
    logged: "/w1 /w2",
    results: "RequestTimeout? ok ConnectionLoss",
    resent: "",
  },
  {
    name: "an aborted read does not prevent resends",
    calls: "/r1 /w1",
    aborted: "/r1",
    results: "Abort ok",
    resent: "/w1",
  },
  {
    name: "readRetries does not limit writes",
    calls: "/r1 /w1",
    options: { readRetries: 0 },
    results: "ConnectionLoss ok",
    resent: "/w1",
  },
  {
    name: "with writeRetries 0, outcomes are reported but no write is resent",
    calls: "/w1 /w2",
    logged: "/w1",
    options: { writeRetries: 0 },
    results: "ok ConnectionLoss",
    resent: "",
  },
  {
    name: "outcomes in the wrong order count as unknown",
    calls: "/w1 /r1 /w2 /w3",
    logged: "/w2 /w1",
    results: "ConnectionLoss? ok ConnectionLoss? ConnectionLoss?",
    resent: "/r1",
  },
];

for (const { name, calls, logged, aborted, timedOut, options, results, resent } of CASES) {
  test(name, async () => {
    const stream = await startStream(options);
    const controller = new AbortController();
    const tracked = calls.split(" ").map((path) => {
      const limits = {
        ...(path === aborted && { signal: controller.signal }),
        ...(path === timedOut && { timeoutMs: 20 }),
      };
      return track(call(stream.zk, path, limits));
    });
    await stream.run(1);
    for (const path of logged?.split(" ") ?? []) stream.log(path);
    stream.server.last.close();
    // The abort and the timeout happen while the client waits for the next connection.
    await stream.run(1);
    controller.abort();
    const sentBefore = stream.server.received.length;
    stream.server.responds = true;
    await stream.run(1000);
    assert.equal(tracked.map(({ result }) => result).join(" "), results);
    const [openStream, ...later] = stream.server.received.slice(sentBefore);
    assert.deepEqual([openStream?.op, later.map(pathOf).join(" ")], ["openStream", resent]);
  });
}

test("a logged write returns its original result or error", async () => {
  const { zk, log, reconnect, run } = await startStream();
  const [applied, refused] = [zk.setData("/w1", ""), track(zk.setData("/w2", "")), zk.setData("/w3", "")];
  await run(1);
  log("/w1");
  log("/w2", ErrorCode.BADVERSION);
  await reconnect();
  assert.deepEqual([(await applied).version, refused.result], [7, "BadVersion"]);
  const { resolvedWrites, resentWrites, unresolvedWrites } = zk.counters;
  assert.deepEqual([resolvedWrites, resentWrites, unresolvedWrites], [3, 1, 0]);
});

for (const [name, err, stat, result] of [
  ["succeeds if the node has not changed", 0, { mzxid: OUTCOME_ZXID - 1, pzxid: OUTCOME_ZXID - 1 }, "ok"],
  ["fails if the data has changed", 0, { mzxid: OUTCOME_ZXID }, "ConnectionLoss"],
  ["fails if the children have changed", 0, { pzxid: OUTCOME_ZXID }, "ConnectionLoss"],
  ["fails if the ACL may have changed", 0, { aversion: 1 }, "ConnectionLoss"],
  ["fails if the node is missing", ErrorCode.NONODE, {}, "ConnectionLoss"],
] as const) {
  test(`a resent read that was called before a logged write ${name}`, async () => {
    const { zk, server, log, reconnect, run } = await startStream();
    const read = track(zk.exists("/r"));
    const write = track(zk.setData("/w", ""));
    await run(1);
    log("/w");
    // The check must survive a further connection loss.
    await reconnect(false);
    server.on("exists", ({ xid }, connection) =>
      connection.reply(xid, err, (out) => Stat.write(out, { ...sampleStat, ...stat })),
    );
    await reconnect();
    assert.deepEqual([read.result, write.result], [result, "ok"]);
  });
}

type Stream = Awaited<ReturnType<typeof startStream>>;

const UNKNOWN: [string, (stream: Stream) => unknown][] = [
  ["has no history of the stream", ({ history }) => Object.assign(history, { isKnown: false })],
  ["refuses openStream", ({ history }) => Object.assign(history, { err: ErrorCode.THROTTLEDOP })],
  ["lacks the feature", ({ server }) => Object.assign(server, { features: undefined })],
];
for (const [name, change] of UNKNOWN) {
  test(`if the next server ${name}, writes fail with mayHaveHappened and only reads are resent`, async () => {
    const stream = await startStream();
    const tracked = ["/w1", "/r1", "/w2"].map((path) => track(call(stream.zk, path)));
    change(stream);
    await stream.reconnect();
    assert.equal(tracked.map(({ result }) => result).join(" "), "ConnectionLoss? ok ConnectionLoss?");
    assert.deepEqual([stream.resent(), stream.zk.counters.unresolvedWrites], [["/r1"], 2]);
  });
}

/** The ways in which the write /w1 can fail while other calls are queued behind it. */
const LOST_WRITES: [string, ClientOptions, (stream: Stream) => unknown, string][] = [
  ...UNKNOWN.map(([name, change]): (typeof LOST_WRITES)[number] => [`the next server ${name}`, {}, change, "?"]),
  ["writeRetries is exhausted", { writeRetries: 0 }, () => undefined, ""],
  ["the credentials have changed", {}, ({ zk }) => track(zk.addAuth("digest", "user:secret")), ""],
  ["resolveTimeoutMs passes", { resolveTimeoutMs: 1 }, () => undefined, "?"],
];
for (const [name, options, change, doubt] of LOST_WRITES) {
  test(`if a write fails because ${name}, the queued writes fail with it and the reads are sent`, async () => {
    const stream = await startStream({ maxInFlight: 1, ...options });
    const tracked = ["/w1", "/w2", "/r", "/w3"].map((path) => track(call(stream.zk, path)));
    change(stream);
    await stream.reconnect();
    await Promise.all([call(stream.zk, "/w4"), stream.run(1)]);
    assert.deepEqual(
      [tracked.map(({ result }) => result).join(" "), stream.resent()],
      [`ConnectionLoss${doubt} ConnectionLoss ok ConnectionLoss`, ["/r", "/w4"]],
    );
  });
}

for (const options of [{ extensions: false }, { resolveWrites: false }]) {
  test(`with ${JSON.stringify(options)}, the queued writes fail with the write in flight`, async () => {
    const { zk, reconnect, resent } = await startStream({ maxInFlight: 1, ...options });
    const calls = [call(zk, "/w1"), zk.create("/a/b", "", { makeParents: true }), zk.multi().delete("/c").commit()];
    const tracked = calls.map(track);
    await reconnect();
    assert.deepEqual(
      [tracked.map(({ result }) => result).join(" "), resent()],
      ["ConnectionLoss? ConnectionLoss ConnectionLoss", []],
    );
  });
}

test("a write that is called during the resolution fails with an earlier write, whose predecessor is still resent", async () => {
  const { zk, history, server, answerOpenStream, reconnect, resent, run } = await startStream();
  const controller = new AbortController();
  const tracked = [call(zk, "/w1"), call(zk, "/w2", { signal: controller.signal }), call(zk, "/w3")].map(track);
  history.isSilent = true;
  await reconnect();
  controller.abort();
  tracked.push(track(call(zk, "/w4")));
  answerOpenStream(server.received.at(-1)?.xid ?? 0);
  await run(1);
  assert.deepEqual(
    [tracked.map(({ result }) => result).join(" "), resent()],
    ["ok Abort? ConnectionLoss ConnectionLoss", ["/w1"]],
  );
});

for (const [name, path, limits, result] of [
  ["a SEND_ONCE write", "/w1", SEND_ONCE, "ConnectionLoss?"],
  ["a write that has timed out", "/w1", { timeoutMs: 1 }, "RequestTimeout?"],
  ["a read", "/r", {}, "ConnectionLoss"],
] as const) {
  test(`the loss of ${name} does not fail the queued writes`, async () => {
    const { zk, reconnect, run } = await startStream({ maxInFlight: 1, readRetries: 0, resolveWrites: false });
    const tracked = [call(zk, path, limits), call(zk, "/w2")].map(track);
    await run(5);
    await reconnect();
    assert.equal(tracked.map(({ result }) => result).join(" "), `${result} ok`);
  });
}

test("a queued close is still sent after the writes before it have failed", async () => {
  const { zk, history, server, answerOpenStream, reconnect, run } = await startStream();
  track(call(zk, "/w1"));
  Object.assign(history, { isSilent: true, isKnown: false });
  await reconnect();
  track(zk.close());
  answerOpenStream(server.received.at(-1)?.xid ?? 0);
  await run(1);
  assert.equal(server.ops.at(-1), "closeSession");
});

test("a session that is abandoned between two calls of one turn does not pass the second to the next session", async () => {
  const { zk, clock, server, reconnect, run } = await startStream({ renewSession: true });
  server.handshake = "closes";
  await reconnect();
  const tracked = [track(call(zk, "/w1"))];
  const unpausedMs = clock.monotonicMs.bind(clock);
  clock.monotonicMs = () => unpausedMs() + 10_000;
  tracked.push(track(call(zk, "/w2")));
  server.handshake = "grants";
  await run(3000);
  assert.equal(tracked.map(({ result }) => result).join(" "), "SessionExpired SessionExpired");
});

test("a write on a server without the feature is not resolved with the anchor of an earlier stream", async () => {
  const { zk, server, reconnect, resent, run } = await startStream();
  server.features = undefined;
  await reconnect(false);
  const write = track(zk.setData("/w", ""));
  await run(1);
  server.features = ["write-resolution"];
  await reconnect();
  assert.deepEqual([write.result, resent()], ["ConnectionLoss?", []]);
});

for (const [name, path, err, zxid, anchor] of [
  ["a successful write", "/w1", ErrorCode.OK, 120, 120],
  ["a write that failed in the log", "/w1", ErrorCode.BADVERSION, 120, 120],
  ["a write that was refused without a transaction", "/w1", ErrorCode.THROTTLEDOP, -1, STREAM_ID],
  ["a write of an expired session", "/w1", ErrorCode.SESSIONEXPIRED, 120, STREAM_ID],
  ["a read", "/s1", ErrorCode.OK, 120, STREAM_ID],
] as const) {
  test(`the reply to ${name} ${anchor === zxid ? "advances" : "does not advance"} the anchor`, async () => {
    const { zk, server, anchors, xidOf, reconnect, run } = await startStream();
    track(call(zk, path));
    track(call(zk, "/w2"));
    await run(1);
    server.last.reply(xidOf(path), err, (out) => Stat.write(out, sampleStat), zxid);
    await reconnect();
    assert.deepEqual(anchors, [0, anchor]);
  });
}

test("a write that is answered with SESSIONMOVED is resolved on a new connection", async () => {
  const { zk, server, anchors, xidOf, run } = await startStream();
  const write = track(zk.setData("/w", ""));
  await run(1);
  server.responds = true;
  server.last.reply(xidOf("/w"), ErrorCode.SESSIONMOVED, undefined, 120);
  await run(1000);
  assert.deepEqual([write.result, anchors], ["ok", [0, STREAM_ID]]);
});

test("the anchor survives a loss before the openStream reply, and a resent write belongs to the new stream", async () => {
  const { zk, anchors, history, reconnect, resent } = await startStream();
  const write = track(zk.setData("/w", ""));
  history.isSilent = true;
  await reconnect(false);
  const queued = track(zk.getData("/r"));
  await reconnect(false);
  assert.deepEqual(resent(), []);
  history.isSilent = false;
  await reconnect(false);
  await reconnect();
  assert.deepEqual(anchors, [0, STREAM_ID, STREAM_ID, STREAM_ID, 4 * STREAM_ID]);
  assert.deepEqual([write.result, queued.result, resent()], ["ok", "ok", ["/w", "/r"]]);
});

for (const sizeBytes of [10, 10_000, 100_000]) {
  test(`a resent write of ${sizeBytes} bytes has its original data, although the caller has reused the buffer`, async () => {
    const { zk, server, reconnect } = await startStream();
    const data = Buffer.alloc(sizeBytes);
    for (const byte of [1, 2, 3]) track(zk.setData("/w", data.fill(byte)));
    data.fill(9);
    await reconnect();
    const bodies = server.received.filter(({ op }) => op === "setData").map(({ body }) => Buffer.from(body));
    assert.deepEqual(
      bodies.map((body) => body.at(-5)),
      [1, 2, 3, 1, 2, 3],
    );
    assert.deepEqual(bodies.slice(3), bodies.slice(0, 3));
  });
}

test("a write is resent after the credentials, but not with a credential that was added after the call", async () => {
  const { zk, server, reconnect } = await startStream();
  server.on("auth", ({ xid }, connection) => connection.reply(xid));
  track(zk.addAuth("digest", "first:secret"));
  const resentWrite = track(zk.setData("/w1", ""));
  await reconnect();
  assert.deepEqual([resentWrite.result, server.ops.slice(-3)], ["ok", ["auth", "openStream", "setData"]]);
  server.responds = false;
  const failedWrite = track(zk.setData("/w2", ""));
  track(zk.addAuth("digest", "second:secret"));
  await reconnect();
  assert.deepEqual([failedWrite.result, server.ops.at(-1)], ["ConnectionLoss", "openStream"]);
});

test("a write that always breaks the connection fails after writeRetries resends", async () => {
  const { zk, server, run } = await startStream({ writeRetries: 2 });
  server.on("setData", (_, connection) => connection.close());
  const write = track(zk.setData("/w", ""));
  await run(3000);
  assert.deepEqual([write.result, server.ops.filter((op) => op === "setData").length], ["ConnectionLoss", 3]);
});

test("after resolveTimeoutMs the outcome is unknown, and a late reply causes no resend", async () => {
  const { zk, server, history, answerOpenStream, reconnect, resent, run } = await startStream({
    resolveTimeoutMs: 1500,
  });
  const write = track(zk.setData("/w", ""));
  history.isSilent = true;
  await reconnect();
  assert.equal(write.result, "pending");
  await run(600);
  assert.equal(write.result, "ConnectionLoss?");
  answerOpenStream(server.received.at(-1)?.xid ?? 0);
  await Promise.all([zk.getData("/r"), run(1)]);
  assert.deepEqual(resent(), ["/r"]);
});

test("a write is not resent if its deadline passed while the process was paused", async () => {
  const { zk, clock, server, history, answerOpenStream, reconnect, resent, run } = await startStream();
  const tracked = [call(zk, "/w1", { timeoutMs: 1100 }), call(zk, "/w2")].map(track);
  history.isSilent = true;
  await reconnect();
  answerOpenStream(server.received.at(-1)?.xid ?? 0);
  // After the pause, the client reads the reply before its timer fires.
  const unpausedMs = clock.monotonicMs.bind(clock);
  clock.monotonicMs = () => unpausedMs() + 200;
  await run(500);
  assert.deepEqual([tracked.map(({ result }) => result).join(" "), resent()], ["RequestTimeout? ConnectionLoss", []]);
});

test("resends that exceed the output limit are sent together, so that an abort cannot leave a gap", async () => {
  const { zk, log, reconnect, resent, run } = await startStream();
  const controller = new AbortController();
  void call(zk, "/w1").then(() => controller.abort());
  for (const path of ["/w2", "/w3"]) track(zk.setData(path, Buffer.alloc(600_000)));
  track(call(zk, "/w4", { signal: controller.signal }));
  track(call(zk, "/w5"));
  await run(1);
  log("/w1");
  await reconnect();
  assert.deepEqual(resent(), ["/w2", "/w3", "/w4", "/w5"]);
});

test("trackConfig reads the configuration again if a logged write has overtaken its read", async () => {
  const { zk, log, reconnect, resent, run, server } = await startStream({ trackConfig: true });
  server.last.notify(EventType.NodeDataChanged, CONFIG_PATH);
  await run(1);
  track(call(zk, "/w"));
  await run(1);
  log("/w");
  await reconnect();
  assert.deepEqual(resent(), [CONFIG_PATH]);
});

test("a write is not resolved or resent in a renewed session", async () => {
  const { zk, server, anchors, reconnect, resent, run } = await startStream({ renewSession: true });
  zk.onSessionEvent(({ type }) => {
    if (type === "expired") server.handshake = "grants";
  });
  const write = track(zk.setData("/w1", ""));
  server.handshake = "expires";
  await reconnect();
  await Promise.all([zk.setData("/w2", ""), run(1)]);
  // "/" is the sync of the renewed session.
  assert.deepEqual([write.result, resent(), anchors], ["SessionExpired?", ["/", "/w2"], [0, 0]]);
});

for (const [when, result] of [
  ["before", "ConnectionLoss?"],
  ["after", "Closed?"],
] as const) {
  test(`closing the client ${when} the connection loss leaves the outcome unknown`, async () => {
    const { zk, server, run } = await startStream();
    const write = track(zk.setData("/w", ""));
    if (when === "before") track(zk.close());
    await run(1);
    server.last.close();
    await run(1);
    await zk.close();
    await run(1);
    assert.equal(write.result, result);
  });
}

test("an idempotent delete that is known not to have been applied does not take NONODE as its own success", async () => {
  const { zk, server, reconnect, run } = await startStream({ writeRetries: 0 });
  const write = track(zk.delete("/w", { idempotent: true }));
  await run(1);
  server.on("delete", ({ xid }, connection) => connection.reply(xid, ErrorCode.NONODE));
  await reconnect();
  assert.equal(write.result, "NoNode");
});

test("a SEND_ONCE write is resolved but not resent, and does not prevent other resends", async () => {
  const { zk, log, reconnect, resent, run } = await startStream();
  const calls = [call(zk, "/w1", SEND_ONCE), call(zk, "/w2", SEND_ONCE), call(zk, "/r", SEND_ONCE), call(zk, "/w3")];
  const tracked = calls.map(track);
  await run(1);
  log("/w1");
  await reconnect();
  assert.deepEqual(
    [tracked.map(({ result }) => result).join(" "), resent()],
    ["ok ConnectionLoss ok ok", ["/r", "/w3"]],
  );
});

test("a SEND_ONCE write that waits for its stream is not sent on the next connection", async () => {
  const { zk, history, reconnect, resent, run } = await startStream();
  await reconnect();
  history.isSilent = true;
  const tracked = [call(zk, "/w1", SEND_ONCE), call(zk, "/w2")].map(track);
  await run(1);
  history.isSilent = false;
  await reconnect();
  assert.deepEqual([tracked.map(({ result }) => result).join(" "), resent()], ["ConnectionLoss ok", ["/w2"]]);
});
