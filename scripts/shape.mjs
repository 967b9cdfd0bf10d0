// Structural checks, part of `npm run check`: no import cycles between files, few public mutable fields per class, and no
// deep inheritance. Each rule is first run on an example that it must reject.
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { root } from "./setup.mjs";

/** Fields that anybody may write on, per class: a handful. Callbacks (`onData`) do not count: their owner is to set them. */
const MAX_MUTABLE_FIELDS = 5;
/** Classes that may have more, and why. */
const openClasses = {
  ChangeRecord: "a row of the tree as it will be, for those who judge writes",
  SnapshotNode: "a row of a snapshot, used again for the next",
  ServerStats: "counters, each of which has one place that counts",
  Request: "a row of the client's queue, without an object more per request",
  LearnerLink: "a row of what a leader knows of its learners",
};
/** Classes that extend one that extends another, and why. */
const lineages = {
  FeatureFlags: "a cache of children, which is a cache: each has the methods of those before",
  Service: "the same",
  Group: "the same",
  NodeCache: "the same",
  Configuration: "the same",
  Mutex: "a lock with a line, which is a lock",
};
/** The sources of all rooms without their tests, by path from packages/. */
function readSources() {
  const packages = join(root, "packages");
  const sources = new Map();
  for (const room of readdirSync(packages)) {
    for (const path of readdirSync(join(packages, room, "src"), { recursive: true, encoding: "utf8" })) {
      if (!/\.tsx?$/.test(path) || /\.test\.ts$|(^|\/)(testing|testdata)\//.test(path)) continue;
      sources.set(`${room}/src/${path}`, readFileSync(join(packages, room, "src", path), "utf8"));
    }
  }
  return sources;
}

/** Files that import each other in a circle, types too: neither can be understood first. */
function circles(sources) {
  const imports = new Map();
  for (const [path, text] of sources) {
    const found = [...text.matchAll(/^(?:import|export|\}) .*?from "(\.[^"]+)";/gm)];
    imports.set(
      path,
      found.map(([, target]) => join(dirname(path), target)),
    );
  }
  const problems = [];
  const done = new Set();
  const visit = (path, way) => {
    if (way.includes(path)) {
      const circle = [...way.slice(way.indexOf(path)), path].map((file) => relative(dirname(path), file));
      problems.push(`${path}: files import each other in a circle: ${circle.join(" → ")}`);
      return;
    }
    if (done.has(path)) return;
    for (const next of imports.get(path) ?? []) visit(next, [...way, path]);
    done.add(path);
  };
  for (const path of sources.keys()) visit(path, []);
  return problems;
}

/** The classes of a formatted file: name, what it extends, and its body. */
function classesOf(text) {
  const found = text.matchAll(
    /^(?:export )?(?:abstract )?class (\w+)(?:<[^{]*?>)?(?: extends (\w+))?[^{]*\{\n(.*?)^\}/gms,
  );
  return [...found].map(([, name, parent, body]) => ({ name, parent, body }));
}

const MUTABLE_FIELD =
  /^ {2}(?!on[A-Z]|readonly |static |private |protected |override readonly |abstract |get |set |async |constructor|return)(?:override |declare )?\w+[?!]?(?:: | = )/gm;

function classProblems(sources) {
  const classes = [...sources].flatMap(([path, text]) => classesOf(text).map((it) => ({ ...it, path })));
  const parents = new Map(classes.map(({ name, parent }) => [name, parent]));
  const problems = [];
  for (const { name, parent, body, path } of classes) {
    const fields = [...body.matchAll(MUTABLE_FIELD)].length;
    if (fields > MAX_MUTABLE_FIELDS && openClasses[name] === undefined) {
      problems.push(`${path}: anybody may write on ${fields} fields of ${name}, more than ${MAX_MUTABLE_FIELDS}`);
    }
    if (parents.get(parent) !== undefined && !parent.endsWith("Error") && lineages[name] === undefined) {
      problems.push(`${path}: ${name} extends ${parent}, which extends ${parents.get(parent)}: compose it of parts`);
    }
  }
  return problems;
}

const rules = [
  {
    find: circles,
    refuses: { "a/src/a.ts": 'import type { B } from "./b.ts";', "a/src/b.ts": 'export * from "./a.ts";' },
  },
  {
    find: classProblems,
    refuses: { "a/src/a.ts": `class A {\n${[..."abcdef"].map((name) => `  ${name} = 0;\n`).join("")}}\n` },
  },
  {
    find: classProblems,
    refuses: { "a/src/a.ts": "class A {\n}\nclass B extends A {\n}\nclass C extends B {\n}\n" },
  },
];

/** @returns {string[]} what breaks a rule, or a rule that refuses nothing */
export function shapeProblems() {
  const blind = rules.filter(({ find, refuses }) => find(new Map(Object.entries(refuses))).length === 0);
  const sources = readSources();
  const found = new Set(rules.flatMap(({ find }) => find(sources)));
  return [...blind.map(({ find }) => `scripts/shape.mjs: ${find.name} does not refuse its own example`), ...found];
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  const problems = shapeProblems();
  for (const problem of problems) console.error(problem);
  process.exitCode = problems.length > 0 ? 1 : 0;
}
