/**
 * Tests the end of the log after a power failure. A log truncated at any offset yields exactly its complete records,
 * and a flipped bit is never mistaken for a torn write.
 */
import assert from "node:assert/strict";
import { normalize } from "node:path";
import { test } from "node:test";
import { Writer } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import { pathPattern } from "@vivarium/test-support";
import { DataDirectories, defaultStorageConfig, StorageError } from "./index.ts";
import { recover } from "./recovery.ts";
import { contentOf, createTestEnvironment, putContent, type StorageTestEnvironment } from "./testing/memory-storage.ts";
import { createEntry, testStateBuilder } from "./testing/test-state.ts";
import { writeLogHeader, writeRecord } from "./txn-log-format.ts";

/** Builds a log with records of different sizes, and returns it with the end offset of each record. */
function makeLog(count: number, reservedBytes: number) {
  const writer = new Writer();
  writeLogHeader(writer);
  const ends: number[] = [];
  for (let zxid = 1; zxid <= count; zxid++) {
    writeRecord(writer, createEntry(zxid, (zxid * 97) % 700));
    ends.push(writer.length);
  }
  const content = new Uint8Array(Math.max(writer.length, reservedBytes));
  content.set(writer.written());
  return { content, ends };
}

/** Recovers from the log files in "/". There is no watermark, as in a directory written by Apache. */
async function readAll(env: StorageTestEnvironment): Promise<Zxid[]> {
  const directories = Object.assign(new DataDirectories({ dataDir: "/" }), { snapshots: "/", logs: "/" });
  const options = { ...defaultStorageConfig, trustEmptySnapshot: true, onWarning: () => {} };
  const { recovered } = await env.settle(recover({ ...options, disk: env.disk, directories, state: testStateBuilder }));
  return recovered.state.txns.map(({ header }) => header.zxid);
}

const upTo = (count: number): Zxid[] => Array.from({ length: count }, (_, i) => i + 1);

for (const reservedBytes of [0, 16384]) {
  const kind = reservedBytes === 0 ? "a file that ends with its records" : "a preallocated file";

  test(`${kind}, truncated or zeroed from any offset, yields exactly its complete records on every start`, async () => {
    const { content, ends } = makeLog(12, reservedBytes);
    const firstCut = ends[7] as number;
    for (let cut = firstCut; cut <= (ends.at(-1) as number); cut++) {
      const complete = upTo(ends.filter((end) => end <= cut).length);
      const env = createTestEnvironment();
      const damagedContent = reservedBytes === 0 ? content.slice(0, cut) : content.slice().fill(0, cut);
      await env.settle(putContent(env.disk, "/log.1", damagedContent));
      // A torn write ends at a sector boundary. Zeros that start in the middle of a sector are corruption.
      if (reservedBytes > 0 && cut % 512 !== 0 && !ends.includes(cut)) continue;
      assert.deepEqual(await readAll(env), complete, `cut at ${cut}`);
      assert.deepEqual(await readAll(env), complete, `cut at ${cut}, second start`);
    }
  });

  test(`${kind}: a flipped bit anywhere in any record is detected`, async () => {
    const { content, ends } = makeLog(5, reservedBytes);
    const env = createTestEnvironment();
    for (let at = 16; at < (ends.at(-1) as number); at++) {
      const corrupted = content.slice();
      corrupted[at] = (corrupted[at] as number) ^ (1 << (at % 8));
      await env.settle(putContent(env.disk, "/log.1", corrupted));
      await assert.rejects(readAll(env), (error: Error) => {
        assert.ok(error instanceof StorageError, `byte ${at}: ${error}`);
        assert.equal(error.file, normalize("/log.1"));
        assert.match(error.message, /record at offset \d+ is corrupt/);
        return true;
      });
      assert.deepEqual(await env.settle(contentOf(env.disk, "/log.1")), corrupted, "nothing was changed");
    }
  });
}

test("a flipped bit is detected even in a record full of zeros, which resembles lost sectors", async () => {
  const entry = createEntry(1, 2000).fill(0, 100, 1900);
  const writer = new Writer();
  writeLogHeader(writer);
  writeRecord(writer, entry);
  const env = createTestEnvironment();
  for (let at = 16; at < writer.length; at++) {
    const corrupted = new Uint8Array(8192);
    corrupted.set(writer.written());
    corrupted[at] = (corrupted[at] as number) ^ (1 << (at % 8));
    await env.settle(putContent(env.disk, "/log.1", corrupted));
    await assert.rejects(readAll(env), /record at offset 16 is corrupt/, `byte ${at}`);
  }
});

