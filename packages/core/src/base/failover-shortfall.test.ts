import assert from "node:assert/strict";
import { test } from "node:test";
import { failoverShortfalls } from "./failover-shortfall.ts";

/** A member's load and headroom; null for a member without these metrics. */
type Member = readonly [load: number, headroom: number] | null;
const three = (member: Member) => [member, member, member];

const cases: readonly [about: string, members: readonly Member[], worst?: [index: number, headroom: number]][] = [
  ["an idle ensemble", three([0, 100])],
  ["survivors with just enough", three([60, 30])],
  ["survivors with too little", three([61, 30]), [0, 60]],
  ["five members", [...three([61, 30]), [61, 30], [61, 30]]],
  [
    "one full member beside idle ones",
    [
      [100, 0],
      [0, 100],
      [0, 100],
    ],
  ],
  [
    "the loss of the only large member",
    [
      [9, 1],
      [9, 1],
      [5, 900],
    ],
    [2, 2],
  ],
  [
    "several members that must not fail",
    [
      [70, 10],
      [90, 10],
      [80, 10],
    ],
    [1, 20],
  ],
  [
    "members of one size, which all fall short by as much",
    [
      [70, 31],
      [90, 10],
      [80, 20],
    ],
    [1, 51],
  ],
  ["an ensemble with an Apache member", [...three([90, 0]), null]],
  [
    "two members",
    [
      [90, 0],
      [90, 0],
    ],
  ],
  ["a standalone server", [null]],
];

for (const limit of ["budget", "heap"]) {
  for (const [about, members, worst] of cases) {
    test(`${worst ? "a" : "no"} shortfall in the ${limit} is reported for ${about}`, () => {
      const names = [`${limit}_client_load_bytes`, `${limit}_client_headroom_bytes`];
      const found = failoverShortfalls([...members.keys()], (index, name) => members[index]?.[names.indexOf(name)]);
      const expected = worst && { limit, member: worst[0], loadBytes: members[worst[0]]?.[0], headroomBytes: worst[1] };
      assert.deepEqual(found, expected ? [expected] : []);
    });
  }
}
