// The server benchmark: plans the runs, shows progress, prints the tables, saves the raw results and updates the docs.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { join, resolve } from "node:path";
import process from "node:process";
import { root } from "../../scripts/setup.ts";
import {
  allRows,
  buildZkload,
  suites as builtInSuites,
  columnNames,
  commandOf,
  comparePaired,
  describeRun,
  drawPlot,
  failoverSuites,
  headlineSection,
  incidentTable,
  isHeadline,
  joinParts,
  listCaveats,
  originWithCaveats,
  pairedSetups,
  parseResults,
  plots,
  projectionTable,
  ResultsCollector,
  readmeSection,
  reasonsSection,
  replaceBetweenMarks,
  resultsText,
  runSuites,
  scales,
  stallReader,
  table,
} from "../src/comparison/index.ts";
import { console_ } from "./console.mjs";
import { etcd } from "./etcd.mjs";
import { http } from "./http.mjs";
import { apache, bare, checkoutOf, commitOf, sharedServer, vivarium } from "./targets.mjs";

/** All suites. The last two need third-party programs, which the interop helpers install. */
export const suites = [...builtInSuites, http, console_];

// Exit through `process.exit`, so that the exit handlers stop the servers and remove their directories.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

const cache = join(root, ".cache", "bench");
const docs = join(root, "docs");
const NOT_MEASURED = "The published run does not include these suites.";

/** @returns {never} */
function exitWithUsageError(message) {
  console.error(`bench: ${message}`);
  process.exit(2);
}

/** @param {import("../run.mjs").Options} values The options of benchmarks/run.mjs. */
export async function benchServers(values) {
  if (values.earlier !== undefined) exitWithUsageError("--earlier needs --paired. Otherwise, use --compare.");
  const results = await collectResults(values);
  const { commit, names } = results;
  const isComparison = names.baseline !== undefined && !names.baseline.startsWith("Apache ");
  const columns = { ...columnNames(results), ...(isComparison && { candidate: commit }) };
  const tables = [otherTable(allRows(results), columns), incidentTable(results, failoverSuites)];
  console.log(`\n${[...tables, describeRun(results), listCaveats(results)].filter(Boolean).join("\n\n")}`);
  if (!values["write-docs"]) return;
  if (isComparison)
    exitWithUsageError("--write-docs only applies to a comparison with Apache ZooKeeper; nothing was written.");
  writeDocs(results);
}

/** Returns the parts of `--from` as one run, or measures a new run. */
async function collectResults(values) {
  if (values.from !== undefined && values.only !== undefined)
    exitWithUsageError("--from and --only cannot be combined. Measure the suites first, and add their file to --from.");
  const files = values.from?.split(",") ?? [await measure(values)];
  const parts = files.map(readResults);
  try {
    return joinParts(parts);
  } catch (error) {
    return exitWithUsageError(error.message);
  }
}

/** @param {import("../run.mjs").Options} values The options of benchmarks/run.mjs. */
export async function benchPaired({ earlier, compare, only, rounds = "5" }) {
  const setups = only?.split(",") ?? pairedSetups;
  if (!setups.every((name) => pairedSetups.includes(name)))
    exitWithUsageError(`with --paired, --only accepts ${pairedSetups.join(", ")}, not ${only}.`);
  if (!/^[1-9]\d*$/.test(rounds)) exitWithUsageError(`--rounds must be a positive integer, not ${rounds}.`);
  const targets = await selectTargets([{ roles: ["candidate", "baseline"] }], { compare: earlier ?? compare });
  const zkload = await buildZkload(cache);
  console.log(`\n${await comparePaired({ targets, rounds: Number(rounds), setups, zkload, onProgress: console.log })}`);
}

function readResults(file) {
  try {
    return parseResults(readFileSync(file, "utf8"));
  } catch (error) {
    return exitWithUsageError(`failed to read ${file}: ${error.message}`);
  }
}

/** Creates the targets that the suites need. Some have to be built first, so the others are not created. */
async function selectTargets(selectedSuites, values) {
  const { targets: only, compare, profile } = values;
  const nodeFlags = profile === undefined ? [] : ["--cpu-prof", `--cpu-prof-dir=${resolve(profile)}`];
  const candidate = () => vivarium({ stallReader, nodeFlags });
  const factories =
    compare === undefined
      ? {
          candidate,
          baseline: apache,
          bare: () => bare({ stallReader }),
          etcd: () => etcd(cache),
        }
      : { candidate, baseline: () => vivarium({ stallReader, role: "baseline", ...checkoutOf(compare) }) };
  const roles = Object.keys(factories);
  const chosen = only?.split(",") ?? roles;
  const unknown = chosen.filter((role) => !roles.includes(role));
  if (unknown.length > 0)
    exitWithUsageError(`unknown target ${unknown.join(", ")}. Available targets: ${roles.join(", ")}.`);
  if (!chosen.includes("candidate")) exitWithUsageError("--targets must include candidate.");
  const isNeeded = (role) => chosen.includes(role) && selectedSuites.some((suite) => suite.roles.includes(role));
  try {
    return await Promise.all(roles.filter(isNeeded).map((role) => factories[role]()));
  } catch (error) {
    return exitWithUsageError(error.message);
  }
}

