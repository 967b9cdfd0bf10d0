import assert from "node:assert/strict";
import { test } from "node:test";
import { goalRows, otherRows } from "./summary.ts";
import { table } from "./table.ts";
import { results } from "./testing/results.ts";

const names = { candidate: "Vivarium", baseline: "Apache 3.9.5" };
const near = (value: number | undefined) => (value === undefined ? undefined : Number(value.toFixed(4)));

test("a goal is checked against the ratio of the medians if the metric and its reference value were both measured", () => {
  const rows = goalRows(results).map(({ title, peer, ratio, goal, isReached }) => ({
    title,
    peer: peer?.name ?? peer?.spread.median,
    ratio: [near(ratio?.median), near(ratio?.min), near(ratio?.max)],
    goal,
    isReached,
  }));
  assert.deepEqual(rows, [
    { title: "reads", peer: 100, ratio: [5, 4, 10], goal: "at least 5×", isReached: true },
    { title: "reads, 99th percentile", peer: 100, ratio: [0.6, 0.6, 0.6], goal: "at most 0.5×", isReached: false },
    { title: "reads", peer: "bare Node.js", ratio: [0.5, 0.5, 0.6], goal: "at least 0.6×", isReached: false },
  ]);
});

test("a metric without a goal gets a row, even if only the candidate has it", () => {
  const rows = otherRows(results).map(({ title, candidate, ratio }) => [title, candidate.median, ratio?.median]);
  assert.deepEqual(rows, [
    ["getChildren of 10,000 children", 10, undefined],
    ["getChildren of 100,000 children", 120, undefined],
    ["longest time without a write", 99, 11],
    ["multis of 10 setData", 5, undefined],
    ["longest stall: speed", 17.5, undefined],
    ["longest stall: memory", 7, undefined],
  ]);
});

test("a table has two header lines and one line per row, all of equal length", () => {
  const lines = table(goalRows(results), names, { goals: true }).split("\n");
  assert.equal(lines.length, 2 + 3);
  assert.equal(new Set(lines.map((line) => line.length)).size, 1);
  const cells = (at: number) =>
    lines[at]
      ?.split("|")
      .map((text) => text.trim())
      .filter((text) => text !== "");
  assert.deepEqual(cells(0), ["median (min–max)", "unit", "Vivarium", "Apache 3.9.5", "ratio", "goal", "reached"]);
  assert.deepEqual(cells(2), [
    "reads",
    "ops/s",
    "500 (400–600)",
    "100 (50–100)",
    "5.00× (4.00–10)",
    "at least 5×",
    "yes",
  ]);
  assert.equal(cells(4)?.[3], "bare Node.js: 1,000");
  assert.equal(table(otherRows(results), names).split("\n")[0]?.includes("goal"), false);
});
