import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { internalSizes } from "@vivarium/core/base";
import { AddWatchMode, EventType, WatcherType } from "@vivarium/core/protocol";
import * as fc from "fast-check";
import { WorkMeter } from "../work-meter.ts";
import type { WatchEvent, Watcher } from "./watch-index.ts";
import { WatchTable } from "./watch-table.ts";

class RecordingWatcher implements Watcher {
  readonly id: number;
  received: string[] = [];
  constructor(id: number) {
    this.id = id;
  }
  process(event: WatchEvent): void {
    const name = Object.entries(EventType).find(([, type]) => type === event.type)?.[0];
    this.received.push(`${name} ${event.path}`);
  }
  take(): string[] {
    const received = this.received;
    this.received = [];
    return received;
  }
}

function setup() {
  const table = new WatchTable();
  const recorder = new RecordingWatcher(1);
  const fire = (path: string, type: EventType) => {
    table.trigger(path, type, 7, -1);
    return recorder.take();
  };
  return { table, recorder, fire };
}

test("a standard watch fires once and is removed", () => {
  const { table, recorder, fire } = setup();
  table.addData("/a", recorder);
  table.addChild("/a", recorder);
  assert.equal(table.size, 2);
  assert.deepEqual(fire("/a", EventType.NodeDataChanged), ["NodeDataChanged /a"]);
  assert.deepEqual(fire("/a", EventType.NodeDataChanged), []);
  assert.deepEqual(fire("/a", EventType.NodeChildrenChanged), ["NodeChildrenChanged /a"]);
  assert.deepEqual(fire("/a", EventType.NodeChildrenChanged), []);
  assert.ok(table.isEmpty);
});

test("deleting a node notifies a connection once and consumes its watches in both tables", () => {
  const { table, recorder, fire } = setup();
  table.addData("/a", recorder);
  table.addChild("/a", recorder);
  assert.deepEqual(fire("/a", EventType.NodeDeleted), ["NodeDeleted /a"]);
  assert.ok(table.isEmpty);
  table.addChild("/a", recorder);
  assert.deepEqual(fire("/a", EventType.NodeDeleted), ["NodeDeleted /a"]);
});

test("a persistent watch fires for every event on its node, but not for descendants", () => {
  const { table, recorder, fire } = setup();
  table.addPersistent("/a", recorder, AddWatchMode.PERSISTENT);
  table.addData("/a", recorder);
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(fire("/a", EventType.NodeCreated), ["NodeCreated /a"]);
    assert.deepEqual(fire("/a", EventType.NodeChildrenChanged), ["NodeChildrenChanged /a"]);
    assert.deepEqual(fire("/a", EventType.NodeDeleted), ["NodeDeleted /a"]);
    assert.deepEqual(fire("/a/b", EventType.NodeCreated), []);
  }
  assert.equal(table.size, 2);
});

test("a recursive watch fires for all descendants, but never with NodeChildrenChanged", () => {
  const { table, recorder, fire } = setup();
  table.addPersistent("/a", recorder, AddWatchMode.PERSISTENT_RECURSIVE);
  assert.deepEqual(fire("/a", EventType.NodeDataChanged), ["NodeDataChanged /a"]);
  assert.deepEqual(fire("/a/b/c", EventType.NodeCreated), ["NodeCreated /a/b/c"]);
  assert.deepEqual(fire("/a/b/c", EventType.NodeDeleted), ["NodeDeleted /a/b/c"]);
  assert.deepEqual(fire("/a", EventType.NodeChildrenChanged), []);
  assert.deepEqual(fire("/ab", EventType.NodeCreated), []);
  table.addData("/a/b", recorder);
  assert.deepEqual(fire("/a/b", EventType.NodeDataChanged), ["NodeDataChanged /a/b"], "once, though two watches match");
  table.addPersistent("/", recorder, AddWatchMode.PERSISTENT_RECURSIVE);
  assert.deepEqual(fire("/z", EventType.NodeCreated), ["NodeCreated /z"]);
  assert.ok(table.remove("/", recorder, WatcherType.PersistentRecursive));
  assert.deepEqual(fire("/z", EventType.NodeCreated), []);
});

test("events on the root have the path /, and a watch on the empty path never fires", () => {
  const { table, recorder, fire } = setup();
  table.addChild("", recorder);
  table.addChild("/", recorder);
  assert.deepEqual(fire("", EventType.NodeChildrenChanged), ["NodeChildrenChanged /"]);
  table.addData("/", recorder);
  assert.deepEqual(fire("", EventType.NodeDataChanged), ["NodeDataChanged /"]);
  assert.ok(table.has("", recorder, WatcherType.Children));
});

