import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, ustring, vector, Writer } from "@vivarium/core/jute";
import {
  digestFromBigInt,
  ErrorCode,
  makeZxid,
  OPEN_ACL_UNSAFE,
  OpCode,
  StreamBoundary,
  type TxnBody,
  type TxnDigest,
  WriteOutcome,
} from "@vivarium/core/protocol";
import * as fc from "fast-check";
import { MemoryBudget } from "../memory/index.ts";
import { DataTree } from "../tree/index.ts";
import { OutcomeHistory } from "./outcome-history.ts";

const SESSION = 1n;

/** A tree with a history. Each write creates a node, so that its reply is its path. */
class Server {
  readonly tree = new DataTree({ digest: true, extendedTypes: false, emulate353Ttl: false });
  readonly budget: MemoryBudget;
  readonly history: OutcomeHistory;
  readonly fillTimes: number[] = [];
  zxid = makeZxid(1, 0);

  constructor({ limitBytes = 1 << 20, budgetBytes = Number.POSITIVE_INFINITY, isExact = true } = {}) {
    this.budget = new MemoryBudget(budgetBytes);
    const onFilled = (tookMs: number) => this.fillTimes.push(tookMs);
    this.history = new OutcomeHistory({
      tree: this.tree,
      limitBytes,
      budget: this.budget,
      onFilled,
    });
    if (isExact) this.tree.markExact();
  }

  apply(body: TxnBody, clientId = SESSION, digest: TxnDigest | null = null): number {
    const zxid = ++this.zxid;
    this.tree.apply({ header: { clientId, cxid: 1, zxid, time: zxid >>> 0, type: body.type }, body, digest });
    return zxid;
  }

  error(err: number, sessionId = SESSION): number {
    return this.apply({ type: OpCode.error, err }, sessionId);
  }

  open(sessionId = SESSION): number {
    return this.error(StreamBoundary.open, sessionId);
  }

  write(path: string, sessionId = SESSION, digest: TxnDigest | null = null): number {
    const fields = { data: null, acl: OPEN_ACL_UNSAFE, ephemeral: false, parentCVersion: -1 };
    return this.apply({ type: OpCode.create, path, ...fields }, sessionId, digest);
  }

  /** Opens a new stream, and returns the paths that were created after the anchor. */
  resolve(anchorZxid: number, { sessionId = SESSION, maxBytes = 1 << 20 } = {}): string[] | "unknown" {
    const writer = new Writer();
    const query = { sessionId, anchorZxid, fenceZxid: this.open(sessionId), maxBytes };
    if (this.history.writeOutcomes(writer, query) === -1) return "unknown";
    return decode(vector(WriteOutcome), writer.copy()).map(({ body }) => decode(ustring, body as Uint8Array));
  }
}

/** Each case runs after the session has opened a stream. It may return another anchor than that stream's ID. */
const cases: Record<string, { run(server: Server, streamId: number): number; paths: string[] | "unknown" }> = {
  "refusals, session transactions and other sessions' writes are not outcomes": {
    run(server, streamId) {
      server.open(2n);
      server.write("/other", 2n);
      server.error(ErrorCode.SESSIONMOVED);
      server.error(ErrorCode.SESSIONEXPIRED);
      server.apply({ type: OpCode.createSession, timeOut: 1 });
      server.write("/a");
      server.error(StreamBoundary.continue);
      server.write("/b");
      return streamId;
    },
    paths: ["/a", "/b"],
  },
  "a write after END belongs to another connection": {
    run(server, streamId) {
      server.write("/a");
      server.error(StreamBoundary.end);
      server.write("/b");
      return streamId;
    },
    paths: ["/a"],
  },
  "a write in a later epoch belongs to another connection": {
    run(server, streamId) {
      server.zxid = makeZxid(2, 0);
      server.write("/a");
      return streamId;
    },
    paths: [],
  },
  "the outcomes survive seven streams without a write": {
    run(server, streamId) {
      server.write("/a");
      for (let i = 0; i < 6; i++) server.open();
      return streamId;
    },
    paths: ["/a"],
  },
  "the outcomes are dropped after eight streams without a write": {
    run(server, streamId) {
      for (let i = 0; i < 7; i++) server.open();
      return streamId;
    },
    paths: "unknown",
  },
  "an anchor that is not a transaction of the stream is unknown": {
    run(server) {
      const other = server.write("/other", 2n);
      server.write("/a");
      return other;
    },
    paths: "unknown",
  },
  "another session's anchor is unknown": {
    run(server) {
      const other = server.open(2n);
      server.write("/other", 2n);
      return other;
    },
    paths: "unknown",
  },
  "the stream that is being opened has no final outcomes": { run: (server) => server.zxid + 1, paths: "unknown" },
  "a digest mismatch discards the history for good": {
    run(server) {
      server.write("/a", SESSION, digestFromBigInt(1n));
      server.tree.markExact();
      assert.equal(server.budget.usedBytes, 0);
      return server.open();
    },
    paths: "unknown",
  },
};

