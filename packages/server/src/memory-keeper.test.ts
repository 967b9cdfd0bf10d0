import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "@vivarium/foundation";
import { boundlessMemory, VirtualClock } from "@vivarium/runtime";
import { MemoryKeeper } from "./memory-keeper.ts";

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
    const gauge = { ...boundlessMemory, totalBytes: 1e9, residentBytes: () => residentBytes, collector };
    const config = { memoryLimit: 500e6, bufferMemoryLimit: 0.15 };
    const keeper = new MemoryKeeper({ config, budget: new MemoryBudget(), gauge, clock, log: { warn() {} } });
    keeper.start();
    await clock.run(5000);
    keeper.stop();
    assert.equal(collections, expected);
  });
}