test("a group with any combination of lost sectors is truncated at its first invalid record", async () => {
  const { content, ends } = makeLog(12, 16384);
  const synced = ends[5] as number;
  const end = ends.at(-1) as number;
  const firstSector = Math.floor(synced / 512);
  const sectors = Math.ceil(end / 512) - firstSector;
  for (let lost = 0; lost < 1 << sectors; lost++) {
    const damagedContent = content.slice();
    for (let i = 0; i < sectors; i++) {
      if ((lost & (1 << i)) === 0) continue;
      const from = Math.max((firstSector + i) * 512, synced);
      damagedContent.fill(0, from, (firstSector + i + 1) * 512);
    }
    const env = createTestEnvironment();
    await env.settle(putContent(env.disk, "/log.1", damagedContent));
    const recoveredZxids = await readAll(env);
    const intact = ends.findIndex((recordEnd, i) => {
      const start = ends[i - 1] ?? 16;
      return Buffer.compare(damagedContent.subarray(start, recordEnd), content.subarray(start, recordEnd)) !== 0;
    });
    assert.deepEqual(recoveredZxids, upTo(intact === -1 ? 12 : intact), `lost ${lost.toString(2)}`);
    assert.deepEqual(await readAll(env), recoveredZxids);
  }
});

test("a record counts as torn if a lost sector ends anywhere in its header", async () => {
  for (let lost = 1; lost <= 16; lost++) {
    const writer = new Writer();
    writeLogHeader(writer);
    writeRecord(writer, createEntry(1, 0));
    const shortest = writer.length;
    writer.truncate(16);
    writeRecord(writer, createEntry(1, 2 * 512 - lost - shortest));
    const secondRecordOffset = writer.length;
    assert.equal((secondRecordOffset + lost) % 512, 0);
    writeRecord(writer, createEntry(2, 300));
    const content = new Uint8Array(4096);
    content.set(writer.written());
    const env = createTestEnvironment();
    await env.settle(
      putContent(env.disk, "/log.1", content.slice().fill(0, secondRecordOffset, secondRecordOffset + lost)),
    );
    // The upper half of the checksum field is always zero.
    assert.deepEqual(await readAll(env), lost <= 4 ? [1, 2] : [1], `${lost} bytes lost`);
  }
});

test("a file without a header is removed if it is the last one, and is an error otherwise", async () => {
  for (const headerless of [new Uint8Array(0), new Uint8Array(9), new Uint8Array(4096)]) {
    const env = createTestEnvironment();
    await env.settle(putContent(env.disk, "/log.1", makeLog(3, 0).content));
    await env.settle(putContent(env.disk, "/log.4", headerless));
    assert.deepEqual(await readAll(env), [1, 2, 3]);
    assert.deepEqual(await env.settle(env.disk.readDirectory("/")), ["log.1"]);
    const writer = new Writer();
    writeLogHeader(writer);
    writeRecord(writer, createEntry(5));
    await env.settle(putContent(env.disk, "/log.4", headerless));
    await env.settle(putContent(env.disk, "/log.5", writer.copy()));
    await assert.rejects(readAll(env), /log\.4: the file is empty, but it is not the last/);
  }
});

test("a torn end of an earlier file is accepted only if the next file continues from it", async () => {
  const { content, ends } = makeLog(4, 0);
  for (const [next, isAccepted] of [
    [4, true],
    [5, false],
    [2 ** 32 + 1, true],
  ] as const) {
    const env = createTestEnvironment();
    await env.settle(putContent(env.disk, "/log.1", content.slice(0, (ends[3] as number) - 5)));
    const writer = new Writer();
    writeLogHeader(writer);
    writeRecord(writer, createEntry(next));
    await env.settle(putContent(env.disk, `/log.${next.toString(16)}`, writer.copy()));
    if (isAccepted) assert.deepEqual(await readAll(env), [1, 2, 3, next]);
    else
      await assert.rejects(
        readAll(env),
        pathPattern(/log\.5: transactions 0x4 to 0x4 are missing .*; \/log\.1 ends in a torn record/),
      );
  }
});

test("a file that is not a log is named in the error", async () => {
  const env = createTestEnvironment();
  await env.settle(putContent(env.disk, "/log.1", new TextEncoder().encode("this is no log file")));
  await assert.rejects(readAll(env), /log\.1: it does not begin with ZKLG/);
});
