import assert from "node:assert/strict";
import { test } from "node:test";
import { compileJavaRegex, compileJavaReplacement, JavaRegexError } from "./java-regex.ts";
import { parseConfig } from "./parse-config.ts";

const replaceAll = (pattern: string, replacement: string) =>
  compileJavaReplacement(compileJavaRegex(pattern), { replacement, all: true });

test("patterns and replacements give the results of Java's replaceAll", () => {
  const cases: [pattern: string, replacement: string, text: string, result: string][] = [
    ["\\Qa.b\\E", "-", "a.b axb", "- axb"],
    ["\\Qab\\E+", "-", "abb abab", "- --"],
    ["\\Q(a", "-", "(a", "-"],
    ["\\p{Lower}+", "-", "abéC", "-éC"],
    ["\\P{Alpha}", "-", "a1é", "a--"],
    ["\\pL", "-", "a1é", "-1-"],
    ["(?i)k", "-", "kK\u212a", "--\u212a"],
    ["a(?i)b(?-i)c", "-", "aBc ABc aBC", "- ABc aBC"],
    ["(?i:[^a-c])x", "-", "Bx dx dX", "Bx - dX"],
    ["[a-z&&[^aeiou]]", "-", "abe&", "a-e&"],
    ["[a[0-9]]", "-", "a5[]", "--[]"],
    ["[]a]", "-", "]ab", "--b"],
    ["\\s", "-", " \u00a0", "-\u00a0"],
    ["\\h\\v", "-", "\u00a0\n", "-"],
    [".", "-", "a\u0085😀", "-\u0085-"],
    ["(?s).", "-", "a\n", "--"],
    ["a$", "-", "a\n", "-\n"],
    ["\\Aa\\z", "-", "a\n", "a\n"],
    ["\\0101\\x{42}\\u0043\\e", "-", "ABC\x1b", "-"],
    ["(?<=a)b(?!c)", "-", "ab abc", "a- abc"],
    ["^.*$", "ad_$0", "bob", "ad_bob"],
    ["(a)(b)?", "$2$10", "a", "a0"],
    ["(?<first>a)", "$\u007bfirst}\\$1\\\\", "a", "a$1\\"],
  ];
  for (const [pattern, replacement, text, result] of cases) {
    assert.equal(replaceAll(pattern, replacement)(text), result, pattern);
  }
});

test("a pattern that Java rejects, or that has no exact translation, is refused", () => {
  const invalid = ["(", ")", "[a", "[b-a]", "a{2,1}", "a{", "*a", "\\", "\\y", "[^]", "(?<a>x)(?<a>y)", "\\x{110000}"];
  const inexact = [
    "a++",
    "(?>a)",
    "(a)?\\1",
    "\\b",
    "\\G",
    "(?m)^",
    "(?iu)a",
    "(?x)a",
    "\\p{IsLatin}",
    "(?i)\\p{Lower}",
  ];
  const engineDependent = ["(a*)*", "(?:(a)|b)+", "(?=(a))", "(?<=a+)", "[^a[b]]", "[a&&b]", "[a&&[b]c]", "[\\v-z]"];
  for (const pattern of [...invalid, ...inexact, ...engineDependent]) {
    assert.throws(() => compileJavaRegex(pattern), JavaRegexError, pattern);
  }
  for (const replacement of ["$", "$&", "$$", "$2", "$\u007bname}", "a\\"]) {
    assert.throws(() => replaceAll("(a)", replacement), JavaRegexError, replacement);
  }
});

test("the patterns for certificate names use Java's syntax", () => {
  const config = parseConfig({
    overrides: [
      { name: "ssl.x509.clientCertIdSanMatchRegex", value: "\\A\\Qspiffe://a.b/\\E" },
      { name: "ssl.x509.clientCertIdSanExtractRegex", value: "/(\\p{Alnum}+)\\z" },
    ],
  }).config;
  assert.equal(config.certIdSanMatchRegex.test("spiffe://a.b/bob"), true);
  assert.equal(config.certIdSanMatchRegex.test("spiffe://axb/bob"), false);
  assert.equal(config.certIdSanExtractRegex.exec("spiffe://a.b/bob")?.[1], "bob");
  assert.throws(
    () => parseConfig({ overrides: [{ name: "ssl.x509.clientCertIdSanMatchRegex", value: "\\bx" }] }).config,
    /translated/,
  );
});
