import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMembership } from "@vivarium/core/protocol";
import { checkQuorum } from "./quorum.ts";

/** One character per server: a voter that is up (+), down (-) or unknown (?), or an observer that is up (o). */
function check(states: string, settings = "") {
  const lines = [...states].map((state, nth) => `server.${nth + 1}=h:1:2${state === "o" ? ":observer" : ""}`);
  const membership = parseMembership([...lines, ...settings.split(" ")].join("\n"));
  assert.ok(!("problem" in membership));
  const servers = [...states].map((character, nth) => {
    const state = { "-": "no answer", "?": "unknown" }[character] ?? "not serving";
    return { id: nth + 1, state, responseTimeMs: state === "not serving" ? 1 : null };
  });
  return checkQuorum(membership, servers);
}

test("the number of missing voters respects observers, groups and weights", () => {
  const threeGroups = "group.1=1:2:3 group.2=4:5:6 group.3=7:8:9";
  const cases = [
    ["+--", "", 1],
    ["---", "", 2],
    ["++-", "", 0],
    ["++--", "", 1],
    ["+--oo", "", 1],
    ["+--", "weight.1=5", 1],
    ["+--", "group.1=1:2:3 weight.1=5", 0],
    ["+++-", "group.1=1:2:3:4 weight.4=5", 1],
    ["+--", "group.1=1:2:3 weight.1=0", 2],
    ["++-++----", threeGroups, 0],
    ["++++--+--", threeGroups, 1],
    ["+++------", threeGroups, 2],
    ["+--o", "group.1=1:2:3 group.2=4", 1],
  ] as const;
  for (const [states, settings, missing] of cases) {
    assert.equal(check(states, settings).quorum.missing, missing, `${states} ${settings}`);
  }
});

test("the summary names useful voters if there are groups, and admits what is unknown", () => {
  assert.equal(check("+--o").summary, "No quorum: 1 of 3 voters answers. A quorum needs 1 more.");
  assert.match(check("+--", "group.1=1:2:3 weight.3=3").summary, /needs 1 more, such as server 3\.$/);
  assert.match(check("+?-").summary, /^1 of 3 .* up to 1 more\. The state of 1 voter is unknown\.$/);
  assert.match(check("++-").summary, /enough for a quorum, but none is the leader/);
});
