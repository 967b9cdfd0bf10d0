// Tests of the checkers. Each history is valid except for one injected error, and lists the rules that the error
// violates.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, makeZxid, OpCode } from "@vivarium/core/protocol";
import { HistoryBuilder } from "../testing/history-builder.ts";
import { ACCOUNTS } from "../workload/actions.ts";
import type { SessionRecord, SubtreeWatch, WatchRecord } from "../workload/history.ts";
import { LeaderChecker } from "./leaders.ts";
import { ServerView } from "./server-view.ts";
import type { Violation } from "./violation.ts";

interface Fixture {
  builder: HistoryBuilder;
  one: SessionRecord;
  two: SessionRecord;
}

/** Two sessions and a node /a at 0x3. */
function createFixture(): Fixture {
  const builder = new HistoryBuilder();
  const one = builder.session("c1.1", 1n, 1);
  const two = builder.session("c2.1", 2n, 2);
  builder.create(one, "/a", "|c1.1#0");
  return { builder, one, two };
}

function watch(given: Partial<WatchRecord> = {}): WatchRecord {
  return { kind: "data", path: "/a", connection: 1, event: null, extra: 0, ...given };
}

/** A watch on everything below /a, set at 0x3; returns its list of events. */
function subtree(session: SessionRecord): SubtreeWatch["events"] {
  const events: SubtreeWatch["events"] = [];
  session.subtreeWatches.push({ path: "/a", requestedAt: 3, setAt: 3, connection: 1, closedOrder: 0, events });
  return events;
}

