import type { Measurement, MetricInfo, Results } from "../results.ts";
import { scales } from "../suite.ts";
import type { Role } from "../target.ts";

const info = (title: string, unit: MetricInfo["unit"], better: MetricInfo["better"], suite: string): MetricInfo => ({
  title,
  unit,
  better,
  suite,
});

/** Creates one measurement per round. */
const values = (role: Role, key: string, ...rounds: number[]): Measurement[] =>
  rounds.map((value, index) => ({ role, round: index + 1, key, value }));

/** Returns the cells of a Markdown table below its heading. */
export const cellsOf = (table: string): string[][] =>
  table
    .split("\n")
    .slice(2)
    .map((line) =>
      line
        .slice(2, -2)
        .split(" | ")
        .map((cell) => cell.trim()),
    );

/** Example results for tests. */
export const results: Results = {
  date: "2026-01-02T03:04:05.678Z",
  machine: "a machine",
  commit: "abc",
  names: { candidate: "Vivarium", baseline: "Apache 3.9.5", bare: "bare Node.js" },
  scale: { ...scales.quick, children: 100_000 },
  metrics: {
    reads: info("reads", "ops/s", "more", "speed"),
    "reads.p99": info("reads, 99th percentile", "µs", "less", "speed"),
    "children.10000": info("getChildren of 10,000 children", "µs", "less", "children"),
    "children.100000": info("getChildren of 100,000 children", "µs", "less", "children"),
    "changes.add": info("longest time without a write", "ms", "less", "changes"),
    multi: info("multis of 10 setData", "ops/s", "more", "multi"),
    "stall.speed": info("longest stall: speed", "ms", "less", "speed"),
    "stall.memory": info("longest stall: memory", "ms", "less", "memory"),
  },
  measurements: [
    ...values("candidate", "reads", 600, 400, 500),
    ...values("baseline", "reads", 100, 100, 50),
    ...values("bare", "reads", 1000),
    ...values("candidate", "reads.p99", 60),
    ...values("baseline", "reads.p99", 100),
    ...values("candidate", "children.10000", 10),
    ...values("candidate", "children.100000", 120),
    ...values("candidate", "changes.add", 101, 99, 4),
    ...values("baseline", "changes.add", 9),
    ...values("candidate", "multi", 5),
    ...values("candidate", "stall.speed", 5, 30),
    ...values("candidate", "stall.memory", 7),
  ],
  lines: [
    {
      plot: "memory",
      name: "resident memory",
      role: "candidate",
      points: [
        [0, 50],
        [1000, 60],
      ],
    },
    {
      plot: "memory",
      name: "resident memory",
      role: "baseline",
      points: [
        [0, 200],
        [1000, 300],
      ],
    },
    {
      plot: "memory",
      name: "resident memory",
      role: "candidate",
      points: [
        [0, 51],
        [1000, 61],
      ],
    },
    {
      plot: "latency",
      name: "reads",
      role: "candidate",
      points: [
        [0.5, 1],
        [0.99, 8],
      ],
    },
    {
      plot: "latency",
      name: "writes",
      role: "candidate",
      points: [
        [0.5, 10],
        [0.99, 80],
      ],
    },
  ],
  remarks: [],
};
