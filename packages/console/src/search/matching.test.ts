import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { encodeData } from "../gateway/nodes.ts";
import { compilePattern, matcherFor } from "./matching.ts";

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

test("an excerpt has 60 characters on each side of a bounded match, with whitespace collapsed", async () => {
  const text = `${"a".repeat(100)}needle\n\n${"b".repeat(1000)}`;
  const excerptFor = async (pattern: string) =>
    (await matcherFor({ top: "/", pattern })({ name: "x", text })).match?.excerpt;
  assert.equal(await excerptFor("needle"), `${"a".repeat(60)}needle ${"b".repeat(58)}`);
  assert.equal(await excerptFor("/b+/"), `${"a".repeat(52)}needle ${"b".repeat(260)}`);
});

test("full paths are matched, but a word in the search root matches only the root", async () => {
  const cases: [pattern: string, name: string, path: string | undefined][] = [
    ["host", "a/host", "/db/a/host"],
    ["/db/a/host", "a/host", "/db/a/host"],
    ["/db.*host/", "a/host", "/db/a/host"],
    ["/^a/", "a/host", "/db/a/host"],
    ["/db/a+b/i", "a+b/i", "/db/a+b/i"],
    ["db", "a/host", undefined],
    ["db", "a/db", "/db/a/db"],
    ["db", "", "/db"],
    ["host", "", undefined],
  ];
  for (const [pattern, name, path] of cases) {
    assert.equal((await matcherFor({ top: "/db", pattern })({ name })).match?.path, path, `${pattern} in ${name}`);
  }
});

test("gzip data is searched, and data without text is reported", async () => {
  const letter = (body: Buffer) =>
    Buffer.concat([Buffer.from('{"rank":0,"attempts":5,"prefix":"queue-","error":"no needle"}\n'), body]);
  const cases: [data: Buffer | null, excerpt: string | undefined, undecodable: string | undefined][] = [
    [null, undefined, undefined],
    [gzipSync(""), undefined, undefined],
    [gzipSync("a needle"), "a needle", undefined],
    [letter(gzipSync("hay")), "hay no needle", undefined],
    [letter(Buffer.of(0xff)), "no needle", "binary"],
    [gzipSync(Buffer.of(0xff)), undefined, "binary"],
    [gzipSync("a needle").subarray(0, 15), undefined, "gzip"],
  ];
  for (const [data, ...expected] of cases) {
    const { match, undecodable } = await matcherFor({ top: "/", pattern: "needle" })({
      name: "x",
      ...encodeData(data),
    });
    assert.deepEqual([match?.excerpt, undecodable], expected);
  }
});
