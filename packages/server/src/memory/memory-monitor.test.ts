import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { MemoryBudget } from "./memory-budget.ts";
import { unlimitedMemory } from "./memory-gauge.ts";
import { MemoryMonitor } from "./memory-monitor.ts";

const QUIET = { log: { warn() {} }, treeBytes: () => 0 };
const NO_HEAP = { heapUsedBytes: () => 0, youngGenerationBytes: () => 0 };
const MIB = 1 << 20;

for (const [when, residentBytes, garbageBytes, expected] of [
  ["far below the limit", 100e6, 50e6, 0],
  ["near the limit with little garbage", 400e6, 5e6, 0],
  ["near the limit with much garbage", 400e6, 50e6, 1],
] as const) {
  test(`garbage collections forced ${when}: ${expected}`, async () => {
    const clock = new VirtualClock();
    let allocatedBytes: number = garbageBytes;
    let collections = 0;
    const collect = () => {
      collections++;
      allocatedBytes = 0;
    };
    const collector = { allocatedBytes: () => allocatedBytes, ...NO_HEAP, collect };
    const gauge = { ...unlimitedMemory, totalBytes: 1e9, residentBytes: () => residentBytes, collector };
    const config = { memoryLimit: 500e6, bufferMemoryLimit: 0.15 };
    const monitor = new MemoryMonitor({ config, budget: new MemoryBudget(), gauge, clock, ...QUIET });
    monitor.start();
    await clock.run(5000);
    monitor.stop();
    assert.equal(collections, expected);
  });
}

test("garbage is collected within an event-loop turn that allocates and frees many buffers", () => {
  let allocatedBytes = 0;
  let peakBytes = 0;
  const collect = () => {
    allocatedBytes = 0;
  };
  const collector = { allocatedBytes: () => allocatedBytes, ...NO_HEAP, collect };
  const gauge = { ...unlimitedMemory, totalBytes: 1e9, residentBytes: () => 400e6, collector };
  const config = { memoryLimit: 500e6, bufferMemoryLimit: 0.15 };
  const budget = new MemoryBudget();
  new MemoryMonitor({ config, budget, gauge, clock: new VirtualClock(), ...QUIET }).start();
  const account = budget.open({ kind: "gateway" });
  for (let i = 0; i < 200; i++) {
    allocatedBytes += 1e6;
    peakBytes = Math.max(peakBytes, allocatedBytes);
    account.charge(1e6);
    account.release(1e6);
  }
  assert.ok(peakBytes < 30e6, `${peakBytes} bytes of garbage`);
});

for (const [residentBytes, limitBytes] of [
  [380e6, 75e6],
  [400e6, 62.5e6],
  [490e6, 37.5e6],
] as const) {
  test(`a process of ${residentBytes} bytes with a limit of 500 MB has a floor of ${limitBytes} bytes`, () => {
    const gauge = { ...unlimitedMemory, totalBytes: 1e9, residentBytes: () => residentBytes };
    const config = { memoryLimit: 500e6, bufferMemoryLimit: 0.15 };
    const budget = new MemoryBudget();
    new MemoryMonitor({ config, budget, gauge, clock: new VirtualClock(), ...QUIET }).start();
    assert.equal(budget.floorBytes, limitBytes);
  });
}

/** A monitor in a container, by default of 1 GiB, with a heap of 560 MiB. The test sets the sizes in `use`, in MiB. */
function monitorContainer({ collectionMs = 0, totalMib = 1024 } = {}) {
  const clock = new VirtualClock();
  const use = { resident: 100, tree: 0, heap: 30, liveHeap: 30, young: 32, collections: 0, shrinks: 0 };
  let pausedMs = 0;
  const heapUsedBytes = () => use.heap * MIB;
  const collect = (shrinksHeap = false) => {
    use.heap = use.liveHeap;
    use.shrinks += Number(shrinksHeap);
    use.collections++;
    pausedMs += collectionMs;
  };
  const gauge = {
    ...unlimitedMemory,
    totalBytes: totalMib * MIB,
    heapBytes: 560 * MIB,
    residentBytes: () => use.resident * MIB,
    collector: { allocatedBytes: heapUsedBytes, heapUsedBytes, youngGenerationBytes: () => use.young * MIB, collect },
  };
  const monotonicMs = clock.monotonicMs.bind(clock);
  const pausingClock = {
    monotonicMs: () => monotonicMs() + pausedMs,
    setTimer: clock.setTimer.bind(clock),
  };
  const budget = new MemoryBudget();
  const config = { memoryLimit: 0.9, bufferMemoryLimit: 0.15 };
  new MemoryMonitor({ ...QUIET, config, budget, gauge, clock: pausingClock, treeBytes: () => use.tree * MIB }).start();
  const connect = (count: number) => {
    for (let i = 0; i < count; i++) budget.open({ kind: "clients", owner: `${i}`, shed() {} }).charge(52 << 10);
  };
  return { clock, use, budget, connect, limitMib: () => Math.round(budget.limitBytes / MIB) };
}

