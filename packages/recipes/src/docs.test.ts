import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const docs = new URL("../../../docs/", import.meta.url);

test("every supported feature in the comparison table links to an existing test", () => {
  const rows = readFileSync(new URL("reference/recipe-comparison.md", docs), "utf8")
    .split("\n")
    .filter((line) => line.includes(" | yes"));
  assert.ok(rows.length > 15);
  for (const row of rows) {
    const [, path = "", title = ""] = /\]\((\S+) "([^"]+)"\)/.exec(row) ?? [];
    assert.ok(readFileSync(new URL(`reference/${path}`, docs), "utf8").includes(title), row);
  }
});
