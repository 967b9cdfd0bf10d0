// Finds the test files, and classifies them by their paths. Paths are relative to the root, and use "/" on every platform.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { root } from "./setup.mjs";

const SEARCHED_FOLDERS = ["benchmarks", "examples", "packages", "scripts", "tests"];
/** Hidden folders are caches. `npm pack` copies examples into the packages. */
const SKIPPED_FOLDER = /\/(\.[^/]*|node_modules|testdata)$|^packages\/[^/]+\/examples$/;
/** Compiled TypeScript tests, and JavaScript tests. */
const TEST_FILE = /\.test\.m?js$/;
/** The tests that `npm run interop` runs, because they need third-party software. */
const INTEROP_TEST = /^tests\/interop\/.*(?<!\.unit)\.test\.mjs$|^examples\/testing-(jest|vitest)\//;

function* filesIn(folder) {
  for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
    const path = `${folder}/${entry.name}`;
    if (!entry.isDirectory()) yield path;
    else if (!SKIPPED_FOLDER.test(path)) yield* filesIn(path);
  }
}

/** Returns the files of `npm test` and `npm run test:integration`. The TypeScript projects must have been compiled. */
export function findTestFiles() {
  return SEARCHED_FOLDERS.flatMap((folder) => [...filesIn(folder)])
    .filter((path) => TEST_FILE.test(path) && !INTEROP_TEST.test(path))
    .sort();
}

/** Whether a file belongs to `npm run test:integration` instead of `npm test`. */
export const isSlow = (path) => /^(tests|benchmarks)\/|\.slow\.test\./.test(path);

/**
 * Whether a file tests the command as it is published. Any other test that starts the command gets the compiler's output
 * if the bundle is out of date.
 */
export const needsBundle = (path) =>
  /^tests\/(integration\/dist\/cli|fault-injection)\/|\/(smoke|all-commands\.slow)\.test\./.test(path);
