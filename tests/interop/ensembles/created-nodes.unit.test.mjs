import assert from "node:assert/strict";
import { test } from "node:test";
import { checkCreatedNodes } from "./created-nodes.mjs";

const node = (call, sequence) => `/f/a-${call}-${String(sequence).padStart(10, "0")}`;
const acknowledged = (call, sequence) => ({
  prefix: `/f/a-${call}-`,
  isAcknowledged: true,
  path: node(call, sequence),
});
const ruledOut = (call) => ({ prefix: `/f/a-${call}-`, isAcknowledged: false });

/** @type {[title: string, calls: import("./writers.mjs").Call[], paths: string[], violated: string[]][]} */
const cases = [
  ["a correct history", [acknowledged(0, 3), ruledOut(1), acknowledged(2, 5)], [node(2, 5), node(0, 3)], []],
  ["a lost node", [acknowledged(0, 3)], [], ["missing"]],
  ["a node with another name than in the response", [acknowledged(0, 3)], [node(0, 4)], ["missing"]],
  ["a call that applied twice", [acknowledged(0, 4)], [node(0, 3), node(0, 4)], ["duplicated"]],
  ["a call that applied after it was ruled out", [ruledOut(0)], [node(0, 3)], ["ruledOut"]],
  ["a call that overtook another", [acknowledged(0, 4), acknowledged(1, 3)], [node(0, 4), node(1, 3)], ["reordered"]],
];

for (const [title, calls, paths, violated] of cases) {
  test(`${title} violates ${violated.length > 0 ? `the rule "${violated}"` : "no rule"}`, () => {
    const problems = Object.entries(checkCreatedNodes([calls], paths));
    assert.deepEqual(
      problems.filter(([, lines]) => lines.length > 0).map(([rule]) => rule),
      violated,
    );
  });
}
