import assert from "node:assert/strict";
import { test } from "node:test";
import { personPrinter } from "./person.ts";

test("a long text is cut by its bytes, between two letters, and what is said to be left is not shown", () => {
  const { node } = personPrinter({ hasColours: false, width: () => 80 });
  const data = Buffer.from(`a${"é".repeat(40_000)}`);
  const shown = String(node({ kind: "node", path: "/a", data, form: "text" }).content);
  assert.match(shown, /^aé+\n… 14,465 more bytes;/);
  assert.equal(shown.indexOf("\n"), 1 + (64 * 1024 - 2) / 2);
});
