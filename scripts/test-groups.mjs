// The unit tests of one module share a process. Loading and optimizing the code takes longer than most test files do.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";

/** Returns the first folder below a package's `dist`, or else the file's own folder. */
const groupOf = (path) => /^(packages\/[^/]+\/dist\/[^/]+|.*)\//.exec(path)[1];

/** Writes a script for each group of test files, and returns the paths. They are deleted when this process exits. */
export function writeGroups(files) {
  const directory = mkdtempSync(join(tmpdir(), "vivarium-tests-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
  const runner = new URL("./run-test-files.mjs", import.meta.url);
  return [...new Set(files.map(groupOf))].map((group) => {
    // The reporter shows this name.
    const script = join(directory, `${group.replace(/^packages\/|\/dist\b/g, "").replaceAll("/", "-")}.mjs`);
    const members = files.filter((path) => groupOf(path) === group);
    writeFileSync(
      script,
      `import { runTestFiles } from "${runner}";\nawait runTestFiles(${JSON.stringify(members)});\n`,
    );
    return script;
  });
}