test("has and remove match only watches of the requested type", () => {
  const types = Object.entries(WatcherType);
  const addWatchByType: Record<string, (table: WatchTable, recorder: RecordingWatcher) => void> = {
    Children: (table, recorder) => table.addChild("/a", recorder),
    Data: (table, recorder) => table.addData("/a", recorder),
    Persistent: (table, recorder) => table.addPersistent("/a", recorder, AddWatchMode.PERSISTENT),
    PersistentRecursive: (table, recorder) => table.addPersistent("/a", recorder, AddWatchMode.PERSISTENT_RECURSIVE),
  };
  for (const [kind, addWatch] of Object.entries(addWatchByType)) {
    for (const [requestedType, type] of types) {
      const { table, recorder } = setup();
      addWatch(table, recorder);
      const expected = requestedType === kind || requestedType === "Any";
      assert.equal(table.has("/a", recorder, type), expected, `has ${requestedType} when ${kind}`);
      assert.equal(table.has("/b", recorder, type), false);
      assert.equal(table.remove("/a", new RecordingWatcher(2), type), false);
      assert.equal(table.remove("/a", recorder, type), expected, `remove ${requestedType} when ${kind}`);
      assert.equal(table.isEmpty, expected);
    }
  }
});

test("removing a watcher removes all its watches and no others", () => {
  const { table, recorder, fire } = setup();
  const other = new RecordingWatcher(2);
  for (const watcher of [recorder, other]) {
    table.addData("/a", watcher);
    table.addChild(`/${watcher.id}`, watcher);
    table.addPersistent("/a", watcher, AddWatchMode.PERSISTENT_RECURSIVE);
  }
  table.removeWatcher(other);
  assert.equal(table.size, 2);
  assert.deepEqual(
    [...table.data.byPath()].map(([path, watching]) => [path, [...watching].map((w) => w.id)]),
    [["/a", [1]]],
  );
  assert.deepEqual(
    [...table.data.byWatcher()].map(([watching, paths]) => [watching.id, [...paths]]),
    [[1, ["/a"]]],
  );
  assert.deepEqual(fire("/a/b", EventType.NodeCreated), ["NodeCreated /a/b"]);
  table.removeWatcher(recorder);
  assert.ok(table.isEmpty);
  assert.deepEqual(fire("/a/b", EventType.NodeCreated), []);
  assert.deepEqual(other.take(), []);
});

test("many watches are removed in batches, and events between batches are handled correctly", () => {
  const { table, recorder } = setup();
  const other = new RecordingWatcher(2);
  const pathOf = (i: number) => `/n${i % 100}/${i}`;
  for (let i = 0; i < 100_000; i++) table.addData(pathOf(i), recorder);
  table.addData(pathOf(7), other);
  const remainingSteps = table.removeWatcher(recorder);
  assert.ok(remainingSteps);
  let steps = 0;
  for (let before = table.size; !remainingSteps.next().done; before = table.size) {
    assert.ok(before - table.size < 2000, `${before - table.size} at once`);
    table.trigger(pathOf(99_999 - steps++), EventType.NodeDataChanged, 1, -1);
  }
  assert.ok(steps > 50);
  assert.deepEqual([table.size, table.data.pathCount, table.data.watcherCount], [1, 1, 1]);
  table.trigger(pathOf(7), EventType.NodeDataChanged, 1, -1);
  assert.deepEqual(other.take(), ["NodeDataChanged /n7/7"]);
});

test("a watcher that removes itself during an event does not affect other watchers", () => {
  const table = new WatchTable();
  const recorder = new RecordingWatcher(2);
  const selfRemovingWatcher: Watcher = { id: 1, process: () => table.removeWatcher(selfRemovingWatcher) };
  for (const watcher of [selfRemovingWatcher, recorder]) table.addPersistent("/a", watcher, AddWatchMode.PERSISTENT);
  table.trigger("/a", EventType.NodeDataChanged, 1, -1);
  assert.deepEqual(recorder.take(), ["NodeDataChanged /a"]);
  assert.equal(table.data.watcherCount, 1);
});

test("all watchers share one event object, so that its packet is serialized once", () => {
  const table = new WatchTable();
  const events = new Set<WatchEvent>();
  for (let id = 0; id < 3; id++) table.addData("/a", { id, process: (event) => events.add(event) });
  assert.equal(table.trigger("/a", EventType.NodeDataChanged, 9, 4), 3);
  assert.deepEqual([...events], [{ type: EventType.NodeDataChanged, path: "/a", zxid: 9, aclId: 4 }]);
});

test("removing a watcher during its setWatches and again afterwards leaves no watches", () => {
  const table = new WatchTable();
  const watcher = { id: 1, process() {} };
  const removals = ["before", "after"].map((name) => {
    for (let i = 0; i < 20_000; i++) table.addData(`/${name}${i}`, watcher);
    return table.removeWatcher(watcher);
  });
  for (const removal of removals) while (removal?.next().done === false);
  assert.deepEqual([table.size, table.heapBytes], [0, 0]);
});

