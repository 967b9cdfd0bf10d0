// Formats the results: in full for the terminal, and as one row per system for docs/reference/powered-by.md.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { replaceBetweenMarks } from "../../../benchmarks/src/comparison/index.ts";
import { interopDir, repoDir } from "../lib/src/paths.ts";
import { scenarios } from "./scenarios.mjs";
import { columns, setups } from "./setups.mjs";

/** @typedef {Record<string, {passed: number, failure?: string, date: string}>} Results by `keyOf` */

/**
 * Returns the key of one table cell. It includes the system's version, so that results for an old version are not shown
 * for a new one.
 */
export const keyOf = ({ name, version }, scenario, column) => `${name} ${version} ${scenario} ${column}`;

/** Whether any setup runs the scenario for that column. */
const applies = (scenario, column) => setups.some(({ runs }) => runs[scenario] === column);

/** @param {Results} results */
export function tableOf(systems, results) {
  const cell = (system, scenario, column) => {
    if (!applies(scenario, column)) return "-";
    const result = results[keyOf(system, scenario, column)];
    if (result === undefined) return "not run";
    return `${result.failure === undefined ? "passed" : "FAILED after"} ${result.passed}`;
  };
  const head = ["System", "Version", "Scenario", ...Object.values(columns)];
  const rows = systems.flatMap((system) =>
    Object.entries(scenarios).map(([scenario, { about }], index) => [
      ...(index === 0 ? [system.title, system.version] : ["", ""]),
      about(system),
      ...Object.keys(columns).map((column) => cell(system, scenario, column)),
    ]),
  );
  return markdownTable(head, rows);
}

/**
 * Returns a table with one row per system. Its result is "passed", or names each cell that failed or was not run.
 * @param {Results} results
 */
function summaryOf(systems, results) {
  const problemsOf = (system) =>
    Object.keys(scenarios).flatMap((scenario) =>
      Object.entries(columns).flatMap(([column, title]) => {
        if (!applies(scenario, column)) return [];
        const result = results[keyOf(system, scenario, column)];
        if (result === undefined) return [`not run: ${scenario} (${title})`];
        return result.failure === undefined ? [] : [`FAILED: ${scenario} (${title})`];
      }),
    );
  const rows = systems.map((system) => [
    `${system.title} ${system.version}`,
    system.about,
    system.security.about,
    problemsOf(system).join("; ") || "passed",
  ]);
  return markdownTable(["System", "Operations", "Security", "Latest result"], rows);
}

function markdownTable(head, rows) {
  const widths = head.map((_, at) => Math.max(...[head, ...rows].map((row) => row[at].length)));
  const line = (row) => `| ${row.map((text, at) => text.padEnd(widths[at])).join(" | ")} |`;
  return [head, widths.map((width) => "-".repeat(width)), ...rows].map(line).join("\n");
}

/**
 * Stores the results and updates the page. New results replace the stored results of the same cells, even if they are
 * failures.
 * @param {Results} results
 */
export function writeDocs(systems, results) {
  const [file, page] = [
    join(interopDir, "systems", "results.json"),
    join(repoDir, "docs", "reference", "powered-by.md"),
  ];
  const mergedResults = { ...JSON.parse(readFileSync(file, "utf8")), ...results };
  writeFileSync(file, `${JSON.stringify(mergedResults, null, 2)}\n`);
  writeFileSync(page, replaceBetweenMarks(readFileSync(page, "utf8"), summaryOf(systems, mergedResults), "systems"));
}
