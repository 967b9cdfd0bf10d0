// The first use of the README in a project of its own, in every way in which a program may find its modules: compiled, and
// then run, against a server of the testkit.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { root } from "../setup.mjs";

const atLeast = (version, least) => Number.parseFloat(version) >= least;
/** What `tsc --init` has written since 5.0, and nothing that makes it easier. */
const strict = { strict: true, target: "es2022", types: ["node"], outDir: "out" };

/** @type {{name: string, type: "module" | "commonjs", options: object, from?: number, bundled?: boolean}[]} */
const modes = [
  { name: "nodenext", type: "module", options: { module: "nodenext" } },
  { name: "node16", type: "module", options: { module: "node16" } },
  { name: "bundler", type: "module", options: { module: "esnext", moduleResolution: "bundler" }, bundled: true },
  { name: "commonjs", type: "commonjs", options: { module: "nodenext" }, from: 5.8 },
];

/** The example as it stands, but for the server that it connects to; CommonJS has no await outside of functions. */
function program(type) {
  const example = readFileSync(join(root, "examples", "first-use.mjs"), "utf8");
  const lines = example.replace('process.argv[2] ?? "127.0.0.1:2181"', "server.connectString").split("\n");
  const isImport = (line) => line.startsWith("import ");
  // So that the declarations of these are compiled too, and their code is loaded.
  const others = ['export { Mutex } from "@vivarium/recipes";', 'export { TreeCache } from "@vivarium/recipes";'];
  const imports = [...lines.filter(isImport), 'import { TestServer } from "@vivarium/testkit";', ...others];
  const body = [
    "const server = await TestServer.start();",
    ...lines.filter((line) => !isImport(line)),
    "await server.stop();",
  ];
  return type === "module"
    ? [...imports, ...body, ""].join("\n")
    : [...imports, "async function main() {", ...body, "}", "void main();", ""].join("\n");
}

const expected = /it says "hello", version 0\ndataChanged \/app\/greeting\n$/;

function runOn(node, file) {
  const { stdout, stderr, status } = spawnSync(node, [file], { encoding: "utf8", timeout: 60_000 });
  if (status === 0 && stderr === "" && expected.test(stdout)) return [];
  return [`${node} ${file} ended with ${status} and printed ${JSON.stringify(stdout + stderr)}`];
}

/**
 * @param {{project: string, compiler: string, version: string, nodes: string[]}} options where the packages are installed,
 *   a TypeScript package and its version, and the programs of Node.js
 * @returns {Promise<string[]>} what did not compile or run
 */
export async function tryFirstUse({ project, compiler, version, nodes }) {
  const problems = [];
  for (const { name, type, options, bundled } of modes.filter(({ from = 0 }) => atLeast(version, from))) {
    const folder = join(project, `${name}-${version}`);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder);
    writeFileSync(join(folder, "package.json"), JSON.stringify({ type }));
    writeFileSync(join(folder, "first-use.ts"), program(type));
    // Before 5.7 the libraries of TypeScript lacked types that ours and those of Node.js have.
    const compilerOptions = { ...strict, ...options, skipLibCheck: !atLeast(version, 5.7) };
    writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions, files: ["first-use.ts"] }));
    const tsc = spawnSync(process.execPath, [join(compiler, "bin", "tsc"), "-p", folder], { encoding: "utf8" });
    if (tsc.status !== 0) {
      problems.push(`${name}: ${tsc.stdout}${tsc.stderr}`);
      continue;
    }
    let file = join(folder, "out", "first-use.js");
    if (bundled) {
      const outfile = join(folder, "out", "bundle.mjs");
      await build({ entryPoints: [file], outfile, bundle: true, platform: "node", format: "esm", logLevel: "error" });
      file = outfile;
    }
    problems.push(...nodes.flatMap((node) => runOn(node, file)).map((problem) => `${name}: ${problem}`));
  }
  return problems;
}
