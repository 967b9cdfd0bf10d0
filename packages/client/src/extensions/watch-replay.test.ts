import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "@vivarium/core/jute";
import {
  ErrorCode,
  EventType,
  GetEventsRequest,
  GetEventsResponse,
  SetWatches,
  SpecialXid,
  Stat,
  WatchReplayStatus,
} from "@vivarium/core/protocol";
import { AbortError, RequestTimeoutError, type Watch, type WatchListener } from "../index.ts";
import { type HarnessOptions, startHarness } from "../testing/harness.ts";
import { type ServerConnection, sampleStat } from "../testing/scripted-server.ts";

const { NodeDataChanged } = EventType;

/** An event as "path@zxid". All events are data changes. */
type Change = string;
interface Page {
  readonly events?: readonly Change[];
  /** Default: done. "more" continues at `nextZxid`, or else in the transaction of the last event. */
  readonly status?: keyof typeof WatchReplayStatus;
  readonly nextZxid?: number;
  /** Notifications that precede the reply. */
  readonly live?: readonly Change[];
}
/** A page, an error code, a closed connection, or no reply. */
type Answer = Page | number | "close" | "hang";

function parse(change: Change) {
  const [path = "", zxid] = change.split("@");
  return { type: NodeDataChanged, path, zxid: Number(zxid) };
}

function notify(connection: ServerConnection, changes: readonly Change[]): void {
  for (const { type, path, zxid } of changes.map(parse)) connection.notify(type, path, zxid);
}

/** A server with watch replay at zxid 10, which answers each getEvents with the next of `answers`. */
async function setup(options: HarnessOptions = {}) {
  const harness = await startHarness(options);
  const { server, run } = harness;
  server.features = ["watch-replay"];
  server.zxid = 10;
  const answers: Answer[] = [];
  const requests: GetEventsRequest[] = [];
  server.on("getEvents", ({ xid, body }, connection) => {
    requests.push(decode(GetEventsRequest, body));
    const answer = answers.shift() ?? {};
    if (answer === "hang") return;
    if (answer === "close") return connection.close();
    if (typeof answer === "number") return connection.reply(xid, answer);
    notify(connection, answer.live ?? []);
    const events = (answer.events ?? []).map(parse);
    const status = WatchReplayStatus[answer.status ?? "done"];
    const nextZxid =
      answer.nextZxid ?? (status === WatchReplayStatus.done ? server.zxid + 1 : (events.at(-1)?.zxid ?? 0));
    connection.reply(xid, 0, (writer) => GetEventsResponse.write(writer, { status, nextZxid, nextChange: 7, events }));
  });
  const seen: string[] = [];
  const listener: WatchListener = (event) => {
    seen.push(event.type === "gap" ? `gap@${event.zxid} ${event.reason}` : `${event.path}@${event.zxid}`);
  };
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    promise.catch(() => undefined);
    await run(1);
    return promise;
  };
  const reconnectAt = async (zxid: number): Promise<void> => {
    await run(1);
    server.zxid = zxid;
    server.last.close();
    await run(1500);
  };
  return { ...harness, answers, requests, seen, listener, settle, reconnectAt };
}

