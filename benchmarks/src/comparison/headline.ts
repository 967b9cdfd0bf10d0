/** The tables of main results, the reasons to switch, and the projection to more cores. */
import type { Results } from "./results.ts";
import { columnNames, originWithCaveats } from "./run.ts";
import { comparedRow, plainRow, type Row } from "./summary.ts";
import { markdownTable, ratioCell } from "./table.ts";

/** The metrics of a table. A metric without a title here keeps its own. */
type Headlines = readonly (readonly [key: string, title?: string])[];

const HEADLINES: Headlines = [
  ["sequential.leader", "Three servers, one write at a time through the leader"],
  ["sequential.follower", "The same through a follower"],
  ["zones.2ms.write", "One write at a time through a follower, with 2 ms round trips between the servers"],
  ["zones.60ms.write", "The same with 60 ms round trips"],
  ["ensemble.500.reads", "Three servers, reads: 500 × 1"],
  ["ensemble.500.writes", "Three servers, writes: 500 × 1"],
  ["ensemble.writes", "Three servers, pipelined writes: 30 × 20"],
  ["fixed.read.p99", "Three servers, p99 read latency at half of Apache's maximum rate"],
  ["fixed.write.p99", "Three servers, p99 write latency at the same rate"],
  ["ensemble.tls.reads", "Three servers with mutual TLS for clients and members, pipelined reads: 30 × 20"],
  ["ensemble.tls.writes", "Three servers with TLS, pipelined writes: 30 × 20"],
  ["ensemble.tls.99.reads", "Three servers with TLS, reads: 99 × 1"],
  ["ensemble.tls.99.writes", "Three servers with TLS, writes: 99 × 1"],
  ["ensemble.tls.sequential", "Three servers with TLS, one write at a time through the leader"],
  ["ensemble.tls.large.reads", "Three servers with TLS, reads of 100 kB: 30 × 1"],
  ["connections.500.reads", "Reads: 500 connections × 1 in flight"],
  ["connections.500.writes", "Writes: 500 × 1"],
  ["connections.5000.reads", "Reads: 5,000 × 1"],
  ["connections.5000.writes", "Writes: 5,000 × 1"],
  ["connections.500.reads.cpu", "CPU time per read: 500 × 1"],
  ["connections.500.writes.cpu", "CPU time per write: 500 × 1"],
  ["reads", "Pipelined reads: 50 × 20"],
  ["writes", "Pipelined writes: 50 × 20"],
  ["tls.50.reads", "Reads over mutual TLS: 50 × 1"],
  ["tls.large.reads", "Reads of 100 kB over mutual TLS: 50 × 1"],
  ["sequential.read", "Median read latency: 1 × 1"],
  ["sequential.write", "Median write latency: 1 × 1"],
  ["storm"],
  ["memory.peak"],
  ["restart", "Restart with those znodes"],
];
/** Includes rows in which Apache ZooKeeper does better, so that the selection is fair. */
const README_HEADLINES: Headlines = [
  [
    "failover.killed.writing.median",
    "The leader is killed: median pause of the followers' writers, with `fastFailover`",
  ],
  ["failover.hung.writing.median", "The leader hangs: the same pause"],
  [
    // A server that no client reaches reports no expiry, so the expired sessions would not compare the servers.
    "crowd.rolling-restart.unrecovered",
    "Rolling restarts under 9,000 TLS clients (1 GiB per server): clients that still cannot write after two minutes",
  ],
  ["ensemble.500.reads", "Reads of 1 KiB from 500 connections, one request in flight each"],
  ["ensemble.500.writes", "Writes from those connections"],
  ["ensemble.tls.99.reads", "Reads from 99 such connections, with mutual TLS"],
  ["ensemble.memory", "Memory of each server after a load, with a heap limit of 2 GB for Apache"],
  ["sequential.leader", "One write at a time, through the leader"],
  ["capacity.reading.512", "TLS clients that one server holds in 512 MiB, of 10,000, if each has read 100 kB"],
];

/** A reason to switch, which rests on one metric. `page` is relative to docs/. */
interface Reason {
  readonly key: string;
  readonly title: string;
  readonly page: string;
  readonly claim: (vivarium: string, apache: string) => string;
}

export const REASONS: readonly Reason[] = [
  {
    key: "failover.killed.writing.median",
    title: "Faster failover",
    page: "reference/performance.md#incidents",
    claim: (vivarium, apache) =>
      `When the leader is killed, writes through the other servers pause for **${vivarium}** (median, with \`fastFailover\`), against ${apache} on Apache ZooKeeper.`,
  },
  {
    key: "failover.hung.writing.lostSession",
    title: "Fewer lost sessions",
    page: "reference/performance.md#incidents",
    claim: (vivarium, apache) =>
      `When the leader hangs, **${vivarium} of 24** clients that write through the other servers lose their session (with \`fastFailover\`), against ${apache} on Apache.`,
  },
  {
    key: "ensemble.500.reads",
    title: "More throughput on small machines",
    page: "reference/performance.md#results",
    claim: (vivarium, apache) =>
      `Three servers that share two cores answer reads at **${vivarium}** (500 connections, one request in flight each), against ${apache} on Apache.`,
  },
];
const PROJECTED_CORES = 8;

