import assert from "node:assert/strict";
import { test } from "node:test";
import { splitMemory } from "./memory-split.ts";

const MIB = 1 << 20;
for (const [memoryLimit, bufferMemoryLimit, totalMib, expectedMib] of [
  [500 * MIB, 0.15, 8000, [500, 75, 200]],
  [0.5, 0.15, 1000, [500, 75, 200]],
  [2000 * MIB, 0.15, 500, [2000, 75, 200]],
  [0.5, 100 * MIB, 20000, [10000, 100, 9644]],
  [100 * MIB, 0.15, 8000, [100, 32, 100]],
  [0, 0.15, 1000, [Infinity, 150, Infinity]],
  [500 * MIB, 0, 1000, [500, Infinity, 275]],
  [0.9, 0.15, Infinity, [Infinity, Infinity, Infinity]],
] as const) {
  test(`${totalMib} MiB are split into process, buffer and data limits with memoryLimit=${memoryLimit} and bufferMemoryLimit=${bufferMemoryLimit}`, () => {
    const { processBytes, bufferBytes, dataBytes } = splitMemory({ memoryLimit, bufferMemoryLimit }, totalMib * MIB);
    assert.deepEqual([processBytes / MIB, bufferBytes / MIB, dataBytes / MIB], expectedMib);
  });
}