const reconnects: { name: string; before?: Change[]; answers: Answer[]; from: number[]; seen: string[] }[] = [
  {
    name: "the missed events are delivered in order across pages",
    answers: [{ events: ["/a@11", "/b@12"], status: "more" }, { events: ["/c@12", "/a@20"] }],
    from: [11, 12],
    seen: ["/a@11", "/b@12", "/c@12", "/a@20"],
  },
  {
    name: "a transaction that was cut off is completed without repeats",
    before: ["/a@11", "/b@13", "/b@13"],
    answers: [{ events: ["/b@13"], status: "more" }, { events: ["/b@13", "/b@13", "/c@13"] }],
    from: [13, 13],
    seen: ["/a@11", "/b@13", "/b@13", "/b@13", "/c@13"],
  },
  {
    name: "other events in place of those already received give a gap",
    before: ["/b@13"],
    answers: [{ events: ["/a@13", "/b@13", "/c@14"] }],
    from: [13],
    seen: ["/b@13", "gap@12 reconnected"],
  },
  {
    name: "notifications during the replay are neither early nor repeated",
    answers: [
      { live: ["/c@19"], events: ["/a@11"], status: "more" },
      { live: ["/d@20"], events: ["/b@12", "/c@19", "/d@20"] },
    ],
    from: [11, 11],
    seen: ["/a@11", "/b@12", "/c@19", "/d@20"],
  },
  {
    name: "a second connection loss continues after the last replayed event",
    answers: [{ live: ["/z@20"], events: ["/a@11", "/b@12"], status: "more" }, "close", { events: ["/b@12", "/z@20"] }],
    from: [11, 12, 12],
    seen: ["/a@11", "/b@12", "/z@20"],
  },
  {
    name: "an empty page advances the position",
    answers: [{ status: "more", nextZxid: 16 }, "close", { events: ["/a@16"] }],
    from: [11, 16, 16],
    seen: ["/a@16"],
  },
  {
    name: "a gap follows the events that could be replayed",
    answers: [{ events: ["/a@11"], status: "gap", nextZxid: 15 }],
    from: [11],
    seen: ["/a@11", "gap@14 reconnected"],
  },
  { name: "an error gives a gap", answers: [ErrorCode.THROTTLEDOP], from: [11], seen: ["gap@10 reconnected"] },
  {
    name: "an event without a zxid gives a gap, because the replay would repeat it",
    before: ["/a@-1"],
    answers: [],
    from: [],
    seen: ["/a@null", "gap@10 reconnected"],
  },
];
for (const { name, before = [], answers, from, seen } of reconnects) {
  test(`after a reconnect, ${name}`, async () => {
    const t = await setup();
    const watch = await t.settle(t.zk.addWatch("/", { recursive: true, listener: t.listener }));
    notify(t.server.last, before);
    t.answers.push(...answers);
    await t.reconnectAt(20);
    assert.equal(watch.zxid, 20);
    notify(t.server.last, ["/live@21"]);
    await t.run(1);
    assert.deepEqual(t.seen, [...seen, "/live@21"]);
    assert.deepEqual(
      t.requests.map(({ fromZxid }) => fromZxid),
      from,
    );
  });
}

test("a reconnect without a new transaction sends no getEvents", async () => {
  const t = await setup();
  await t.settle(t.zk.addWatch("/a", { listener: t.listener }));
  await t.reconnectAt(10);
  assert.deepEqual([t.seen, t.requests], [[], []]);
});

test("the next server must have the zxid of the last notification, but setWatches uses that of the last reply", async () => {
  const t = await setup();
  await t.settle(t.zk.getData("/one-shot", { watch: t.listener }));
  notify(t.server.last, ["/a@13"]);
  await t.reconnectAt(20);
  assert.equal(t.server.connects.at(-1)?.lastZxidSeen, 13);
  assert.equal(decode(SetWatches, t.server.received.at(-1)?.body ?? new Uint8Array()).relativeZxid, 10);
});

test("calls wait for the replay, and each watcher gets only its own events, relative to its chroot", async () => {
  const t = await setup();
  const log = (name: string): WatchListener => {
    return (event) => t.seen.push(`${name} ${event.path}`);
  };
  await t.settle(t.zk.addWatch("/a", { listener: log("node") }));
  await t.settle(t.zk.chroot("/a").addWatch("/", { recursive: true, listener: log("subtree") }));
  t.answers.push({ events: ["/a/b@11"], status: "more" }, { events: ["/a@12"] });
  t.server.zxid = 20;
  t.server.last.close();
  void t.zk.getData("/a").then(() => t.seen.push("read"));
  await t.run(1500);
  assert.deepEqual(t.seen, ["subtree /b", "node /a", "subtree /", "read"]);
  const { persistentPaths, recursivePaths, fromChange } = t.requests[1] as GetEventsRequest;
  assert.deepEqual([persistentPaths, recursivePaths, fromChange], [["/a"], ["/a"], 7]);
});

test("an event that setWatches derives for a one-shot watch is not repeated to a persistent watch", async () => {
  const t = await setup();
  await t.settle(t.zk.getData("/a", { watch: () => t.seen.push("one-shot") }));
  await t.settle(t.zk.addWatch("/a", { listener: t.listener }));
  t.server.on("setWatches2", ({ xid }, connection) => {
    notify(connection, ["/a@-1"]);
    connection.reply(xid);
  });
  t.answers.push({ events: ["/a@11"] });
  await t.reconnectAt(20);
  assert.deepEqual(t.seen, ["one-shot", "/a@11"]);
});

test("watches that do not fit into one request are replayed with several", async () => {
  const t = await setup({ maxRequestBytes: 100 });
  const paths = ["a", "b", "c"].map((name) => `/${name.repeat(29)}`);
  for (const path of [...paths, `/${"d".repeat(70)}`]) await t.settle(t.zk.addWatch(path, { listener: t.listener }));
  await t.reconnectAt(20);
  assert.deepEqual(
    t.requests.map(({ persistentPaths }) => persistentPaths),
    [paths.slice(0, 2), paths.slice(2)],
  );
  assert.deepEqual(t.seen, ["gap@10 reconnected"]);
});