test("nested recursive watches notify each watcher once, after any sequence of changes", async () => {
  const paths = ["/", "/a", "/a/b", "/a/b/c", "/a/d", "/ab"];
  const change = fc.tuple(fc.boolean(), fc.nat(2), fc.constantFrom(...paths), fc.constantFrom(...paths));
  const property = fc.property(fc.array(change, { size: "medium" }), (changes) => {
    const table = new WatchTable();
    const watchers = [0, 1, 2].map((id) => new RecordingWatcher(id));
    for (const [isAdded, id, watched, changed] of changes) {
      const watcher = watchers[id] as RecordingWatcher;
      if (isAdded) table.addPersistent(watched, watcher, AddWatchMode.PERSISTENT_RECURSIVE);
      else table.remove(watched, watcher, WatcherType.Any);
      for (const path of [changed, ...paths]) {
        table.trigger(path, EventType.NodeDataChanged, 7, -1);
        const tops = paths.filter((top) => top === "/" || `${path}/`.startsWith(`${top}/`));
        for (const other of watchers)
          assert.equal(other.take().length, tops.some((top) => table.has(top, other, WatcherType.Any)) ? 1 : 0);
      }
    }
  });
  await fc.assert(property);
});

test("an event adds each watcher of nested watches to its recipients once", (t) => {
  const table = new WatchTable();
  const watcher = new RecordingWatcher(0);
  for (let level = 1; level <= 30; level++)
    table.addPersistent("/a".repeat(level), watcher, AddWatchMode.PERSISTENT_RECURSIVE);
  const { mock } = t.mock.method(Set.prototype, "add");
  table.trigger("/a".repeat(31), EventType.NodeDataChanged, 7, -1);
  mock.restore();
  assert.equal(mock.calls.filter(({ arguments: [added] }) => added === watcher).length, 1);
});

test("events do not visit a watcher again for each ancestor that it watches", () => {
  let checks = 0;
  const table = new WatchTable(0, new WorkMeter(() => checks++));
  const [depth, watcherCount, events] = [30, 100, 100];
  for (let id = 0; id < watcherCount; id++) {
    const watcher = new RecordingWatcher(id);
    for (let level = 1; level <= depth; level++)
      table.addPersistent("/a".repeat(level), watcher, AddWatchMode.PERSISTENT_RECURSIVE);
  }
  for (let i = 0; i < events; i++) table.trigger("/a".repeat(depth + 1), EventType.NodeDataChanged, 7, -1);
  assert.equal(checks, Math.floor(((depth + events) * watcherCount) / internalSizes.whileBusyCount));
});

test("each path is charged once, to one of its watchers, after any sequence of changes", async () => {
  const paths = ["a", "b"].map((name) => `/${name.repeat(100_000)}`);
  const action = fc.constantFrom("data", "persistent", "remove", "trigger", "close");
  const changes = fc.array(fc.tuple(action, fc.nat(3), fc.constantFrom(...paths)), { size: "medium" });
  const property = fc.property(changes, (sequence) => {
    const table = new WatchTable();
    const watchers = [0, 1, 2, 3].map((id) => ({ id, process() {} }));
    for (const [kind, id, path] of sequence) {
      const watcher = watchers[id] as Watcher;
      if (kind === "data") table.addData(path, watcher);
      else if (kind === "persistent") table.addPersistent(path, watcher, AddWatchMode.PERSISTENT);
      else if (kind === "remove") table.remove(path, watcher, WatcherType.Data);
      else if (kind === "trigger") table.trigger(path, EventType.NodeDataChanged, 1, -1);
      else for (const removal = table.removeWatcher(watcher); removal?.next().done === false;);
      assert.equal(Math.round(table.heapBytes / 200_000), table.data.pathCount + table.child.pathCount);
      const charges = watchers.map((each) => table.heapBytesOf(each));
      assert.equal(
        table.heapBytes,
        charges.reduce((sum, bytes) => sum + bytes),
      );
      for (const [index, each] of watchers.entries()) {
        assert.equal(
          charges[index] !== 0,
          paths.some((watched) => table.has(watched, each, WatcherType.Any)),
        );
      }
    }
  });
  await fc.assert(property, { numRuns: 30 });
});

for (const order of ["oldest", "newest"]) {
  test(`a shared path seldom needs a new payer when its ${order} watchers leave first`, () => {
    const table = new WatchTable();
    let charges = 0;
    const watchers = Array.from({ length: 2000 }, (_, id) => ({ id, process() {}, onCharged: () => charges++ }));
    for (const watcher of watchers) table.addData("/a", watcher);
    for (const watcher of order === "oldest" ? watchers : watchers.toReversed()) table.removeWatcher(watcher);
    assert.ok(charges < 50, `the path was charged ${charges} times`);
    assert.equal(table.heapBytes, 0);
  });
}

test("watchers of the same paths take no more of the heap than they are charged", () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc");
  const heapUsed = () => collect() ?? process.memoryUsage().heapUsed;
  const table = new WatchTable();
  const before = heapUsed();
  for (let id = 0; id < 100; id++) {
    const watcher = { id, process() {} };
    for (let i = 0; i < 3000; i++) table.addData(Buffer.from(`/${i}`.padEnd(100, "x")).toString(), watcher);
  }
  const usedBytes = heapUsed() - before;
  assert.ok(
    usedBytes <= table.heapBytes && table.heapBytes < 90 * table.size,
    `${usedBytes} and ${table.heapBytes} bytes`,
  );
});
