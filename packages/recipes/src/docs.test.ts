/** Runs the code examples in docs/recipes unchanged, with a separate server for each page. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import * as client from "@vivarium/client";
import { TestServer } from "@vivarium/testkit";
import * as recipes from "./index.ts";

const docs = new URL("../../../docs/", import.meta.url);
const pages = readdirSync(new URL("recipes/", docs)).map((name) => `recipes/${name}`);

type Run = (names: object) => Promise<void>;
const AsyncFunction = (async () => undefined).constructor as new (names: string, body: string) => Run;

for (const page of pages) {
  const text = readFileSync(new URL(page, docs), "utf8");
  const examples = [...text.matchAll(/^```js\n(.*?)^```/gms)].map(([, code = ""]) => code);
  test(`${page}: ${examples.length} examples run`, async () => {
    assert.ok(examples.length > 0);
    const server = await TestServer.start({ time: "virtual" });
    try {
      await server.seed({ app: { report: "" }, report: "" });
      const connect = (_: string): Promise<client.ZooKeeper> => server.connect({ chroot: "/app" });
      for (const code of examples) {
        const body = code.replaceAll(/^import .*$/gm, "");
        const names = { ...client, ...recipes, connect, console: { ...console, log() {} }, zk: await server.connect() };
        // Do not inject names that the example declares itself.
        const injectedNames = Object.keys(names).filter((name) => !new RegExp(`^const ${name}\\b`, "m").test(body));
        await server.advanceUntil(new AsyncFunction(`{ ${injectedNames.join(", ")} }`, body)(names));
      }
    } finally {
      await server.stop();
    }
  });
}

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