const histories: readonly {
  name: string;
  violated: readonly string[];
  build: (fixture: Fixture) => void;
  linearizable?: boolean;
}[] = [
  {
    name: "a valid history",
    violated: [],
    build: ({ builder, one, two }) => {
      builder.getData(one, "/a");
      builder.setData(two, "/a", "|c2.1#2");
      builder.getData(one, "/a");
      builder.setData(two, "/a", "|c2.1#4", { outcome: "unknown" });
      builder.getData(two, "/a");
      builder.write(one, { kind: "delete", path: "/a" });
      builder.call(one, { kind: "getData", path: "/a", outcome: "refused", code: ErrorCode.NONODE });
    },
  },
  {
    name: "an acknowledged write that is not committed",
    violated: ["acknowledged writes are committed"],
    build: ({ builder, one }) => builder.call(one, { kind: "setData", path: "/a", data: "|c1.1#9" }),
  },
  {
    name: "a refused write that is committed",
    violated: ["rejected writes are not applied"],
    build: ({ builder, one }) =>
      builder.setData(one, "/a", "|c1.1#9", { outcome: "refused", code: ErrorCode.BADVERSION }),
  },
  {
    name: "a write that was never sent and is committed",
    violated: ["rejected writes are not applied"],
    build: ({ builder, one }) => builder.setData(one, "/a", "|c1.1#9", { outcome: "unsent" }),
  },
  {
    name: "a write that takes effect before it was requested",
    violated: ["writes are linearizable"],
    build: ({ builder, one }) => builder.setData(one, "/a", "|c1.1#9", { maxSeenBefore: 100 }),
  },
  {
    name: "a reply that names a zxid before its own transaction",
    violated: ["a reply carries its zxid"],
    build: ({ builder, one }) => builder.setData(one, "/a", "|c1.1#9", { seen: 3 }),
  },
  {
    name: "a write that is applied with different data",
    violated: ["acknowledged writes are committed", "a write is applied once"],
    build: ({ builder, one }) => builder.setData(one, "/a", "spoiled", { data: "|c1.1#9" }),
  },
  {
    name: "a conditional write applied to a different version",
    violated: ["a write has the requested effect"],
    build: ({ builder, one }) => builder.setData(one, "/a", "|c1.1#9", { version: 7 }),
  },
  {
    name: "a multi that is partially applied",
    violated: ["a write has the requested effect"],
    build: ({ builder, one }) => {
      const part = { kind: "setData" as const, version: -1 };
      const parts = [
        { ...part, path: "/a", data: "|m#1" },
        { ...part, path: "/b", data: "|m#2" },
      ];
      builder.setData(one, "/a", "|m#1", { kind: "multi", path: "/a /b", data: "", parts });
    },
  },
  {
    name: "a write that is applied twice",
    violated: ["a write is applied once"],
    build: ({ builder, one }) => {
      builder.setData(one, "/a", "|c1.1#9");
      builder.commit(5, { effects: [{ kind: "setData", path: "/a", data: "|c1.1#9", version: 2 }] });
    },
  },
  {
    name: "two writes of a session in the wrong order",
    violated: ["writes of a session keep their order"],
    build: ({ builder, one }) => {
      builder.commit(4, { effects: [{ kind: "setData", path: "/a", data: "|second", version: 1 }] });
      builder.commit(5, { effects: [{ kind: "setData", path: "/a", data: "|first", version: 2 }] });
      builder.call(one, { kind: "setData", path: "/a", data: "|first", maxSeenBefore: 3 });
      builder.call(one, { kind: "setData", path: "/a", data: "|second", maxSeenBefore: 3 });
    },
  },
  {
    name: "a read of a state that never existed",
    violated: ["reads are consistent"],
    build: ({ builder, one }) => builder.getData(one, "/a", { found: "never" }),
  },
  {
    name: "a session that does not read its own write",
    violated: ["reads are consistent"],
    build: ({ builder, one }) => {
      const stat = builder.stat("/a");
      builder.setData(one, "/a", "|c1.1#9");
      builder.getData(one, "/a", { stat, found: "|c1.1#0" });
    },
  },
  {
    name: "a session that goes back in time",
    violated: ["reads are consistent"],
    build: ({ builder, one, two }) => {
      const stat = builder.stat("/a");
      builder.setData(one, "/a", "|c1.1#9");
      builder.getData(two, "/a");
      builder.getData(two, "/a", { stat, found: "|c1.1#0" });
    },
  },
  {
    name: "a stale read of another session's write",
    violated: [],
    build: ({ builder, one, two }) => {
      const stat = builder.stat("/a");
      builder.setData(one, "/a", "|c1.1#9");
      builder.getData(two, "/a", { stat, found: "|c1.1#0" });
    },
  },
  {
    name: "a stale read on a standalone server",
    linearizable: true,
    violated: ["reads are consistent"],
    build: ({ builder, one, two }) => {
      const stat = builder.stat("/a");
      builder.setData(one, "/a", "|c1.1#9");
      builder.getData(two, "/a", { stat, found: "|c1.1#0" });
    },
  },
  {
    name: "a stale read after a sync",
    violated: ["reads are consistent"],
    build: ({ builder, one, two }) => {
      const stat = builder.stat("/a");
      builder.setData(one, "/a", "|c1.1#9");
      builder.call(two, { kind: "sync" });
      builder.getData(two, "/a", { stat, found: "|c1.1#0" });
    },
  },
  {
    name: "a read that is newer than the zxid of its reply",
    violated: ["reads are consistent"],
    build: ({ builder, one, two }) => {
      builder.setData(one, "/a", "|c1.1#9");
      builder.getData(two, "/a", { seen: 3 });
    },
  },
  {
    name: "children that a node never had together",
    violated: ["reads are consistent"],
    build: ({ builder, one }) => {
      builder.create(one, "/a/b", "|c1.1#9");
      builder.call(one, { kind: "getChildren", path: "/a", stat: builder.stat("/a"), children: ["c"] });
    },
  },
  {
    name: "an error that no state explains",
    violated: ["reads are consistent"],
    build: ({ builder, one }) =>
      builder.call(one, { kind: "setData", path: "/a", data: "|x", outcome: "refused", code: ErrorCode.NONODE }),
  },
  {
    name: "a multiRead that mixes two states",
    violated: ["reads are consistent"],
    build: ({ builder, one }) => {
      builder.create(one, "/b", "|c1.1#1");
      const early = { stat: builder.stat("/a"), data: "|c1.1#0" };
      builder.setData(one, "/a", "|c1.1#2");
      builder.setData(one, "/b", "|c1.1#3");
      const late = { stat: builder.stat("/b"), data: "|c1.1#3" };
      builder.call(one, { kind: "multiRead", path: "/a /b", paths: ["/a", "/b"], reads: [early, late] });
    },
  },
  {
    name: "a watch that fires in time",
    violated: [],
    build: ({ builder, one, two }) => {
      const registered = watch();
      builder.getData(two, "/a", { watch: registered });
      builder.setData(one, "/a", "|c1.1#9");
      registered.event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
      builder.getData(two, "/a");
    },
  },
  {
    name: "new data before its watch event",
    violated: ["watch events precede data"],
    build: ({ builder, one, two }) => {
      const registered = watch();
      builder.getData(two, "/a", { watch: registered });
      builder.setData(one, "/a", "|c1.1#9");
      builder.getData(two, "/a");
      registered.event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
    },
  },
  {
    name: "a read of a later change to another node before the watch event",
    violated: ["watch events precede data"],
    build: ({ builder, one, two }) => {
      builder.getData(two, "/a", { watch: watch() });
      builder.setData(one, "/a", "|c1.1#9");
      builder.create(one, "/later", "|c1.1#10");
      builder.getData(two, "/later");
    },
  },
  {
    name: "a watch event for no change",
    violated: ["watch events precede data"],
    build: ({ builder, two }) => {
      const event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
      builder.getData(two, "/a", { watch: watch({ event }) });
    },
  },
  {
    name: "a watch event of the wrong kind",
    violated: ["watch events precede data"],
    build: ({ builder, one, two }) => {
      const registered = watch();
      builder.getData(two, "/a", { watch: registered });
      builder.write(one, { kind: "delete", path: "/a" });
      registered.event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
    },
  },
  {
    name: "an exists watch whose reply arrives together with the creation and deletion of the node",
    violated: [],
    build: ({ builder, one, two }) => {
      const registered = watch();
      const { seen } = builder.create(one, "/b", "|c1.1#9");
      builder.write(one, { kind: "delete", path: "/b" });
      registered.event = { type: "created", zxid: seen, order: builder.history.nextOrder(), connection: 1 };
      builder.call(two, { kind: "exists", path: "/b", watch: registered });
    },
  },
  {
    name: "an exists watch that reports a change older than the session's last read",
    violated: ["watch events precede data"],
    build: ({ builder, one, two }) => {
      const registered = watch();
      const { seen } = builder.create(one, "/b", "|c1.1#9");
      builder.write(one, { kind: "delete", path: "/b" });
      builder.call(two, {});
      registered.event = { type: "created", zxid: seen, order: builder.history.nextOrder(), connection: 1 };
      builder.call(two, { kind: "exists", path: "/b", watch: registered });
      builder.create(one, "/b", "|c1.1#10");
    },
  },
  {
    name: "a watch that fires twice",
    violated: ["watch events precede data"],
    build: ({ builder, one, two }) => {
      const registered = watch({ extra: 1 });
      builder.getData(two, "/a", { watch: registered });
      builder.setData(one, "/a", "|c1.1#9");
      registered.event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
    },
  },
  {
    name: "a subtree's changes in order",
    violated: [],
    build: ({ builder, one, two }) => {
      const events = subtree(two);
      builder.setData(one, "/a", "|c1.1#9");
      events.push({ type: "dataChanged", path: "/a", zxid: 4, order: builder.history.nextOrder() });
      builder.create(one, "/a/b", "|c1.1#10");
      events.push({ type: "created", path: "/a/b", zxid: 5, order: builder.history.nextOrder() });
      builder.getData(two, "/a/b");
    },
  },
  {
    name: "a subtree change without an event",
    violated: ["persistent watches report every change"],
    build: ({ builder, one, two }) => {
      const events = subtree(two);
      builder.setData(one, "/a", "|c1.1#9");
      builder.create(one, "/a/b", "|c1.1#10");
      events.push({ type: "created", path: "/a/b", zxid: 5, order: builder.history.nextOrder() });
    },
  },
  {
    name: "a subtree change that is read before its event",
    violated: ["persistent watches report every change"],
    build: ({ builder, one, two }) => {
      const events = subtree(two);
      builder.setData(one, "/a", "|c1.1#9");
      builder.getData(two, "/a");
      events.push({ type: "dataChanged", path: "/a", zxid: 4, order: builder.history.nextOrder() });
    },
  },
  {
    name: "a sequence number given twice",
    violated: ["sequence numbers are unique", "sequence numbers increase", "a write has the requested effect"],
    build: ({ builder, one }) => {
      for (const number of ["0000000001", "0000000002"]) {
        const path = `/a${number}`;
        const given = { path: "/a", sequential: true, createdPath: "/a0000000001" };
        builder.write(one, { kind: "create", path, data: `|${number}`, owner: 0n }, given);
      }
    },
  },
  {
    name: "an update that is lost",
    violated: ["no update is lost"],
    build: ({ builder, one, two }) => {
      builder.create(one, "/ctr", "|c1.1#1");
      builder.create(one, "/ctr/c0", "0|c1.1#2");
      builder.setData(one, "/ctr/c0", "1|c1.1#3");
      builder.setData(two, "/ctr/c0", "1|c2.1#4");
    },
  },
  {
    name: "two holders of one lock",
    violated: ["one holder of a lock"],
    build: ({ builder }) =>
      builder.history.lockIntervals.push(
        { session: "c1.1", path: "/lock/l-1", fromMs: 10, toMs: 30 },
        { session: "c2.1", path: "/lock/l-2", fromMs: 20, toMs: 25 },
      ),
  },
  {
    name: "an ephemeral of a session that is closed",
    violated: ["a closed session creates nothing"],
    build: ({ builder, one, two }) => {
      builder.commit(4, { sessionId: 2n, type: OpCode.closeSession });
      builder.create(one, "/e", "|c1.1#9", two.id);
    },
  },
  {
    name: "a closeSession that forgets an ephemeral",
    violated: ["closing a session deletes its ephemerals"],
    build: ({ builder, two }) => {
      builder.create(two, "/e", "|c2.1#9", two.id);
      builder.commit(5, { sessionId: 2n, type: OpCode.closeSession });
    },
  },
  {
    name: "a session id that is given out again",
    violated: ["session ids are unique"],
    build: ({ builder }) => builder.commit(4, { sessionId: 1n, type: OpCode.createSession }),
  },
];

