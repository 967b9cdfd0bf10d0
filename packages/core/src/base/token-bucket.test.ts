import assert from "node:assert/strict";
import { test } from "node:test";
import { TokenBucket } from "./token-bucket.ts";

const START_MS = 5000;

/** Each step refills the bucket at a time after the start, and then takes tokens. */
const cases: readonly [title: string, steps: readonly [afterMs: number, taken: number][], left: number][] = [
  ["a new bucket is full", [], 10],
  [
    "a bucket refills in proportion to the time",
    [
      [0, 10],
      [750, 0],
    ],
    1.5,
  ],
  [
    "each period is counted once",
    [
      [0, 10],
      [1000, 0],
      [2000, 0],
      [2000, 0],
    ],
    4,
  ],
  [
    "an idle bucket saves no more than its capacity",
    [
      [60_000, 4],
      [60_000, 0],
    ],
    6,
  ],
  [
    "taking more than the bucket holds leaves a debt that refills repay",
    [
      [0, 16],
      [1000, 0],
    ],
    -4,
  ],
];

for (const [title, steps, left] of cases) {
  test(title, () => {
    const bucket = new TokenBucket({ capacity: 10, perSecond: 2 }, START_MS);
    for (const [afterMs, taken] of steps) {
      bucket.refill(START_MS + afterMs);
      bucket.take(taken);
    }
    assert.equal(bucket.tokens, left);
  });
}
