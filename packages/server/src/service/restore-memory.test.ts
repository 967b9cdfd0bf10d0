// The admin command `restore` builds the uploaded tree beside the current one.

import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists } from "@vivarium/test-support";
import { type Settings, TestBed } from "./testing/test-bed.ts";

const MIB = 1 << 20;
const CHUNK_BYTES = 64 << 10;
const REFUSAL = /not enough memory.*nothing was restored.*more memory/;
/** Leaves 128 MiB for the runtime and the trees, 1 MiB for buffers, and 71 MiB of slack. */
const SETTINGS = { memoryLimit: 200 * MIB, bufferMemoryLimit: MIB };

/** Starts a server, and returns a snapshot with this much data, which lacks the znode /later. */
async function startWithSnapshot(dataMib: number, settings: Settings = SETTINGS) {
  const bed = await TestBed.start(settings);
  const client = await bed.client();
  const data = "x".repeat(CHUNK_BYTES);
  for (let at = 0; at < dataMib * MIB; at += data.length) await client.call(create(`/n${at}`, { data }));
  const { path } = (await bed.clock.runUntil(bed.running.status().takeSnapshot())) ?? assert.fail();
  await client.call(create("/later"));
  return { bed, client, snapshot: bed.disk.contents().get(path) ?? assert.fail() };
}

function restore(bed: TestBed, snapshot: Uint8Array, progress = { bytes: 0 }): Promise<number> {
  async function* chunks() {
    for (; progress.bytes < snapshot.length; progress.bytes += CHUNK_BYTES)
      yield snapshot.subarray(progress.bytes, progress.bytes + CHUNK_BYTES);
  }
  return bed.clock.runUntil(bed.running.restore?.(chunks()) ?? assert.fail());
}

test("a restore that would exceed memoryLimit stops reading, changes nothing, and hinders no later request", async () => {
  const small = await startWithSnapshot(6);
  await small.bed.stop();
  const { bed, client, snapshot } = await startWithSnapshot(20);
  const files = bed.disk.contents();
  // The allocator does not return the memory of the refused upload.
  bed.memory.resident = 190 * MIB;
  const progress = { bytes: 0 };
  await assert.rejects(restore(bed, snapshot, progress), REFUSAL);
  assert.ok(progress.bytes < 15 * MIB, `read ${progress.bytes} bytes`);
  assert.deepEqual(bed.disk.contents(), files);
  assert.equal(await client.outcome(create("/later/child")), "OK");

  await restore(bed, small.snapshot);
  assert.equal(await (await bed.client()).outcome(exists("/later")), "NONODE");
  await bed.stop();
});

test("a restore may use the slack while the process is well below memoryLimit", async () => {
  const { bed, snapshot } = await startWithSnapshot(20);
  bed.memory.resident = 180 * MIB;
  await restore(bed, snapshot);
  assert.equal(await (await bed.client()).outcome(exists("/later")), "NONODE");
  await bed.stop();
});

const SHORTAGES = {
  "the address space": { memory: { addressSpaceLeftBytes: () => 100 * MIB } },
  "a container that is smaller than memoryLimit": {
    settings: { ...SETTINGS, memoryLimit: 2048 * MIB },
    memory: { totalBytes: 200 * MIB, resident: 190 * MIB },
  },
  "the slack, with unlimited buffers": {
    settings: { ...SETTINGS, bufferMemoryLimit: 0 },
    memory: { resident: 190 * MIB },
  },
  "memoryLimit, for example beside another upload": {
    settings: { memoryLimit: 800 * MIB },
    memory: { resident: 801 * MIB },
  },
};

for (const [name, shortage] of Object.entries(SHORTAGES)) {
  test(`near the end of ${name}, a large restore is refused and a small one is accepted`, async () => {
    const small = await startWithSnapshot(1);
    await small.bed.stop();
    const { bed, snapshot } = await startWithSnapshot(20, "settings" in shortage ? shortage.settings : SETTINGS);
    Object.assign(bed.memory, shortage.memory);
    await assert.rejects(restore(bed, snapshot), REFUSAL);
    await restore(bed, small.snapshot);
    await bed.stop();
  });
}
