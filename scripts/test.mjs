// `npm test [-- FILTER ...]`: installs, builds, and runs the unit tests. A filter selects the test files whose path
// contains it: `npm test -- jute`, `npm test -- dist/tree/quota`.
// `npm run test:integration`, `npm run coverage` and `npm run test:watch` run this script with an option.
import { spawn, spawnSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { join, sep } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { bundle, compile, install, root } from "./setup.mjs";
import { findTestFiles, isSlow, needsBundle } from "./test-files.mjs";
import { writeGroups } from "./test-groups.mjs";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    integration: { type: "boolean", default: false },
    coverage: { type: "boolean" },
    watch: { type: "boolean" },
    verbose: { type: "boolean" },
    help: { type: "boolean" },
  },
});
if (values.help) {
  console.log(`usage: npm test [-- FILTER ...]                  Run the unit tests
       npm run test:integration [-- FILTER ...]  Run the slow tests: tests/, benchmarks/ and *.slow.test.ts
       npm run coverage [-- FILTER ...]          Also report code coverage, as text and in coverage/index.html
       npm run test:watch [-- FILTER ...]        Rebuild and rerun the affected tests when a source file changes

A filter selects the test files whose path contains it. With a filter, npm test also selects from the slow tests.
--verbose also prints the title of each test, and all that the tests print.`);
  process.exit(0);
}

const filters = positionals.map((filter) => filter.replaceAll(sep, "/"));

install();
compile();

function isSelected(path) {
  if (filters.length === 0) return isSlow(path) === values.integration;
  return (isSlow(path) || !values.integration) && filters.some((filter) => path.includes(filter));
}

const files = findTestFiles().filter(isSelected);
// Every filter must match, so that a moved test cannot silently drop out of CI.
const unmatched = filters.filter((filter) => !files.some((path) => path.includes(filter)));
if (files.length === 0 || unmatched.length > 0) {
  console.error(`No test file matches ${unmatched.join(" ")}.`);
  process.exit(1);
}

if (files.some(needsBundle)) bundle();

const preload = pathToFileURL(join(root, "scripts", "test-preload.mjs")).href;

// The tests use only their own CAs. Loading extra CA certificates would add 0.1 s to each of hundreds of processes.
delete process.env.NODE_EXTRA_CA_CERTS;

const reporters = [
  ...(values.verbose || values.watch ? ["spec"] : []),
  // This reporter prints the failures at the end, which watch mode never reaches.
  ...(values.watch ? [] : [new URL("./test-reporter.mjs", import.meta.url)]),
];

const testArgs = [
  "--enable-source-maps",
  `--import=${preload}`,
  "--test",
  ...reporters.flatMap((reporter) => [`--test-reporter=${reporter}`, "--test-reporter-destination=stdout"]),
  `--test-concurrency=${availableParallelism()}`,
  ...(values.watch ? ["--watch"] : []),
  // In watch mode, the runner must know which file imports what.
  ...(values.watch ? files : [...files.filter(isSlow), ...writeGroups(files.filter((path) => !isSlow(path)))]),
];

const c8Args = [
  join(root, "node_modules", "c8", "bin", "c8.js"),
  "--reporter=text-summary",
  "--reporter=html",
  // Apply the patterns to the TypeScript sources, after source mapping.
  "--exclude-after-remap",
  "--include=packages/*/src/**",
  "--exclude=**/*.test.ts",
  "--exclude=**/testing/**",
  "--exclude=packages/recipes/src/contract/**",
  // Merge the per-process data one file at a time. The full suite produces too much to load at once.
  "--merge-async",
];

/** @type {import("node:child_process").SpawnOptions} */
const options = { cwd: root, stdio: "inherit" };
if (values.watch) {
  // tsc recompiles changed sources, and the test runner reruns the tests that import a changed output file.
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  // The tsc script does not forward signals to the native compiler that it starts, so stop its entire process group.
  const detached = process.platform !== "win32";
  const compiler = spawn(process.execPath, [tsc, "-b", "--watch", "--preserveWatchOutput"], { ...options, detached });
  const runner = spawn(process.execPath, testArgs, options);
  process.on("exit", () => {
    if (compiler.exitCode === null && compiler.signalCode === null)
      process.kill(detached ? -compiler.pid : compiler.pid);
    runner.kill();
  });
  for (const child of [compiler, runner]) child.on("exit", (code) => process.exit(code ?? 1));
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(0));
} else {
  const args = values.coverage ? [...c8Args, process.execPath, ...testArgs] : testArgs;
  const { status, error } = spawnSync(process.execPath, args, options);
  if (error) throw error;
  if (values.coverage) console.log(`HTML report: ${pathToFileURL(join(root, "coverage", "index.html"))}`);
  process.exit(status ?? 1);
}
