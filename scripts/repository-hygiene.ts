// Repository rules that the compiler and Biome do not check. Each rule includes an example that it must reject, and is
// tested on that example first.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { root, typeScriptProjects } from "./setup.ts";

/** The files and folders allowed in the repository root. */
const allowedAtRoot = new Set(
  `.ci .dockerignore Dockerfile deploy .gitattributes .github .gitignore .npmrc .python-version ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md LICENSE NOTICE README.md SECURITY.md STYLE.md biome.json docs examples
  benchmarks tests .dependency-cruiser.mjs tsconfig.javascript.json tsconfig.pure.json knip.json cspell.config.yaml package-lock.json package.json packages scripts specs tsconfig.base.json tsconfig.json`.split(
    /\s+/,
  ),
);

const packageSource = (path: string) => /^packages\/[^/]+\/src\/.*\.tsx?$/.test(path);
const productSource = (path: string) => packageSource(path) && !/\.test\.ts$|\/(testing|contract)\//.test(path);
const text = (path: string) =>
  !/\/testdata\//.test(path) && !["package-lock.json", "LICENSE", "scripts/repository-hygiene.ts"].includes(path);

/** Returns a function that lists the lines that match a pattern. */
const lines = (pattern: RegExp) => (content: string) =>
  content
    .split("\n")
    .flatMap((line, index) => (pattern.test(line) ? [`line ${index + 1}: ${line.trim().slice(0, 100)}`] : []));

/** Returns a page's relative links and `module/file.ts` references that point to missing files. */
function missingFiles(content: string, path: string) {
  const links = [...content.matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)].map(([, link = ""]) => join(dirname(path), link));
  const sources = [...content.matchAll(/`(?!src)([a-z-]+\/(?:[\w-]+\/)*[\w-]+\.ts)`/g)].map(
    ([, source = ""]) => source,
  );
  const exists = (file: string) => existsSync(join(root, file));
  return [
    ...links.filter((link) => !exists(link)),
    ...sources.filter((source) => !candidatePaths(source).some(exists)),
  ];
}

/**
 * Returns the possible paths of `module/file.ts`. The module is a project (`client`) or a folder in a project's `src`
 * (`zab`).
 */
function candidatePaths(source: string) {
  const [module, ...rest] = source.split("/");
  const inProjects = typeScriptProjects.map((folder) =>
    basename(folder) === module ? join(folder, "src", ...rest) : join(folder, "src", source),
  );
  return [source, ...inProjects];
}

/** Returns the names of the classes that a file declares. */
const classNames = (content: string) =>
  [...content.matchAll(/^(?:export )?(?:abstract )?class (\w+)/gm)].map(([, name = ""]) => name);

/** Maps each class name in product code to the first file that declares it. */
const classFiles = new Map<string, string>();
for (const path of checkoutFiles().filter(productSource).reverse())
  for (const name of classNames(readFileSync(join(root, path), "utf8"))) classFiles.set(name, path);

interface Rule {
  /** Describes a violation. */
  message: string;
  files: (path: string) => boolean;
  /** Returns the violations in a file. */
  find: (content: string, path: string) => string[];
  badExample: [path: string, content: string];
}

