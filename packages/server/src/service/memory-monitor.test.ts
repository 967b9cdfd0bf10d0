import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "@vivarium/core/base";
import { unlimitedMemory, VirtualClock } from "@vivarium/core/runtime";
import { MemoryMonitor } from "./memory-monitor.ts";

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
    const collector = { allocatedBytes: () => allocatedBytes, collect };
    const gauge = { ...unlimitedMemory, totalBytes: 1e9, residentBytes: () => residentBytes, collector };
    const config = { memoryLimit: 500e6, bufferMemoryLimit: 0.15 };
    const monitor = new MemoryMonitor({ config, budget: new MemoryBudget(), gauge, clock, log: { warn() {} } });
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
  const collector = { allocatedBytes: () => allocatedBytes, collect };
  const gauge = { ...unlimitedMemory, totalBytes: 1e9, residentBytes: () => 400e6, collector };
  const config = { memoryLimit: 500e6, bufferMemoryLimit: 0.15 };
  const budget = new MemoryBudget();
  new MemoryMonitor({ config, budget, gauge, clock: new VirtualClock(), log: { warn() {} } }).start();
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
  test(`a process of ${residentBytes} bytes with a limit of 500 MB has a budget of ${limitBytes} bytes`, () => {
    const gauge = { ...unlimitedMemory, totalBytes: 1e9, residentBytes: () => residentBytes };
    const config = { memoryLimit: 500e6, bufferMemoryLimit: 0.15 };
    const budget = new MemoryBudget();
    new MemoryMonitor({ config, budget, gauge, clock: new VirtualClock(), log: { warn() {} } }).start();
    assert.equal(budget.limitBytes, limitBytes);
  });
}
