// Installs the dependencies and builds the project. `npm start` and `npm test` call it first, so they work on a fresh
// clone.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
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

/**
 * Installs the dependencies in a folder's lock file: with `npm ci` on a fresh clone, otherwise by updating in place.
 */
export function install(folder = root) {
  /** npm's record of the installed packages. */
  const installedLock = join(folder, "node_modules", ".package-lock.json");
  const lockFileModifiedMs = statSync(join(folder, "package-lock.json")).mtimeMs;
  if (existsSync(installedLock) && statSync(installedLock).mtimeMs >= lockFileModifiedMs) return;
  const args = existsSync(join(folder, "node_modules")) ? ["install", "--no-save"] : ["ci"];
  console.error(`Installing packages (npm ${args.join(" ")}) ...`);
  run("npm", [...args, "--no-fund", "--no-audit", "--loglevel=error"], { cwd: folder });
  const now = new Date();
  utimesSync(installedLock, now, now);
}

/** Removes build output whose source file was deleted. It would otherwise still be tested and published. */
function removeStaleOutput() {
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

export function build() {
  removeStaleOutput();
  run(process.execPath, [join(root, "node_modules", "typescript", "bin", "tsc"), "-b"]);
  run(process.execPath, [join(root, "scripts", "bundle.mjs")]);
}

export function setup() {
  install();
  build();
}

if (process.argv[1] === fileURLToPath(import.meta.url)) setup();
