// Finds the test files, and classifies them by their paths. Paths are relative to the root, and use "/" on every platform.
import { readdirSync, statSync } from "node:fs";
import { join, relative, resolve, sep } from "node:path";
import { root } from "./setup.mjs";

const SEARCHED_FOLDERS = ["benchmarks", "examples", "packages", "scripts", "tests"];
/** Hidden folders are caches. `npm pack` copies examples into the packages. */
const SKIPPED_FOLDER = /\/(\.[^/]*|dist|node_modules|testdata)$|^packages\/[^/]+\/examples$/;
const TEST_FILE = /\.test\.(tsx?|m?js)$/;
/** The tests that `npm run interop` runs, because they need third-party software. */
const INTEROP_TEST = /^tests\/interop\/.*(?<!\.unit)\.test\.mjs$|^examples\/testing-(jest|vitest)\//;

function* filesIn(folder) {
  for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
    const path = `${folder}/${entry.name}`;
    if (!entry.isDirectory()) yield path;
    else if (!SKIPPED_FOLDER.test(path)) yield* filesIn(path);
  }
}

/** Returns the file that Node.js runs for a source file. */
const compiled = (source) => source.replace(/\/src\/(.*)\.tsx?$/, "/dist/$1.js");

function findTestSources() {
  return SEARCHED_FOLDERS.flatMap((folder) => [...filesIn(folder)])
    .filter((path) => TEST_FILE.test(path) && !INTEROP_TEST.test(path))
    .sort();
}

/** Returns the files of `npm test` and `npm run test:integration`, with the paths that they have once they are compiled. */
export function findTestFiles() {
  return findTestSources().map(compiled);
}

/**
 * Returns the test files that a filter selects, as {@link findTestFiles} does.
 *
 * @param {string} filter the path of a folder, of a test, or of the source file beside a test; or else any part of a test's path
 * @param directory where a relative path starts
 */
export function matchingTestFiles(filter, directory = root) {
  const start = existingPath(filter, directory);
  const part = filter.replaceAll(sep, "/");
  const matches = (path) => (start === undefined ? path.includes(part) : path.startsWith(start));
  return findTestSources()
    .filter((source) => matches(source) || matches(compiled(source)))
    .map(compiled);
}

/** If a filter names a file or folder, returns how the paths of its tests start. A single word, such as `docs`, names none. */
function existingPath(filter, directory) {
  const absolute = resolve(directory, filter);
  const stats = /[./\\]/.test(filter) ? statSync(absolute, { throwIfNoEntry: false }) : undefined;
  if (stats === undefined) return undefined;
  const path = relative(root, absolute).replaceAll(sep, "/");
  if (stats.isDirectory()) return path === "" ? "" : `${path}/`;
  return TEST_FILE.test(path) ? path : path.replace(/\.\w+$/, ".");
}

/** Returns the TypeScript projects that test files need, as arguments for `tsc -b`. Without arguments, it builds all. */
export function projectsOf(files) {
  // Tests outside the packages start programs that their imports do not show, and the bundle contains every package.
  if (files.some((path) => !path.startsWith("packages/") || needsBundle(path))) return [];
  const projects = files.map((path) => `packages/${path.split("/")[1]}/tsconfig.test.json`);
  // scripts/test-preload.mjs imports tests/support.
  return [...new Set(projects), "tests/support"];
}

/** Whether a file belongs to `npm run test:integration` instead of `npm test`. */
export const isSlow = (path) => /^(tests|benchmarks)\/|\.slow\.test\./.test(path);

/**
 * Whether a file tests the command as it is published. Any other test that starts the command gets the compiler's output
 * if the bundle is out of date.
 */
export const needsBundle = (path) =>
  /^tests\/(integration\/dist\/cli|fault-injection)\/|\/(smoke|all-commands\.slow)\.test\./.test(path);
