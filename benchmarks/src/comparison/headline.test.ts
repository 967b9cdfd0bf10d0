import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { againstBaseline, REASONS, readmeSection, reasonsSection } from "./headline.ts";
import { parseResults } from "./results.ts";

const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");
const results = parseResults(read("docs/bench/latest.json"));

/** Returns the published medians of Vivarium and of Apache ZooKeeper. */
function mediansOf(key: string): [vivarium: number, apache: number] {
  const row = againstBaseline(results, key);
  assert.ok(row?.peer, `the published results do not compare ${key}`);
  return [row.candidate.median, row.peer.spread.median];
}

function winnerOf(key: string): string {
  const [vivarium, apache] = mediansOf(key);
  const isMoreBetter = results.metrics[key]?.better === "more";
  if (vivarium === apache) return "neither";
  return vivarium > apache === isMoreBetter ? "Vivarium" : "Apache";
}

for (const [page, name, section] of [
  ["README.md", "reasons", reasonsSection(results)],
  ["README.md", "table", readmeSection(results)],
] as const) {
  test(`${page} has the ${name} of the published results`, () => {
    assert.ok(read(page).includes(section), "run: npm run bench -- --from docs/bench/latest.json --write-docs");
  });
}

for (const { key, title } of REASONS) {
  test(`the published results support the reason "${title}"`, () => assert.equal(winnerOf(key), "Vivarium"));
}

test("the published crowd supports what the performance page says about it", () => {
  assert.deepEqual(mediansOf("crowd.rolling-restart.clients"), [9000, 9000]);
  assert.deepEqual(mediansOf("crowd.rolling-restart.stops"), [9, 1]);
  for (const row of ["disconnections", "expired", "unrecovered"])
    assert.equal(mediansOf(`crowd.rolling-restart.${row}`)[0], 0, row);
});

test("Apache ZooKeeper wins a row of the README's table", () => {
  assert.ok(["sequential.leader", "capacity.reading.512"].map(winnerOf).includes("Apache"));
});
