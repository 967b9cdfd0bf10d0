// Installs the dependencies and builds the project. `npm start` and `npm test` call it first, so they work on a fresh
// clone.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { bundleIsStale } from "./bundle.mjs";
import { spawnable } from "./platform.mjs";

export const root = join(dirname(fileURLToPath(import.meta.url)), "..");

/** The folders with TypeScript sources in `src` and build output in `dist`, relative to the root. */
export const typeScriptProjects = JSON.parse(readFileSync(join(root, "tsconfig.json"), "utf8"))
  .references.map(({ path }) => path)
  .filter((path) => !path.endsWith(".json"));

const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
if (major < 20 || (major === 20 && minor < 19)) {
  console.error(`Vivarium needs Node.js 20.19 or later; this is ${process.version}.`);
  process.exit(1);
}

/** Runs a command in the repository root. If it fails, exits this process with the same code. */
export function run(command, args, options = {}) {
  const result = spawnSync(...spawnable(command, args), { cwd: root, stdio: "inherit", ...options });
  if (result.error) throw result.error;
  if (result.status !== 0) process.exit(result.status ?? 1);
}

/** Runs a command between a line that says what it does and a line with its duration. */
function runStep(title, command, args, options) {
  console.error(`${title} ...`);
  const startMs = performance.now();
  run(command, args, options);
  console.error(`  done in ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
}

/**
 * Installs the dependencies in a folder's lock file: with `npm ci` on a fresh clone, otherwise by updating in place.
 *
 * @param isProductOnly whether a fresh clone gets only the dependencies of `packages/`, without the development tools
 */
export function install(folder = root, { isProductOnly = false } = {}) {
  const modules = join(folder, "node_modules");
  /** npm's record of the installed packages. */
  const installedLock = join(modules, ".package-lock.json");
  const lockFileModifiedMs = statSync(join(folder, "package-lock.json")).mtimeMs;
  const isCurrent = existsSync(installedLock) && statSync(installedLock).mtimeMs >= lockFileModifiedMs;
  const { devDependencies = {} } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const hasTools = Object.keys(devDependencies).every((name) => existsSync(join(modules, name)));
  if (isCurrent && (isProductOnly || hasTools)) return;
  // npm writes its record last. Without it, an interrupted install may have left incomplete packages.
  const args = existsSync(installedLock) ? ["install", "--no-save"] : ["ci"];
  if (isProductOnly && !hasTools) args.push("--workspace", "packages");
  // The build needs development dependencies, which npm omits if NODE_ENV is "production".
  const flags = ["--include=dev", "--prefer-offline", "--no-fund", "--no-audit", "--loglevel=error"];
  runStep(`Installing packages (npm ${args.join(" ")})`, "npm", [...args, ...flags], { cwd: folder });
  const now = new Date();
  utimesSync(installedLock, now, now);
}

/** Removes build output whose source file was deleted. It would otherwise still be tested and published. */
export function removeStaleOutput() {
  for (const project of typeScriptProjects) {
    const [dist, src] = ["dist", "src"].map((folder) => join(root, project, folder));
    if (!existsSync(dist)) continue;
    for (const path of readdirSync(dist, { recursive: true, encoding: "utf8" })) {
      const [source, wasBuilt] = [path.replace(/(\.d\.ts|\.js)(\.map)?$/, ""), /\.(ts|js|map)$/.test(path)];
      const hasSource = [".ts", ".tsx"].some((ending) => existsSync(join(src, source + ending)));
      if (wasBuilt && !hasSource) rmSync(join(dist, path));
    }
  }
}

/** Compiles all TypeScript projects, or those that `tscArgs` names. */
export function compile(tscArgs = []) {
  removeStaleOutput();
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  runStep("Compiling TypeScript", process.execPath, [tsc, "-b", ...tscArgs]);
}

/** Bundles the command and the web console, unless the bundle is newer than the compiler's output. */
export function bundle() {
  if (bundleIsStale())
    runStep("Bundling the command and the web console", process.execPath, [join(root, "scripts", "bundle.mjs")]);
}

/** Installs and builds everything, including the tests and the development tools. */
export function setup() {
  install();
  compile();
  bundle();
}

/** Installs and builds only the packages. It leaves type checking to `setup`. */
export function setupProduct() {
  install(root, { isProductOnly: true });
  compile(["--noCheck", ...typeScriptProjects.filter((project) => project.startsWith("packages/"))]);
  bundle();
}

if (process.argv[1] === fileURLToPath(import.meta.url)) setup();
