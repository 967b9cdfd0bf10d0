/**
 * Tests the tracker against a randomly changing tree. However reads and events overlap, replaying the reported changes
 * must reproduce the tree.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { NodeEvent } from "@vivarium/client";
import { ChangeTracker, type NodeZxids, WatchReplayPosition } from "./change-tracker.ts";
import type { NodeChange } from "./differences.ts";

/** A small seeded random number generator, so that failures are reproducible. */
function createRng(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return (state >>> 8) % below;
  };
}

class Tree {
  readonly nodes = new Map<string, NodeZxids>();
  zxid = 100;

  step(randomInt: (below: number) => number): NodeEvent & { zxid: number } {
    const path = `/${randomInt(4)}`;
    const zxid = ++this.zxid;
    const node = this.nodes.get(path);
    if (node === undefined) {
      this.nodes.set(path, { czxid: zxid, mzxid: zxid, pzxid: zxid });
      return { type: "created", path, zxid };
    }
    if (randomInt(2) === 0) {
      this.nodes.delete(path);
      return { type: "deleted", path, zxid };
    }
    this.nodes.set(path, { ...node, mzxid: zxid });
    return { type: "dataChanged", path, zxid };
  }
}

/** Applies the reported changes to a consumer's view, and checks that each one is possible. */
function apply(view: Set<string>, changes: readonly NodeChange[], seed: number): void {
  for (const { type, path } of changes) {
    if (type === "created") assert.ok(!view.has(path), `seed ${seed}: ${path} is created twice`);
    else assert.ok(view.has(path), `seed ${seed}: ${type} of ${path}, which does not exist`);
    if (type === "created") view.add(path);
    if (type === "deleted") view.delete(path);
  }
}

test("overlapping events and reads reproduce the tree without duplicate changes", () => {
  for (let seed = 1; seed <= 2000; seed++) {
    const randomInt = createRng(seed);
    const tree = new Tree();
    const tracker = new ChangeTracker();
    const view = new Set<string>();
    for (let round = 0; round < 4; round++) {
      // These changes are missed because no watch is set.
      for (let remaining = randomInt(6); remaining > 0; remaining--) tree.step(randomInt);
      // Each node is read at a different time, while events arrive.
      const events: (NodeEvent & { zxid: number })[] = [];
      const scan = new Map<string, NodeZxids>();
      for (let at = 0; at < 4; at++) {
        for (let remaining = randomInt(3); remaining > 0; remaining--) events.push(tree.step(randomInt));
        const node = tree.nodes.get(`/${at}`);
        if (node !== undefined) scan.set(`/${at}`, node);
      }
      apply(view, round === 0 ? (tracker.beginSince("/", scan, 0) as NodeChange[]) : tracker.compare(scan), seed);
      for (const event of events) apply(view, tracker.observe(event), seed);
      for (let remaining = randomInt(5); remaining > 0; remaining--) {
        const change = tracker.observe(tree.step(randomInt));
        assert.equal(change.length, 1, `seed ${seed}`);
        apply(view, change, seed);
      }
      assert.deepEqual([...view].sort(), [...tree.nodes.keys()].sort(), `seed ${seed}`);
    }
  }
});

test("resuming from a zxid reports the later changes and the possible gaps", () => {
  const scan = new Map<string, NodeZxids>([
    ["/a", { czxid: 1, mzxid: 1, pzxid: 9 }],
    ["/a/old", { czxid: 3, mzxid: 3, pzxid: 3 }],
    ["/a/new", { czxid: 8, mzxid: 9, pzxid: 8 }],
    ["/a/set", { czxid: 2, mzxid: 7, pzxid: 2 }],
  ]);
  assert.deepEqual(new ChangeTracker().beginSince("/a", scan, 5), [
    { type: "gap", path: "/a", zxid: 5 },
    { type: "dataChanged", path: "/a/set", zxid: 7, observed: false },
    { type: "created", path: "/a/new", zxid: 8, observed: false },
  ]);
  assert.deepEqual(new ChangeTracker().beginSince("/a", new Map(), 5), [{ type: "gap", path: "/a", zxid: 5 }]);
});

const node = (czxid: number, mzxid = czxid) => ({ czxid, mzxid, pzxid: czxid });

/** The events reported of transaction 5, the state of /r/a in the scan after a gap, and the changes still to report. */
const PARTIAL_TRANSACTIONS = [
  [["created"], node(5), []],
  [["created", "dataChanged"], node(5), []],
  [["created"], node(5, 6), ["dataChanged 6"]],
  [["created", "deleted"], node(5), ["created 5"]],
  [["created"], node(6), ["created 6"]],
  [["dataChanged"], node(2, 5), []],
  [["dataChanged"], node(2, 6), ["dataChanged 6"]],
] as const;

for (const [reported, state, expected] of PARTIAL_TRANSACTIONS) {
  test(`a scan with ${JSON.stringify(state)} does not repeat the replayed events ${reported}`, () => {
    const position = new WatchReplayPosition(3);
    position.observe({ type: "dataChanged", path: "/r", zxid: 4 });
    for (const type of reported) position.observe({ type, path: "/r/a", zxid: 5 });
    const scan = new Map([
      ["/r", node(1, 4)],
      ["/r/a", state],
    ]);
    const changes = position.handOver(new ChangeTracker(), "/r", scan);
    assert.deepEqual(
      changes.map(({ type, zxid }) => `${type} ${zxid}`),
      expected,
    );
  });
}
