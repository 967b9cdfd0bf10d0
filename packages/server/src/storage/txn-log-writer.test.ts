import assert from "node:assert/strict";
import { test } from "node:test";
import type { Zxid } from "@vivarium/core/protocol";
import { readTxnLog, TxnLogWriter, type TxnLogWriterOptions } from "./index.ts";
import { createTestEnvironment } from "./testing/memory-storage.ts";
import { createEntry } from "./testing/test-state.ts";
import { RECORD_END } from "./txn-log-format.ts";

function makeWriter(options: Partial<TxnLogWriterOptions> = {}) {
  const env = createTestEnvironment();
  const flushed: Zxid[] = [];
  const errors: Error[] = [];
  const warnings: string[] = [];
  const operations: string[] = [];
  env.disk.fault = (operation, path) => {
    if (operation !== "stat") operations.push(`${operation} ${path}`);
    return null;
  };
  const writer = new TxnLogWriter({
    disk: env.disk,
    clock: env.clock,
    directory: "/",
    preAllocBytes: 0,
    forceSync: true,
    sizeLimitBytes: 0,
    flushDelayMs: 0,
    maxBatchSize: 1000,
    fsyncWarningThresholdMs: 1000,
    onSynced: () => {},
    onFlushed: (zxid) => flushed.push(zxid),
    onError: (error) => errors.push(error),
    onWarning: (message) => warnings.push(message),
    ...options,
  });
  const append = (...zxids: Zxid[]): void => {
    for (const zxid of zxids) writer.append(createEntry(zxid), zxid);
  };
  const names = (): Promise<string[]> => env.settle(env.disk.readDirectory("/"));
  const readBack = async (): Promise<Zxid[]> => {
    const observed: Zxid[] = [];
    const visit = (_: unknown, zxid: Zxid): boolean => observed.push(zxid) > 0;
    await env.settle(readTxnLog({ disk: env.disk, directory: "/", after: null, visit }));
    return observed;
  };
  return { ...env, writer, append, flushed, errors, warnings, operations, names, readBack };
}

test("appends in one event-loop turn share a write and a sync, and appends during the sync form the next group", async () => {
  const { writer, append, flushed, operations, clock, disk, settle } = makeWriter();
  disk.syncDelayMs = 10;
  append(1, 2, 3);
  await clock.run(5);
  append(4);
  append(5, 6);
  await settle(writer.flushAll());
  assert.deepEqual(flushed, [3, 6]);
  assert.deepEqual(operations, [
    "open /log.1",
    "write /log.1",
    "datasync /log.1",
    "syncDirectory /",
    "write /log.1",
    "datasync /log.1",
  ]);
});

test("the next group is submitted to the disk before the previous one is reported as flushed", async () => {
  const observed: (string | undefined)[] = [];
  const { writer, append, operations, clock, disk, settle } = makeWriter({
    // MemoryDisk starts each operation in a deferred call, and deferred calls run in order.
    onFlushed: (): void => clock.defer(() => observed.push(operations.at(-1))),
  });
  disk.syncDelayMs = 10;
  append(1);
  await clock.run(5);
  append(2);
  await settle(writer.flushAll());
  assert.equal(observed[0], "write /log.1");
});

test("nothing is flushed before its sync has returned", async () => {
  const { append, flushed, clock, disk } = makeWriter();
  disk.syncDelayMs = 10;
  append(1);
  await clock.run(9);
  assert.deepEqual(flushed, []);
  await clock.run(1);
  assert.deepEqual(flushed, [1]);
});

test("roll: the next entry starts a file named after it, even while the previous group is pending", async () => {
  const { writer, append, flushed, settle, names, readBack } = makeWriter();
  append(1, 2);
  writer.roll();
  append(3);
  writer.roll();
  append(0x1f);
  await settle(writer.flushAll());
  assert.deepEqual(flushed, [2, 3, 31]);
  assert.deepEqual(await names(), ["log.1", "log.3", "log.1f"]);
  await assert.rejects(readBack(), /transactions 0x4 to 0x1e are missing/);
});

test("a file that exceeds the size limit is rolled, and pending entries go to the next file", async () => {
  const { writer, append, clock, disk, settle, names, readBack } = makeWriter({ sizeLimitBytes: 100 });
  disk.syncDelayMs = 10;
  append(1);
  await clock.run(5);
  append(2);
  await settle(writer.flushAll());
  append(3);
  await settle(writer.flushAll());
  assert.deepEqual(await names(), ["log.1", "log.2", "log.3"]);
  assert.deepEqual(await readBack(), [1, 2, 3]);
});

test("space is preallocated once the header is durable, and released on close", async () => {
  const { writer, append, operations, settle, disk } = makeWriter({ preAllocBytes: 8192 });
  append(1);
  await settle(writer.flushAll());
  assert.ok(!operations.includes("truncate /log.1"), "a crash could leave a file of only zeros");
  append(2);
  await settle(writer.flushAll());
  assert.deepEqual(operations.slice(-3), ["truncate /log.1", "write /log.1", "datasync /log.1"]);
  assert.equal((await settle(disk.stat("/log.1")))?.sizeBytes, 16 + 8192);
  await settle(writer.close());
  assert.equal(
    (await settle(disk.stat("/log.1")))?.sizeBytes,
    16 + 2 * 13 + createEntry(1).length + createEntry(2).length,
  );
});