test("a replay that cannot keep up with the writes ends with a gap", async () => {
  const t = await setup();
  await t.settle(t.zk.addWatch("/a", { listener: t.listener }));
  t.server.on("getEvents", ({ xid }, connection) => {
    const page = { status: WatchReplayStatus.more, nextZxid: ++t.server.zxid, nextChange: 0, events: [] };
    connection.reply(xid, 0, (writer) => GetEventsResponse.write(writer, page));
  });
  await t.reconnectAt(20);
  assert.deepEqual(t.seen, ["gap@83 reconnected"]);
  assert.ok(await t.settle(t.zk.exists("/a")));
});

test("a position from a read-only server is not replayed", async () => {
  const t = await setup({ readOnly: true });
  await t.settle(t.zk.addWatch("/", { recursive: true, listener: t.listener }));
  t.server.readOnly = true;
  t.server.isro = "ro";
  await t.reconnectAt(10);
  t.server.readOnly = false;
  await t.reconnectAt(20);
  assert.deepEqual([t.seen, t.requests], [["gap@10 reconnected"], []]);
});

test("a failed discovery gives a gap instead of events that are derived from a Stat", async () => {
  const t = await setup();
  await t.settle(t.zk.addWatch("/a", { listener: t.listener }));
  t.server.on("discovery", ({ xid }, connection) => connection.reply(xid, ErrorCode.THROTTLEDOP));
  await t.reconnectAt(20);
  assert.deepEqual(t.seen, ["gap@10 reconnected"]);
});

test("a notification before a refusal that has no zxid gives a gap", async () => {
  const t = await setup();
  await t.settle(t.zk.addWatch("/a", { listener: t.listener }));
  t.server.on("discovery", ({ xid }, connection) => {
    notify(connection, ["/a@11"]);
    t.server.zxid = -1;
    connection.reply(xid, ErrorCode.THROTTLEDOP);
  });
  await t.reconnectAt(10);
  assert.deepEqual(t.seen, ["gap@10 reconnected"]);
});

const withoutReplay: { name: string; stat: Partial<Stat> | null; seen: string[] }[] = [
  { name: "is unchanged", stat: {}, seen: [] },
  { name: "has new data", stat: { mzxid: 15 }, seen: ["/a@15", "gap@10 reconnected"] },
  { name: "has other children", stat: { pzxid: 15 }, seen: ["/a@15", "gap@10 reconnected"] },
  { name: "is missing", stat: null, seen: ["/a@null", "gap@10 reconnected"] },
];
for (const { name, stat, seen } of withoutReplay) {
  test(`on a server without watch replay, only an unchanged node spares its watch a gap: the node ${name}`, async () => {
    const t = await setup();
    await t.settle(t.zk.addWatch("/a", { listener: t.listener }));
    t.server.features = undefined;
    t.server.on("exists", ({ xid }, connection) => {
      if (stat === null) return connection.reply(xid, ErrorCode.NONODE);
      connection.reply(xid, 0, (writer) =>
        Stat.write(writer, { ...sampleStat, czxid: 5, mzxid: 5, pzxid: 5, ...stat }),
      );
    });
    await t.reconnectAt(20);
    assert.deepEqual(t.seen, seen);
  });
}

test("a replay stops when its watches are closed, and no longer holds back calls", async () => {
  const t = await setup();
  const watch: Watch = await t.settle(t.zk.addWatch("/a", { listener: () => void watch.close() }));
  t.answers.push({ events: ["/a@11"], status: "more" }, "hang");
  await t.reconnectAt(20);
  assert.deepEqual(t.server.ops.slice(-2), ["getEvents", "removeWatches"]);
});

test("a new session gives a gap, even if its first connection ends before the watches are restored", async () => {
  const t = await setup({ renewSession: true });
  await t.settle(t.zk.addWatch("/a", { listener: t.listener }));
  t.zk.onSessionEvent(({ type }) => {
    if (type === "expired") t.server.handshake = "grants";
  });
  let attempts = 0;
  t.server.on("setWatches2", ({ xid }, connection) => (attempts++ === 0 ? connection.close() : connection.reply(xid)));
  t.server.handshake = "expires";
  await t.reconnectAt(20);
  assert.deepEqual([t.seen, t.requests, attempts], [["gap@10 newSession"], [], 2]);
});

