// The server benchmark: plans the runs, shows progress, prints the tables, saves the raw results and updates the docs.
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { root } from "../../scripts/setup.mjs";
import {
  buildZkload,
  suites as builtInSuites,
  drawPlot,
  goalRows,
  otherRows,
  plots,
  ResultsCollector,
  replaceBetweenMarks,
  resultsText,
  runSuites,
  scales,
  stallReader,
  table,
} from "../dist/comparison/index.js";
import { console_ } from "./console.mjs";
import { http } from "./http.mjs";
import { apache, bare, checkoutOf, removeCheckout, sharedServer, vivarium } from "./targets.mjs";

/** All suites. The last two need third-party programs, which the interop helpers install. */
export const suites = [...builtInSuites, http, console_];

// Exit through `process.exit`, so that the exit handlers stop the servers and remove their directories.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

const cache = join(root, ".cache", "bench");
const docs = join(root, "docs");

/**
 * @param {{quick?: boolean, only?: string, rounds?: string, seconds?: string, znodes?: string, compare?: string, from?:
 *   string, "write-docs"?: boolean}} values
 */
export async function benchServers(values) {
  const results = values.from === undefined ? await measure(values) : JSON.parse(readFileSync(values.from, "utf8"));
  const isComparison = !results.names.baseline?.startsWith("Apache ");
  console.log(`\n${isComparison ? comparison(results) : sideBySide(results)}\n\n${remarks(results)}`);
  if (!values["write-docs"]) return;
  if (isComparison)
    console.error("bench: --write-docs only applies to a comparison with Apache ZooKeeper; nothing was written.");
  else writeDocs(results);
}

async function measure(values) {
  const scale = scaleOf(values);
  const selectedSuites = selectSuites(values.only);
  const other = values.compare === undefined ? undefined : checkoutOf(values.compare);
  const candidate = vivarium({ stallReader });
  const targets =
    other === undefined
      ? [candidate, apache(), bare({ stallReader })]
      : [candidate, vivarium({ stallReader, name: other.hash, role: "baseline", checkout: other.checkout })];
  const about = { date: new Date().toISOString(), machine: machine(), commit: currentCommit(), scale };
  const collector = new ResultsCollector(about, targets);
  const display = new Display();
  const failures = [];
  await runSuites({
    targets,
    sharedServer,
    suites: selectedSuites,
    scale,
    collector,
    zkload: await buildZkload(cache),
    onProgress: (line) => display.progress(line),
    onResult: ({ name }, round, { title, unit, value }) =>
      display.print(
        `  round ${round} ${name.padEnd(12)} ${title}: ${value < 10 ? value.toFixed(2) : Math.round(value)} ${unit}`,
      ),
    onFailure(where, error) {
      failures.push(where);
      display.print(`FAILED ${where}: ${error?.stack ?? error}`);
    },
  });
  display.end();
  if (other !== undefined) removeCheckout(other.checkout);
  if (failures.length > 0) process.exitCode = 1;
  mkdirSync(cache, { recursive: true });
  const raw = join(cache, `${about.date.replace(/[:.]/g, "-")}.json`);
  writeFileSync(raw, resultsText(collector.results));
  console.log(`\nRaw results: ${raw}`);
  return collector.results;
}

function scaleOf({ quick, rounds, seconds, znodes, "large-znodes": largeZnodes, ephemerals }) {
  const overrides = Object.entries({ rounds, seconds, znodes, largeZnodes, ephemerals }).filter(
    ([, value]) => value !== undefined,
  );
  return {
    ...(quick ? scales.quick : scales.full),
    ...Object.fromEntries(overrides.map(([name, value]) => [name, Number(value)])),
  };
}

function selectSuites(only) {
  if (only === undefined) return suites;
  const names = only.split(",");
  const unknown = names.filter((name) => !suites.some((suite) => suite.name === name));
  if (unknown.length > 0) {
    console.error(
      `bench: unknown suite ${unknown.join(", ")}. Available suites: ${suites.map(({ name }) => name).join(", ")}.`,
    );
    process.exit(2);
  }
  return suites.filter(({ name }) => names.includes(name));
}

