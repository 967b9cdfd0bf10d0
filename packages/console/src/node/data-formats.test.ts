import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { detectFormat, FORMATS, findSyntaxError, fromText, isText, prettyPrint, toText } from "./data-formats.ts";

test("bytes round-trip through every format that can represent them", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), fc.constantFrom(...FORMATS), (bytes, form) => {
      if (form !== "hex" && form !== "base64" && !isText(bytes)) return;
      assert.deepEqual(fromText(toText(bytes, form), form), bytes);
    }),
  );
});

test("the format is detected from the data and the node name", () => {
  const cases: [string, string, string][] = [
    ['{"a":1}', "x", "json"],
    ["{broken", "x", "text"],
    ["<a/>", "x", "xml"],
    ["a: 1\nb: 2", "x", "yaml"],
    ["anything", "app.yaml", "yaml"],
    ["a.b = 1", "x", "properties"],
    ["hello", "x", "text"],
    ["a\0b", "x", "hex"],
  ];
  for (const [text, name, form] of cases) assert.equal(detectFormat(new TextEncoder().encode(text), name), form, text);
});

test("validation errors describe the problem and its location", async () => {
  assert.match((await findSyntaxError("00 0g", "hex")) ?? "", /Line 1: "0g" is not a byte/);
  assert.match((await findSyntaxError("a", "base64")) ?? "", /Invalid Base64/);
  assert.match((await findSyntaxError("{", "json")) ?? "", /JSON/);
  assert.match((await findSyntaxError("a: 1\na: 2", "yaml")) ?? "", /unique at line 2/);
  assert.match((await findSyntaxError("a=\\\\user\nb=\\user", "properties")) ?? "", /Line 2/);
  assert.equal(await findSyntaxError("anything", "text"), undefined);
});

test("formatting JSON changes only whitespace", () => {
  assert.equal(prettyPrint('{"b":72057594037927937,"1":1.0}', "json"), '{\n  "b": 72057594037927937,\n  "1": 1.0\n}');
});
