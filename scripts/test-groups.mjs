// The unit tests of one package share a process. Loading and optimizing the code takes longer than most test files do.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";

/** The modules whose tests take as long as those of a package. Each has its own process. */
const LARGE_MODULES = ["ensemble/integrity", "ensemble", "tls"].map((name) => `packages/server/dist/${name}`);

/** Returns a file's large module, its package, or else its own folder. */
const groupOf = (path) =>
  LARGE_MODULES.find((folder) => path.startsWith(`${folder}/`)) ?? /^(packages\/[^/]+|.*)\//.exec(path)[1];

/** Writes a script for each group of test files, and returns the paths. They are deleted when this process exits. */
export function writeGroups(files) {
  const directory = mkdtempSync(join(tmpdir(), "vivarium-tests-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
  const runner = new URL("./run-test-files.mjs", import.meta.url);
  // The runner starts the scripts in the order of their names. The server's take longest, so they go first.
  return [...new Set(files.map(groupOf))].map((group) => {
    const rank = group.startsWith("packages/server") ? 1 : 2;
    const script = join(directory, `${rank}-${group.replaceAll("/", "-")}.mjs`);
    const members = files.filter((path) => groupOf(path) === group);
    writeFileSync(
      script,
      `import { runTestFiles } from "${runner}";\nawait runTestFiles(${JSON.stringify(members)});\n`,
    );
    return script;
  });
}
