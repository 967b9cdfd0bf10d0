/** Checks known-bugs.md: every listed bug has a row, and every row links to a test. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { Scenario } from "./scenario.ts";

const folder = new URL("./", import.meta.url);
const page = readFileSync(new URL("known-bugs.md", folder), "utf8");

interface Row {
  readonly bugs: readonly string[];
  readonly shownBy: string;
  readonly line: string;
}

const rows: Row[] = page
  .split("\n")
  .filter((line) => line.startsWith("| ") && !line.startsWith("| Bug "))
  .map((line) => {
    const cells = line.slice(2, -2).split(" | ");
    return { bugs: (cells[0] ?? "").split(", "), shownBy: cells[3] ?? "", line };
  });

/** The number of bugs on the page: those collected from other projects, plus those found in Vivarium. */
const EXPECTED = 170;

test("known-bugs.md lists every bug exactly once", () => {
  const bugs = rows.flatMap(({ bugs }) => bugs);
  assert.equal(new Set(bugs).size, bugs.length);
  assert.equal(bugs.length, EXPECTED);
});

for (const { bugs, shownBy, line } of rows) {
  test(`${bugs.join(", ")}: the linked test exists`, async () => {
    if (shownBy === "—") return assert.match(line, /\| Not applicable: [^|]+ \|/, "a reason");
    const links = [...shownBy.matchAll(/\]\(([^\s)]+)(?: "([^"]+)")?\)/g)];
    assert.ok(links.length > 0, "a link");
    for (const [, path = "", name = ""] of links) {
      if (path.endsWith(".txt")) {
        const rule = /^# rule: (\w+)$/m.exec(readFileSync(new URL(path, folder), "utf8"))?.[1];
        assert.equal(rule ?? "", name, path);
      } else if (path.endsWith(".test.ts")) {
        assert.ok(readFileSync(new URL(path, folder), "utf8").includes(`"${name}"`) && name !== "", path);
      } else await assertHasScenario(path, bugs);
    }
  });
}

async function assertHasScenario(path: string, bugs: readonly string[]): Promise<void> {
  const { scenarios } = (await import(new URL(path, folder).href)) as { scenarios: readonly Scenario[] };
  assert.ok(
    scenarios.some(({ about }) => bugs.some((bug) => about.includes(bug))),
    `no scenario in ${path} lists ${bugs.join(" or ")}`,
  );
}
