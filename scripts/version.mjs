// `node scripts/version.mjs 0.2.0`: sets the version of all packages, their dependencies on each other, the server's
// reported version, and the Helm chart.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { root, typeScriptProjects } from "./setup.mjs";

const [version = ""] = process.argv.slice(2);
if (!/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(version)) {
  console.error("usage: node scripts/version.mjs VERSION, such as 0.2.0 or 0.2.0-rc.1");
  process.exit(2);
}

function replaceIn(path, ...patterns) {
  const before = readFileSync(join(root, path), "utf8");
  writeFileSync(
    join(root, path),
    patterns.reduce((text, pattern) => text.replace(pattern, version), before),
  );
}

const dependencies = /(?<="@vivarium\/[\w-]+": ")[^"]+/g;
for (const folder of typeScriptProjects) replaceIn(`${folder}/package.json`, dependencies, /(?<="version": ")[^"]+/);
replaceIn(
  "package-lock.json",
  dependencies,
  /(?<="(?:packages\/[\w-]+|tests\/[\w-]+|benchmarks)": \{[^{}]*"version": ")[^"]+/g,
);
replaceIn("packages/server/src/service/version.ts", /(?<=VIVARIUM_VERSION = ")[^"]+/);
replaceIn("deploy/helm/Chart.yaml", /(?<=^version: ).+/m, /(?<=^appVersion: ")[^"]+/m);
for (const path of ["deploy/helm/values.yaml", "docs/operations/deploy.md"])
  replaceIn(path, /(?<=vivarium:)\d[\w.-]+/g);
console.log(`Set all packages to version ${version}.`);
