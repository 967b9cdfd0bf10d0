// `npm run interop`: programs other people wrote, run against Apache ZooKeeper 3.9.6 and against Vivarium, and data
// directories moved between the two. Prints a table; the exit code is 0 only if everything passed.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { admin } from "./admin.test.mjs";
import { audit } from "./audit.test.mjs";
import { backup } from "./backup.test.mjs";
import { bindings } from "./bindings.test.mjs";
import { clientApache } from "./client-apache.test.mjs";
import { clientEnsemble } from "./client-ensemble.test.mjs";
import { clients, recipePartners } from "./clients.mjs";
import { console_ } from "./console/console.test.mjs";
import { moves } from "./data-directories.test.mjs";
import { differential } from "./differential/differential.test.mjs";
import { ensembles } from "./ensembles/ensembles.test.mjs";
import { files } from "./file-tools.test.mjs";
import { words } from "./four-letter-words.test.mjs";
import { javaRegex } from "./java-regex.test.mjs";
import { javaClasspath, PREVIOUS_APACHE_VERSION, startApache } from "./lib/apache.mjs";
import { must, run } from "./lib/command.mjs";
import { repoDir } from "./lib/paths.mjs";
import { startProxy } from "./lib/proxy.mjs";
import { startVivarium } from "./lib/vivarium.mjs";
import { everythingProperties } from "./lib/write-everything.mjs";
import { membership } from "./membership/membership.test.mjs";
import { openapi } from "./openapi.test.mjs";
import { operations } from "./operations/operations.test.mjs";
import { outage } from "./outage/outage.test.mjs";
import { readers } from "./readers/read-only.test.mjs";
import { recipes } from "./recipes/recipes.test.mjs";
import { rest } from "./rest.test.mjs";
import { fips } from "./sasl/fips.test.mjs";
import { sasl } from "./sasl/sasl.test.mjs";
import { shell } from "./shell/shell.test.mjs";
import { testRunners } from "./test-runners.test.mjs";
import { certificates, tls } from "./tls/tls.test.mjs";

/** What is more than one program against one server; each runs as it sees fit, and gives its rows of the table. */
const parts = [
  bindings,
  clientApache,
  recipes,
  clientEnsemble,
  outage,
  readers,
  ensembles,
  membership,
  moves,
  files,
  words,
  admin,
  backup,
  ...operations,
  rest,
  openapi,
  console_,
  differential,
  audit,
  sasl,
  fips,
  javaRegex,
  shell,
  tls,
  certificates,
];
/** These compare Vivarium with Apache's server. */
const needVivarium = new Set([
  openapi,
  ensembles,
  membership,
  words,
  admin,
  backup,
  differential,
  audit,
  fips,
  javaRegex,
]);
const known = [...clients, ...testRunners, ...parts];

const usage = `usage: npm run interop -- [--only name,...] [--except name,...] [--against apache|vivarium|both] [--verbose] [--long] [--prepare]
  --only      ${known.map(({ name }) => name).join(", ")}
  --except    all but these
  --against   which servers (default both)
  --verbose   show every check and the programs' own output
  --long      more of what takes long: ensembles with larger trees and more turns
  --prepare   only fetch and build
  --no-build  run Vivarium as it was built last

usage: npm run interop -- --systems [--only name,...] [--on column,...] [--acts act,...] [--verbose] [--write-docs]
Whole systems instead, which takes more than an hour: docs/powered-by.md.
  --only        kafka, hbase, bookkeeper, solr, clickhouse, patroni, pulsar
  --on          apache (three servers), one, three (of ours)
  --acts        life, crashes, membership, migration, security
  --write-docs  put the results into that page`;

