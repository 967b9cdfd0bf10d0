import type { Figure, Unit } from "../../../packages/cli/dist/load-generator/index.js";
import type { Contender, Role } from "./contender.ts";
import type { Line, Scale } from "./part.ts";

export interface FigureInfo {
  readonly title: string;
  readonly unit: Unit;
  readonly better: "more" | "less";
  readonly part: string;
}

/** One value measured for one target in one round. */
export interface Measurement {
  readonly role: Role;
  /** One-based. */
  readonly turn: number;
  readonly key: string;
  readonly value: number;
}

export interface DrawnLine extends Line {
  readonly role: Role;
}

/** All results of a benchmark run, in the format of the results file. */
export interface Results {
  readonly date: string;
  readonly machine: string;
  readonly commit: string;
  readonly names: Readonly<Partial<Record<Role, string>>>;
  readonly scale: Scale;
  readonly figures: Record<string, FigureInfo>;
  readonly measurements: Measurement[];
  readonly lines: DrawnLine[];
  /** Caveats to show with the results, without duplicates. */
  readonly remarks: string[];
}

/** Rounds to six significant digits, which keeps the results file small. */
export const rounded = (value: number): number => Number(value.toPrecision(6));

export class ResultsCollector {
  readonly results: Results;

  constructor(
    about: Pick<Results, "date" | "machine" | "commit" | "scale">,
    contenders: readonly Pick<Contender, "role" | "name">[],
  ) {
    const names = Object.fromEntries(contenders.map(({ role, name }) => [role, name]));
    this.results = { ...about, names, figures: {}, measurements: [], lines: [], remarks: [] };
  }

  record(where: { part: string; role: Role; turn: number }, { key, title, unit, better, value }: Figure): void {
    const { part, role, turn } = where;
    const { figures, measurements } = this.results;
    figures[key] ??= { title, unit, better, part };
    measurements.push({ role, turn, key, value: rounded(value) });
  }

  draw(role: Role, line: Line): void {
    const points = line.points.map(([x, y]) => [rounded(x), rounded(y)] as const);
    this.results.lines.push({ ...line, role, points });
  }

  remark(name: string, text: string): void {
    const remark = `${name}: ${text}`;
    if (!this.results.remarks.includes(remark)) this.results.remarks.push(remark);
  }
}

/** Serializes the results as JSON with one measurement per line, so that diffs are readable. */
export function resultsText(results: Results): string {
  const { measurements, lines, ...about } = results;
  const list = (items: readonly unknown[]) => items.map((item) => `    ${JSON.stringify(item)}`).join(",\n");
  const head = JSON.stringify(about, null, 1).slice(0, -2);
  return `${head},\n "measurements": [\n${list(measurements)}\n ],\n "lines": [\n${list(lines)}\n ]\n}\n`;
}
