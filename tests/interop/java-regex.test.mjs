// Compares the translation of Java regular expressions with the JDK, on generated patterns. A pattern may be rejected,
// but an accepted one must give the same results as in Java. Set SEED=n for different patterns.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { quickJvm } from "./lib/apache.mjs";
import { must } from "./lib/command.mjs";
import { interopDir, repoDir } from "./lib/paths.mjs";

const PATTERNS = 10_000;
const TEXTS_PER_PATTERN = 4;

const tokens =
  String.raw`a a b b A é - & ] } . . ^ $ | | ( ( ) ) ) (?: (?<n> (?= (?! (?<= (?<! (?i) (?-i) (?s) (?i: [ [ [^ ] ] && &&[
  * + ? *? +? ?? {2} {0,1} {1,} \Q \E \Qa.\E \d \D \w \W \s \S \h \H \v \V \A \Z \z \n \r \. \- \\ \x41 \x{e9} \u0062 \0141 1
  \p{Lower} \P{Upper} \p{Alpha} \p{Punct} \P{Alnum} \p{Graph} \p{Space} \pL \P{Lu} a-z A-b [a-b] [^a] (a) (a|b) (.) (b+)`.split(
    /\s+/,
  );
const replacements = ["", "x", "<$0>", "<$0>", "<$1>", "$2$1", "$10", "$01", "\\$1", "$\u007bn}"];
const characters = [..."aaabbABzé1.-&]_ \n\r\u0085\u00a0"];

const encode = (text) => Buffer.from(text).toString("base64");
const load = (name) => import(join(repoDir, "packages", name, "dist", "index.js"));

/** Draws patterns until enough of them are accepted, and records our results in the format of RegexOracle. */
async function drawCases(seed) {
  const { compileJavaRegex, compileJavaReplacement, JavaRegexError } = await load("config");
  const random = new (await load("runtime")).SeededRandom(seed);
  const below = (limit) => random.int(limit);
  const pick = (items) => items[below(items.length)];
  const draw = (items, length) => Array.from({ length }, () => pick(items)).join("");
  const cases = [];
  while (cases.length < PATTERNS * TEXTS_PER_PATTERN) {
    const [pattern, replacement] = [draw(tokens, 1 + below(7)), pick(replacements)];
    try {
      const regex = compileJavaRegex(pattern);
      const replacers = [false, true].map((all) => compileJavaReplacement(regex, { replacement, all }));
      for (let count = 0; count < TEXTS_PER_PATTERN; count++) {
        const text = draw(characters, below(8));
        const ours = [regex.whole.test(text), ...replacers.map((replace) => encode(replace(text)))].join();
        cases.push({ input: [pattern, replacement, text], ours });
      }
    } catch (error) {
      if (!(error instanceof JavaRegexError)) throw error;
    }
  }
  return cases;
}

export const javaRegex = {
  name: "regex",
  async run() {
    const startedAt = Date.now();
    const seed = Number(process.env.SEED ?? 1);
    const cases = await drawCases(seed);
    const dir = mkdtempSync(join(tmpdir(), "interop-regex-"));
    try {
      const file = join(dir, "cases");
      writeFileSync(file, cases.map(({ input }) => input.map(encode).join()).join("\n"));
      const { stdout } = await must("java", [...quickJvm, join(interopDir, "java", "src", "RegexOracle.java"), file]);
      const theirs = stdout.split("\n");
      const failures = cases
        .flatMap(({ input, ours }, at) =>
          ours === theirs[at] ? [] : [`seed ${seed}: ${JSON.stringify(input)} gives ${ours}, in Java ${theirs[at]}`],
        )
        .slice(0, 20);
      const ok = failures.length === 0 ? [`${cases.length} cases of seed ${seed}`] : [];
      const seconds = (Date.now() - startedAt) / 1000;
      return [{ title: "Java regular expressions", results: { vivarium: { ok, failures, seconds } } }];
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
};
