// `npm run interop -- --systems`: runs unmodified systems that depend on ZooKeeper against Apache and Vivarium.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bookkeeper } from "./bookkeeper.mjs";
import { clickhouse } from "./clickhouse.mjs";
import { Deployment } from "./deployment.mjs";
import { hbase } from "./hbase.mjs";
import { kafka } from "./kafka.mjs";
import { patroni } from "./patroni.mjs";
import { pulsar } from "./pulsar.mjs";
import { scenarios, Workload } from "./scenarios.mjs";
import { columns, setups } from "./setups.mjs";
import { solr } from "./solr.mjs";
import { keyOf, tableOf, writeDocs } from "./table.mjs";
import { ZooKeeperServers } from "./zookeeper-servers.mjs";

const systems = { kafka, hbase, bookkeeper, solr, clickhouse, patroni, pulsar };
const sides = { both: "apache,one,three", apache: "apache", vivarium: "one,three" };

/**
 * Starts a system on one setup and runs the scenarios until the first failure.
 * @returns {Promise<import("./table.mjs").Results>}
 */
async function runSetup(system, { kind, servers, isSecure = false }, runs, { verbose }) {
  const startedAt = Date.now();
  const dir = mkdtempSync(join(tmpdir(), `interop-${system.name}-`));
  const zookeeper = await ZooKeeperServers.create({
    kind,
    servers,
    dir,
    security: isSecure ? system.security : undefined,
  });
  const deployment = new Deployment({ dir, zookeeper, isSecure });
  const results = {};
  /** @type {import("./table.mjs").Results[string]} */
  let result;
  const countFor = ([scenario, column]) => {
    const key = keyOf(system, scenario, column);
    if (results[key] === undefined) console.log(`${system.title} on ${columns[column]}: ${scenario}`);
    results[key] ??= { passed: 0, date: new Date().toISOString().slice(0, 10) };
    result = results[key];
  };
  deployment.onPassed = (title) => {
    result.passed++;
    if (verbose) console.log(`  ${((Date.now() - startedAt) / 1000).toFixed(0).padStart(4)} s  ${title}`);
  };
  try {
    // Checks during startup and shutdown count toward the first scenario.
    countFor(runs[0]);
    await zookeeper.start();
    const cluster = await system.at(deployment);
    const workload = new Workload(deployment, cluster);
    await cluster.begin();
    for (const [scenario, column] of runs) {
      countFor([scenario, column]);
      await scenarios[scenario].run({ system, deployment, zookeeper, cluster, workload });
      zookeeper.assertAlive();
    }
    countFor(runs[0]);
    await cluster.end();
  } catch (error) {
    result.failure = error.message;
    console.log(`FAILED: ${error.message}\nThe logs are kept in ${dir}`);
  }
  await deployment.end();
  if (result.failure === undefined) rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
  return results;
}

function usageError(message) {
  console.error(`interop: ${message}`);
  process.exit(2);
}

/**
 * Returns the names in a comma-separated option, or all valid names if the option is absent. Exits on an invalid name.
 */
function parseNames(option, optionValue, choices) {
  const names = optionValue?.split(",") ?? Object.keys(choices);
  const invalidName = names.find((name) => !Object.hasOwn(choices, name));
  if (invalidName !== undefined)
    usageError(`--${option} ${invalidName}: with --systems, choose from ${Object.keys(choices).join(", ")}.`);
  return names;
}

/**
 * Runs the selected systems and scenarios, and prints the results table.
 * @returns whether all scenarios passed
 */
export async function runSystems(options) {
  const list = parseNames("only", options.only, systems).map((name) => systems[name]);
  const [side] = parseNames("against", options.against, sides);
  const [on, selectedScenarios] = [
    parseNames("on", options.on ?? sides[side], columns),
    parseNames("scenarios", options.scenarios, scenarios),
  ];
  const runsOf = ({ runs }) =>
    Object.entries(runs).filter(([scenario, at]) => selectedScenarios.includes(scenario) && on.includes(at));
  const selectedSetups = setups.filter((setup) => runsOf(setup).length > 0);
  const runs = selectedSetups.flatMap(runsOf);
  const unused = options.scenarios?.split(",").find((name) => !runs.some(([scenario]) => scenario === name));
  if (unused !== undefined) usageError(`${unused} does not run on ${on}: use --on three.`);
  const idle = options.on?.split(",").find((name) => !runs.some(([, column]) => column === name));
  if (idle !== undefined) usageError(`${selectedScenarios} does not run on ${idle}: remove it from --on.`);
  // Exit normally on Ctrl-C, so that the exit handlers kill all child processes.
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
  for (const system of list) await system.prepare();
  if (options.prepare) return true;
  const results = {};
  for (const system of list) {
    for (const setup of selectedSetups) {
      const setupResults = await runSetup(system, setup, runsOf(setup), options);
      Object.assign(results, setupResults);
      if (options["write-docs"]) writeDocs(Object.values(systems), setupResults);
    }
  }
  console.log(`\n${tableOf(list, results)}`);
  const failed = Object.entries(results).filter(([, { failure }]) => failure !== undefined);
  for (const [key, { failure }] of failed) console.log(`\n${key}: ${failure}`);
  return failed.length === 0;
}
