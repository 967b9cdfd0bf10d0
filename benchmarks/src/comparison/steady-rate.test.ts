import assert from "node:assert/strict";
import { test } from "node:test";
import { hasStoppedRising } from "./steady-rate.ts";

for (const [title, rates, expected] of [
  ["continues until two periods can be compared", [100, 100, 100], false],
  ["continues while the throughput rises", [100, 100, 104, 108], false],
  ["continues after a single slow second", [50, 80, 110, 70], false],
  ["ends when the throughput is flat", [10, 50, 100, 100, 103, 105], true],
  ["ends when the throughput falls", [100, 100, 90, 80], true],
] as const) {
  test(`a warm-up ${title}`, () => assert.equal(hasStoppedRising(rates, 2), expected));
}