for (const [title, sizes, expectedMib] of [
  ["an empty tree", {}, 570],
  ["a tree of 200 MiB", { tree: 200, resident: 300 }, 370],
  ["a full tree", { tree: 440, resident: 530 }, 138],
  ["memory that the allocator has kept", { resident: 750 }, 570],
  ["a process that is far into its slack", { resident: 826 }, 319],
  ["a process near its limit", { resident: 900 }, 69],
  ["a heap that is full of garbage", { heap: 450 }, 570],
  ["a heap that is full of live objects", { heap: 450, liveHeap: 400 }, 138],
] as const) {
  test(`with ${title}, the budget has ${expectedMib} MiB in a container of 1 GiB`, async () => {
    const { clock, use, connect, limitMib } = monitorContainer();
    connect(3000);
    Object.assign(use, sizes);
    await clock.run(5000);
    assert.equal(limitMib(), expectedMib);
  });
}

test("memory that a tree has used is not lent after a delete or a SNAP sync", async () => {
  const { clock, use, limitMib } = monitorContainer();
  for (const tree of [200, 0]) {
    use.tree = tree;
    await clock.run(1000);
    assert.equal(limitMib(), 370);
  }
});

test("a growing tree takes its memory back in small steps", async () => {
  const { clock, use, budget, connect, limitMib } = monitorContainer();
  connect(10_000);
  assert.equal(budget.shedCountOf("clients"), 0);
  use.tree = 440;
  let mostPerStep = 0;
  for (let step = 0; step < 150; step++) {
    const before = budget.shedCountOf("clients");
    await clock.run(20);
    mostPerStep = Math.max(mostPerStep, budget.shedCountOf("clients") - before);
  }
  assert.deepEqual([limitMib(), mostPerStep], [138, 158]);
});

for (const [title, clients, sizes, disconnectsAll] of [
  ["the tree has reused the memory that clients had borrowed", 10_000, { tree: 430, resident: 800 }, false],
  ["the tree could not reuse the memory that clients had borrowed", 10_000, { tree: 200, resident: 860 }, true],
  ["the process is near its limit, but the tree has not needed the borrowed memory", 10_000, { resident: 900 }, false],
  ["the process is near its limit, but clients have borrowed nothing", 2000, { tree: 430, resident: 900 }, false],
] as const) {
  test(`${disconnectsAll ? "all" : "not all"} clients are disconnected, in small steps, if ${title}`, async () => {
    const { clock, use, budget, connect } = monitorContainer();
    connect(clients);
    use.resident = 700;
    await clock.run(1000);
    Object.assign(use, sizes);
    for (let step = 0; step < 200; step++) {
      const before = budget.usedBytes;
      await clock.run(20);
      assert.ok(before - budget.usedBytes < 40 * MIB);
    }
    assert.equal(budget.usedBytes === 0, disconnectsAll);
    connect(500);
    await clock.run(5000);
    assert.ok(budget.usedBytes >= 500 * (52 << 10), "clients that return stay connected");
  });
}

test("borrowed memory that the tree has reused does not get all clients disconnected at a later peak", async () => {
  const { clock, use, budget, connect } = monitorContainer();
  connect(10_000);
  for (const sizes of [{ resident: 700 }, { tree: 430, resident: 650 }, { resident: 900 }]) {
    Object.assign(use, sizes);
    await clock.run(3000);
  }
  assert.ok(budget.usedBytes > 60 * MIB, `${budget.usedBytes} bytes are left`);
});

for (const [resident, collectionMs, expected] of [
  [850, 10, 50],
  [850, 300, 1],
  [900, 300, 2],
  [900, 60, 9],
  [900, 40, 13],
  [850, 50, 10],
] as const) {
  test(`at ${resident} of 922 MiB, each turn has ${expected} forced collections of ${collectionMs} ms`, async () => {
    const { clock, use, budget } = monitorContainer({ collectionMs });
    use.resident = resident;
    const account = budget.open({ kind: "gateway" });
    for (let turn = 0; turn < 2; turn++) {
      await clock.run(5000);
      use.collections = 0;
      for (let round = 0; round < 100; round++) {
        use.heap += 100;
        account.charge(4 * MIB);
        account.release(4 * MIB);
      }
      assert.equal(use.collections, expected);
    }
  });
}

test("near the limit, the heap returns its free pages once after many of its objects have been freed", async () => {
  const { clock, use } = monitorContainer();
  use.resident = 700;
  const shrinks: number[] = [];
  for (const liveHeap of [200, 200, 100, 100, 100, 100]) {
    Object.assign(use, { heap: use.heap + 200, liveHeap });
    await clock.run(1000);
    shrinks.push(use.shrinks);
  }
  assert.deepEqual(shrinks, [0, 0, 0, 1, 1, 1]);
});

for (const [resident, totalMib, young, shrinks] of [
  [700, 1024, 32, 0],
  [700, 1024, 128, 1],
  [950, 1024, 128, 1],
  [600, 1024, 128, 0],
  [350, 512, 16, 0],
  [350, 512, 32, 1],
  [250, 512, 32, 0],
] as const) {
  test(`a process of ${resident} MiB in ${totalMib} MiB shrinks a young generation of ${young} MiB ${shrinks} times`, async () => {
    const { clock, use } = monitorContainer({ totalMib });
    Object.assign(use, { resident, young, heap: 200 });
    await clock.run(1000);
    assert.deepEqual([use.collections, use.shrinks], [1, shrinks]);
  });
}
