import assert from "node:assert/strict";
import { test } from "node:test";
import { summarize } from "./spread.ts";

const cases = [
  { values: [3], median: 3, min: 3, max: 3 },
  { values: [5, 1, 3], median: 3, min: 1, max: 5 },
  { values: [4, 1, 2, 10], median: 3, min: 1, max: 10 },
];
for (const { values, ...expected } of cases) {
  test(`the median, minimum and maximum of [${values}] are computed`, () =>
    assert.deepEqual(summarize(values), expected));
}

test("an empty list is rejected", () => assert.throws(() => summarize([]), RangeError));
