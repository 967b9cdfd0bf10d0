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
  sessionA: SessionRecord;
  sessionB: SessionRecord;
}

/** Creates a history with two sessions and a node /a, created at zxid 0x3. */
function createFixture(): Fixture {
  const builder = new HistoryBuilder();
  const sessionA = builder.session("c1.1", 1n, 1);
  const sessionB = builder.session("c2.1", 2n, 2);
  builder.create(sessionA, "/a", "|c1.1#0");
  return { builder, sessionA, sessionB };
}

function watch(overrides: Partial<WatchRecord> = {}): WatchRecord {
  return { kind: "data", path: "/a", connection: 1, event: null, extraEventCount: 0, ...overrides };
}

/** Adds a persistent recursive watch on /a, set at zxid 0x3, and returns its list of events. */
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
    build: ({ builder, sessionA, sessionB }) => {
      builder.getData(sessionA, "/a");
      builder.setData(sessionB, "/a", "|c2.1#2");
      builder.getData(sessionA, "/a");
      builder.setData(sessionB, "/a", "|c2.1#4", { outcome: "unknown" });
      builder.getData(sessionB, "/a");
      builder.write(sessionA, { kind: "delete", path: "/a" });
      builder.call(sessionA, { kind: "getData", path: "/a", outcome: "refused", code: ErrorCode.NONODE });
    },
  },
  {
    name: "an acknowledged write that is not committed",
    violated: ["acknowledged writes are committed"],
    build: ({ builder, sessionA }) => builder.call(sessionA, { kind: "setData", path: "/a", data: "|c1.1#9" }),
  },
  {
    name: "a refused write that is committed",
    violated: ["rejected writes are not applied"],
    build: ({ builder, sessionA }) =>
      builder.setData(sessionA, "/a", "|c1.1#9", { outcome: "refused", code: ErrorCode.BADVERSION }),
  },
  {
    name: "a write that was never sent and is committed",
    violated: ["rejected writes are not applied"],
    build: ({ builder, sessionA }) => builder.setData(sessionA, "/a", "|c1.1#9", { outcome: "unsent" }),
  },
  {
    name: "a write that takes effect before it was requested",
    violated: ["writes are linearizable"],
    build: ({ builder, sessionA }) => builder.setData(sessionA, "/a", "|c1.1#9", { maxSeenBefore: 100 }),
  },
  {
    name: "a write whose reply carries a lower zxid than the write's transaction",
    violated: ["a reply carries its zxid"],
    build: ({ builder, sessionA }) => builder.setData(sessionA, "/a", "|c1.1#9", { lastSeenZxid: 3 }),
  },
  {
    name: "a write that is applied with different data",
    violated: ["acknowledged writes are committed", "a write is applied once"],
    build: ({ builder, sessionA }) => builder.setData(sessionA, "/a", "spoiled", { data: "|c1.1#9" }),
  },
  {
    name: "a conditional write applied to a different version",
    violated: ["a write has the requested effect"],
    build: ({ builder, sessionA }) => builder.setData(sessionA, "/a", "|c1.1#9", { version: 7 }),
  },
  {
    name: "a multi that is partially applied",
    violated: ["a write has the requested effect"],
    build: ({ builder, sessionA }) => {
      const part = { kind: "setData" as const, version: -1 };
      const parts = [
        { ...part, path: "/a", data: "|m#1" },
        { ...part, path: "/b", data: "|m#2" },
      ];
      builder.setData(sessionA, "/a", "|m#1", { kind: "multi", path: "/a /b", data: "", parts });
    },
  },
  {
    name: "a write that is applied twice",
    violated: ["a write is applied once"],
    build: ({ builder, sessionA }) => {
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.commit(5, { effects: [{ kind: "setData", path: "/a", data: "|c1.1#9", version: 2 }] });
    },
  },
  {
    name: "two writes of a session in the wrong order",
    violated: ["writes of a session keep their order"],
    build: ({ builder, sessionA }) => {
      builder.commit(4, { effects: [{ kind: "setData", path: "/a", data: "|second", version: 1 }] });
      builder.commit(5, { effects: [{ kind: "setData", path: "/a", data: "|first", version: 2 }] });
      builder.call(sessionA, { kind: "setData", path: "/a", data: "|first", maxSeenBefore: 3 });
      builder.call(sessionA, { kind: "setData", path: "/a", data: "|second", maxSeenBefore: 3 });
    },
  },
  {
    name: "a read of a state that never existed",
    violated: ["reads are consistent"],
    build: ({ builder, sessionA }) => builder.getData(sessionA, "/a", { returnedData: "never" }),
  },
  {
    name: "a session that does not read its own write",
    violated: ["reads are consistent"],
    build: ({ builder, sessionA }) => {
      const stat = builder.stat("/a");
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.getData(sessionA, "/a", { stat, returnedData: "|c1.1#0" });
    },
  },
  {
    name: "a session that reads an older state after it has read a newer one",
    violated: ["reads are consistent"],
    build: ({ builder, sessionA, sessionB }) => {
      const stat = builder.stat("/a");
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.getData(sessionB, "/a");
      builder.getData(sessionB, "/a", { stat, returnedData: "|c1.1#0" });
    },
  },
  {
    name: "a stale read of another session's write",
    violated: [],
    build: ({ builder, sessionA, sessionB }) => {
      const stat = builder.stat("/a");
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.getData(sessionB, "/a", { stat, returnedData: "|c1.1#0" });
    },
  },
  {
    name: "a stale read on a standalone server",
    linearizable: true,
    violated: ["reads are consistent"],
    build: ({ builder, sessionA, sessionB }) => {
      const stat = builder.stat("/a");
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.getData(sessionB, "/a", { stat, returnedData: "|c1.1#0" });
    },
  },
  {
    name: "a stale read after a sync",
    violated: ["reads are consistent"],
    build: ({ builder, sessionA, sessionB }) => {
      const stat = builder.stat("/a");
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.call(sessionB, { kind: "sync" });
      builder.getData(sessionB, "/a", { stat, returnedData: "|c1.1#0" });
    },
  },
  {
    name: "a read that is newer than the zxid of its reply",
    violated: ["reads are consistent"],
    build: ({ builder, sessionA, sessionB }) => {
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.getData(sessionB, "/a", { lastSeenZxid: 3 });
    },
  },
  {
    name: "a getChildren result that matches no past state of the node",
    violated: ["reads are consistent"],
    build: ({ builder, sessionA }) => {
      builder.create(sessionA, "/a/b", "|c1.1#9");
      builder.call(sessionA, { kind: "getChildren", path: "/a", stat: builder.stat("/a"), children: ["c"] });
    },
  },
  {
    name: "a NoNode error for a node that existed in every state visible to the session",
    violated: ["reads are consistent"],
    build: ({ builder, sessionA }) =>
      builder.call(sessionA, { kind: "setData", path: "/a", data: "|x", outcome: "refused", code: ErrorCode.NONODE }),
  },
  {
    name: "a multiRead that mixes two states",
    violated: ["reads are consistent"],
    build: ({ builder, sessionA }) => {
      builder.create(sessionA, "/b", "|c1.1#1");
      const early = { stat: builder.stat("/a"), data: "|c1.1#0" };
      builder.setData(sessionA, "/a", "|c1.1#2");
      builder.setData(sessionA, "/b", "|c1.1#3");
      const late = { stat: builder.stat("/b"), data: "|c1.1#3" };
      builder.call(sessionA, { kind: "multiRead", path: "/a /b", paths: ["/a", "/b"], reads: [early, late] });
    },
  },
  {
    name: "a watch event that arrives before the session reads the new data",
    violated: [],
    build: ({ builder, sessionA, sessionB }) => {
      const watchRecord = watch();
      builder.getData(sessionB, "/a", { watch: watchRecord });
      builder.setData(sessionA, "/a", "|c1.1#9");
      watchRecord.event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
      builder.getData(sessionB, "/a");
    },
  },
  {
    name: "a session that reads new data before it receives the watch event",
    violated: ["watch events precede data"],
    build: ({ builder, sessionA, sessionB }) => {
      const watchRecord = watch();
      builder.getData(sessionB, "/a", { watch: watchRecord });
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.getData(sessionB, "/a");
      watchRecord.event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
    },
  },
  {
    name: "a read of a later change to another node before the watch event",
    violated: ["watch events precede data"],
    build: ({ builder, sessionA, sessionB }) => {
      builder.getData(sessionB, "/a", { watch: watch() });
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.create(sessionA, "/later", "|c1.1#10");
      builder.getData(sessionB, "/later");
    },
  },
  {
    name: "a watch event for a node that did not change",
    violated: ["watch events precede data"],
    build: ({ builder, sessionB }) => {
      const event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
      builder.getData(sessionB, "/a", { watch: watch({ event }) });
    },
  },
  {
    name: "a watch event of the wrong kind",
    violated: ["watch events precede data"],
    build: ({ builder, sessionA, sessionB }) => {
      const watchRecord = watch();
      builder.getData(sessionB, "/a", { watch: watchRecord });
      builder.write(sessionA, { kind: "delete", path: "/a" });
      watchRecord.event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
    },
  },
  {
    name: "an exists watch whose reply arrives together with the creation and deletion of the node",
    violated: [],
    build: ({ builder, sessionA, sessionB }) => {
      const watchRecord = watch();
      const { lastSeenZxid } = builder.create(sessionA, "/b", "|c1.1#9");
      builder.write(sessionA, { kind: "delete", path: "/b" });
      watchRecord.event = { type: "created", zxid: lastSeenZxid, order: builder.history.nextOrder(), connection: 1 };
      builder.call(sessionB, { kind: "exists", path: "/b", watch: watchRecord });
    },
  },
  {
    name: "an exists watch that reports a change older than the session's last read",
    violated: ["watch events precede data"],
    build: ({ builder, sessionA, sessionB }) => {
      const watchRecord = watch();
      const { lastSeenZxid } = builder.create(sessionA, "/b", "|c1.1#9");
      builder.write(sessionA, { kind: "delete", path: "/b" });
      builder.call(sessionB, {});
      watchRecord.event = { type: "created", zxid: lastSeenZxid, order: builder.history.nextOrder(), connection: 1 };
      builder.call(sessionB, { kind: "exists", path: "/b", watch: watchRecord });
      builder.create(sessionA, "/b", "|c1.1#10");
    },
  },
  ...[
    { state: "disconnected", reconnects: 1, violated: [] },
    { state: "connected", reconnects: 0, violated: ["watch events precede data"] },
  ].map(({ state, reconnects, violated }) => ({
    name: `an exists watch that misses a node created and deleted while the session is ${state}`,
    violated,
    build: ({ builder, sessionA, sessionB }: Fixture) => {
      builder.call(sessionB, { kind: "exists", path: "/b", watch: watch({ path: "/b" }) });
      builder.create(sessionA, "/b", "|c1.1#9");
      builder.write(sessionA, { kind: "delete", path: "/b" });
      sessionB.connections += reconnects;
      builder.setData(sessionB, "/a", "|c2.1#11");
    },
  })),
  {
    name: "a watch that fires twice",
    violated: ["watch events precede data"],
    build: ({ builder, sessionA, sessionB }) => {
      const watchRecord = watch({ extraEventCount: 1 });
      builder.getData(sessionB, "/a", { watch: watchRecord });
      builder.setData(sessionA, "/a", "|c1.1#9");
      watchRecord.event = { type: "dataChanged", zxid: 4, order: builder.history.nextOrder(), connection: 1 };
    },
  },
  {
    name: "a recursive watch that reports all changes in order",
    violated: [],
    build: ({ builder, sessionA, sessionB }) => {
      const events = subtree(sessionB);
      builder.setData(sessionA, "/a", "|c1.1#9");
      events.push({ type: "dataChanged", path: "/a", zxid: 4, order: builder.history.nextOrder() });
      builder.create(sessionA, "/a/b", "|c1.1#10");
      events.push({ type: "created", path: "/a/b", zxid: 5, order: builder.history.nextOrder() });
      builder.getData(sessionB, "/a/b");
    },
  },
  {
    name: "a subtree change without an event",
    violated: ["persistent watches report every change"],
    build: ({ builder, sessionA, sessionB }) => {
      const events = subtree(sessionB);
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.create(sessionA, "/a/b", "|c1.1#10");
      events.push({ type: "created", path: "/a/b", zxid: 5, order: builder.history.nextOrder() });
    },
  },
  {
    name: "a subtree change that is read before its event",
    violated: ["persistent watches report every change"],
    build: ({ builder, sessionA, sessionB }) => {
      const events = subtree(sessionB);
      builder.setData(sessionA, "/a", "|c1.1#9");
      builder.getData(sessionB, "/a");
      events.push({ type: "dataChanged", path: "/a", zxid: 4, order: builder.history.nextOrder() });
    },
  },
  {
    name: "two sequential creates that return the same sequence number",
    violated: ["sequence numbers are unique", "sequence numbers increase", "a write has the requested effect"],
    build: ({ builder, sessionA }) => {
      for (const number of ["0000000001", "0000000002"]) {
        const path = `/a${number}`;
        const given = { path: "/a", sequential: true, createdPath: "/a0000000001" };
        builder.write(sessionA, { kind: "create", path, data: `|${number}`, owner: 0n }, given);
      }
    },
  },
  {
    name: "an update that is lost",
    violated: ["no update is lost"],
    build: ({ builder, sessionA, sessionB }) => {
      builder.create(sessionA, "/ctr", "|c1.1#1");
      builder.create(sessionA, "/ctr/c0", "0|c1.1#2");
      builder.setData(sessionA, "/ctr/c0", "1|c1.1#3");
      builder.setData(sessionB, "/ctr/c0", "1|c2.1#4");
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
    build: ({ builder, sessionA, sessionB }) => {
      builder.commit(4, { sessionId: 2n, type: OpCode.closeSession });
      builder.create(sessionA, "/e", "|c1.1#9", sessionB.id);
    },
  },
  {
    name: "a session is served after a sync that covers its end",
    violated: ["a closed session is not served"],
    build: ({ builder, sessionA, sessionB }) => {
      builder.commit(4, { sessionId: 2n, type: OpCode.closeSession });
      builder.getData(sessionA, "/a");
      builder.call(sessionB, { kind: "sync" });
    },
  },
  {
    name: "a closeSession that does not delete one of the session's ephemeral nodes",
    violated: ["closing a session deletes its ephemerals"],
    build: ({ builder, sessionB }) => {
      builder.create(sessionB, "/e", "|c2.1#9", sessionB.id);
      builder.commit(5, { sessionId: 2n, type: OpCode.closeSession });
    },
  },
  {
    name: "a session id that is assigned twice",
    violated: ["session ids are unique"],
    build: ({ builder }) => builder.commit(4, { sessionId: 1n, type: OpCode.createSession }),
  },
];