const rules: Rule[] = [
  {
    message: "unfinished work: finish it or file an issue",
    files: text,
    find: lines(/\b(TODO|FIXME|XXX|HACK)\b/),
    badExample: ["packages/server/src/tree/a.ts", "// TODO later"],
  },
  {
    message: "an unresolved merge conflict",
    files: text,
    find: lines(/^(<{7}|>{7}) /),
    badExample: ["ARCHITECTURE.md", "<<<<<<< HEAD"],
  },
  {
    message: "an absolute path on a developer's machine",
    files: text,
    find: lines(/(^|[\s"'`(=])\/(work|root|home|Users)\//),
    badExample: ["README.md", "see /home/alice/vivarium"],
  },
  {
    message: "a registry or mirror URL: it belongs in the local npm or git configuration",
    files: (path) => path === "package-lock.json" || text(path),
    find: lines(/https?:\/\/[^\s"']*(registry|artifactory|nexus|mirror|proxy\.golang)/i),
    badExample: ["package-lock.json", '"resolved": "https://registry.example.org/a.tgz"'],
  },
  {
    message: "a focused or skipped test: remove .only, .skip or .todo",
    files: (path) => path.endsWith(".test.ts") || path.endsWith(".test.mjs"),
    find: lines(/\b(test|it|describe|suite)\.(only|skip|todo)\b|, \{[^{}]*\bonly: true\b/),
    badExample: ["packages/server/src/tree/a.test.ts", 'test.only("a", () => {});'],
  },
  {
    message: "a unit test that is not portable: use the helpers in docs/internals/testing.md#portable-tests",
    files: (path) => packageSource(path) && /(?<!\.slow)\.test\.ts$/.test(path),
    find: lines(/\btmpdir\(\)|\bskip(:| =) (process\.)?platform\b|\bdata(Log)?Dir=\$\{(\w+\}|join\()/),
    badExample: ["packages/server/src/tree/a.test.ts", 'const directory = mkdtempSync(join(tmpdir(), "a-"));'],
  },
  {
    message: "a side-effect import, which the compiler does not check",
    files: packageSource,
    find: lines(/^import ["']/),
    badExample: ["packages/tree-sync/src/a.ts", 'import "@vivarium/server";'],
  },
  {
    message: "an inline type import, which the layering check does not see: use `import type`",
    files: productSource,
    find: lines(/typeof import\("\.|\bimport\("\.[^"]*"\)\.[A-Z]/),
    badExample: ["packages/server/src/tree/a.ts", 'type A = import("../service/index.ts").Database;'],
  },
  {
    message:
      "one of our errors is recognized by its name: use `instanceof`, or `hasErrorName` if the class is not loaded",
    files: productSource,
    find: (content) =>
      [...content.matchAll(/\bname [!=]== "(\w+Error)"/g)].flatMap(([comparison, name = ""]) =>
        // The client's AbortError shares its name with those of Node.js and browsers.
        classFiles.has(name) && name !== "AbortError" ? [comparison] : [],
      ),
    badExample: ["packages/server/src/tree/a.ts", 'if (error.name === "StorageError") return;'],
  },
  {
    message: "two classes have the same name: give one of them a more specific name",
    files: productSource,
    find: (content, path) =>
      classNames(content)
        .filter((name) => classFiles.get(name) !== path)
        .map((name) => `class ${name} is also declared in ${classFiles.get(name)}`),
    badExample: ["packages/server/src/tree/a.ts", "export class ZooKeeper {}"],
  },
  {
    message: "a commit hash in a page for users: name a version, or link to benchmarks/results.md",
    files: (path) => /^README\.md$|^docs\/(?!internals\/).*\.md$/.test(path),
    // A hash has letters and digits, unlike a number or a word. An ID in an example is part of a longer name.
    find: lines(/(?<![\w./"-])(?=\d*[a-f])(?=[a-f]*\d)([\da-f]{7,12}|[\da-f]{40})(?![\w-])/),
    badExample: ["docs/guide/a.md", "measured at commit `7323a9348004`."],
  },
  {
    message: "a reference to a file that does not exist",
    files: (path) => /^[^/]*\.md$|^docs\/.*\.md$/.test(path),
    find: missingFiles,
    badExample: ["README.md", "[a](docs/no-such-page.md)"],
  },
  {
    message:
      "an unexpected file in the root: move it to a folder, ignore it, or list it in scripts/repository-hygiene.ts",
    files: (path) => !allowedAtRoot.has(path.replace(/\/.*/, "")),
    find: (_, path) => [path],
    badExample: ["NOTES.txt", ""],
  },
  {
    message: "the oldest browsers that the console supports lack this API",
    files: (path) => productSource(path) && /^packages\/(console|tree-sync|core\/src\/base)\//.test(path),
    find: lines(
      /\.(getOrInsert\w*|(to|from)(Base64|Hex))\(|\b(RegExp\.escape|Promise\.try|Error\.isError|Iterator\.\w+)\(/,
    ),
    badExample: ["packages/console/src/a.ts", "rows.getOrInsert(path, []);"],
  },
  {
    message: "relative links do not work on the npm website: use https://unpkg.com/<package>/<page>",
    files: (path) => /^packages\/[^/]+\/README\.md$/.test(path),
    find: lines(/\]\((?!https?:|#)/),
    badExample: ["packages/tree-sync/README.md", "[all of it](../../docs/guide/client.md)"],
  },
];

/** Returns a message for each rule that accepts its own bad example. */
function brokenRules() {
  return rules
    .filter(({ files, find, badExample: [path, content] }) => !files(path) || find(content, path).length === 0)
    .map(({ message }) => `scripts/repository-hygiene.ts: this rule does not reject its example: ${message}`);
}

/** Returns all tracked files, and all untracked files that are not ignored. */
function checkoutFiles() {
  const list = execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], { cwd: root });
  return list
    .toString()
    .split("\0")
    .filter((path) => path !== "" && existsSync(join(root, path)));
}

/** Returns the source files of the packages, without tests and their helpers. */
export const productFiles = () => checkoutFiles().filter(productSource);

/** Returns the violations, each with its file, location and message. */
export function hygieneProblems() {
  const problems = brokenRules();
  for (const path of checkoutFiles()) {
    const applicableRules = rules.filter((rule) => rule.files(path));
    if (applicableRules.length === 0) continue;
    const raw = readFileSync(join(root, path), "utf8");
    // Treat a binary file as empty, so that only rules about its path apply.
    const content = raw.includes("\0") ? "" : raw;
    for (const { message, find } of applicableRules)
      for (const location of find(content, path)) problems.push(`${path}: ${location}\n    ${message}`);
  }
  return problems;
}
