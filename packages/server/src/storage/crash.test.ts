/**
 * Power failures at any moment of a server's life, over several lives on one disk that loses and tears what was not
 * synced: whatever was reported as flushed is there again, and nothing else than a prefix of what was written.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { Compression, type StorageConfig } from "./index.ts";
import {
  contentOf,
  type Life,
  makeWorld,
  putContent,
  start,
  VERSION_DIR,
  type World,
} from "./testing/memory-storage.ts";

const LIVES = 4;

async function liveAndDie(seed: number, config: Partial<StorageConfig>): Promise<void> {
  const world = makeWorld(seed);
  const { random, disk } = world;
  let next = 1;
  let acknowledged = 0;
  for (let number = 0; number < LIVES; number++) {
    const life = await start(world, config);
    const zxids = life.state.createdZxids().sort((a, b) => a - b);
    const last = zxids.at(-1) ?? 0;
    assert.deepEqual(
      zxids,
      zxids.map((_, i) => i + 1),
      "no holes",
    );
    assert.ok(last >= acknowledged, `${acknowledged} was acknowledged, only ${last} is there`);
    assert.ok(last < next, `${last} was never written`);
    assert.equal(life.recovered.lastProcessedZxid, last);
    next = last + 1;
    disk.syncDelayMs = random.int(4);
    next = await writeForAWhile(life, next, random.int(30), world);
    assert.deepEqual(life.errors, []);
    acknowledged = Math.max(acknowledged, life.flushed.at(-1) ?? 0);
    if (random.int(4) === 0) disk.kill();
    else disk.crash();
  }
}

async function writeForAWhile(life: Life, first: number, rounds: number, world: World): Promise<number> {
  const int = (below: number): number => world.random.int(below);
  let next = first;
  for (let round = 0; round < rounds; round++) {
    for (let i = int(6); i > 0; i--) life.write(next++, int(3) === 0 ? int(3000) : int(60));
    if (int(8) === 0) life.storage.rollLog();
    if (int(10) === 0) await world.settle(life.storage.purge());
    if (int(2) === 0) await world.clock.run(int(4));
  }
  return next;
}

test("nothing acknowledged is lost, whenever the power fails", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.integer(),
      fc.constantFrom(0, 4, 16),
      fc.constantFrom<Compression>(Compression.none, Compression.snappy),
      (seed, preAllocSizeKb, snapshotCompression) =>
        liveAndDie(seed, { preAllocSizeKb, snapshotCompression, snapCount: 12, txnLogSizeLimitInKb: 8 }),
    ),
    { numRuns: 60, includeErrorInReport: true },
  );
});

/** The end of a session with 100,000 ephemerals is one entry of 9.2 MB: more than goes to disk at a time otherwise. */
const LARGER_THAN_A_GROUP_BYTES = 9_200_000;

test("an entry larger than a group may be torn as any other, also as the first of its file", async () => {
  const found = new Set<number>();
  for (let seed = 0; seed < 8; seed++) {
    const world = makeWorld(100 + seed);
    const first = await start(world, { preAllocSizeKb: seed % 2 === 0 ? 4 : 0 });
    first.write(1);
    await world.clock.run(10);
    if (seed % 3 === 0) first.storage.rollLog();
    world.disk.syncDelayMs = 10;
    first.write(2, LARGER_THAN_A_GROUP_BYTES);
    await world.clock.run(seed % 3 === 0 ? 15 : 5);
    assert.deepEqual(first.flushed, [1]);
    world.disk.crash();
    const second = await start(world);
    found.add(second.recovered.lastProcessedZxid);
  }
  assert.deepEqual([...found].sort(), [1, 2]);
});

test("a garbled sector in front of other records is never taken for the beginning of a large one", async () => {
  const world = makeWorld();
  const first = await start(world);
  for (let zxid = 1; zxid <= 12; zxid++) first.write(zxid, 1_000_000);
  await world.clock.run(10);
  assert.equal(first.flushed.at(-1), 12);
  world.disk.kill();
  const path = `${VERSION_DIR}/log.1`;
  const content = await world.settle(contentOf(world.disk, path));
  for (const offset of [16, recordStart(content, 1), recordStart(content, 2)]) {
    const spoiled = content.slice();
    for (let i = 4; i < 300; i++) spoiled[offset + i] = 0x3f ^ i;
    await world.settle(putContent(world.disk, path, spoiled));
    await assert.rejects(start(world), /is corrupt/, `at ${offset}`);
    world.disk.kill();
  }
});

/** Where the record after so many others begins. */
function recordStart(content: Uint8Array, count: number): number {
  const view = new DataView(content.buffer, content.byteOffset);
  let at = 16;
  for (let i = 0; i < count; i++) at += 13 + view.getInt32(at + 8);
  return at;
}

async function giveUpOn(dataBytes: number, seeds: number): Promise<void> {
  for (let seed = 0; seed < seeds; seed++) {
    const world = makeWorld(seed);
    const first = await start(world);
    first.write(1);
    await world.clock.run(10);
    world.disk.fault = (operation) => (operation === "datasync" ? "EIO" : null);
    first.write(2, dataBytes);
    await world.clock.run(10);
    assert.equal(first.errors.length, 1);
    world.disk.fault = () => null;
    world.disk.kill();

    const second = await start(world);
    second.write(second.recovered.lastProcessedZxid + 1);
    await world.clock.run(10);
    const [flushed] = second.flushed;
    world.disk.crash();

    const third = await start(world);
    assert.equal(third.recovered.lastProcessedZxid, flushed);
  }
}

test("what a failed sync gave up on is written again before the next life builds on it", () => giveUpOn(10, 20));

test("the same for an entry that is larger than a group", () => giveUpOn(LARGER_THAN_A_GROUP_BYTES, 3));