for (const extensions of [true, false]) {
  test(`the client reconnects if the server refuses setWatches (extensions: ${extensions})`, async () => {
    const t = await setup({ extensions });
    await t.settle(t.zk.getData("/a", { watch: t.listener }));
    const relativeZxids: number[] = [];
    t.server.on("setWatches", ({ body }, connection) => {
      relativeZxids.push(decode(SetWatches, body).relativeZxid);
      connection.reply(SpecialXid.setWatches, relativeZxids.length === 1 ? ErrorCode.THROTTLEDOP : ErrorCode.OK);
    });
    await t.reconnectAt(20);
    assert.deepEqual(relativeZxids, [10, 10]);
    const errors = t.events.flatMap((event) => (event.type === "suspended" ? event.error.message : []));
    assert.equal(errors.at(-1), "the server refused to restore the watches (THROTTLEDOP)");
  });
}

const starts: { name: string; since: number; features?: string[]; answers?: Answer[]; seen: string[] }[] = [
  {
    name: "replays the past events, and no notification overtakes them",
    since: 4,
    answers: [{ live: ["/a@10"], events: ["/a@5"], status: "more" }, { events: ["/a@10"] }],
    seen: ["/a@5", "/a@10"],
  },
  {
    name: "continues on the next connection",
    since: 4,
    answers: [{ events: ["/a@5"], status: "more" }, "close", { events: ["/a@5", "/a@6"] }],
    seen: ["/a@5", "/a@6"],
  },
  { name: "beyond the history gives a gap", since: 4, answers: [{ status: "gap" }], seen: ["gap@4 unavailable"] },
  { name: "in the future gives a gap", since: 11, seen: ["gap@11 unavailable"] },
  { name: "gives a gap on a server without watch replay", since: 4, features: [], seen: ["gap@4 unavailable"] },
  { name: "needs no replay if it is the server's last zxid", since: 10, features: [], seen: [] },
];
for (const { name, since, features = ["watch-replay"], answers = [], seen } of starts) {
  test(`since ${name}`, async () => {
    const t = await setup();
    t.server.features = features;
    t.answers.push(...answers);
    const added = t.zk.addWatch("/a", { since, listener: t.listener }).then(({ zxid }) => t.seen.push(`added@${zxid}`));
    await t.run(1500);
    await added;
    notify(t.server.last, ["/a@11"]);
    await t.run(1);
    assert.deepEqual(t.seen, [...seen, "added@10", "/a@11"]);
  });
}

test("since gives a gap if its replay is interrupted and the next server has no replay", async () => {
  const t = await setup();
  t.answers.push("hang");
  const added = t.zk.addWatch("/a", { since: 4, listener: t.listener });
  await t.run(1);
  t.server.features = undefined;
  await t.reconnectAt(20);
  await added;
  assert.deepEqual(t.seen, ["gap@4 unavailable"]);
});

test("since is preceded by a sync only if the client has not seen that zxid, and other watches stay live", async () => {
  const t = await setup();
  await t.settle(t.zk.addWatch("/", { recursive: true, since: 10, listener: t.listener }));
  t.answers.push({ live: ["/a@10"], events: ["/a@9", "/a@10"] });
  await t.settle(t.zk.addWatch("/", { recursive: true, since: 8, listener: () => undefined }));
  assert.deepEqual(t.server.ops, ["sync", "addWatch", "addWatch", "getEvents"]);
  assert.deepEqual(t.seen, ["/a@10"]);
});

for (const [name, errorClass] of [
  ["timeout", RequestTimeoutError],
  ["abort", AbortError],
] as const) {
  test(`a ${name} during the replay rejects addWatch and removes the watch`, async () => {
    const t = await setup();
    t.server.on("getEvents", () => undefined);
    t.server.on("removeWatches", () => undefined);
    const controller = new AbortController();
    const added = t.zk.addWatch("/a", { recursive: true, since: 4, timeoutMs: 100, signal: controller.signal });
    const rejected = assert.rejects(added, errorClass);
    await t.run(50);
    if (name === "abort") controller.abort();
    await t.run(100);
    await rejected;
    assert.equal(t.server.ops.at(-1), "removeWatches");
  });
}

test("the zxid of a watch stays before the events that its loop has not taken, also after it is closed", async () => {
  const t = await setup();
  const watch = await t.settle(t.zk.addWatch("/", { recursive: true }));
  notify(t.server.last, ["/a@12", "/b@12", "/c@15"]);
  t.server.zxid = 20;
  await t.settle(t.zk.exists("/"));
  const zxids = [watch.zxid];
  for (let i = 0; i < 2; i++) {
    await watch.next();
    zxids.push(watch.zxid);
  }
  await t.settle(watch.close());
  assert.deepEqual([...zxids, watch.zxid], [11, 11, 14, 14]);
});

test("since must be a zxid", async () => {
  const { zk } = await setup();
  for (const since of [-1, 1.5, Number.NaN, Infinity, "7", 7n])
    await assert.rejects(zk.addWatch("/a", { since: since as number }), /since .*expected a zxid/);
});
