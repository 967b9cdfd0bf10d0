import assert from "node:assert/strict";
import { test } from "node:test";
import { compareStates } from "./compare-members.ts";
import { differentClusters, digestAlarms, severalLeaders } from "./integrity-findings.ts";
import type { MemberState } from "./member-states.ts";
import type { ServerInfo } from "./query-servers.ts";

/** Digests and node counts by zxid. */
type ReportedState = readonly [digests: Record<number, number>, nodeCounts?: Record<number, number>];

function serverOf(name: string, { metrics = {}, version = "3.9.5-vivarium-0.1.0" } = {}): ServerInfo {
  return {
    name,
    metrics: new Map(Object.entries<number>(metrics)),
    view: { isServing: true, version, state: "leader" } as ServerInfo["view"],
  } as Partial<ServerInfo> as ServerInfo;
}

function stateOf([digests, nodeCounts = {}]: ReportedState, index: number): MemberState {
  return {
    server: serverOf("abc".charAt(index)),
    leads: false,
    digests: new Map(Object.entries(digests).map(([zxid, digest]) => [Number(zxid), BigInt(digest)])),
    nodeCounts: new Map(Object.entries(nodeCounts).map(([zxid, count]) => [Number(zxid), count])),
  };
}

const comparisons: readonly [about: string, members: readonly ReportedState[], differs: string, uncompared: string][] =
  [
    ["all agree", [[{ 5: 1 }], [{ 5: 1 }], [{ 5: 1 }]], "", ""],
    ["a standalone server has no peer", [[{}]], "", ""],
    ["the first member differs from the others", [[{ 5: 2 }], [{ 5: 1 }], [{ 5: 1 }]], "a", ""],
    ["one member has no digests", [[{}], [{ 5: 1 }], [{ 5: 1 }]], "", "a"],
    ["no member has digests", [[{}], [{}], [{}]], "", "bc"],
    ["one member has digests only at other zxids", [[{ 5: 1 }], [{ 5: 1 }], [{ 6: 1 }]], "", "c"],
    [
      "busy members are at different zxids",
      [
        [{ 4: 1, 5: 2 }, { 5: 7 }],
        [{ 4: 1, 6: 3 }, { 6: 8 }],
      ],
      "",
      "",
    ],
    ["only an old digest differs", [[{ 4: 1, 5: 2 }], [{ 4: 9, 5: 2 }]], "", ""],
    [
      "node counts differ after the last common digest",
      [
        [{ 4: 1 }, { 5: 7 }],
        [{ 4: 1 }, { 5: 8 }],
      ],
      "b",
      "",
    ],
    [
      "node counts are equal, without digests",
      [
        [{}, { 5: 7 }],
        [{}, { 5: 7 }],
      ],
      "",
      "b",
    ],
  ];

for (const [title, members, differs, uncompared] of comparisons) {
  test(`members are compared when ${title}`, () => {
    const result = compareStates(members.map(stateOf));
    const names = (servers: readonly ServerInfo[]) => servers.map(({ name }) => name).join("");
    assert.deepEqual(
      [names(result.differences.map(({ other }) => other)), names(result.uncompared)],
      [differs, uncompared],
    );
  });
}

const apache = "3.9.5-abc";
const alarms: readonly [about: string, server: Parameters<typeof serverOf>[1], outcome: string][] = [
  ["no mismatch", { metrics: { digest_alarm: 0 } }, ""],
  ["an alarm from before a restart", { metrics: { digest_alarm: 1, digest_mismatches_count: 0 } }, "error"],
  [
    "a resolved mismatch",
    { metrics: { digest_alarm: 0, digest_mismatches_count: 1, digest_comparisons_count: 1 } },
    "warning",
  ],
  ["a mismatch that was only logged", { metrics: { digest_alarm: 0, digest_mismatches_count: 1 } }, "error"],
  ["Apache's count after a SNAP sync", { metrics: { digest_mismatches_count: 9 }, version: apache }, ""],
  ["no metrics", {}, "unchecked"],
];

for (const [title, server, outcome] of alarms) {
  test(`a member with ${title} gives ${outcome || "no finding"}`, () => {
    const { findings, unchecked = [] } = digestAlarms([
      serverOf("a", server),
      serverOf("b", { metrics: { digest_alarm: 0 } }),
    ]);
    assert.equal([...findings.map(({ severity }) => severity), ...unchecked.map(() => "unchecked")].join(), outcome);
  });
}

test("two leaders are a split brain", () => {
  const [a, b] = [stateOf([{}], 0), stateOf([{}], 1)];
  assert.deepEqual(severalLeaders([{ ...a, leads: true }, b]), []);
  const findings = severalLeaders([a, b].map((state) => ({ ...state, leads: true })));
  assert.deepEqual(
    findings.map(({ kind }) => kind),
    ["split-brain"],
  );
});

test("different cluster IDs are a split brain, and a missing one is not", () => {
  const kindsOf = (...ids: (string | undefined)[]) =>
    differentClusters(ids.map((clusterId) => ({ ...serverOf("a"), clusterId }))).map(({ kind }) => kind);
  assert.deepEqual([kindsOf("x", "x", undefined), kindsOf("x", "y", undefined)], [[], ["split-brain"]]);
});
