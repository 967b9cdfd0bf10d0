import assert from "node:assert/strict";
import { test } from "node:test";
import { markFreed, poisonFreedMemory } from "./poison.ts";

test("only the freed range is overwritten, and only when poisoning is enabled", () => {
  const bytes = new Uint8Array(4);
  const ints = new Int32Array(3);
  poisonFreedMemory(false);
  markFreed(bytes);
  assert.deepEqual([...bytes], [0, 0, 0, 0]);
  poisonFreedMemory(true);
  markFreed(bytes, 1, 3);
  markFreed(ints, 2);
  assert.deepEqual([...bytes], [0, 0xa5, 0xa5, 0]);
  assert.deepEqual([...ints], [0, 0, 0xa5a5a5a5 | 0]);
  markFreed(bytes);
  assert.deepEqual([...bytes], [0xa5, 0xa5, 0xa5, 0xa5]);
});
