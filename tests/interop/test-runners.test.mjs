// The testkit's fixtures under vitest and jest themselves: the examples of docs/testkit-vitest.md and docs/testkit-jest.md.
// Nothing else here needs these runners, so each is installed beside its example, where `npm test` finds it from then on.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { must, run } from "./lib/command.mjs";
import { repoDir } from "./lib/paths.mjs";

async function runExample(name, { program: path, args }) {
  const example = join(repoDir, "examples", `testing-${name}`);
  const program = join(example, "node_modules", ...path);
  if (!existsSync(program)) {
    console.log(`interop: fetching ${name}`);
    await must("npm", ["install", "--no-audit", "--no-fund", "--no-package-lock"], { cwd: example });
  }
  const { stdout, stderr, code } = await run(process.execPath, args(program), { cwd: example });
  const report = JSON.parse(stdout.slice(stdout.indexOf("{")) || "{}");
  const tests = (report.testResults ?? []).flatMap(({ assertionResults }) => assertionResults);
  const ok = tests.filter(({ status }) => status === "passed").map((test) => test.title);
  const failures = tests
    .filter(({ status }) => status !== "passed")
    .map((test) => `${test.title}: ${test.failureMessages}`);
  if (failures.length === 0 && (code !== 0 || ok.length === 0))
    failures.push(`it ended with ${code}: ${stderr.slice(-600)}`);
  return { ok, failures };
}

/** A row of the table that `run.mjs` prints. */
function runner(name, command) {
  const title = `${name} (the testkit's fixtures)`;
  return {
    name,
    async run({ against }) {
      if (!against.includes("vivarium")) return [];
      const startedAt = Date.now();
      const result = await runExample(name, command).catch((error) => ({ ok: [], failures: [error.message] }));
      result.seconds = (Date.now() - startedAt) / 1000;
      console.log(`${title}: ${result.ok.length} passed, ${result.failures.length} failed`);
      return [{ title, results: { vivarium: result } }];
    },
  };
}

export const testRunners = [
  runner("vitest", {
    program: ["vitest", "vitest.mjs"],
    args: (program) => [program, "run", "--reporter=json"],
  }),
  runner("jest", {
    program: ["jest", "bin", "jest.js"],
    args: (program) => ["--experimental-vm-modules", program, "--json"],
  }),
];
