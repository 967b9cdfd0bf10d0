// `npm test [-- word ...]`: installs, builds, and runs every test that needs only Node.js.
// A word picks the test files whose path contains it: `npm test -- jute`, `npm test -- tree/dist/quota`.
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

/** The built tests of one package. */
function testsOf(name) {
  const dist = join(root, name, "dist");
  return readdirSync(dist, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".test.js"))
    .map((path) => relative(root, join(dist, path)));
}

// Of what compares us with Apache, the comparer and the reader of files need only Node.js.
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

// Who reads memory that is free again must find nonsense. (docs/memory.md)
const poison = pathToFileURL(join(root, "scripts", "poison-memory.mjs")).href;

// Tests trust their own authorities alone. Reading those of a machine costs each of hundreds of processes a tenth of a second.
delete process.env.NODE_EXTRA_CA_CERTS;

// The same reporter everywhere: its closing lines (tests, pass, fail, duration) come last, after them only failures.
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