for (const [title, { run, paths }] of Object.entries(cases)) {
  test(title, () => {
    const server = new Server();
    assert.deepEqual(server.resolve(run(server, server.open())), paths);
  });
}

test("a tree records nothing until it is exact, and covers an older stream from its CONTINUE boundary", () => {
  const server = new Server({ isExact: false });
  const streamId = server.open();
  const early = server.write("/a");
  server.tree.markExact();
  server.error(StreamBoundary.continue);
  const late = server.write("/b");
  server.write("/c");
  assert.deepEqual(
    [streamId, early, late].map((anchor) => server.resolve(anchor)),
    ["unknown", "unknown", ["/c"]],
  );
});

test("outcomes that exceed the size limit are unknown", () => {
  const server = new Server();
  const streamId = server.open();
  server.write("/a");
  const outcomeBytes = 20 + 4 + "/a".length;
  assert.equal(server.resolve(streamId, { maxBytes: outcomeBytes - 1 }), "unknown");
  assert.deepEqual(server.resolve(streamId, { maxBytes: outcomeBytes }), ["/a"]);
});

test("in a ring of any size, the outcomes are complete or unknown, and recent ones are known", async () => {
  const write = fc.record({ isOwn: fc.boolean(), nameLength: fc.integer({ min: 0, max: 400 }) });
  const writes = fc.array(write, { maxLength: 120, size: "max" });
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 12_000 }), writes, (limitBytes, planned) => {
      const server = new Server({ limitBytes });
      const anchors = [server.open()];
      server.open(2n);
      const all = planned.map(({ isOwn, nameLength }, i) => ({ isOwn, path: `/${i}-${"x".repeat(nameLength)}` }));
      for (const { isOwn, path } of all) {
        const zxid = server.write(path, isOwn ? SESSION : 2n);
        if (isOwn) anchors.push(zxid);
      }
      const fenceZxid = server.open();
      const own = all.filter(({ isOwn }) => isOwn);
      for (const [index, anchorZxid] of anchors.entries()) {
        const writer = new Writer();
        const count = server.history.writeOutcomes(writer, {
          sessionId: SESSION,
          anchorZxid,
          fenceZxid,
          maxBytes: 1e9,
        });
        const expected = own.slice(index);
        if (count === -1) {
          const since = all.slice(all.indexOf(expected[0] as (typeof all)[number]));
          const sizes = since.map(({ path }) => 44 + path.length);
          const isRetained = Math.max(...sizes) <= limitBytes / 8 && sizes.reduce((a, b) => a + b) <= limitBytes * 0.8;
          assert.ok(expected.length > 0 && !isRetained);
          continue;
        }
        const outcomes = decode(vector(WriteOutcome), writer.copy());
        assert.deepEqual(
          outcomes.map(({ zxid, body }) => [zxid, decode(ustring, body as Uint8Array)]),
          expected.map(({ path }, i) => [anchors[index + 1 + i], path]),
        );
      }
    }),
  );
});

test("the history stays within its share of the memory budget, and releases everything", () => {
  const server = new Server({ budgetBytes: 2 << 20 });
  const shareBytes = (2 << 20) / 16;
  assert.equal(server.budget.usedBytes, 0);
  const oldest = server.open();
  for (let session = 2n; session < 6000n; session++) {
    server.open(session);
    server.write(`/${session}`, session);
  }
  assert.ok(server.budget.usedBytesOf("history") > shareBytes && server.budget.usedBytes <= 2 * shareBytes);
  assert.deepEqual(server.fillTimes.length, 2);
  assert.equal(server.resolve(oldest), "unknown");
  for (let session = 1n; session < 6000n; session++) {
    server.apply({ type: OpCode.closeSession, paths2Delete: [] }, session);
  }
  assert.equal(server.budget.usedBytes, shareBytes);
  server.tree.exactness.end();
  assert.equal(server.budget.usedBytes, 0);
});
