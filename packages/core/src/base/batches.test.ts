import assert from "node:assert/strict";
import { test } from "node:test";
import { batches } from "./batches.ts";

test("batches keep the order, respect both limits, and isolate an oversized item", () => {
  const split = (items: string[]): string[][] => [
    ...batches(items, { maxItems: 3, maxBytes: 5, bytesOf: (item) => item.length }),
  ];
  const cases: [items: string[], cut: string[][]][] = [
    [[], []],
    [
      ["a", "b", "c", "d"],
      [["a", "b", "c"], ["d"]],
    ],
    [
      ["aaa", "bb", "c"],
      [["aaa", "bb"], ["c"]],
    ],
    [
      ["a", "too large", "b"],
      [["a"], ["too large"], ["b"]],
    ],
  ];
  for (const [items, expected] of cases) assert.deepEqual(split(items), expected);
});
