import assert from "node:assert/strict";
import { test } from "node:test";
import { FirstItems } from "./inspection.ts";

test("the first items of a long list are found without sorting all of it in one step", () => {
  let comparisons = 0;
  const items = new FirstItems<number>(3, (a, b) => {
    comparisons++;
    return a - b;
  });
  for (let item = 1000; item > 0; item--) items.add(item);
  comparisons = 0;
  assert.deepEqual([items.sorted(), items.total], [[1, 2, 3], 1000]);
  assert.ok(comparisons < 50, `${comparisons} comparisons`);
});
