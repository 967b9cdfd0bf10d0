/** Tests that the budget check is repeatable and detects injected regressions. */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { budgets } from "./budgets.ts";
import { compare } from "./compare.ts";
import { figures } from "./figures.ts";
import type { Measured } from "./measure.ts";
import { measureAll } from "./run-guard.ts";
import type { PlantName } from "./testing/plants.ts";
import { workloads } from "./workloads.ts";

const WORKLOAD = "setData 1 KiB";
const plantedMain = fileURLToPath(new URL("./testing/planted-main.js", import.meta.url));

async function measured(plant: PlantName): Promise<Measured> {
  const found = await measureAll({ names: [WORKLOAD], program: [plantedMain, plant] });
  return found.get(WORKLOAD) as Measured;
}

let sound: Measured;
before(async () => {
  sound = await measured("none");
});

async function worseFigures(plant: PlantName): Promise<string[]> {
  const { worse } = compare({ workload: WORKLOAD, measured: await measured(plant), budget: sound.figures });
  return worse.map(({ figure }) => figure);
}

/** The metrics that each regression must exceed. Others may be exceeded too, because extra work also allocates. */
const expected: readonly [plant: PlantName, figures: string[]][] = [
  ["copies what arrives", ["buffers", "copied"]],
  ["a closure per write", ["heap"]],
  ["another turn per write", ["deferred"]],
  ["a timer per write", ["timers"]],
  ["syncs twice", ["diskSyncs", "turns"]],
];

for (const [plant, figures] of expected) {
  test(`the regression "${plant}" exceeds the budget for ${figures.join(" and ")}`, async () => {
    const found = await worseFigures(plant);
    assert.deepEqual(
      figures.filter((figure) => found.includes(figure)),
      figures,
    );
  });
}

test("a repeated measurement gives the same counts and a heap value within the tolerance", async () => {
  assert.deepEqual(await worseFigures("none"), []);
});

test("there is exactly one budget for each workload and metric", () => {
  assert.deepEqual(
    [...budgets.keys()],
    workloads.map(({ name }) => name),
  );
  for (const [workload, budget] of budgets)
    for (const { name } of figures) assert.equal(typeof budget[name], "number", `${workload}: ${name}`);
});
