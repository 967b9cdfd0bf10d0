import assert from "node:assert/strict";
import { test } from "node:test";
import { microseconds } from "../../../packages/cli/src/load-generator/index.ts";
import { headlineSection, isHeadline, projectionTable } from "./headline.ts";
import { parseResults, type Results, ResultsCollector, resultsText } from "./results.ts";
import { commandOf, describeRun, joinParts } from "./run.ts";
import { scales } from "./suite.ts";
import { allRows } from "./summary.ts";
import type { Role } from "./target.ts";
import { cellsOf } from "./testing/results.ts";

type Value = readonly [suite: string, role: Role, key: string, value: number];

function runOf(part: string, ...values: Value[]): Results {
  const targets = values.map(([, role]) => ({ role, name: role }));
  const collector = new ResultsCollector(
    { date: "2026-01-02", machine: "m", commit: "c", scale: scales.quick },
    targets,
  );
  for (const [suite, role, key, value] of values) {
    collector.record({ suite, role, round: 1 }, microseconds(key, key, value));
    collector.remark(suite, `${part} ${suite}`);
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

const headlineCells = (results: Results) => cellsOf(headlineSection(results).split("\n\n")[0] ?? "");

test("a suite of a later part replaces the earlier results", () => {
  const results = joinParts([older, newer]);
  assert.deepEqual(headlineCells(results), [
    ["Three servers, pipelined writes: 30 × 20", "12,300 µs", "10,000 µs", "1.23×"],
    ["Pipelined reads: 50 × 20", "900 µs", "300 µs", "3.00×"],
  ]);
  assert.equal(commandOf(results), "npm run bench -- --rounds 1 --only ensemble,speed");
  assert.deepEqual(
    results.remarks.map(({ text }) => text),
    ["old ensemble", "new speed"],
  );
  assert.deepEqual(joinParts([newer, older]), older);
});

test("a suite that failed in a later part has no results", () => {
  const failed = { ...runOf("new"), remarks: [{ suite: "speed", text: "failed" }] };
  assert.deepEqual(Object.keys(joinParts([older, failed]).metrics), ["ensemble.writes"]);
});

for (const [field, difference] of Object.entries<Partial<Results>>({
  commit: { commit: "another" },
  machine: { machine: "another" },
  scale: { scale: scales.full },
  targets: { names: { baseline: "another" } },
})) {
  test(`results that differ in ${field} are not joined`, () => {
    assert.throws(() => joinParts([older, { ...newer, ...difference }]), new RegExp(`differ in ${field},`));
  });
}

test("results of uncommitted changes can be shown, but not joined", () => {
  const dirty = { ...older, commit: "c-dirty" };
  assert.equal(joinParts([dirty]), dirty);
  assert.throws(() => joinParts([dirty, dirty]), /uncommitted changes/);
});

test("the performance page has only the caveats of the suites that it shows", () => {
  const results = runOf("new", ["ensemble", "candidate", "ensemble.500.reads", 1], ["multi", "candidate", "multi", 1]);
  assert.deepEqual(headlineSection(results).match(/^- .*/gm), ["- new ensemble"]);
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
    assert.ok(describeRun(collector.results).includes(`; ${expected}, `));
  });
}

test("a plot of a later part replaces the earlier one", () => {
  const line = (plot: string, y: number) => ({ role: "candidate", plot, name: "reads", points: [[1, y]] }) as const;
  const { lines } = joinParts([
    { ...older, lines: [line("memory", 1), line("window", 1)] },
    { ...newer, lines: [line("window", 2)] },
  ]);
  assert.deepEqual(lines, [line("memory", 1), line("window", 2)]);
});

test("a ratio never compares values from different parts", () => {
  const results = joinParts([older, runOf("new", ["speed", "candidate", "reads", 900])]);
  assert.deepEqual(headlineCells(results)[1], ["Pipelined reads: 50 × 20", "900 µs", "Not measured", ""]);
});

test("a metric has one row for each target with which it is compared, and only Apache's is a headline", () => {
  const results = runOf(
    "new",
    ["speed", "candidate", "reads", 600],
    ["speed", "baseline", "reads", 100],
    ["speed", "etcd", "reads", 300],
  );
  const ratios = allRows(results).map((row) => [row.peer?.role, row.ratio?.median, isHeadline(row)]);
  assert.deepEqual(ratios, [
    ["baseline", 6, true],
    ["etcd", 2, false],
  ]);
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
  assert.deepEqual(cellsOf(projectionTable(results)), [
    ["baseline", "8 / 50 µs", "160,000/s"],
    ["Vivarium, default settings", "1 / 25 µs", "40,000/s"],
    ["Vivarium, `ioThreads=1`", "min(1 / 4 µs, 1 / 20 µs)", "50,000/s"],
    ["Vivarium, `ioThreads=7`", "min(1 / 4 µs, 7 / 20 µs)", "250,000/s"],
  ]);
});

test("a results file holds one run, and other JSON is rejected", () => {
  assert.deepEqual(parseResults(resultsText(older)), older);
  for (const text of ["{}", "null", "[1]"]) assert.throws(() => parseResults(text), /expected the raw results/);
});
