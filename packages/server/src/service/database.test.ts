/** Tests the snapshot schedule and loading on a complete server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { create, remove, setData } from "@vivarium/test-support";
import { parseConfig } from "../config/index.ts";
import { NONE } from "../tree/index.ts";
import { storageConfig } from "./server-limits.ts";
import { type Settings, TestBed } from "./testing/test-bed.ts";

const KILOBYTE = "x".repeat(1000);

const SETTINGS: [Settings, ratio: number, isStrict: boolean][] = [
  [{}, 0.55, false],
  [{ snapCount: 100_000 }, 0, false],
  [{ "zookeeper.snapCount": 500 }, 0, false],
  [{ snapCount: 500, snapLogRatio: 2 }, 2, false],
  [{ snapSizeLimitInKb: 4_194_304 }, 0.55, true],
  [{ txnLogSizeLimitInKb: 150 }, 0, false],
  [{ txnLogSizeLimitInKb: 150, snapLogRatio: 2 }, 0, false],
  [{ txnLogSizeLimitInKb: -1 }, 0.55, false],
];

for (const [settings, ratio, isStrict] of SETTINGS) {
  test(`${JSON.stringify(settings)} gives a log ratio of ${ratio}`, () => {
    const all = Object.entries({ dataDir: "/data", clientPort: 2181, ...settings });
    const { config } = parseConfig({ overrides: all.map(([name, value]) => ({ name, value: String(value) })) });
    const { snapLogRatio, isSnapSizeLimitStrict } = storageConfig(config);
    assert.deepEqual([snapLogRatio, isSnapSizeLimitStrict], [ratio, isStrict]);
  });
}

/** Returns a server with 100 kB of data, all of it in the latest snapshot. */
async function startWithData(settings: Settings): Promise<TestBed> {
  const bed = await TestBed.start(settings);
  const client = await bed.client();
  for (let i = 0; i < 100; i++) await client.call(create(`/n${i}`, { data: KILOBYTE }));
  await bed.clock.run(10);
  await bed.clock.runUntil(bed.running.status().takeSnapshot());
  return bed;
}

async function overwrite(bed: TestBed, times: number): Promise<void> {
  const client = await bed.client();
  for (let i = 0; i < times; i++) await client.call(setData("/n0", KILOBYTE));
  await bed.clock.run(10);
}

for (const method of ["", "snappy"]) {
  test(`a large tree delays the next snapshot, and a start after a crash takes one (compression "${method}")`, async () => {
    const bed = await startWithData({ snapCount: 4, snapLogRatio: 0.5, "snapshot.compression.method": method });
    const snapshotZxid = () => bed.running.status().lastSnapshot?.zxid;
    const first = snapshotZxid();
    let rounds = 0;
    for (; snapshotZxid() === first && rounds < 20; rounds++) {
      await overwrite(bed, 10);
    }
    // A snapshot has 108 kB, so it is due after 54 to 65 kB of log. A round logs 10.6 kB.
    assert.ok(rounds === 6 || rounds === 7, `${rounds} rounds`);
    await overwrite(bed, 1);
    bed.kill();
    await bed.start();
    await bed.clock.run(10);
    assert.equal(snapshotZxid(), bed.server.tree.lastProcessedZxid);
    await bed.stop();
  });
}

for (const [method, freeBytes, isWritten] of [
  ["", 100_000, false],
  ["", 200_000, true],
  ["snappy", 10_000, false],
  ["snappy", 50_000, true],
] as const) {
  test(`a catch-up snapshot leaves space for the log if ${freeBytes} bytes are free (compression "${method}")`, async () => {
    const bed = await startWithData({ preAllocSize: 1, "snapshot.compression.method": method });
    await overwrite(bed, 1);
    bed.kill();
    bed.disk.capacityBytes = bed.disk.usedBytes + freeBytes;
    let hasWritten = false;
    bed.disk.fault = (operation, path) => {
      hasWritten ||= operation === "write" && path.includes("/snapshot.");
      return null;
    };
    await bed.start();
    await overwrite(bed, 1);
    await bed.stop();
    const hasWarned = bed.logged("warn").some((message) => message.includes("no space for a snapshot"));
    assert.deepEqual([hasWritten, hasWarned], [isWritten, !isWritten]);
  });
}

test("a slow start logs the progress of the snapshot and of the log, and a fast start does not", async (t) => {
  setInternalSizes({ fileChunkBytes: 4096 });
  t.after(() => setInternalSizes({}));
  const bed = await startWithData({ txnLogSizeLimitInKb: 32 });
  // A restart begins a new log file, so recovery reads no log from before the snapshot.
  await bed.restart();
  await overwrite(bed, 100);
  const progress = (message: string) => bed.logs.records.filter((record) => record.message === message);
  await bed.stop();
  const files = bed.disk.contents();
  await bed.start();
  assert.deepEqual([...progress("loading the snapshot"), ...progress("replaying the transaction log")], []);
  await bed.stop();
  // Remove the snapshot that this start has written.
  for (const path of bed.disk.contents().keys()) if (!files.has(path)) bed.disk.setContent(path, null);
  bed.disk.readDelayMs = 500;
  await bed.start();
  for (const [message, unit] of [
    ["loading the snapshot", "znodes"],
    ["replaying the transaction log", "transactions"],
  ] as const) {
    const lines = progress(message).map(({ fields }) => [Number(fields["percent"]), Number(fields[unit])] as const);
    assert.ok(lines.length >= 3 && lines.length <= 10, `${lines.length} lines of ${message}`);
    // There are 100 equal records, so their number is close to the percentage.
    for (const [percent, count] of lines) assert.ok(Math.abs(percent - count) <= 5, `${percent}% at ${count} ${unit}`);
  }
  await bed.stop();
});

test("replay attaches a batch of creates before another transaction, and at the end of the log", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  for (const request of [create("/p"), create("/p/a"), create("/p/b"), remove("/p/a"), create("/p/c"), create("/p/d")])
    assert.equal(await client.outcome(request), "OK");
  const describe = () => {
    const { nodes } = bed.server.tree;
    const parent = nodes.findPath("/p");
    const children: string[] = [];
    for (let id = nodes.firstChild(parent); id !== NONE; id = nodes.nextSibling(id)) children.push(nodes.name(id));
    return { children, stat: nodes.stat(parent), size: nodes.size, dataSize: nodes.approximateDataSize };
  };
  const before = describe();
  bed.kill();
  await bed.start();
  assert.deepEqual([describe(), before.children], [before, ["b", "c", "d"]]);
  await bed.stop();
});
