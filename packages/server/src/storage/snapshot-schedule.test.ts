import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom, VirtualClock } from "@vivarium/core/runtime";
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
  const environment = { clock: new VirtualClock(), random: new SeededRandom(1) };
  const schedule = new SnapshotSchedule({ ...CONFIG, ...config }, environment, () => sizeAt(txns));
  const snapshots: { logBytes: number; sizeBytes: number }[] = [];
  let snapshotAt = 0;
  while (++txns <= TXNS) {
    if (!schedule.count(TXN_BYTES)) continue;
    snapshots.push({ logBytes: (txns - snapshotAt) * TXN_BYTES, sizeBytes: sizeAt(txns) });
    snapshotAt = txns;
    schedule.restart();
  }
  return { snapshots };
}

const TREES: Record<string, (txns: number) => number> = {
  "a tiny tree": () => 1000,
  "a tree larger than the default size limit": () => 4_000_000,
  "a growing tree": (txns) => txns * TXN_BYTES,
  "a shrinking tree": (txns) => (TXNS - txns) * TXN_BYTES,
};

for (const [tree, sizeAt] of Object.entries(TREES)) {
  test(`${tree}: snapshot bytes and the log to replay are bounded (seed 1)`, () => {
    const { snapshots } = run(sizeAt);
    assert.ok(snapshots.length >= 5);
    for (const { logBytes, sizeBytes } of snapshots) {
      assert.ok(logBytes >= Math.max(RATIO * sizeBytes, 50 * TXN_BYTES), `${logBytes} for ${sizeBytes}`);
      const limitBytes = Math.max(1.2 * RATIO * sizeBytes, 100 * TXN_BYTES) + 2 * TXN_BYTES;
      assert.ok(logBytes <= limitBytes, `${logBytes} for ${sizeBytes}`);
    }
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
