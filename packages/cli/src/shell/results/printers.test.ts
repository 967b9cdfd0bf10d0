import assert from "node:assert/strict";
import { test } from "node:test";
import { json } from "./json.ts";
import { plain } from "./plain.ts";
import { type Printer, print } from "./printer.ts";
import { notice, type Result, value } from "./result.ts";
import { sessionText } from "./stat-text.ts";
import { ttyPrinter } from "./tty.ts";

const tty = ttyPrinter({ useColor: false, width: () => 12 });
const render = (printer: Printer, result: Result): string => print(printer, result).content.toString();

test("a hex dump has zkCli's layout, with a padded last row", () => {
  const data = Buffer.from("0123456789abcde\x7f\x1f ~");
  assert.deepEqual(render(plain, { kind: "node", path: "/a", data, form: "hex" }).split("\n").slice(2), [
    "+--------+-------------------------------------------------+----------------+",
    "|00000000| 30 31 32 33 34 35 36 37 38 39 61 62 63 64 65 7f |0123456789abcde.|",
    "|00000010| 1f 20 7e                                        |. ~             |",
    "+--------+-------------------------------------------------+----------------+",
    "",
  ]);
});

test("raw output has the exact bytes and no trailing newline", () => {
  const data = Buffer.from([0xc0, 0xff]);
  assert.deepEqual(print(plain, { kind: "node", path: "/a", data, form: "raw" }), { content: data, to: "out" });
});

test("a table is tab-separated in a pipe, one object per row in JSON, and aligned on a terminal", () => {
  const rows = [
    ["a", 1200],
    ["longer", 3],
  ];
  const table: Result = { kind: "table", columns: ["name", "size"], rows };
  assert.equal(render(plain, table), "a\t1200\nlonger\t3\n");
  assert.equal(render(json, table), '{"name":"a","size":1200}\n{"name":"longer","size":3}\n');
  assert.equal(render(tty, table), "name     size\na       1,200\nlonger      3\n");
});

test("on a terminal, children fill columns from top to bottom within the terminal width", () => {
  const names = ["aa", "bb", "cc", "dd", "ee"];
  assert.equal(render(tty, { kind: "children", path: "/", names }), "aa  cc  ee\nbb  dd\n");
});

test("every printer sends notices to standard error", () => {
  for (const printer of [plain, json, tty]) assert.equal(print(printer, notice("note")).to, "err");
});

test("64-bit IDs are printed in hexadecimal without losing precision", () => {
  assert.equal(render(json, value({ id: 0x100_0000_0000_0001n })), '{"id":"0x100000000000001"}\n');
  assert.equal(sessionText(-2n), "0xfffffffffffffffe");
});
