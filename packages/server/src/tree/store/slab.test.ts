import assert from "node:assert/strict";
import { test } from "node:test";
import { copyBytes } from "@vivarium/core/jute";
import { MAX_SLOT_BYTES, Slab } from "./slab.ts";

/** Content that depends on every position and on the length. */
function value(length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = i * 7 + length;
  return bytes;
}

function put(slab: Slab, length: number): number {
  const pointer = slab.allocate(length);
  slab.locate(pointer, length);
  copyBytes(value(length), 0, length, slab.memory.bytes, slab.at);
  return pointer;
}

function read(slab: Slab, pointer: number, length: number): Uint8Array {
  slab.locate(pointer, length);
  return slab.memory.bytes.slice(slab.at, slab.at + length);
}

test("values of all lengths do not overlap", () => {
  const slab = new Slab();
  const lengths = Array.from({ length: MAX_SLOT_BYTES + 10 }, (_, length) => length);
  const pointers = lengths.map((length) => put(slab, length));
  for (const length of lengths) assert.deepEqual(read(slab, pointers[length] as number, length), value(length));
});

test("freed slots are reused before new memory is allocated", () => {
  const slab = new Slab();
  for (const length of [8, 100, 4096, 5000]) {
    const pointers = Array.from({ length: 3000 }, () => put(slab, length));
    const allocatedBytes = slab.bytes;
    for (const pointer of pointers) slab.free(pointer, length);
    const reusedPointers = pointers.map(() => put(slab, length));
    assert.deepEqual(new Set(reusedPointers), new Set(pointers));
    assert.equal(slab.bytes, allocatedBytes);
    for (const pointer of reusedPointers) assert.deepEqual(read(slab, pointer, length), value(length));
  }
});

test("unused memory is released, and live values stay in place", () => {
  const slab = new Slab();
  const lengths = [24, 100, 500, 1000, 4000];
  const liveValues = lengths.map((length) => [put(slab, length), length] as const);
  const allocateAndFreeMany = () => {
    const pointersByLength = lengths.map((length) => Array.from({ length: 20_000 }, () => slab.allocate(length)));
    const allocatedBytes = slab.bytes;
    for (const [i, pointers] of pointersByLength.entries())
      for (const pointer of pointers) slab.free(pointer, lengths[i] as number);
    return allocatedBytes;
  };
  for (let round = 0; round < 3; round++) {
    assert.ok(allocateAndFreeMany() > 110e6);
    // Allow one used and one empty chunk per length, plus the shared buffer pool.
    assert.ok(slab.bytes < 2 * 5 * (2 << 20) + (16 << 20), `${slab.bytes} bytes for five values`);
    for (const [pointer, length] of liveValues) assert.deepEqual(read(slab, pointer, length), value(length));
  }
  for (const [pointer, length] of liveValues) slab.free(pointer, length);
  assert.ok(slab.bytes < 17 << 20, `${slab.bytes} bytes for an empty slab`);
  for (const [pointer, length] of liveValues) assert.throws(() => slab.free(pointer, length), /freed once/);
});

test("a slot wastes at most an eighth of the value's size plus seven bytes", () => {
  for (const length of [1, 9, 64, 65, 100, 129, 1000, 2049, MAX_SLOT_BYTES]) {
    const slab = new Slab();
    const empty = slab.bytes;
    const count = 4096;
    for (let i = 0; i < count; i++) put(slab, length);
    const perValue = (slab.bytes - empty) / count;
    const chunkRest = (256 * 1024) / count;
    assert.ok(perValue <= length * 1.125 + 8 + chunkRest, `${perValue} bytes for ${length}`);
  }
});

test("a large value's allocation fits only values of about the same size", () => {
  const slab = new Slab();
  for (const [length, other, fits] of [
    [10_000, 10_001, true],
    [10_000, 12_000, false],
    [10_000, 4000, false],
    [4000, 10_000, false],
    [10_000, 0, false],
    [5000, 5000, true],
  ] as const) {
    assert.equal(slab.fits(length, other), fits, `${length} and ${other}`);
  }
});
