/** Joins the parts of a benchmark run, and describes the run. */
import { isDeepStrictEqual } from "node:util";
import type { Results } from "./results.ts";

/** Includes a suite that failed, which has only a remark. */
const suitesOf = ({ metrics, remarks }: Results): string[] => [
  ...new Set([...Object.values(metrics), ...remarks].map(({ suite }) => suite)),
];

function withoutSuites(results: Results, suites: readonly string[]): Results {
  const metrics = Object.fromEntries(
    Object.entries(results.metrics).filter(([, { suite }]) => !suites.includes(suite)),
  );
  return {
    ...results,
    metrics,
    measurements: results.measurements.filter(({ key }) => key in metrics),
    remarks: results.remarks.filter(({ suite }) => !suites.includes(suite)),
  };
}

function join(earlier: Results, later: Results): Results {
  const names = { ...earlier.names, ...later.names };
  const differences = [
    ...(["commit", "machine", "scale"] as const).filter((field) => !isDeepStrictEqual(earlier[field], later[field])),
    ...(isDeepStrictEqual(names, { ...later.names, ...earlier.names }) ? [] : ["targets"]),
  ];
  if (differences.length > 0)
    throw new Error(`the results differ in ${differences.join(", ")}, so they are not one run. Measure them again.`);
  if (later.commit.endsWith("-dirty"))
    throw new Error("results of uncommitted changes cannot be joined. Commit, and measure them again.");
  const kept = withoutSuites(earlier, suitesOf(later));
  const redrawn = later.lines.map(({ plot }) => plot);
  return {
    ...kept,
    names,
    metrics: { ...kept.metrics, ...later.metrics },
    measurements: [...kept.measurements, ...later.measurements],
    lines: [...kept.lines.filter(({ plot }) => !redrawn.includes(plot)), ...later.lines],
    remarks: [...kept.remarks, ...later.remarks],
  };
}

/**
 * Joins the parts of one run. The result has the date of the first part. A suite or plot of a later part replaces the earlier one.
 *
 * @throws Error unless all parts have the same commit, machine, scale and versions of the targets.
 */
export const joinParts = (parts: readonly Results[]): Results => parts.reduce(join);

/** The number of rounds that were measured, as a range if the suites differ. Slow suites run fewer than the scale asks for. */
function describeRounds(results: Results): string {
  const { metrics, measurements } = results;
  const counts = suitesOf(results).map(
    (suite) => new Set(measurements.filter(({ key }) => metrics[key]?.suite === suite).map(({ round }) => round)).size,
  );
  const most = Math.max(1, ...counts);
  const fewest = Math.min(most, ...counts.filter((count) => count > 0));
  if (most === 1) return "1 round";
  return fewest === most ? `${most} rounds` : `${fewest} to ${most} rounds`;
}

/** Says when, where and with which commit the run was measured. */
export function describeRun(results: Results): string {
  const { date, machine, commit, scale, names } = results;
  const { candidate: _, ...peers } = names;
  const against = Object.keys(peers).length === 0 ? "" : `, against ${Object.values(peers).join(", ")}`;
  const size = `${describeRounds(results)}, ${scale.seconds} s per load`;
  return `${date.slice(0, 10)}, commit ${commit}${against}; ${size}; ${machine}.`;
}

/** Returns the command that selects the run's suites and rounds. */
export const commandOf = (results: Results): string =>
  `npm run bench -- --rounds ${results.scale.rounds} --only ${suitesOf(results).join(",")}`;

/** Lists the caveats. One that several suites share appears once. */
export const listCaveats = ({ remarks }: Results): string =>
  [...new Set(remarks.map(({ text }) => `- ${text}`))].join("\n");

/** Formats the origin of a table on the performance page, and the caveats of the suites that measured its metrics. */
export function originWithCaveats(results: Results, keys: readonly string[]): string {
  const wanted = keys.map((key) => results.metrics[key]?.suite);
  const shown = withoutSuites(
    results,
    suitesOf(results).filter((suite) => !wanted.includes(suite)),
  );
  const origin = `These are medians from the [published run](../../benchmarks/results.md#run): ${describeRounds(shown)} on ${results.machine}.`;
  return shown.remarks.length === 0 ? origin : `${origin} Caveats:\n\n${listCaveats(shown)}`;
}

/** Returns the headings of the two value columns. */
export const columnNames = ({ names }: Results): { candidate: string; baseline: string } => ({
  candidate: "Vivarium",
  baseline: names.baseline ?? "Apache",
});
