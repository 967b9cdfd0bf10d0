import assert from "node:assert/strict";
import { test } from "node:test";
import { ttyPrinter } from "./tty.ts";

test("long text is truncated at a character boundary, and the number of omitted bytes is shown", () => {
  const { node } = ttyPrinter({ useColor: false, width: () => 80 });
  const data = Buffer.from(`a${"é".repeat(40_000)}`);
  const shown = String(node({ kind: "node", path: "/a", data, form: "text" }).content);
  assert.match(shown, /^aé+\n… 14,465 more bytes;/);
  assert.equal(shown.indexOf("\n"), 1 + (64 * 1024 - 2) / 2);
});
