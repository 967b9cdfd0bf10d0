import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientResult } from "./client-outcome.ts";
import { incidentMetrics, incidentTable } from "./incident-table.ts";
import { parseResults, type Results, ResultsCollector, resultsText } from "./results.ts";
import { joinParts } from "./run.ts";
import { scales } from "./suite.ts";
import type { Role } from "./target.ts";
import { cellsOf } from "./testing/results.ts";

const HANG = { name: "failover.hung", about: "the leader hangs" };
const KILL = { name: "failover.killed", about: "the leader is killed" };
const IDLE: ClientResult = {
  library: "kazoo",
  sessionTimeoutMs: 6000,
  isWriter: false,
  isOnFailedMember: false,
  disconnected: false,
  failedCall: false,
  lostLeadership: false,
  lostSession: false,
  pauseMs: 0,
  unrecovered: false,
};
const idle = (more: Partial<ClientResult> = {}): ClientResult => ({ ...IDLE, ...more });
const writer = (pauseMs: number, more: Partial<ClientResult> = {}) => idle({ isWriter: true, pauseMs, ...more });

function runOf(incident: typeof HANG, roles: readonly Role[], rounds: readonly ClientResult[][]): Results {
  const about = { date: "2026-01-02", machine: "m", commit: "c", scale: scales.quick };
  const targets = roles.map((role) => ({ role, name: role }));
  const collector = new ResultsCollector(about, targets);
  for (const role of roles) {
    for (const [index, clients] of rounds.entries()) {
      const where = { suite: incident.name, role, round: index + 1 };
      collector.recordClients(where, clients);
      for (const metric of incidentMetrics(incident, clients)) collector.record(where, metric);
    }
  }
  return collector.results;
}

const rowsOf = (...parts: Results[]) => cellsOf(incidentTable(joinParts(parts), [KILL, HANG]).split("\n\n")[1] ?? "");

const CASES: readonly [title: string, rounds: ClientResult[][], cells: string[]][] = [
  ["a group without clients has empty cells", [[idle()]], ["none", "0", "", "", "", ""]],
  [
    "idle clients, writers and the failed member's clients are counted separately",
    [
      [
        idle({ disconnected: true, lostLeadership: true, pauseMs: 250 }),
        writer(1000, { disconnected: true, failedCall: true }),
        writer(2000, { disconnected: true }),
        writer(51_000),
        writer(9000, { isOnFailedMember: true, lostSession: true }),
      ],
    ],
    ["1 / 0 / 1 / 0", "0.25 / 0.25", "2 / 1 / 0 / 0", "2.0 / 51.0", "0 / 0 / 0 / 1", "9.0 / 9.0"],
  ],
  [
    "the failed member's pauses are those of its writers",
    [[idle({ isOnFailedMember: true, disconnected: true, pauseMs: 10 }), writer(5000, { isOnFailedMember: true })]],
    ["", "", "", "", "1 / 0 / 0 / 0", "5.0 / 5.0"],
  ],
  [
    "each value is the median of the rounds, and a count is rounded up",
    [[writer(1000)], [writer(3000, { disconnected: true })]],
    ["", "", "1 / 0 / 0 / 0", "2.0 / 2.0", "", ""],
  ],
  [
    "a client that did not recover is shown, even if it was in one round only",
    [[writer(1000)], [writer(1000)], [writer(120_000, { unrecovered: true })]],
    ["", "", "none", "1.0 / 1.0, **not all recovered**", "", ""],
  ],
];

for (const [title, rounds, cells] of CASES) {
  test(title, () => {
    assert.deepEqual(rowsOf(runOf(HANG, ["candidate"], rounds)), [["The leader hangs", "candidate", ...cells]]);
  });
}

test("the incidents are listed in their own order, with a row for each server", () => {
  const rows = rowsOf(runOf(HANG, ["candidate"], [[idle()]]), runOf(KILL, ["baseline", "candidate"], [[idle()]]));
  assert.deepEqual(
    rows.map((cells) => cells.slice(0, 2)),
    [
      ["The leader is killed", "candidate"],
      ["", "baseline"],
      ["The leader hangs", "candidate"],
    ],
  );
});

test("the file of a run has each client, and what is read from it for publishing does not", () => {
  const text = resultsText(runOf(HANG, ["candidate"], [[IDLE]]));
  assert.deepEqual(JSON.parse(text).clients, [{ suite: HANG.name, role: "candidate", round: 1, ...IDLE }]);
  assert.equal(parseResults(text).clients, undefined);
});
