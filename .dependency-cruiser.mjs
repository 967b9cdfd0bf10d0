// Module layering, checked by `npm run check`. ARCHITECTURE.md explains the layers.

/** The folders that together form the request-processing module. Its entry point is `service/index.ts`. */
const service = ["service", "connections", "sessions", "requests", "four-letter-words", "metrics"];

/** For each package with several modules: the modules of the same package that each module may import. */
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
    config: [],
    tree: [],
    zab: [],
    storage: [],
    scheduler: [],
    extensions: ["config", "tree"],
    tls: ["config"],
    auth: ["config", "tree"],
    backup: ["tree", "storage"],
    "data-files": ["tree", "storage"],
    "quorum-transport": ["storage"],
    service: ["config", "tree", "extensions", "storage", "auth", "scheduler"],
    "io-threads": ["config", "tls", "service"],
    traffic: ["config", "service"],
    ensemble: ["config", "tree", "extensions", "zab", "storage", "auth", "quorum-transport", "scheduler", "service"],
    startup: ["config", "tree", "zab", "storage", "tls", "io-threads", "auth", "service", "traffic", "ensemble"],
    rollback: ["config", "zab", "storage", "data-files", "service", "startup"],
    admin: ["config", "tls", "storage", "data-files", "service", "traffic"],
  },
  "packages/recipes": { caches: [] },
  "packages/cli": { shell: [], "load-generator": [] },
  benchmarks: { budgets: [], comparison: [] },
};

/** Modules without I/O. `tsconfig.pure.json` also compiles them without Node.js globals. */
const pure = "^packages/(core/src/(base|failure-detector|jute|protocol)|server/src/(config|extensions|tree|zab))/";
const recipeBuildingBlocks = "^packages/recipes/src/core/";
/** What every module of its package may import: the command's output helpers, and the recipes' building blocks. */
const sharedFiles = `^packages/cli/src/(progress-line|table)\\.ts$|${recipeBuildingBlocks}`;
const testCode = "\\.test\\.ts$|/testing/|^packages/recipes/src/contract/";
const foldersOf = (module) => (module === "service" ? `(${service.join("|")})` : module);

const moduleRules = Object.entries(layers).flatMap(([folder, modules]) =>
  Object.entries(modules).flatMap(([module, allowed]) => {
    const own = `^${folder}/src/${foldersOf(module)}/`;
    const entryPoints = allowed.map((name) => `^${folder}/src/${name}/index\\.ts$`);
    return [
      {
        name: `${module}-imports-only-lower-layers`,
        from: { path: own, pathNot: testCode },
        to: { path: `^${folder}/src/`, pathNot: [own, sharedFiles, ...entryPoints] },
      },
      {
        name: `${module}-is-imported-through-its-index`,
        from: { pathNot: [own, testCode] },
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
  { name: "no-import-cycles", from: { pathNot: testCode }, to: { circular: true } },
  { name: "no-unresolved-imports", from: {}, to: { couldNotResolve: true } },
  {
    name: "pure-modules-do-no-io",
    from: { path: pure, pathNot: testCode },
    to: { path: "^packages/core/(src|dist)/(runtime|sasl)/" },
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
    doNotFollow: "node_modules|/dist/",
    enhancedResolveOptions: { exportsFields: ["exports"], conditionNames: ["import", "node", "default"] },
  },
};