function describeViolations({ found }: HistoryBuilder): string {
  return found.map(({ rule, description }) => `${rule}: ${description}`).join("\n");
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
  const { builder, sessionA } = createFixture();
  const stat = builder.stat("/a");
  const reads = [100, 100, 101].map((value) => ({ data: `${value}|`, stat }));
  builder.call(sessionA, { kind: "multiRead", paths: ACCOUNTS, reads });
  assert.ok(builder.check().includes("a multi is atomic"));
});

const idempotentWriteCases: readonly {
  createdPaths: readonly string[];
  returned: string | null;
  violated: readonly string[];
}[] = [
  { createdPaths: ["/safe/a"], returned: "/safe/a", violated: [] },
  { createdPaths: ["/safe/a"], returned: null, violated: [] },
  { createdPaths: [], returned: null, violated: [] },
  { createdPaths: [], returned: "/safe/a", violated: ["a safe write is applied once"] },
  { createdPaths: ["/safe/b"], returned: "/safe/a", violated: ["a safe write is applied once"] },
  { createdPaths: ["/safe/a", "/safe/b"], returned: "/safe/b", violated: ["a safe write is applied once"] },
];
for (const { createdPaths, returned, violated } of idempotentWriteCases) {
  test(`a safe write that created ${createdPaths.join(" and ") || "nothing"} and returned ${returned}: ${violated.join() || "valid"}`, () => {
    const { builder, sessionA } = createFixture();
    builder.create(sessionA, "/safe", "|c1.1#1");
    const data = "safe#0";
    for (const path of createdPaths) {
      builder.commit(builder.committedHistory.lastZxid + 1, { effects: [{ kind: "create", path, data, owner: 0n }] });
    }
    builder.history.idempotentWrites.push({
      index: 0,
      kind: "protectedCreate",
      session: sessionA,
      data,
      path: returned,
    });
    assert.deepEqual(builder.check(), violated);
  });
}