/** Runs the suites, and returns the file of their raw results. */
async function measure(values) {
  const scale = scaleOf(values);
  const selectedSuites = selectSuites(values.only);
  const targets = await selectTargets(selectedSuites, values);
  const about = { date: new Date().toISOString(), machine: machine(), commit: commitOf(root), scale };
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
      display.print(`FAILED ${where}: ${error instanceof Error ? error.stack : error}`);
    },
  });
  display.end();
  if (failures.length > 0) process.exitCode = 1;
  mkdirSync(cache, { recursive: true });
  const raw = join(cache, `${about.date.replace(/[:.]/g, "-")}.json`);
  writeFileSync(raw, resultsText(collector.results));
  console.log(`\nRaw results: ${raw}`);
  return raw;
}

function scaleOf({
  quick,
  rounds,
  seconds,
  znodes,
  "large-znodes": largeZnodes,
  ephemerals,
  minutes: stabilityMinutes,
  "warm-up": warmUpSeconds,
}) {
  const overrides = Object.entries({
    rounds,
    seconds,
    znodes,
    largeZnodes,
    ephemerals,
    stabilityMinutes,
    warmUpSeconds,
  }).filter(([, value]) => value !== undefined);
  return {
    ...(quick ? scales.quick : scales.full),
    ...Object.fromEntries(overrides.map(([name, value]) => [name, Number(value)])),
  };
}

function selectSuites(only) {
  if (only === undefined) return suites.filter(({ isOptIn }) => !isOptIn);
  const names = only.split(",");
  const selects = (name, suite) => suite.name === name || suite.name.startsWith(`${name}.`);
  const unknown = names.filter((name) => !suites.some((suite) => selects(name, suite)));
  if (unknown.length > 0)
    exitWithUsageError(
      `unknown suite ${unknown.join(", ")}. Available suites: ${suites.map(({ name }) => name).join(", ")}.`,
    );
  return suites.filter((suite) => names.some((name) => selects(name, suite)));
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

const isIncident = (key) => key.startsWith("failover.");

/** Formats the rows that the incident table does not show. Returns "" if there are none. */
function otherTable(rows, names) {
  const others = rows.filter(({ key }) => !isIncident(key));
  return others.length === 0 ? "" : table(others, names);
}

/** Draws each plot for which the run has data, and returns the Markdown that shows the plots. */
function writePlots(results) {
  return plots.flatMap((plot) => {
    const svg = drawPlot(plot, results);
    if (svg === undefined) return [];
    writeFileSync(join(docs, "bench", `${plot.name}.svg`), svg);
    return [`![${plot.title}](../bench/${plot.name}.svg)`];
  });
}

/** Replaces all published results with those of the run. Only the README repeats a row. */
function writeDocs(results) {
  rmSync(join(docs, "bench"), { recursive: true, force: true });
  mkdirSync(join(docs, "bench"));
  writeFileSync(join(docs, "bench", "latest.json"), resultsText(results));
  // The CPU times of the longest turns are diagnostics, which only latest.json has.
  const details = allRows(results).filter((row) => !row.key.startsWith("turn.") && !isHeadline(row));
  const isCapacity = ({ key }) => key.startsWith("capacity.") || key.startsWith("crowd.");
  const tableOf = (rows) => otherTable(rows, columnNames(results)) || NOT_MEASURED;
  const incidents = incidentTable(results, failoverSuites);
  const incidentKeys = Object.keys(results.metrics).filter(isIncident);
  const run = `${describeRun(results)}\n\n\`\`\`sh\n${commandOf(results)}\n\`\`\``;
  writeSections(join(root, "README.md"), { reasons: reasonsSection(results), headline: readmeSection(results) });
  writeSections(join(docs, "reference", "performance.md"), {
    headline: headlineSection(results),
    incidents: incidents === "" ? NOT_MEASURED : `${incidents}\n\n${originWithCaveats(results, incidentKeys)}`,
    plots: writePlots(results).join("\n\n"),
  });
  writeSections(join(root, "benchmarks", "results.md"), {
    run: [run, listCaveats(results)].filter(Boolean).join("\n\nCaveats:\n\n"),
    projection: projectionTable(results),
    capacity: tableOf(details.filter(isCapacity)),
    others: tableOf(details.filter((row) => !isCapacity(row))),
  });
  console.log(`wrote ${join(docs, "bench")}`);
}

/** Replaces the generated sections of a Markdown page. */
function writeSections(page, sections) {
  let text = readFileSync(page, "utf8");
  for (const [name, content] of Object.entries(sections)) text = replaceBetweenMarks(text, content, `bench-${name}`);
  writeFileSync(page, text);
  console.log(`wrote ${page}`);
}
