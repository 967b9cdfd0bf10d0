import assert from "node:assert/strict";
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { MemoryDisk, NodeDisk, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { apacheSampleDirectory, copyOf } from "../testing/samples.ts";
import { followLog } from "./follow-log.ts";
import { logFilesAt } from "./log-files.ts";
import { changeText, NodeHistory } from "./node-history.ts";
import { endText, readLogFile, recordOf } from "./read-log.ts";
import { rewriteLog } from "./rewrite-log.ts";
import { txnText } from "./txn-text.ts";
import { verifyLogs } from "./verify-log.ts";

const disk = new NodeDisk();

async function linesOf(path: string): Promise<string[]> {
  const lines: string[] = [];
  const reading = readLogFile({
    disk,
    path,
    keep: (entry, zxid, offset) => {
      const { txn } = recordOf(entry, zxid, offset);
      return txn && txnText(txn);
    },
  });
  for await (const batch of reading) lines.push(...batch);
  return lines;
}

async function corruptFile(path: string, change: (bytes: Buffer) => Uint8Array): Promise<void> {
  await writeFile(path, change(await readFile(path)));
}

/** Flips a bit in the first occurrence of `text` in a log. */
const flip =
  (text: string) =>
  (bytes: Buffer): Buffer => {
    const at = bytes.indexOf(text);
    bytes[at] = (bytes[at] as number) ^ 4;
    return bytes;
  };

const damages: readonly [about: string, plant: (folder: string) => Promise<void>, found: readonly RegExp[]][] = [
  ["nothing", async () => {}, []],
  [
    "a flipped bit",
    (folder) => corruptFile(join(folder, "log.11"), flip("/all/null")),
    [
      /damaged at byte \d+: its checksum is wrong/,
      /intact transactions follow from offset \d+: \d+, from 0x\w+ to 0x20/,
    ],
  ],
  ["a missing file", (folder) => rm(join(folder, "log.11")), [/transactions 0x11 to 0x20 are missing/]],
  [
    "a file truncated at a record boundary and followed by another file",
    (folder) => corruptFile(join(folder, "log.1"), (bytes) => bytes.subarray(0, bytes.indexOf("B\0\0\0\0", 400) + 1)),
    [/transactions 0x\w+ to 0x10 are missing before the record at byte 16/],
  ],
  [
    "a wrong file name",
    (folder) => rename(join(folder, "log.21"), join(folder, "log.31")),
    [/its name indicates .* 0x31, but it begins with 0x21/],
  ],
  [
    "a file that is not a log",
    (folder) => writeFile(join(folder, "log.31"), "this is a text, and no log of transactions"),
    [/this is not a transaction log/],
  ],
];

for (const [description, injectDamage, expected] of damages) {
  test(`verifying finds ${description}`, async () => {
    const folder = await copyOf("rolled");
    await injectDamage(folder);
    const problems: string[] = [];
    for await (const report of verifyLogs(disk, await logFilesAt(disk, [folder]))) problems.push(...report.problems);
    assert.equal(problems.length, expected.length, problems.join("\n"));
    for (const [index, pattern] of expected.entries()) assert.match(problems[index] ?? "", pattern);
  });
}

test("a log truncated at any offset is read up to there, and the offset is reported", async () => {
  const path = join(await copyOf("ensemble"), "log.100000001");
  const allLines = await linesOf(path);
  const bytes = await readFile(path);
  const end = bytes.length - bytes.reverse().findIndex((byte) => byte !== 0);
  bytes.reverse();
  for (let size = 0; size < end; size += 37) {
    await writeFile(path, bytes.subarray(0, size));
    const lines = await linesOf(path);
    assert.deepEqual(lines, allLines.slice(0, lines.length), `cut at ${size}`);
  }
  const reading = readLogFile({ disk, path, keep: () => undefined });
  const { value } = await reading.next();
  assert.match(endText(value as never), /the write at byte \d+ was cut off/);
});

for (const writtenBytes of [0, 20]) {
  test(`a record of which a running server had written ${writtenBytes} bytes is not damage`, async () => {
    const path = join(await copyOf("ensemble"), "log.100000001");
    const bytes = await readFile(path);
    // The start of the record: before its checksum, its length, its header and the length of the path.
    const goodBytes = bytes.indexOf("/in-ensemble") - 4 - 32 - 4 - 8;
    await writeFile(path, Buffer.from(bytes).fill(0, goodBytes + writtenBytes));
    const reading = readLogFile({ disk, path, keep: (_, zxid) => zxid });
    assert.deepEqual((await reading.next()).value, [0x100000001]);
    await writeFile(path, bytes);
    assert.deepEqual((await reading.next()).value, { kind: "complete", goodBytes });
  });
}

test("a damaged log is truncated at the damage, and a record with only a wrong checksum can be repaired", async () => {
  const folder = await copyOf("ensemble");
  const path = join(folder, "log.100000001");
  const allLines = await linesOf(path);
  await corruptFile(path, (bytes) => {
    const at = bytes.indexOf("/in-ensemble");
    // The checksum of the record: before its length, its header and the length of the path.
    bytes[at - 4 - 32 - 4 - 1] = (bytes[at - 4 - 32 - 4 - 1] as number) ^ 1;
    return bytes;
  });
  const cut = await rewriteLog({ disk, from: path, to: join(folder, "cut") });
  assert.deepEqual(await linesOf(join(folder, "cut")), allLines.slice(0, 1));
  assert.deepEqual([cut.records, cut.end.kind], [1, "corrupt"]);
  const repaired = await rewriteLog({ disk, from: path, to: join(folder, "repaired"), ignoreChecksums: true });
  assert.deepEqual(repaired.corrected, [0x100000002]);
  assert.deepEqual(await linesOf(join(folder, "repaired")), allLines);
  await assert.rejects(rewriteLog({ disk, from: path, to: join(folder, "cut") }), /it already exists/);
});

async function historyOf(path: string): Promise<string[]> {
  const folder = await copyOf("standalone");
  const history = new NodeHistory(path);
  const changes: string[] = [];
  for (const log of await logFilesAt(disk, [folder])) {
    const reading = readLogFile({
      disk,
      path: log,
      keep(entry, zxid, offset) {
        const { txn } = recordOf(entry, zxid, offset);
        return txn && history.apply(txn).map(changeText);
      },
    });
    for await (const batch of reading) changes.push(...batch.flat());
  }
  return changes.map((line) => line.slice("2026-11-23T03:48:48.466Z ".length));
}

const sessionLabel = "session 0x100001108500000 (server 1)";
const histories: readonly [path: string, expected: readonly string[]][] = [
  [
    "/all/create2",
    [
      `0x6 created by ${sessionLabel} "two"`,
      `0x15 set by ${sessionLabel} "two" → "changed"`,
      `0x16 set by ${sessionLabel} "changed" → null`,
    ],
  ],
  [
    "/all/short-lived",
    [
      `0xf created by session 0x100001108500001 (server 1) ""`,
      `0x2b deleted by the end of its session 0x100001108500001 (server 1) was ""`,
    ],
  ],
  ["/all/m", [`0x1e created by ${sessionLabel} "m"`]],
  ["/all/m/never", []],
];

for (const [path, expected] of histories) {
  test(`the history of ${path}`, async () => assert.deepEqual(await historyOf(path), expected));
}

test("a log is followed from one file to the next", async () => {
  const clock = new VirtualClock();
  const memory = new MemoryDisk({ clock, random: new SeededRandom(1) });
  const write = async (name: string, bytes: Uint8Array): Promise<void> => {
    const file = await memory.open(name, "create");
    await file.write(bytes, 0);
    await file.close();
  };
  const put = (name: string, bytes: Uint8Array): Promise<void> => clock.runUntil(write(name, bytes));
  await clock.runUntil(memory.makeDirectory("/data"));
  const [first, second] = await Promise.all(
    ["log.1", "log.11"].map((name) => readFile(join(apacheSampleDirectory("rolled"), name))),
  );
  const half = (first as Buffer).indexOf("B\0\0\0\0", 400) + 1;
  const preallocated = Buffer.alloc((first as Buffer).length);
  (first as Buffer).copy(preallocated, 0, 0, half);
  await put("/data/log.1", preallocated);
  const stop = new AbortController();
  const following = followLog({
    disk: memory,
    clock,
    directory: "/data",
    signal: stop.signal,
    keep: (_, zxid) => zxid,
  });
  const zxids: number[] = [];
  const done = (async () => {
    for await (const batch of following) {
      zxids.push(...batch);
      if (zxids.includes(0x20)) stop.abort();
    }
  })();
  const advanceClock = (): Promise<void> => clock.run(5000);
  await advanceClock();
  assert.deepEqual(zxids, [], "existing transactions are not shown");
  await put("/data/log.1", first as Buffer);
  await advanceClock();
  assert.equal(zxids.at(-1), 0x10);
  await put("/data/log.11", second as Buffer);
  await advanceClock();
  stop.abort();
  await advanceClock();
  await done;
  assert.deepEqual(
    zxids,
    Array.from(zxids, (_, index) => (zxids[0] ?? 0) + index),
  );
  assert.equal(zxids.at(-1), 0x20);
});
