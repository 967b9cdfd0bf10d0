import type { BenchmarkResult, Unit } from "../../../packages/cli/src/load-generator/index.ts";
import type { ClientResult } from "./client-outcome.ts";
import type { Scale, Series } from "./suite.ts";
import type { Role, Target } from "./target.ts";

export interface MetricInfo {
  readonly title: string;
  readonly unit: Unit;
  readonly better: "more" | "less";
  readonly suite: string;
}

/** One value measured for one target in one round. */
export interface Measurement {
  readonly role: Role;
  /** The number of the round, starting at 1. */
  readonly round: number;
  readonly key: string;
  readonly value: number;
}

export interface TargetSeries extends Series {
  readonly role: Role;
}

export interface Remark {
  readonly suite: string;
  readonly text: string;
}

/** The step of a run that has measured something. */
interface Origin {
  readonly suite: string;
  readonly role: Role;
  readonly round: number;
}

/** All results of a benchmark run, in the format of the results file. */
export interface Results {
  readonly date: string;
  readonly machine: string;
  readonly commit: string;
  readonly names: Readonly<Partial<Record<Role, string>>>;
  readonly scale: Scale;
  readonly metrics: Record<string, MetricInfo>;
  readonly measurements: Measurement[];
  readonly lines: TargetSeries[];
  /** Caveats to show with the results, without duplicates. */
  readonly remarks: Remark[];
  /** Each client of each incident. They are neither joined nor published. */
  clients?: (Origin & ClientResult)[];
}

/** Rounds to six significant digits, which keeps the results file small. */
const rounded = (value: number): number => Number(value.toPrecision(6));

export class ResultsCollector {
  readonly results: Results;

  constructor(
    about: Pick<Results, "date" | "machine" | "commit" | "scale">,
    targets: readonly Pick<Target, "role" | "name">[],
  ) {
    const names = Object.fromEntries(targets.map(({ role, name }) => [role, name]));
    this.results = { ...about, names, metrics: {}, measurements: [], lines: [], remarks: [] };
  }

  /** @throws Error if another suite has recorded a result with the same key. */
  record(where: Origin, { key, title, unit, better, value }: BenchmarkResult): void {
    const { suite, role, round } = where;
    const { metrics, measurements } = this.results;
    metrics[key] ??= { title, unit, better, suite };
    if (metrics[key].suite !== suite)
      throw new Error(
        `the suites ${metrics[key].suite} and ${suite} both use the key "${key}". Rename one of the keys.`,
      );
    measurements.push({ role, round, key, value: rounded(value) });
  }

  recordClients(where: Origin, clients: readonly ClientResult[]): void {
    this.results.clients ??= [];
    this.results.clients.push(...clients.map((client) => ({ ...where, ...client })));
  }

  recorded(role: Role, key: string): number[] {
    return this.results.measurements.filter((one) => one.role === role && one.key === key).map(({ value }) => value);
  }

  draw(role: Role, line: Series): void {
    const points = line.points.map(([x, y]) => [rounded(x), rounded(y)] as const);
    this.results.lines.push({ ...line, role, points });
  }

  remark(suite: string, text: string): void {
    const { remarks } = this.results;
    if (!remarks.some((remark) => remark.suite === suite && remark.text === text)) remarks.push({ suite, text });
  }
}

/** Serializes the results as JSON with one measurement per line, so that diffs are readable. */
export function resultsText(results: Results): string {
  const { measurements, lines, clients, ...about } = results;
  const head = JSON.stringify(about, null, 1).slice(0, -2);
  const lists = Object.entries({ measurements, lines, ...(clients && { clients }) }).map(
    ([name, items]) => ` "${name}": [\n${items.map((item) => `    ${JSON.stringify(item)}`).join(",\n")}\n ]`,
  );
  return `${[head, ...lists].join(",\n")}\n}\n`;
}

/**
 * Parses the output of `resultsText`, without the results of single clients.
 *
 * @throws Error if the text has another format.
 */
export function parseResults(text: string): Results {
  const { clients: _, ...results } = { ...JSON.parse(text) } as Results;
  if (!Array.isArray(results.measurements)) throw new Error("expected the raw results of `npm run bench`");
  return results;
}
