import assert from "node:assert/strict";
import { test } from "node:test";
import { compareMembers } from "./compare-members.ts";
import { differentClusters, digestAlarms, severalLeaders } from "./integrity-findings.ts";
import type { MemberState } from "./member-states.ts";
import type { ServerInfo } from "./query-servers.ts";

/** Digests and node counts by zxid. */
type ReportedState = readonly [digests: Record<number, number>, nodeCounts?: Record<number, number>];

function serverOf(
  name: string,
  { metrics = {}, version = "3.9.5-vivarium-0.1.0", state = "follower" } = {},
): ServerInfo {
  return {
    name,
    metrics: new Map(Object.entries<number>(metrics)),
    view: { isServing: state !== "no answer", version, state } as ServerInfo["view"],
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
    const result = compareMembers(members.map(stateOf));
    const names = (servers: readonly ServerInfo[]) => servers.map(({ name }) => name).join("");
    assert.deepEqual(
      [names(result.differences.map(({ other }) => other)), names(result.uncompared)],
      [differs, uncompared],
    );
  });
}

const apache = "3.9.5-abc";
const open = { digest_alarm: 1, digest_mismatches_count: 0 };
const counted = { digest_alarm: 0, digest_mismatches_count: 1 };
/** What each other member reports, or null if it is stopped. The member under test has the digest 1 at zxid 5. */
const peers = {
  "peers that agree": [[{ 5: 1 }], [{ 5: 1 }]],
  "a peer that differs": [[{ 5: 1 }], [{ 5: 2 }]],
  "a peer without digests": [[{ 5: 1 }], [{}]],
  "a stopped peer": [[{ 5: 1 }], null],
  "no peer": [],
} satisfies Record<string, (ReportedState | null)[]>;

const alarms: readonly [
  about: string,
  server: Parameters<typeof serverOf>[1],
  others: keyof typeof peers,
  report: RegExp,
][] = [
  ["no mismatch", { metrics: { digest_alarm: 0 } }, "peers that agree", /^$/],
  [
    "an alarm",
    { metrics: open },
    "peers that agree",
    /^error.*same digest after transaction 0x5.*next digest.*copied.*onMismatch=log/,
  ],
  ["an alarm as the leader", { metrics: open, state: "leader" }, "peers that agree", /^error.*only once it follows/],
  ["an alarm", { metrics: open }, "a peer that differs", /^error.*may be the right one.*data-mismatch/],
  ["an alarm", { metrics: open }, "a peer without digests", /^error.*No comparison/],
  ["an alarm", { metrics: open }, "a stopped peer", /^error.*No comparison.*Start all members/],
  ["an alarm", { metrics: open }, "no peer", /^error.*restore a backup/],
  ["a possible gap", { metrics: { ...open, digest_alarm_gap: 1 } }, "peers that agree", /^error.*gap in the log/],
  ["a past mismatch", { metrics: counted }, "peers that agree", /^warning/],
  ["a past mismatch", { metrics: counted }, "a peer that differs", /^error/],
  ["a past mismatch", { metrics: counted }, "no peer", /^error/],
  [
    "Apache's count after a SNAP sync",
    { metrics: { digest_mismatches_count: 9 }, version: apache },
    "peers that agree",
    /^$/,
  ],
  ["no metrics", {}, "peers that agree", /^a did not respond to mntr/],
];

for (const [title, server, others, expected] of alarms) {
  test(`the digest report on a member with ${title} and ${others} is accurate, and advises no repair`, () => {
    const reported: (ReportedState | null)[] = peers[others];
    const servers = reported.map((peer) =>
      serverOf("peer", { metrics: { digest_alarm: 0 }, state: peer === null ? "no answer" : "follower" }),
    );
    const serving: ReportedState[] = [[{ 5: 1 }], ...reported.filter((peer) => peer !== null)];
    const { findings, unchecked = [] } = digestAlarms(
      [serverOf("a", server), ...servers],
      compareMembers(serving.map(stateOf)),
    );
    const texts = findings.flatMap(({ severity, cause, evidence, remedy }) => [severity, cause, ...evidence, remedy]);
    const report = [...texts, ...unchecked].join(" ");
    assert.match(report, expected);
    assert.doesNotMatch(report, /repair(?!\.md#digest-mismatches)/);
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
