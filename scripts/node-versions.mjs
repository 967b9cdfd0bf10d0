// `npm run node-versions [-- FILTER ...]`: runs `npm test` on each supported Node.js version. `--versions 22,26`
// selects some of them. Each is pinned to one release, whose binary is installed from npm.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { nodePackageFor } from "./platform.mjs";
import { root, run } from "./setup.mjs";

const releases = { 20.19: "20.19.6", 22: "22.24.0", 24: "24.21.0", 26: "26.10.0" };
export const nodeVersions = Object.keys(releases).sort();

/** Returns the path of the Node.js binary for a supported version, and installs it on first use. */
export function nodeBinary(version) {
  const release = releases[version];
  if (release === undefined)
    throw new Error(`Unknown Node.js version ${version}. Supported versions: ${nodeVersions.join(", ")}.`);
  const folder = join(root, ".cache", "node", release);
  const { name, file } = nodePackageFor();
  const program = join(folder, "node_modules", name, "bin", file);
  if (!existsSync(program)) {
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "package.json"), "{}\n");
    run("npm", ["install", "--no-save", "--ignore-scripts", "--loglevel=error", `${name}@${release}`], {
      cwd: folder,
    });
  }
  return program;
}

/** Unless this process is that version of Node.js, runs the current script with it and exits with its exit code. */
export function switchToNode(version) {
  const node = nodeBinary(version);
  if (realpathSync(node) === realpathSync(process.execPath)) return;
  process.exit(spawnSync(node, process.argv.slice(1), { stdio: "inherit" }).status ?? 1);
}

/** Returns the major version of Node.js in the container image. */
export function imageNodeVersion() {
  const version = /^ARG BASE=\S+\/node:(\d+)-/m.exec(readFileSync(join(root, "Dockerfile"), "utf8"))?.[1];
  if (version === undefined) throw new Error("Cannot find the version of Node.js in the Dockerfile's ARG BASE.");
  return version;
}

/** Returns a PATH in which `node` is this version, also for npm and for the commands that tests start. */
export const pathWithNode = (version) => `${dirname(nodeBinary(version))}${delimiter}${process.env.PATH}`;

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { versions: { type: "string", default: nodeVersions.join(",") }, help: { type: "boolean" } },
  });
  if (values.help) {
    console.log(
      `usage: npm run node-versions -- [--versions ${nodeVersions.join(",")}] [FILTER ...]\nRuns npm test on each supported Node.js version.`,
    );
    process.exit(0);
  }
  const results = values.versions.split(",").map((version) => {
    const node = nodeBinary(version);
    console.log(`\n=== Node.js ${releases[version]}`);
    const env = { ...process.env, PATH: pathWithNode(version) };
    const { status } = spawnSync(node, [join(root, "scripts", "test.mjs"), ...positionals], { env, stdio: "inherit" });
    return { version, status };
  });
  console.log("");
  for (const { version, status } of results)
    console.log(`Node.js ${releases[version]}: ${status === 0 ? "ok" : "FAILED"}`);
  process.exit(results.every(({ status }) => status === 0) ? 0 : 1);
}
