/** Formats measurements as a table for reading, or as source code for `budgets.ts`. */
import { type MetricValues, metrics } from "./metrics.ts";

type ByWorkload = ReadonlyMap<string, MetricValues>;

/** Formats one line per workload. A value that differs from its budget is followed by the budget in parentheses. */
export function formatWithBudgets(measured: ByWorkload, budgets: ByWorkload): string {
  const head = ["", ...metrics.map(({ name, per }) => (per === 1 ? name : `${name}/k`))];
  const rows = [...measured].map(([workload, values]) => {
    const budget = budgets.get(workload);
    const cells = metrics.map(({ name }) =>
      values[name] === budget?.[name] ? `${values[name]}` : `${values[name]} (${budget?.[name] ?? "no budget"})`,
    );
    return [workload, ...cells];
  });
  return aligned([head, ...rows], "  ");
}

/** Formats the measurements as rows for the table in `budgets.ts`. */
export function formatAsCode(measured: ByWorkload): string {
  const head = ["  //", ...metrics.map(({ name }) => name)];
  const rows = [...measured].map(([workload, values]) => {
    const cells = metrics.map(({ name }, index) => `${values[name]}${index === metrics.length - 1 ? "]," : ","}`);
    return [`  [${JSON.stringify(workload)},`, ...cells];
  });
  return aligned([head, ...rows], " ");
}

/** Aligns the first column left and the others right. */
function aligned(rows: readonly (readonly string[])[], gap: string): string {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  return rows
    .map((row) => row.map((cell, column) => cell[column === 0 ? "padEnd" : "padStart"](widths[column] ?? 0)).join(gap))
    .join("\n");
}
