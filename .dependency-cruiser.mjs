// Module layering, checked by `npm run check`. ARCHITECTURE.md explains the layers.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { Visitor } from "@swc/core/Visitor.js";

// The visitor with which dependency-cruiser finds imports throws at a `using` declaration.
const { visitStatement } = Visitor.prototype;
Visitor.prototype.visitStatement = function (node) {
  return node.type === "UsingDeclaration" ? this.visitVariableDeclarators(node.decls) : visitStatement.call(this, node);
};

/**
 * For each package with several modules: the modules of the same package that each module may import, with or without
 * `type`. A module may name only modules that are listed before it, so no two modules can import each other.
 */
const layers = {
  "packages/core": {
    base: [],
    "failure-detector": ["base"],
    jute: ["base"],
    protocol: ["base", "jute"],
    runtime: ["base"],
    sasl: ["runtime"],
  },
  "packages/server": {
    "plugin-api": [],
    config: [],
    tree: ["plugin-api"],
    zab: [],
    storage: [],
    scheduler: [],
    metrics: [],
    memory: ["tree"],
    extensions: ["config", "tree"],
    tls: ["config"],
    auth: ["config", "tree"],
    backup: ["tree", "storage"],
    "data-files": ["tree", "storage"],
    "quorum-transport": ["storage", "zab"],
    sessions: ["scheduler", "memory"],
    connections: ["tree", "scheduler", "metrics", "memory", "extensions", "auth", "sessions"],
    requests: ["config", "tree", "scheduler", "metrics", "memory", "extensions", "auth", "sessions", "connections"],
    service: [
      "config",
      "tree",
      "storage",
      "scheduler",
      "metrics",
      "memory",
      "extensions",
      "auth",
      "sessions",
      "connections",
      "requests",
    ],
    "io-threads": ["config", "tls", "service"],
    traffic: ["config", "tree", "metrics", "connections", "requests", "service"],
    ensemble: [
      "config",
      "tree",
      "zab",
      "storage",
      "scheduler",
      "metrics",
      "memory",
      "extensions",
      "auth",
      "quorum-transport",
      "sessions",
      "connections",
      "requests",
      "service",
    ],
    "metric-tables": ["tree", "metrics", "memory", "auth", "requests", "service"],
    "four-letter-words": ["tree", "metrics", "auth", "sessions", "connections", "service", "metric-tables"],
    startup: [
      "config",
      "tree",
      "storage",
      "metrics",
      "tls",
      "auth",
      "service",
      "io-threads",
      "traffic",
      "ensemble",
      "four-letter-words",
    ],
    embedding: ["config", "storage", "startup"],
    rollback: ["config", "zab", "storage", "data-files", "service", "startup"],
  },
  "packages/recipes": { locking: [], caches: [] },
  "packages/cli": { shell: [], "load-generator": [] },
  benchmarks: { budgets: [], comparison: [] },
};

for (const [folder, modules] of Object.entries(layers)) {
  const lower = new Set();
  for (const [module, allowed] of Object.entries(modules)) {
    for (const name of allowed)
      assert(lower.has(name), `${folder}: ${module} may not import ${name}, which is not listed before it`);
    lower.add(module);
  }
}

// A folder that is missing from the table would be free to import anything.
for (const folder of ["packages/core", "packages/server"]) {
  for (const entry of readdirSync(new URL(`${folder}/src`, import.meta.url), { withFileTypes: true })) {
    const isModule = entry.isDirectory() && entry.name !== "testing";
    assert(!isModule || entry.name in layers[folder], `${folder}: ${entry.name} is missing from the table of layers`);
  }
}

/** Modules without I/O. `tsconfig.pure.json` also compiles them without Node.js globals. */
const pure =
  "^packages/(core/src/(base|failure-detector|jute|protocol)|server/src/(config|extensions|plugin-api|tree|zab))/";
const recipeBuildingBlocks = "^packages/recipes/src/core/";
/** What every module of its package may import: the command's output helpers, and the recipes' building blocks. */
const sharedFiles = `^packages/cli/src/(output-monitor|progress-line|table)\\.ts$|${recipeBuildingBlocks}`;
const testCode = "\\.test\\.ts$|/testing/|^packages/recipes/src/contract/";

const moduleRules = Object.entries(layers).flatMap(([folder, modules]) =>
  Object.entries(modules).flatMap(([module, allowed]) => {
    const own = `^${folder}/src/${module}/`;
    const entryPoints = allowed.map((name) => `^${folder}/src/${name}/index\\.ts$`);
    return [
      {
        name: `${module}-imports-only-lower-layers`,
        from: { path: own, pathNot: testCode },
        to: { path: `^${folder}/src/`, pathNot: [own, sharedFiles, ...entryPoints] },
      },
      {
        name: `${module}-is-imported-through-its-index`,
        from: { path: `^${folder}/`, pathNot: [own, testCode] },
        to: { path: own, pathNot: `^${folder}/src/${module}/index\\.ts$` },
      },
    ];
  }),
);

const rules = [
  ...moduleRules,
  {
    name: "recipe-building-blocks-import-no-recipe",
    from: { path: recipeBuildingBlocks, pathNot: testCode },
    to: { path: "^packages/recipes/src/", pathNot: recipeBuildingBlocks },
  },
  {
    name: "a-package-does-not-import-itself-by-name",
    from: { path: "^packages/([^/]+)/src/", pathNot: testCode },
    to: { path: "^packages/$1/", dependencyTypesNot: ["local"] },
  },
  {
    name: "another-package-is-imported-by-name",
    from: { path: "^packages/([^/]+)/src/", pathNot: testCode },
    to: { path: "^packages/", pathNot: "^packages/$1/", dependencyTypes: ["local"] },
  },
  { name: "no-import-cycles", from: { pathNot: testCode }, to: { circular: true } },
  { name: "no-unresolved-imports", from: {}, to: { couldNotResolve: true } },
  {
    name: "pure-modules-do-no-io",
    from: { path: pure, pathNot: testCode },
    to: { path: "^packages/core/src/(runtime|sasl)/" },
  },
  {
    name: "no-third-party-code-in-consensus-tree-storage-or-wire-format",
    from: {
      path: [pure, "^packages/server/src/(storage|quorum-transport|ensemble)/", "^packages/client/src/"],
      pathNot: testCode,
    },
    to: { path: "node_modules" },
  },
  {
    name: "product-code-does-not-import-test-code",
    from: { path: "^packages/", pathNot: testCode },
    to: { path: [testCode, "^tests/", "^benchmarks/"] },
  },
];

// biome-ignore lint/style/noDefaultExport: dependency-cruiser reads the default export.
export default {
  forbidden: rules.map((rule) => ({ severity: "error", ...rule })),
  options: {
    // dependency-cruiser cannot parse with TypeScript 7, which has no JavaScript API.
    parser: "swc",
    exclude: "^packages/console/",
    doNotFollow: "node_modules",
    enhancedResolveOptions: {
      exportsFields: ["exports"],
      conditionNames: ["vivarium-source", "import", "node", "default"],
    },
  },
};
