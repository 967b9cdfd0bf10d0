import assert from "node:assert/strict";
import { test } from "node:test";
import { RecentQuantiles } from "./recent-quantiles.ts";
import { Distribution, Summary } from "./summary.ts";

test("a summary has the minimum, average and maximum of the values since the last reset", () => {
  const latency = new Summary();
  assert.deepEqual([latency.min, latency.average, latency.max], [0, 0, 0]);
  for (const ms of [5, 1, 6]) latency.add(ms);
  assert.deepEqual([latency.min, latency.average, latency.max, latency.count], [1, 4, 6, 3]);
  latency.reset();
  assert.deepEqual([latency.min, latency.average, latency.max, latency.count], [0, 0, 0, 0]);
  latency.add(7);
  assert.equal(latency.min, 7);
});

test("merging two summaries equals one summary of all values, even if one is empty", () => {
  for (const parts of [
    [[], []],
    [[5, 9], []],
    [[], [2]],
    [
      [5, 9],
      [2, 7],
    ],
  ]) {
    const [first, second, combined] = [new Summary(), new Summary(), new Summary()];
    for (const value of parts[0] ?? []) first.add(value);
    for (const value of parts[1] ?? []) second.add(value);
    for (const value of parts.flat()) combined.add(value);
    assert.deepEqual(Summary.merge(first, second), combined);
  }
});

test("percentiles are exact for small times and close for large ones", () => {
  const latency = new Distribution();
  assert.equal(latency.quantile(0.5), 0);
  for (let ms = 1; ms <= 100_000; ms++) latency.add(ms);
  for (const part of [0.0001, 0.0002, 0.5, 0.95, 0.99, 0.999, 1]) {
    const exact = part * 100_000;
    const quantile = latency.quantile(part);
    assert.ok(quantile >= exact && quantile <= exact * 1.04, `${part}: ${quantile}`);
  }
  latency.reset();
  assert.equal(latency.quantile(1), 0);
});

for (const ms of [0, 0.4, 1, 31, 32, 33, 63, 64, 65, 127, 128, 1023, 1024, 2 ** 31, 2 ** 32 - 1]) {
  test(`a single measurement of ${ms} ms is its own percentile`, () => {
    const latency = new Distribution();
    latency.add(ms);
    assert.equal(latency.quantile(0.5), Math.floor(ms));
  });
}

test("recent quantiles exclude measurements older than ten minutes or from before a reset", () => {
  const recent = new RecentQuantiles();
  const latency = new Distribution();
  const median = (minute: number) => recent.quantiles("latency", latency, minute * 60_000)(0.5);
  assert.equal(median(0), Number.NaN);
  for (let i = 0; i < 9; i++) latency.add(5);
  assert.equal(median(1), 5);
  for (let i = 0; i < 3; i++) latency.add(20);
  assert.equal(median(2), 5);
  assert.equal(median(11.5), 20, "only the three measurements of the last ten minutes remain");
  assert.equal(median(30), Number.NaN);
  latency.reset();
  latency.add(7);
  assert.equal(median(31), 7);
});

test("recent quantiles forget a name that is no longer read", () => {
  const [recent, sizes] = [new RecentQuantiles(), new Distribution()];
  sizes.add(5);
  for (const name of ["kept", "deleted"]) recent.quantiles(name, sizes, 0);
  recent.forgetUnread();
  recent.quantiles("kept", sizes, 0);
  recent.forgetUnread();
  assert.deepEqual(
    ["kept", "deleted"].map((name) => recent.quantiles(name, sizes, 3_600_000)(0.5)),
    [Number.NaN, 5],
  );
});

test("a histogram has one bin per boundary and an overflow bin", () => {
  const sizes = new Distribution();
  for (const size of [0, 1, 2, 5, 6, 30, 1000]) sizes.add(size);
  assert.deepEqual(sizes.histogram([1, 5, 30]), [2, 2, 2, 1]);
  assert.deepEqual(new Distribution().histogram([1]), [0, 0]);
});
