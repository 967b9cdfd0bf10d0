import assert from "node:assert/strict";
import { test } from "node:test";
import { allRows } from "./summary.ts";
import { table } from "./table.ts";
import { results } from "./testing/results.ts";

const names = { candidate: "Vivarium", baseline: "Apache 3.9.5" };

test("a ratio divides the medians, and its range is that of the rounds", () => {
  const ratio = allRows(results)[0]?.ratio;
  assert.deepEqual([ratio?.median, ratio?.min, ratio?.max], [5, 4, 10]);
});

test("every metric gets a row, even if only the candidate has it", () => {
  const rows = allRows(results).map(({ title, candidate, ratio }) => [title, candidate.median, ratio?.median]);
  assert.deepEqual(rows, [
    ["reads", 500, 5],
    ["reads", 500, 0.5],
    ["reads, 99th percentile", 60, 0.6],
    ["getChildren of 10,000 children", 10, undefined],
    ["getChildren of 100,000 children", 120, undefined],
    ["longest time without a write", 99, 11],
    ["multis of 10 setData", 5, undefined],
    ["longest stall: speed", 17.5, undefined],
    ["longest stall: memory", 7, undefined],
  ]);
});

test("a table has two header lines and one line per row, all of equal length", () => {
  const lines = table(allRows(results), names).split("\n");
  assert.equal(lines.length, 2 + 9);
  assert.equal(new Set(lines.map((line) => line.length)).size, 1);
  const cells = (at: number) =>
    lines[at]
      ?.split("|")
      .map((text) => text.trim())
      .filter((text) => text !== "");
  assert.deepEqual(cells(0), ["median (min–max)", "unit", "Vivarium", "Apache 3.9.5", "ratio"]);
  assert.deepEqual(cells(2), ["reads", "ops/s", "500 (400–600)", "100 (50–100)", "5.00× (4.00–10)"]);
  assert.equal(cells(3)?.[3], "bare Node.js: 1,000");
});
