import assert from "node:assert/strict";
import { test } from "node:test";
import { trendOf } from "./trend.mjs";

/** @type {[title: string, valueAt: (at: number) => number, growth: number][]} */
const CASES = [
  ["a steady leak is growth", (at) => at, 40],
  ["a leak that starts late is growth", (at) => Math.max(0, at - 30), 14],
  ["early peaks do not hide a leak", (at) => (at > 8 && at < 20 ? 500 : at), 40],
  ["late peaks are not growth", (at) => (at > 48 ? 500 : 7), 0],
  ["one early dip is not growth", (at) => (at === 0 ? 0 : 7), 0],
];

for (const [title, valueAt, growth] of CASES) {
  test(title, () => {
    const { first, last } = trendOf(Array.from({ length: 60 }, (_, at) => valueAt(at)));
    assert.equal(last - first, growth);
  });
}

test("too few samples are an error, not a flat trend", () => {
  assert.throws(() => trendOf([1, 1, 1]), /got 3/);
});