function describeViolations({ found }: HistoryBuilder): string {
  return found.map(({ rule, what }) => `${rule}: ${what}`).join("\n");
}

for (const { name, violated, build, linearizable = false } of histories) {
  test(`${violated.length === 0 ? "accepts" : "detects"} ${name}`, () => {
    const fixture = createFixture();
    build(fixture);
    assert.deepEqual(
      fixture.builder.check({ linearizable }).sort(),
      [...violated].sort(),
      describeViolations(fixture.builder),
    );
  });
}

test("detects a transfer that changes the total balance", () => {
  const { builder, one } = createFixture();
  const stat = builder.stat("/a");
  const reads = [100, 100, 101].map((value) => ({ data: `${value}|`, stat }));
  builder.call(one, { kind: "multiRead", paths: ACCOUNTS, reads });
  assert.ok(builder.check().includes("a multi is atomic"));
});

const safeWrites: readonly { done: readonly string[]; returned: string | null; violated: readonly string[] }[] = [
  { done: ["/safe/a"], returned: "/safe/a", violated: [] },
  { done: ["/safe/a"], returned: null, violated: [] },
  { done: [], returned: null, violated: [] },
  { done: [], returned: "/safe/a", violated: ["a safe write is applied once"] },
  { done: ["/safe/b"], returned: "/safe/a", violated: ["a safe write is applied once"] },
  { done: ["/safe/a", "/safe/b"], returned: "/safe/b", violated: ["a safe write is applied once"] },
];
for (const { done, returned, violated } of safeWrites) {
  test(`a safe write that created ${done.join(" and ") || "nothing"} and returned ${returned}: ${violated.join() || "valid"}`, () => {
    const { builder, one } = createFixture();
    builder.create(one, "/safe", "|c1.1#1");
    const data = "safe#0";
    for (const path of done) {
      builder.commit(builder.committedHistory.lastZxid + 1, { effects: [{ kind: "create", path, data, owner: 0n }] });
    }
    builder.history.safeWrites.push({ index: 0, kind: "protectedCreate", session: one, data, path: returned });
    assert.deepEqual(builder.check(), violated);
  });
}

