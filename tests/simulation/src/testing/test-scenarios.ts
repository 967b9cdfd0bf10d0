import assert from "node:assert/strict";
import { register } from "node:module";
import { test } from "node:test";
import type { Edit, Mutant, Scenario } from "../scenarios/scenario.ts";

interface ScenarioModule {
  readonly scenarios: readonly Scenario[];
}

/**
 * Registers the scenarios of one file as tests, each against the unmodified servers and against each of its mutants.
 *
 * @param testUrl the URL of "x.test.js"; the scenarios are imported from "x.js"
 */
export async function testScenarios(testUrl: string): Promise<void> {
  const url = testUrl.replace(/\.test\.js$/, ".js");
  const { scenarios } = (await import(url)) as ScenarioModule;
  const editSets: Edit[][] = [];
  for (const scenario of scenarios) {
    add(scenario, scenario.title, null, ({ run }) => run({}));
    for (const mutant of scenario.mutants) {
      const rules = "without" in mutant ? { [mutant.without]: false } : {};
      const title = `${scenario.title}: fails when ${describeMutant(mutant)}`;
      add(scenario, title, mutant, ({ run }) => assert.rejects(async () => run(rules, mutant.fails), mutant.fails));
    }
  }
  register("./mutant-hooks.js", import.meta.url, { data: editSets });

  function add(
    scenario: Scenario,
    title: string,
    mutant: Mutant | null,
    act: (loadedScenario: Scenario) => unknown,
  ): void {
    const edits = editsOf(scenario, mutant);
    if (edits.length === 0) {
      test(title, async () => void (await act(scenario)));
      return;
    }
    const number = editSets.push(edits) - 1;
    test(title, async () => {
      const { scenarios } = (await import(`${url}?mutant=${number}`)) as ScenarioModule;
      await act(scenarios.find(({ title }) => title === scenario.title) as Scenario);
    });
  }
}

function editsOf({ setupEdits = [] }: Scenario, mutant: Mutant | null): Edit[] {
  const edits = [...setupEdits];
  if (mutant !== null && "file" in mutant) edits.push(mutant, ...(mutant.also ?? []));
  return edits.map(({ file, from, to }) => ({ file, from, to }));
}

function describeMutant(mutant: Mutant): string {
  return "without" in mutant ? `${mutant.without} is off` : mutant.bug;
}