test("detects a session that outlives its client", () => {
  const { builder } = createFixture();
  assert.deepEqual(builder.checkLeftovers(), ["dead sessions expire"]);
});

function createViewFixture() {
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

const serverCases: readonly {
  name: string;
  violated: readonly string[];
  act: (given: ReturnType<typeof createViewFixture>) => void;
}[] = [
  {
    name: "two servers that agree",
    violated: [],
    act: ({ view, tree, txn }) => {
      for (const name of ["s1", "s2"]) {
        tree.lastProcessedZxid = 0;
        const server = view(name);
        server.recordServingStart(tree, { requiredUpTo: 0 });
        for (const zxid of [1, 2]) server.recordApplied(txn(zxid), tree);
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
        server.recordApplied(txn(1), tree);
        server.recordApplied(txn(2, clientId), tree);
        return tree;
      };
      replay(1n);
      server.recordServingStart(replay(2n), { requiredUpTo: 0 });
    },
  },
  {
    name: "a server that is the first to serve transactions that it received only in a snapshot",
    violated: [],
    act: ({ builder, view, tree, txn }) => {
      const sender = view("s1");
      for (const zxid of [1, 2]) sender.recordApplied(txn(zxid), tree);
      view("s2").recordServingStart({ ...tree }, { requiredUpTo: 0 });
      assert.deepEqual(
        builder.committedHistory.transactions.map(({ zxid }) => zxid),
        [1, 2],
      );
    },
  },
  {
    name: "a server that skips a transaction",
    violated: ["committed prefixes agree"],
    act: ({ builder, view, tree, txn }) => {
      for (const zxid of [1, 2, 3]) builder.commit(zxid);
      const server = view("s2");
      server.recordServingStart(tree, { requiredUpTo: 0 });
      server.recordApplied(txn(3), tree);
    },
  },
  {
    name: "a server that applies a different transaction than the one committed at that zxid",
    violated: ["committed prefixes agree"],
    act: ({ builder, view, tree, txn }) => {
      builder.commit(1, { type: OpCode.error });
      const server = view("s2");
      server.recordServingStart(tree, { requiredUpTo: 0 });
      server.recordApplied(txn(1, 99n), tree);
    },
  },
  {
    name: "a server whose tree digest differs from that of other servers at the same zxid",
    violated: ["equal zxid, equal digest"],
    act: ({ builder, view, tree, txn }) => {
      builder.commit(1, { type: OpCode.error, digest: 77n });
      const server = view("s2");
      server.recordServingStart(tree, { requiredUpTo: 0 });
      server.recordApplied(txn(1), tree);
    },
  },
  {
    name: "a standalone server that lost a committed transaction",
    violated: ["committed transactions survive"],
    act: ({ builder, view, tree }) => {
      builder.commit(1);
      view("s1").recordServingStart(tree, { requiredUpTo: Number.POSITIVE_INFINITY });
    },
  },
  {
    name: "a current leader that lost a committed transaction",
    violated: ["committed transactions survive"],
    act: ({ builder, view, tree }) => {
      builder.commit(1);
      builder.commit(makeZxid(2, 1));
      view("s1").recordServingStart(tree, { requiredUpTo: makeZxid(2, 0) });
    },
  },
  {
    name: "a deposed leader that is unaware of its successor's commits",
    violated: [],
    act: ({ builder, view, tree }) => {
      builder.commit(1);
      builder.commit(makeZxid(2, 1));
      tree.lastProcessedZxid = 1;
      view("s1").recordServingStart(tree, { requiredUpTo: makeZxid(2, 0) });
    },
  },
  {
    name: "a server that serves an uncommitted state",
    violated: ["committed prefixes agree"],
    act: ({ builder, view, tree }) => {
      builder.commit(1);
      builder.commit(3);
      tree.lastProcessedZxid = 2;
      view("s2").recordServingStart(tree, { requiredUpTo: 0 });
    },
  },
  {
    name: "replayed transactions, which count as committed only once the server starts serving",
    violated: [],
    act: ({ builder, view, tree, txn }) => {
      const server = view("s1");
      for (const zxid of [1, 2]) server.recordApplied(txn(zxid), tree);
      assert.equal(builder.committedHistory.lastZxid, 0);
      server.recordServingStart(tree, { requiredUpTo: Number.POSITIVE_INFINITY });
      assert.equal(builder.committedHistory.lastZxid, 2);
    },
  },
];

for (const { name, violated, act } of serverCases) {
  test(`${violated.length === 0 ? "accepts" : "detects"} ${name}`, () => {
    const given = createViewFixture();
    act(given);
    assert.deepEqual(given.builder.rules(), violated, describeViolations(given.builder));
  });
}

test("detects two leaders in one epoch", () => {
  const found: Violation[] = [];
  const leaders = new LeaderChecker((violation) => found.push(violation));
  leaders.recordLeader("s1", 1);
  leaders.recordLeader("s1", 1);
  leaders.recordLeader("s2", 2);
  assert.deepEqual(found, []);
  leaders.recordLeader("s3", 2);
  assert.deepEqual(
    found.map(({ rule }) => rule),
    ["one leader per epoch"],
  );
});
