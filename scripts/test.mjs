// `npm test [-- FILTER ...]`: installs, builds, and runs every test that needs only Node.js. A filter selects the test
// files whose path contains it: `npm test -- jute`, `npm test -- dist/tree/quota`.
// `npm run coverage` and `npm run test:watch` run this script with `--coverage` and `--watch`.
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative, sep } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { root, setup, typeScriptProjects } from "./setup.mjs";

const words = process.argv.slice(2);
if (words.includes("--help")) {
  console.log("usage: npm test [-- word ...]\nA word picks the test files whose path contains it.");
  process.exit(0);
}

setup();

/** Returns the compiled test files of one project. */
function testsOf(name) {
  const dist = join(root, name, "dist");
  return readdirSync(dist, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".test.js"))
    .map((path) => relative(root, join(dist, path)));
}

// These two interop tests do not need Java.
const files = typeScriptProjects
  .flatMap(testsOf)
  .concat(
    join("tests", "interop", "differential", "comparer.test.mjs"),
    join("tests", "interop", "lib", "data-dir.test.mjs"),
  )
  .concat(join("scripts", "docs", "pages.test.mjs"), join("scripts", "docs", "tutorial.test.mjs"))
  .concat(join("scripts", "constant-bindings.test.mjs"))
  .filter((path) => words.length === 0 || words.some((word) => path.includes(word.replaceAll("/", sep))))
  .sort();
if (files.length === 0) {
  console.error(`No test file matches ${words.join(" ")}.`);
  process.exit(1);
}

// Poison freed buffers so that use-after-free fails the tests. See docs/memory.md.
const poison = pathToFileURL(join(root, "scripts", "poison-memory.mjs")).href;

// The tests use only their own CAs. Loading extra CA certificates would add 0.1 s to each of hundreds of processes.
delete process.env.NODE_EXTRA_CA_CERTS;

// Use the spec reporter even without a terminal. It prints the totals and the failures last.
const { status, error } = spawnSync(
  process.execPath,
  [
    "--enable-source-maps",
    `--import=${poison}`,
    "--test",
    "--test-reporter=spec",
    `--test-concurrency=${availableParallelism()}`,
    ...files,
  ],
  { cwd: root, stdio: "inherit" },
);
if (error) throw error;
process.exit(status ?? 1);