test("detects a session that outlives its client", () => {
  const { builder } = createFixture();
  assert.deepEqual(builder.checkLeftovers(), ["dead sessions expire"]);
});

function views() {
  const builder = new HistoryBuilder();
  const view = (name: string) => new ServerView({ name, committedHistory: builder.committedHistory, nowMs: () => 0 });
  const tree = { lastProcessedZxid: 0, digest: () => BigInt(tree.lastProcessedZxid) };
  const txn = (zxid: number, clientId = 1n) => {
    tree.lastProcessedZxid = zxid;
    const header = { clientId, cxid: 1, zxid, time: 0, type: OpCode.error };
    return { header, body: { type: OpCode.error, err: 0 }, digest: null } as const;
  };
  return { builder, view, tree, txn };
}

const servers: readonly {
  name: string;
  violated: readonly string[];
  act: (given: ReturnType<typeof views>) => void;
}[] = [
  {
    name: "two servers that agree",
    violated: [],
    act: ({ view, tree, txn }) => {
      for (const name of ["s1", "s2"]) {
        tree.lastProcessedZxid = 0;
        const server = view(name);
        server.startedServing(tree, { knowsUpTo: 0 });
        for (const zxid of [1, 2]) server.applied(txn(zxid), tree);
      }
    },
  },
  {
    name: "a standalone server that lost an unacknowledged transaction and reused its zxid",
    violated: [],
    act: ({ view, txn }) => {
      const server = view("s1");
      const replay = (clientId: bigint) => {
        const tree = { lastProcessedZxid: 2, digest: () => 2n };
        server.applied(txn(1), tree);
        server.applied(txn(2, clientId), tree);
        return tree;
      };
      replay(1n);
      server.startedServing(replay(2n), { knowsUpTo: 0 });
    },
  },
  {
    name: "a server that skips a transaction",
    violated: ["committed prefixes agree"],
    act: ({ builder, view, tree, txn }) => {
      for (const zxid of [1, 2, 3]) builder.commit(zxid);
      const server = view("s2");
      server.startedServing(tree, { knowsUpTo: 0 });
      server.applied(txn(3), tree);
    },
  },
  {
    name: "a server that has another transaction at a zxid",
    violated: ["committed prefixes agree"],
    act: ({ builder, view, tree, txn }) => {
      builder.commit(1, { type: OpCode.error });
      const server = view("s2");
      server.startedServing(tree, { knowsUpTo: 0 });
      server.applied(txn(1, 99n), tree);
    },
  },
  {
    name: "a server with another digest",
    violated: ["equal zxid, equal digest"],
    act: ({ builder, view, tree, txn }) => {
      builder.commit(1, { type: OpCode.error, digest: 77n });
      const server = view("s2");
      server.startedServing(tree, { knowsUpTo: 0 });
      server.applied(txn(1), tree);
    },
  },
  {
    name: "a standalone server that lost a committed transaction",
    violated: ["committed transactions survive"],
    act: ({ builder, view, tree }) => {
      builder.commit(1);
      view("s1").startedServing(tree, { knowsUpTo: Number.POSITIVE_INFINITY });
    },
  },
  {
    name: "a current leader that lost a committed transaction",
    violated: ["committed transactions survive"],
    act: ({ builder, view, tree }) => {
      builder.commit(1);
      builder.commit(makeZxid(2, 1));
      view("s1").startedServing(tree, { knowsUpTo: makeZxid(2, 0) });
    },
  },
  {
    name: "a deposed leader that is unaware of its successor's commits",
    violated: [],
    act: ({ builder, view, tree }) => {
      builder.commit(1);
      builder.commit(makeZxid(2, 1));
      tree.lastProcessedZxid = 1;
      view("s1").startedServing(tree, { knowsUpTo: makeZxid(2, 0) });
    },
  },
  {
    name: "a server that serves an uncommitted state",
    violated: ["committed prefixes agree"],
    act: ({ builder, view, tree }) => {
      builder.commit(1);
      builder.commit(3);
      tree.lastProcessedZxid = 2;
      view("s2").startedServing(tree, { knowsUpTo: 0 });
    },
  },
  {
    name: "replay that is committed once the server serves",
    violated: [],
    act: ({ builder, view, tree, txn }) => {
      const server = view("s1");
      for (const zxid of [1, 2]) server.applied(txn(zxid), tree);
      assert.equal(builder.committedHistory.lastZxid, 0);
      server.startedServing(tree, { knowsUpTo: Number.POSITIVE_INFINITY });
      assert.equal(builder.committedHistory.lastZxid, 2);
    },
  },
];

for (const { name, violated, act } of servers) {
  test(`${violated.length === 0 ? "accepts" : "detects"} ${name}`, () => {
    const given = views();
    act(given);
    assert.deepEqual(given.builder.rules(), violated, describeViolations(given.builder));
  });
}

test("detects two leaders in one epoch", () => {
  const found: Violation[] = [];
  const leaders = new LeaderChecker((violation) => found.push(violation));
  leaders.established("s1", 1);
  leaders.established("s1", 1);
  leaders.established("s2", 2);
  assert.deepEqual(found, []);
  leaders.established("s3", 2);
  assert.deepEqual(
    found.map(({ rule }) => rule),
    ["one leader per epoch"],
  );
});