const KIB = 1024;

for (const { name, options, groupEntries = 1, capacityBytes = Number.POSITIVE_INFINITY, zeroedKib } of [
  { name: "small groups", options: { preAllocBytes: 1024 * KIB }, zeroedKib: 256 },
  { name: "a small preAllocSize", options: { preAllocBytes: 8 * KIB }, zeroedKib: 8 },
  { name: "large groups", options: { preAllocBytes: 1024 * KIB }, groupEntries: 100, zeroedKib: 0 },
  { name: "a nearly full disk", options: { preAllocBytes: 1024 * KIB }, capacityBytes: 4096 * KIB, zeroedKib: 0 },
  { name: "no preallocation", options: { preAllocBytes: 0 }, zeroedKib: 0 },
  { name: "forceSync=no", options: { preAllocBytes: 1024 * KIB, forceSync: false }, zeroedKib: 0 },
]) {
  test(`with ${name}, the second write to each file is followed by ${zeroedKib} KiB of zeros`, async () => {
    const { writer, append, settle, disk, readBack } = makeWriter(options);
    disk.capacityBytes = capacityBytes;
    const zerosPerWrite: number[] = [];
    const open = disk.open.bind(disk);
    disk.open = async (path, mode) => {
      const file = await open(path, mode);
      const write = file.write.bind(file);
      file.write = (bytes, position) => {
        zerosPerWrite.push(Math.round((bytes.length - bytes.lastIndexOf(RECORD_END)) / KIB));
        return write(bytes, position);
      };
      return file;
    };
    const zxids = Array.from({ length: 6 * groupEntries }, (_, index) => index + 1);
    for (let group = 0; group < 6; group++) {
      if (group === 3) writer.roll();
      append(...zxids.slice(group * groupEntries, (group + 1) * groupEntries));
      await settle(writer.flushAll());
    }
    assert.deepEqual(zerosPerWrite, [0, zeroedKib, 0, 0, zeroedKib, 0]);
    disk.open = open;
    assert.deepEqual(await readBack(), zxids);
  });
}

test("flushDelay delays a group until the time elapses or maxBatchSize is reached", async () => {
  const { append, flushed, clock } = makeWriter({ flushDelayMs: 20, maxBatchSize: 3 });
  append(1);
  await clock.run(19);
  assert.deepEqual(flushed, []);
  await clock.run(1);
  assert.deepEqual(flushed, [1]);
  append(2, 3, 4);
  await clock.run(0);
  assert.deepEqual(flushed, [1, 4]);
});

test("a sync slower than fsync.warningthresholdms logs a warning with the file and the duration", async () => {
  const { writer, append, warnings, settle, disk } = makeWriter({ fsyncWarningThresholdMs: 50 });
  disk.syncDelayMs = 60;
  append(1);
  await settle(writer.flushAll());
  assert.match(warnings.join(), /log\.1 took 60 ms/);
});

test("forceSync=no reports entries without syncing them", async () => {
  const { writer, append, flushed, operations, settle } = makeWriter({ forceSync: false });
  append(1);
  await settle(writer.flushAll());
  assert.deepEqual(flushed, [1]);
  assert.deepEqual(operations, ["open /log.1", "write /log.1"]);
});

for (const [operation, code, advice] of [
  ["open", "EROFS", /log\.1.*read-only.*set dataDir/],
  ["write", "ENOSPC", /log\.1: writing the log failed.*Free some space/],
  ["datasync", "EIO", /log\.1.*hardware error/],
  ["syncDirectory", "EIO", /hardware error/],
] as const) {
  test(`${code} at ${operation}: reports one error and no further flushes`, async () => {
    const { writer, append, flushed, errors, disk, clock, settle } = makeWriter();
    disk.fault = (attemptedOperation) => (attemptedOperation === operation ? code : null);
    append(1);
    await clock.run(10);
    disk.fault = () => null;
    append(2, 3);
    await clock.run(10);
    await settle(writer.flushAll());
    await settle(writer.close());
    assert.deepEqual(flushed, []);
    assert.equal(errors.length, 1);
    assert.match(errors[0]?.message ?? "", advice);
  });
}

test("entries appended while the disk fails are not reported either", async () => {
  const { append, flushed, errors, disk, clock } = makeWriter();
  append(1);
  await clock.run(10);
  disk.syncDelayMs = 10;
  disk.fault = (attemptedOperation) => (attemptedOperation === "datasync" ? "EIO" : null);
  append(2);
  await clock.run(5);
  append(3);
  await clock.run(50);
  assert.deepEqual(flushed, [1]);
  assert.equal(errors.length, 1);
});
