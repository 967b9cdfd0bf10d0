import assert from "node:assert/strict";
import { test } from "node:test";
import { MembershipChecker } from "./memberships.ts";

const text = (version: number, ids: number[], ...more: string[]): string =>
  [...ids.map((id) => `server.${id}=s${id}:2888:3888:participant`), ...more, `version=${version}`].join("\n");

const BEFORE = text(1, [1, 2, 3]);
const AFTER = text(5, [3, 4, 5]);
const WEIGHTED = text(7, [3, 4, 5], "group.1=3:4:5", "weight.3=3");

const CASES: [title: string, act: (checker: MembershipChecker) => void, found: RegExp][] = [
  ["a quorum of the new members may commit", (checker) => checker.committed("s3", 6, [3, 4]), /^$/],
  ["the old members may commit earlier transactions", (checker) => checker.committed("s1", 4, [1, 2]), /^$/],
  [
    "the old members may not commit later transactions",
    (checker) => checker.committed("s1", 6, [1, 2, 3]),
    /no quorum/,
  ],
  ["a version identifies one membership", (checker) => checker.activated("s2", text(5, [1, 2])), /other servers use/],
  ["no server keeps the old membership", (checker) => checker.settled("s1", BEFORE), /at the end of the run s1/],
  [
    "weights count",
    (checker) => {
      checker.activated("s3", WEIGHTED);
      checker.committed("s3", 8, [3]);
      checker.committed("s4", 9, [4, 5]);
    },
    /^0x9 .* no quorum/,
  ],
];

for (const [title, act, expected] of CASES) {
  test(`memberships: ${title}`, () => {
    const found: string[] = [];
    const checker = new MembershipChecker(({ what }) => found.push(what));
    checker.activated("s3", AFTER);
    checker.activated("s1", BEFORE);
    act(checker);
    assert.match(found.join(), expected);
  });
}
