import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "@vivarium/core/runtime";
import { type ScheduleConfig, SnapshotSchedule } from "./snapshot-schedule.ts";

const TXN_BYTES = 200;
const TXNS = 100_000;
const RATIO = 0.55;
const CONFIG: ScheduleConfig = {
  snapCount: 100,
  snapSizeLimitInKb: 1024,
  snapLogRatio: RATIO,
  isSnapSizeLimitStrict: false,
};

/** Logs TXNS transactions. `sizeAt` gives the size of a snapshot after a number of transactions. */
function run(sizeAt: (txns: number) => number, config: Partial<ScheduleConfig> = {}) {
  let txns = 0;
  const schedule = new SnapshotSchedule({ ...CONFIG, ...config }, new SeededRandom(1), () => sizeAt(txns));
  const snapshots: { logBytes: number; sizeBytes: number }[] = [];
  let [snapshotAt, rolledAt, longestFile] = [0, 0, 0];
  while (++txns <= TXNS) {
    const due = schedule.count(TXN_BYTES);
    longestFile = Math.max(longestFile, txns - rolledAt);
    if (due !== "nothing") rolledAt = txns;
    if (due !== "snapshot") continue;
    snapshots.push({ logBytes: (txns - snapshotAt) * TXN_BYTES, sizeBytes: sizeAt(txns) });
    snapshotAt = txns;
    schedule.restart();
  }
  return { snapshots, longestFile };
}

const TREES: Record<string, (txns: number) => number> = {
  "a tiny tree": () => 1000,
  "a tree larger than the default size limit": () => 4_000_000,
  "a growing tree": (txns) => txns * TXN_BYTES,
  "a shrinking tree": (txns) => (TXNS - txns) * TXN_BYTES,
};

for (const [tree, sizeAt] of Object.entries(TREES)) {
  test(`${tree}: snapshot bytes, the log to replay and the log files are bounded (seed 1)`, () => {
    const { snapshots, longestFile } = run(sizeAt);
    assert.ok(snapshots.length >= 5);
    for (const { logBytes, sizeBytes } of snapshots) {
      assert.ok(logBytes >= Math.max(RATIO * sizeBytes, 50 * TXN_BYTES), `${logBytes} for ${sizeBytes}`);
      const limitBytes = Math.max(1.2 * RATIO * sizeBytes, 100 * TXN_BYTES) + 2 * TXN_BYTES;
      assert.ok(logBytes <= limitBytes, `${logBytes} for ${sizeBytes}`);
    }
    assert.ok(longestFile <= 100, `${longestFile} transactions in one file`);
  });
}

const APACHE_LIMITS: [string, Partial<ScheduleConfig>, maxLogBytes: number][] = [
  ["snapCount with snapLogRatio=0", { snapLogRatio: 0 }, 100 * TXN_BYTES],
  ["a strict snapSizeLimitInKb", { isSnapSizeLimitStrict: true }, 1024 * 1024 + TXN_BYTES],
];

for (const [limit, config, maxLogBytes] of APACHE_LIMITS) {
  test(`${limit} applies however large the tree is (seed 1)`, () => {
    const { snapshots } = run(() => 1e12, config);
    assert.ok(snapshots.length > 10);
    for (const { logBytes } of snapshots) assert.ok(logBytes <= maxLogBytes && logBytes >= maxLogBytes / 2);
  });
}

test("an abandoned snapshot is due again at once, however large the tree is", () => {
  const schedule = new SnapshotSchedule(CONFIG, new SeededRandom(1), () => 1e12);
  schedule.makeDue();
  assert.equal(schedule.count(TXN_BYTES), "snapshot");
  schedule.restart();
  assert.equal(schedule.count(TXN_BYTES), "nothing");
});
