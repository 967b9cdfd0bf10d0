import assert from "node:assert/strict";
import { test } from "node:test";
import { TestBed } from "../service/testing/test-bed.ts";
import { frameMemory, outputMemory } from "./buffer-pools.ts";

const MIB = 1 << 20;

// In ascending order, because a lower limit does not evict buffers.
for (const [budgetMib, keptMib] of [
  [32, 4],
  [64, 8],
  [1024, 16],
] as const) {
  test(`with a memory budget of ${budgetMib} MiB, each pool keeps up to ${keptMib} MiB of free buffers`, async () => {
    const bed = await TestBed.start({ memoryLimit: 0, bufferMemoryLimit: budgetMib * MIB });
    for (const pool of [frameMemory, outputMemory]) {
      for (let i = 0; i < 20; i++) pool.release(new Uint8Array(MIB));
      assert.equal(Math.ceil(pool.bytes / MIB), keptMib);
      // Other tests of this process need space in the pools.
      for (let i = 0; i < 20; i++) pool.acquire(MIB);
    }
    await bed.stop();
  });
}
