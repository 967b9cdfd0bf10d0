import assert from "node:assert/strict";
import { test } from "node:test";
import { comparedRow } from "./summary.ts";
import { table } from "./table.ts";
import { cellsOf, results } from "./testing/results.ts";

test("a row has no ratio if its reference value is 0", () => {
  const measurements = results.measurements.map((one) => (one.role === "baseline" ? { ...one, value: 0 } : one));
  const row = comparedRow({ ...results, measurements }, "reads", "baseline");
  assert.ok(row);
  assert.equal(cellsOf(table([row], { candidate: "a", baseline: "b" }))[0]?.[4], "");
});
