import assert from "node:assert/strict";
import { test } from "node:test";
import { MembershipChecker } from "./memberships.ts";

const text = (version: number, ids: number[], ...extraLines: string[]): string =>
  [...ids.map((id) => `server.${id}=s${id}:2888:3888:participant`), ...extraLines, `version=${version}`].join("\n");

const BEFORE = text(1, [1, 2, 3]);
const AFTER = text(5, [3, 4, 5]);
const WEIGHTED = text(7, [3, 4, 5], "group.1=3:4:5", "weight.3=3");

const CASES: [title: string, act: (checker: MembershipChecker) => void, found: RegExp][] = [
  ["a quorum of the new members may commit", (checker) => checker.checkCommit("s3", 6, [3, 4]), /^$/],
  ["the old members may commit earlier transactions", (checker) => checker.checkCommit("s1", 4, [1, 2]), /^$/],
  [
    "the old members may not commit later transactions",
    (checker) => checker.checkCommit("s1", 6, [1, 2, 3]),
    /no quorum/,
  ],
  [
    "two different memberships with the same version are a violation",
    (checker) => checker.recordActivation("s2", text(5, [1, 2])),
    /other servers use/,
  ],
  [
    "a server that still uses the old membership at the end of the run is a violation",
    (checker) => checker.checkFinalMembership("s1", BEFORE),
    /at the end of the run s1/,
  ],
  [
    "a quorum is decided by the weights of the servers, not by their number",
    (checker) => {
      checker.recordActivation("s3", WEIGHTED);
      checker.checkCommit("s3", 8, [3]);
      checker.checkCommit("s4", 9, [4, 5]);
    },
    /^0x9 .* no quorum/,
  ],
];

for (const [title, act, expected] of CASES) {
  test(`memberships: ${title}`, () => {
    const violations: string[] = [];
    const checker = new MembershipChecker(({ description }) => violations.push(description));
    checker.recordActivation("s3", AFTER);
    checker.recordActivation("s1", BEFORE);
    act(checker);
    assert.match(violations.join(), expected);
  });
}
