// Our small rules about text that neither the compiler nor Biome has: each is a row with a sentence, the files it is
// about, what it finds in them, and a text that it must refuse. The rules are tried on those texts first.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { root, typeScriptProjects } from "./setup.mjs";

/** What stands at the root; everything else has a folder. */
const atRoot = new Set(
  `.ci .dockerignore Dockerfile deploy .gitattributes .gitignore .npmrc ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md LICENSE README.md STYLE.md biome.json docs examples
  benchmarks tests .dependency-cruiser.mjs tsconfig.pure.json knip.json package-lock.json package.json packages scripts tsconfig.base.json tsconfig.json`.split(
    /\s+/,
  ),
);

const code = (path) => /\.(tsx?|mjs|js)$/.test(path) && path !== "scripts/repository-hygiene.mjs";
const roomSource = (path) => /^packages\/\w+\/src\/.*\.tsx?$/.test(path);
const text = (path) =>
  !/\/testdata\//.test(path) && !["package-lock.json", "LICENSE", "scripts/repository-hygiene.mjs"].includes(path);

/** Line numbers at which a pattern is found. */
const lines = (pattern) => (content) =>
  content
    .split("\n")
    .flatMap((line, index) => (pattern.test(line) ? [`line ${index + 1}: ${line.trim().slice(0, 100)}`] : []));

/** Relative links of a page, and the `room/file.ts` that it mentions, that lead nowhere. */
function missingFiles(content, path) {
  const links = [...content.matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)].map(([, link]) => join(dirname(path), link));
  const sources = [...content.matchAll(/`(?!src)([a-z-]+\/(?:[\w-]+\/)*[\w-]+\.ts)`/g)].map(([, source]) => source);
  const exists = (file) => existsSync(join(root, file));
  return [...links.filter((link) => !exists(link)), ...sources.filter((source) => !placesOf(source).some(exists))];
}

/** Where `module/file.ts` can be: the module is a project (`client`) or a folder in a project's `src` (`zab`). */
function placesOf(source) {
  const [module, ...rest] = source.split("/");
  const inProjects = typeScriptProjects.map((folder) =>
    basename(folder) === module ? join(folder, "src", ...rest) : join(folder, "src", source),
  );
  return [source, ...inProjects];
}

/**
 * @typedef {object} Rule
 * @property {string} says what is wrong when the rule finds something
 * @property {(path: string) => boolean} files
 * @property {(content: string, path: string) => string[]} find
 * @property {[path: string, content: string]} refuses
 * @type {Rule[]}
 */
const rules = [
  {
    says: "left unfinished: do it now, or write an issue",
    files: text,
    find: lines(/\b(TODO|FIXME|XXX|HACK)\b/),
    refuses: ["packages/server/src/tree/a.ts", "// TODO later"],
  },
  {
    says: "a path of somebody's machine",
    files: text,
    find: lines(/(^|[\s"'`(=])\/(work|root|home|Users)\//),
    refuses: ["README.md", "see /work/main"],
  },
  {
    says: "a registry's or mirror's address: npm and git know theirs",
    files: (path) => path === "package-lock.json" || text(path),
    find: lines(/https?:\/\/[^\s"']*(registry|artifactory|nexus|mirror|proxy\.golang)/i),
    refuses: ["package-lock.json", '"resolved": "https://registry.example.org/a.tgz"'],
  },
  {
    says: "a test that runs alone or not at all: .only and .skip do not stay",
    files: (path) => path.endsWith(".test.ts") || path.endsWith(".test.mjs"),
    find: lines(/\b(test|it|describe|suite)\.(only|skip|todo)\b|\bonly: true\b/),
    refuses: ["packages/server/src/tree/a.test.ts", 'test.only("a", () => {});'],
  },
  {
    says: "an import for its side effect, which the compiler does not check",
    files: roomSource,
    find: lines(/^import ["']/),
    refuses: ["packages/server/src/tree/a.ts", 'import "@vivarium/server";'],
  },
  {
    says: "a file that is named here and does not exist",
    files: (path) => /^[^/]*\.md$|^docs\/.*\.md$/.test(path),
    find: missingFiles,
    refuses: ["README.md", "[a](docs/no-such-page.md)"],
  },
  {
    says: "a stray file at the root: give it a folder, or a line in .gitignore, or name it in scripts/repository-hygiene.mjs",
    files: (path) => !atRoot.has(path.split("/")[0]),
    find: (_, path) => [path],
    refuses: ["NOTES.txt", ""],
  },
  {
    says: "npm shows a README without the files around it: write https://unpkg.com/<package>/<page>",
    files: (path) => /^packages\/\w+\/README\.md$/.test(path),
    find: lines(/\]\((?!https?:|#)/),
    refuses: ["packages/client/README.md", "[all of it](../../docs/client.md)"],
  },
  {
    says: "syntax that Node 20 cannot run",
    files: code,
    find: lines(
      /^\s*(await )?using \w+ =|\bPromise\.withResolvers\b|\bArray\.fromAsync\b|\bimport\.meta\.(dirname|filename)\b/,
    ),
    refuses: ["packages/server/src/tree/a.ts", "  using file = open();"],
  },
];

/** Rules that do not refuse what they say they refuse. */
function brokenRules() {
  return rules
    .filter(({ files, find, refuses: [path, content] }) => !files(path) || find(content, path).length === 0)
    .map(({ says }) => `scripts/repository-hygiene.mjs: this rule does not refuse its own example: ${says}`);
}

/** Every file of the checkout that git knows or would add. */
function checkoutFiles() {
  const list = execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], { cwd: root });
  return list
    .toString()
    .split("\0")
    .filter((path) => path !== "" && existsSync(join(root, path)));
}

/** @returns {string[]} what breaks a rule: file, place and what is wrong */
export function hygieneProblems() {
  const problems = brokenRules();
  for (const path of checkoutFiles()) {
    const wanted = rules.filter((rule) => rule.files(path));
    if (wanted.length === 0) continue;
    const raw = readFileSync(join(root, path), "utf8");
    // A binary file has no lines to judge, but it has a place.
    const content = raw.includes("\0") ? "" : raw;
    for (const { says, find } of wanted)
      for (const place of find(content, path)) problems.push(`${path}: ${place}\n    ${says}`);
  }
  return problems;
}
