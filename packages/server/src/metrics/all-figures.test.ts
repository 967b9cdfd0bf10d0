// The table of figures against what a real Apache ZooKeeper 3.9.5 gives (tests/interop/capture/metrics.mjs), and against its page.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { figureRows } from "./all-figures.ts";
import { metricsPage } from "./metrics-page.ts";
import { notHere } from "./not-here.ts";

const at = (path: string) => new URL(`../../${path}`, import.meta.url);

interface Metric {
  name: string;
  kind: string;
  /** Labels that were seen; a metric that had nothing to tell has none. */
  labels: string[];
}

const apaches: Metric[] = readFileSync(at("src/service/testdata/apache-3.9.5-metrics.txt"), "utf8")
  .trim()
  .split("\n")
  .map((line) => {
    const [name = "", kind = "", labels = ""] = line.split(" ");
    return { name, kind, labels: labels.split(",").filter((label) => label !== "") };
  });

const rows = new Map(
  Object.values(figureRows)
    .flat()
    .map(({ described }) => [described.name, described]),
);

test("each metric of Apache ZooKeeper is here, of the same kind and with the same labels, or has a reason not to be", () => {
  const missing = new Set(notHere.flatMap(({ names }) => names));
  for (const { name, kind, labels } of apaches) {
    const row = rows.get(name);
    assert.notEqual(row === undefined, !missing.has(name), `${name} is in one of the two tables`);
    if (row === undefined) continue;
    assert.equal(row.kind, kind, name);
    if (row.kind === "summary" && labels.length > 0)
      assert.equal(row.isDetailed, labels.includes("quantile=0.99"), name);
    if (labels.length > 0) assert.equal(row.keyedBy !== undefined, labels.includes("key"), name);
  }
  const known = new Set(apaches.map(({ name }) => name));
  assert.deepEqual(
    [...missing].filter((name) => !known.has(name)),
    [],
    "no reason for what nobody misses",
  );
});

test("docs/metrics.md is current (else run: node scripts/metrics-page.mjs)", () => {
  assert.equal(readFileSync(at("../../docs/metrics.md"), "utf8"), metricsPage());
});
