import assert from "node:assert/strict";
import { test } from "node:test";
import { microseconds, milliseconds, opsPerSecond } from "../../../packages/cli/dist/load-generator/index.js";
import { headlineRuns, headlineTable, operatorTable, projectionTable } from "./headline.ts";
import { type Results, ResultsCollector, resultsText } from "./results.ts";
import { combineRuns, describeRuns, parseRuns, rowsOfRuns, runsText } from "./runs.ts";
import { scales } from "./suite.ts";
import { goalRows, otherRows } from "./summary.ts";
import type { Role } from "./target.ts";
import { cellsOf } from "./testing/results.ts";

type Value = readonly [suite: string, role: Role, key: string, value: number];

function runOf(commit: string, ...values: Value[]): Results {
  const targets = values.map(([, role]) => ({ role, name: role }));
  const collector = new ResultsCollector({ date: "2026-01-02", machine: "m", commit, scale: scales.quick }, targets);
  for (const [suite, role, key, value] of values) {
    collector.record({ suite, role, round: 1 }, microseconds(key, key, value));
    collector.remark(suite, `${commit} ${suite}`);
  }
  return collector.results;
}

const older = runOf(
  "old",
  ["speed", "candidate", "reads", 500],
  ["speed", "baseline", "reads", 100],
  ["ensemble", "candidate", "ensemble.writes", 12_345],
  ["ensemble", "baseline", "ensemble.writes", 10_000],
);
const newer = runOf("new", ["speed", "candidate", "reads", 900], ["speed", "baseline", "reads", 300]);

test("a suite of a later run replaces the earlier results, and each row names its run", () => {
  const runs = combineRuns([older, newer]);
  assert.deepEqual(cellsOf(headlineTable(runs)), [
    ["Three servers, pipelined writes: 30 × 20", "12,300 µs", "10,000 µs", "1.23×", "A"],
    ["Pipelined reads: 50 × 20", "900 µs", "300 µs", "3.00×", "B"],
  ]);
  assert.match(
    describeRuns(runs),
    /^- Run A: .*commit old.*Suites: ensemble\.\n- Run B: .*commit new.*Suites: speed\.$/,
  );
  assert.deepEqual(
    runs.flatMap(({ remarks }) => remarks.map(({ text }) => text)),
    ["old ensemble", "new speed"],
  );
  assert.deepEqual(combineRuns([newer, older]), [older]);
});

test("the summary leaves out a run that has no main result and no plot", () => {
  const details = runOf("details", ["multi", "candidate", "multi", 100]);
  const plotted: Results = { ...details, lines: [{ role: "candidate", plot: "window", name: "reads", points: [] }] };
  assert.deepEqual(headlineRuns([newer, details, plotted]), [newer, plotted]);
});

for (const [rounds, expected] of [
  [{ speed: 1 }, "1 round"],
  [{ speed: 2, memory: 2 }, "2 rounds"],
  [{ speed: 3, memory: 1 }, "1 to 3 rounds"],
] as const) {
  test(`a run is described by the rounds that were measured: ${expected}`, () => {
    const about = { date: "2026-01-02", machine: "m", commit: "c", scale: { ...scales.quick, rounds: 5 } };
    const collector = new ResultsCollector(about, [{ role: "candidate", name: "candidate" }]);
    for (const [suite, count] of Object.entries(rounds)) {
      for (let round = 1; round <= count; round++)
        collector.record({ suite, role: "candidate", round }, microseconds(suite, suite, 1));
    }
    assert.ok(describeRuns([collector.results]).includes(`; ${expected}, `));
  });
}

test("a run is dropped when a later one replaces its suites and its plots", () => {
  const lines = [{ role: "candidate", plot: "window", name: "reads", points: [[1, 2]] }] as const;
  const runs = combineRuns(
    [runOf("old", ["speed", "candidate", "reads", 1]), newer].map((run) => ({ ...run, lines: [...lines] })),
  );
  assert.deepEqual(
    runs.map(({ commit }) => commit),
    ["new"],
  );
});

test("a ratio never compares values from different runs", () => {
  const runs = combineRuns([older, runOf("new", ["speed", "candidate", "reads", 900])]);
  const rows = rowsOfRuns(runs, (results) => [...goalRows(results), ...otherRows(results)]);
  assert.deepEqual(
    rows.filter(({ key }) => key === "reads").map(({ run, ratio }) => [run, ratio]),
    [["B", undefined]],
  );
  assert.deepEqual(cellsOf(headlineTable(runs))[1], ["Pipelined reads: 50 × 20", "900 µs", "Not measured", "", "B"]);
});

test("the table for operators shows a rate as a latency, and only what was measured on both servers", () => {
  const targets = (["candidate", "baseline"] as const).map((role) => ({ role, name: role }));
  const about = { date: "2026-01-02", machine: "m", commit: "c", scale: scales.quick };
  const collector = new ResultsCollector(about, targets);
  for (const [role, metric] of [
    ["candidate", milliseconds("failover.killed.writing.median", "", 90)],
    ["candidate", milliseconds("failover.hung.writing.median", "", 2000)],
    ["baseline", milliseconds("failover.hung.writing.median", "", 10_000)],
    ["candidate", opsPerSecond("zones.2ms.write", "", 400)],
    ["baseline", opsPerSecond("zones.2ms.write", "", 125)],
  ] as const) {
    collector.record({ suite: "suite", role, round: 1 }, metric);
  }
  assert.deepEqual(
    cellsOf(operatorTable([collector.results])).map(([, ...values]) => values),
    [
      ["2,000 ms", "10,000 ms"],
      ["2.5 ms", "8 ms"],
    ],
  );
});

test("a metric has one row for each target with which it is compared", () => {
  const results = runOf(
    "new",
    ["speed", "candidate", "reads", 600],
    ["speed", "baseline", "reads", 100],
    ["speed", "etcd", "reads", 300],
  );
  const ratios = [goalRows(results), otherRows(results)].map((rows) =>
    rows.map(({ peer, ratio }) => [peer?.role, ratio?.median]),
  );
  assert.deepEqual(ratios, [[["baseline", 6]], [["etcd", 2]]]);
});

test("the projection divides the cores by the CPU time per read, and takes the slowest stage", () => {
  const results = runOf(
    "new",
    ["connections", "candidate", "connections.500.reads.cpu", 26],
    ["connections", "candidate", "connections.500.reads.main", 25],
    ["connections", "baseline", "connections.500.reads.cpu", 50],
    ["io-threads", "candidate", "io.plain.1.cpu", 24],
    ["io-threads", "candidate", "io.plain.1.main", 4],
  );
  assert.deepEqual(cellsOf(projectionTable([results])), [
    ["baseline", "8 / 50 µs", "160,000/s"],
    ["Vivarium, default settings", "1 / 25 µs", "40,000/s"],
    ["Vivarium, `ioThreads=1`", "min(1 / 4 µs, 1 / 20 µs)", "50,000/s"],
    ["Vivarium, `ioThreads=7`", "min(1 / 4 µs, 7 / 20 µs)", "250,000/s"],
  ]);
});

test("a results file holds one run or several, and other JSON is rejected", () => {
  assert.deepEqual(parseRuns(resultsText(older)), [older]);
  assert.deepEqual(parseRuns(runsText([older, newer])), [older, newer]);
  for (const text of ["{}", "null", "[1]"]) assert.throws(() => parseRuns(text), /expected the raw results/);
});