const { values: options } = parseArgs({
  options: {
    only: { type: "string" },
    except: { type: "string" },
    against: { type: "string", default: "both" },
    verbose: { type: "boolean", default: false },
    long: { type: "boolean", default: false },
    prepare: { type: "boolean", default: false },
    "no-build": { type: "boolean", default: false },
    systems: { type: "boolean", default: false },
    on: { type: "string" },
    acts: { type: "string" },
    "write-docs": { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});

const servers = { apache: startApache, vivarium: startVivarium };

function chosen() {
  const names = options.only?.split(",");
  const leftOut = options.except?.split(",") ?? [];
  const isChosen = ({ name }) => (names?.includes(name) ?? true) && !leftOut.includes(name);
  const wrong = [...(names ?? []), ...leftOut].find((name) => !known.some((each) => each.name === name));
  if (wrong) throw new Error(`${wrong}: there is no such client or part\n${usage}`);
  if (!["both", ...Object.keys(servers)].includes(options.against))
    throw new Error(`--against ${options.against}\n${usage}`);
  return {
    list: clients.filter(isChosen),
    runners: testRunners.filter(isChosen),
    parts: parts.filter(isChosen),
    against: options.against === "both" ? Object.keys(servers) : [options.against],
  };
}

/** Reads the lines a client's program printed. */
function readChecks({ stdout, code, signal, timedOut, stderr }) {
  const lines = stdout.split("\n");
  const ok = lines.filter((line) => line.startsWith("ok ")).map((line) => line.slice(3));
  const failures = lines.filter((line) => line.startsWith("FAIL ")).map((line) => line.slice(5));
  const isComplete = lines.some((line) => line.startsWith("passed "));
  if (!isComplete || (code !== 0 && failures.length === 0)) {
    const how = timedOut ? "did not end in time" : `ended with ${code ?? signal}`;
    failures.push(`the program ${how}: ${stderr.trim().split("\n").slice(-3).join(" | ").slice(0, 600)}`);
  }
  return { ok, failures };
}

/** Runs one client's program against a server of its own. */
async function runClient(client, serverName) {
  const startedAt = Date.now();
  const server = await servers[serverName]({ config: { tickTime: 500 }, properties: everythingProperties });
  const proxy = await startProxy(server);
  try {
    const target = {
      address: `127.0.0.1:${proxy.port}`,
      controlPort: String(proxy.controlPort),
      direct: server.hostPort,
    };
    const { file, args, env } = await client.command(target);
    const result = await run(file, args, { env, timeoutMs: 120_000 });
    if (options.verbose) console.log(`--- ${client.name} against ${serverName}\n${result.stdout}${result.stderr}`);
    const checks = readChecks(result);
    if (server.hasExited) checks.failures.push(`the server ended: ${server.output.slice(-600)}`);
    return { ...checks, seconds: (Date.now() - startedAt) / 1000 };
  } finally {
    proxy.stop();
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  }
}

const failed = (problem) => ({ ok: [], failures: [String(problem.message ?? problem)], seconds: 0 });

/** Fetches and builds what a client needs; a client that cannot be had is a failure, said loudly. */
async function prepareAll(list) {
  const broken = new Map();
  for (const client of list) {
    await client.prepare().catch((problem) => {
      console.error(`interop: ${client.title} cannot be prepared: ${problem.message}`);
      broken.set(client.name, problem);
    });
  }
  return broken;
}

const cell = ({ ok, failures, seconds, skipped }) =>
  skipped !== undefined
    ? "SKIPPED"
    : `${failures.length === 0 ? "passed" : "FAILED"} ${ok.length}/${ok.length + failures.length} ${seconds.toFixed(1)} s`;

function printTable(rows, against) {
  const width = Math.max(...rows.map(({ title }) => title.length));
  console.log(`\n${"".padEnd(width)}  ${against.map((name) => name.padEnd(24)).join("")}`);
  for (const { title, results } of rows) {
    const cells = against.map((name) => (results[name] ? cell(results[name]) : "-").padEnd(24));
    console.log(`${title.padEnd(width)}  ${cells.join("")}`.trimEnd());
  }
  const lines = rows.flatMap(({ title, results }) =>
    Object.entries(results).flatMap(([name, { failures }]) =>
      failures.map((line) => `${title} against ${name}: ${line}`),
    ),
  );
  if (lines.length > 0) console.log(`\n${lines.length} failed:\n${lines.join("\n")}`);
  return lines.length === 0;
}

/** Says how it went as soon as it is over; a part that breaks down is a row that failed, and the others still run. */
async function runPart(part, against) {
  const startedAt = Date.now();
  const rows = await part
    .run({ ...options, against, partners: recipePartners })
    .catch((problem) => [{ title: part.name, results: { [against.at(-1)]: failed(problem) } }]);
  if (rows.length === 0) return rows;
  const results = rows.flatMap((row) => Object.values(row.results));
  const [ok, failures] = [results.flatMap((each) => each.ok ?? []), results.flatMap((each) => each.failures)];
  console.log(`part ${part.name}: ${cell({ ok, failures, seconds: (Date.now() - startedAt) / 1000 })}`);
  for (const line of failures) console.log(`  FAIL ${line}`);
  return rows;
}

async function build() {
  if (!options["no-build"]) await must(process.execPath, [join(repoDir, "scripts", "setup.mjs")]);
}

async function main() {
  if (options.help) {
    console.log(usage);
    return true;
  }
  if (options.systems) {
    await build();
    await javaClasspath();
    return (await import("./systems/index.mjs")).runSystems(options);
  }
  const { list, runners, parts: chosenParts, against } = chosen();
  if (against.includes("vivarium")) await build();
  await javaClasspath();
  if (options.prepare) await javaClasspath(PREVIOUS_APACHE_VERSION);
  const broken = await prepareAll(list);
  if (options.prepare) return broken.size === 0;
  const rows = [];
  for (const client of list) {
    const results = {};
    for (const name of against) {
      const problem = broken.get(client.name);
      results[name] = problem ? failed(problem) : await runClient(client, name).catch(failed);
      console.log(`${client.title} against ${name}: ${cell(results[name])}`);
    }
    rows.push({ title: client.title, results });
  }
  for (const runner of runners) rows.push(...(await runner.run({ against })));
  for (const part of chosenParts) {
    if (needVivarium.has(part) && !against.includes("vivarium")) continue;
    rows.push(...(await runPart(part, against)));
  }
  return printTable(rows, against);
}

process.exitCode = (await main()) ? 0 : 1;
