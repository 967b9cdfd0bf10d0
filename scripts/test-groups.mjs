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
  const membersOf = (group) => files.filter((path) => groupOf(path) === group);
  // The largest groups start first, so that no core is idle at the end. The test runner sorts the scripts by name.
  const groups = [...new Set(files.map(groupOf))].sort((a, b) => membersOf(b).length - membersOf(a).length);
  return groups.map((group, index) => {
    const script = join(directory, `${String(index).padStart(3, "0")}-${group.replaceAll("/", "-")}.mjs`);
    const members = membersOf(group);
    writeFileSync(
      script,
      `import { runTestFiles } from "${runner}";\nawait runTestFiles(${JSON.stringify(members)});\n`,
    );
    return script;
  });
}
