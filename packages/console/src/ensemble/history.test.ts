import assert from "node:assert/strict";
import { test } from "node:test";
import { History, type MetricsSample } from "./history.ts";

const sampleAt = (timestampMs: number, ...metrics: Record<string, number>[]): MetricsSample => ({
  timestampMs,
  servers: metrics.map((serverMetrics, nth) => ({ client: null, id: nth + 1, metrics: serverMetrics })),
});

test("samples become gauge, rate and average series, and a server restart leaves a gap", () => {
  const history = new History(3);
  history.add(sampleAt(0, { n: 1 }));
  history.add(sampleAt(1000, { n: 10, zk_cnt_fsync: 4, zk_sum_fsync: 8 }));
  history.add(sampleAt(3000, { n: 30, zk_cnt_fsync: 6, zk_sum_fsync: 18 }, { n: 5 }));
  history.add(sampleAt(4000, { n: 2, zk_cnt_fsync: 6, zk_sum_fsync: 18 }, { n: 5 }));
  assert.deepEqual(history.times, [1, 3, 4]);
  assert.deepEqual(history.series({ now: "n" }), [
    { name: "Server 1", values: [10, 30, 2] },
    { name: "Server 2", values: [null, 5, 5] },
  ]);
  assert.deepEqual(
    history.series({ rate: "n" }).map(({ values }) => values),
    [
      [null, 10, null],
      [null, null, 0],
    ],
  );
  assert.deepEqual(history.series({ average: "fsync" })[0]?.values, [null, 5, null]);
});

test("averages are also computed from the names of Apache's Prometheus provider", () => {
  const history = new History(3);
  history.add(sampleAt(0, { zk_fsync_count: 4, zk_fsync_sum: 8 }));
  history.add(sampleAt(1000, { zk_fsync_count: 6, zk_fsync_sum: 18 }));
  assert.deepEqual(history.series({ average: "fsync" })[0]?.values, [null, 5]);
});

test("no line crosses a time without samples", () => {
  const history = new History(3);
  history.add(sampleAt(0, { n: 1 }));
  history.add(sampleAt(60_000, { n: 7 }));
  assert.deepEqual(history.series({ now: "n" })[0]?.values, [1, null, 7]);
  assert.deepEqual(history.series({ rate: "n" })[0]?.values, [null, null, null]);
});
