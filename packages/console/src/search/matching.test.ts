import assert from "node:assert/strict";
import { test } from "node:test";
import { compilePattern, matchNode } from "./matching.ts";

test("plain text is literal and case-insensitive, and text between slashes is a regular expression", () => {
  const cases: [pattern: string, text: string, isMatch: boolean][] = [
    ["a.b", "A.B", true],
    ["a.b", "axb", false],
    ["[x", "a[x", true],
    ["/a.b/", "axb", true],
    ["/a.b/", "AxB", false],
    ["/a.b/i", "AxB", true],
    ["/app/db", "/app/db/host", true],
  ];
  for (const [pattern, text, isMatch] of cases) {
    assert.equal(compilePattern(pattern).test(text), isMatch, `${pattern} in ${text}`);
  }
});

test("a match in the data has an excerpt of 60 characters on each side, with whitespace collapsed", () => {
  const text = `${"a".repeat(100)}needle\n\n${"b".repeat(100)}`;
  assert.deepEqual(matchNode({ name: "x", text }, "/", /needle/), [
    { path: "/x", excerpt: `${"a".repeat(60)}needle ${"b".repeat(58)}` },
  ]);
});

test("a match in a secret has no excerpt", () => {
  assert.deepEqual(matchNode({ name: "password", text: "hunter2" }, "/db", /hunter/), [{ path: "/db/password" }]);
});

test("only the part of a path below the search root is matched", () => {
  assert.deepEqual(matchNode({ name: "a/host", text: "x" }, "/db", /host/), [{ path: "/db/a/host" }]);
  assert.deepEqual(matchNode({ name: "a/host", text: "x" }, "/db", /db/), []);
});
