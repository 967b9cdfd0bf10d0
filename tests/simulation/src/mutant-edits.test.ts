// Checks in seconds that the edits of every mutant of the server still match the built code. It runs no mutant.
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { applyEdits, withoutRules, ZAB_RULES } from "@vivarium/test-support/mutants";
import { SWITCHED_EDITS } from "./reconnects/testing/mutants.ts";
import { DURABILITY_BUGS } from "./testing/durability-bugs.ts";
import { editsOf, type ScenarioModule } from "./testing/test-scenarios.ts";

for (const rule of ZAB_RULES) {
  test(`the edits match: ${rule} in tests/support/src/mutants/zab-rules.ts`, () => void applyEdits(withoutRules(rule)));
}

for (const { title, edits } of DURABILITY_BUGS) {
  test(`the edits match: "${title}" in testing/durability-bugs.ts`, () => void applyEdits(edits));
}

test("the edits match: reconnects/testing/mutants.ts", () => void applyEdits(SWITCHED_EDITS));

const scenarioFiles = readdirSync(new URL("../src/scenarios/", import.meta.url))
  .filter((name) => !name.endsWith(".test.ts"))
  .map((name) => `scenarios/${name}`);

for (const file of [...scenarioFiles, "faults/duplicate-sessions.ts", "recipes/mutants.ts"]) {
  const { scenarios = [] } = (await import(`./${file.replace(/\.ts$/, ".js")}`)) as Partial<ScenarioModule>;
  for (const scenario of scenarios) {
    test(`the edits match: "${scenario.title}" in ${file}`, () => {
      for (const mutant of scenario.mutants) applyEdits(editsOf(scenario, mutant));
    });
  }
}