const threeDigits = (value: number): string => Number(value.toPrecision(3)).toLocaleString("en-US");
const SUFFIXES: Readonly<Record<string, string>> = { "ops/s": "/s", "%": "%" };
/** Counts, whose unit is "×", keep all their digits. */
const withUnit = (value: number, unit: string): string =>
  unit === "×" ? Math.round(value).toLocaleString("en-US") : `${threeDigits(value)}${SUFFIXES[unit] ?? ` ${unit}`}`;
const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const againstBaseline = (results: Results, key: string): Row | undefined =>
  comparedRow(results, key, "baseline");

const HEADLINE_KEYS = HEADLINES.map(([key]) => key);

/** Returns whether the main table of the performance page has the row. */
export const isHeadline = ({ key, peer }: Row): boolean =>
  HEADLINE_KEYS.includes(key) && (peer === undefined || peer.role === "baseline");

/** Returns the cells of the medians. It leaves out the metrics that were not measured on Vivarium. */
function cellsOf(results: Results, headlines: Headlines): string[][] {
  return headlines.flatMap(([key, title]) => {
    const row = againstBaseline(results, key) ?? plainRow(results, key);
    if (row === undefined) return [];
    const { candidate, peer, unit } = row;
    const comparison = peer === undefined ? ["Not measured", ""] : [withUnit(peer.spread.median, unit), ratioCell(row)];
    return [[title ?? capitalized(row.title), withUnit(candidate.median, unit), ...comparison]];
  });
}

/** Formats the main results for the performance page, followed by their origin. */
export function headlineSection(results: Results): string {
  const { candidate, baseline } = columnNames(results);
  const table = markdownTable(["Workload", candidate, baseline, "Ratio (range)"], cellsOf(results, HEADLINES));
  return `${table}\n\n${originWithCaveats(results, HEADLINE_KEYS)}`;
}

/** Formats the README's table, followed by its conditions. */
export function readmeSection(results: Results): string {
  const { candidate, baseline } = columnNames(results);
  const table = markdownTable(["Three servers, unless noted", candidate, baseline], cellsOf(results, README_HEADLINES));
  const conditions = [
    `Measured in [one run](benchmarks/results.md#run) on one machine (${results.machine}).`,
    "[Performance](docs/reference/performance.md) has the conditions, the caveats, and more cases in which Apache ZooKeeper does better.",
  ];
  return `${table}\n\n${conditions.join("\n")}`;
}

/** Formats the README's reasons to switch as a list. It leaves out a reason that was not measured on both servers. */
export function reasonsSection(results: Results): string {
  return REASONS.flatMap(({ key, title, page, claim }) => {
    const row = againstBaseline(results, key);
    if (row?.peer === undefined) return [];
    const text = claim(withUnit(row.candidate.median, row.unit), withUnit(row.peer.spread.median, row.unit));
    return [`- **[${title}.](docs/${page})** ${text}`];
  }).join("\n");
}

/** A number of cores, and the CPU time per request of the work that is spread over them. */
type Stage = readonly [cores: number, micros: number];

/** Returns the cells for a server whose throughput is limited by the slowest of its stages. */
function projection(title: string, stages: readonly Stage[]): string[] {
  // The result is calculated from the values as they are shown, so that a reader gets the same result.
  const shown = stages.map(([cores, micros]) => [cores, Number(micros.toPrecision(3))] as const);
  const terms = shown.map(([cores, micros]) => `${cores} / ${micros} µs`).join(", ");
  const perSecond = Math.min(...shown.map(([cores, micros]) => (cores * 1e6) / micros));
  return [title, stages.length > 1 ? `min(${terms})` : terms, withUnit(perSecond, "ops/s")];
}

/** Formats upper limits for reads on a larger machine, calculated from the measured CPU time per read. */
export function projectionTable(results: Results): string {
  const body: string[][] = [];
  const cpu = againstBaseline(results, "connections.500.reads.cpu");
  if (cpu?.peer !== undefined)
    body.push(projection(columnNames(results).baseline, [[PROJECTED_CORES, cpu.peer.spread.median]]));
  const main = plainRow(results, "connections.500.reads.main");
  if (main !== undefined) body.push(projection("Vivarium, default settings", [[1, main.candidate.median]]));
  const [ioCpu, ioMain] = [plainRow(results, "io.plain.1.cpu"), plainRow(results, "io.plain.1.main")];
  if (ioCpu !== undefined && ioMain !== undefined) {
    const mainMicros = ioMain.candidate.median;
    for (const threads of [1, PROJECTED_CORES - 1]) {
      const stages: Stage[] = [
        [1, mainMicros],
        [threads, ioCpu.candidate.median - mainMicros],
      ];
      body.push(projection(`Vivarium, \`ioThreads=${threads}\``, stages));
    }
  }
  if (body.length === 0) return "The published results do not include the CPU time per read.";
  const head = ["Server", "Cores / measured CPU time per read", `Projected limit on ${PROJECTED_CORES} cores`];
  return markdownTable(head, body);
}