/** Prints log lines with a progress line below them. The progress line appears only on a terminal. */
class Display {
  #line = "";

  progress(line) {
    if (!process.stdout.isTTY) return;
    this.#line = line.slice(0, (process.stdout.columns ?? 80) - 1);
    process.stdout.write(`\r\x1b[K${this.#line}`);
  }

  print(text) {
    if (!process.stdout.isTTY) return console.log(text);
    process.stdout.write(`\r\x1b[K${text}\n${this.#line}`);
  }

  end() {
    if (process.stdout.isTTY) process.stdout.write("\r\x1b[K");
  }
}

const machine = () =>
  `${cpus().length} × ${cpus()[0]?.model.trim()}, ${Math.round(totalmem() / 2 ** 30)} GB, Node.js ${process.versions.node}`;
const currentCommit = () =>
  execFileSync("git", ["describe", "--always", "--dirty", "--abbrev=12"], { cwd: root, encoding: "utf8" }).trim();

const namesOf = ({ names }) => ({ candidate: "Vivarium", baseline: names.baseline ?? "Apache 3.9.6" });

/** Formats the results that have a goal, followed by all others. */
function sideBySide(results) {
  const goals = goalRows(results);
  const others = otherRows(results);
  const reached = goals.filter(({ isReached }) => isReached).length;
  return [
    ...(goals.length === 0
      ? []
      : [table(goals, namesOf(results), { goals: true }), `${reached} of ${goals.length} goals are reached.`]),
    ...(others.length === 0 ? [] : [table(others, namesOf(results))]),
    describeRun(results),
  ].join("\n\n");
}

const comparison = (results) =>
  [
    table(otherRows(results, { except: [] }), { candidate: results.commit, baseline: results.names.baseline }),
    describeRun(results),
  ].join("\n\n");

function describeRun({ date, machine: where, commit, scale }) {
  const { rounds, seconds, znodes } = scale;
  return `${date.slice(0, 10)}, commit ${commit}; ${rounds} rounds, ${seconds} s per load, ${znodes.toLocaleString("en-US")} znodes; ${where}.`;
}

const remarks = ({ remarks: list }) => list.map((remark) => `- ${remark}`).join("\n");

function writeDocs(results) {
  const goals = goalRows(results);
  const reached = goals.filter(({ isReached }) => isReached).length;
  const imageLinks = plots.flatMap((plot) => {
    const svg = drawPlot(plot, results);
    if (svg === undefined) return [];
    mkdirSync(join(docs, "bench"), { recursive: true });
    writeFileSync(join(docs, "bench", `${plot.name}.svg`), svg);
    return [`![${plot.title}](../bench/${plot.name}.svg)`];
  });
  // The stalls of individual suites are diagnostics. The page shows only the longest, and latest.json has them all.
  const metrics = Object.fromEntries(Object.entries(results.metrics).filter(([key]) => !/^(stall|turn)\./.test(key)));
  const sections = {
    goals: `${table(goals, namesOf(results), { goals: true })}\n\n${reached} of ${goals.length} goals are reached. ${describeRun(results)}`,
    plots: [...imageLinks, remarks(results)].join("\n\n").trim(),
    others: table(otherRows({ ...results, metrics }), namesOf(results)),
  };
  const page = join(docs, "reference", "performance.md");
  let text = readFileSync(page, "utf8");
  for (const [name, content] of Object.entries(sections)) text = replaceBetweenMarks(text, content, `bench-${name}`);
  writeFileSync(page, text);
  mkdirSync(join(docs, "bench"), { recursive: true });
  writeFileSync(join(docs, "bench", "latest.json"), resultsText(results));
  console.log(`wrote ${page} and ${join(docs, "bench")}`);
}
