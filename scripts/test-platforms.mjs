// `npm run test:platforms`: installs the packed packages on each platform in platforms/platforms.mjs, and tests an
// application and the `vivarium` command there. See docs/internals/testing.md.
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { platforms } from "./platforms/platforms.mjs";
import { setup } from "./setup.mjs";
import { packInto } from "./tarballs.mjs";

const LIMITS = { timeout: 900_000 };

const names = process.argv.slice(2);
if (!names.every((name) => Object.hasOwn(platforms, name))) {
  console.log("usage: npm run test:platforms -- [PLATFORM ...]   (default: all)\n");
  for (const [name, { description }] of Object.entries(platforms)) console.log(`  ${name.padEnd(7)}${description}`);
  console.log("\nIt needs Debian on x86-64, micromamba, and root to install missing Debian packages.");
  process.exit(names.includes("--help") ? 0 : 2);
}

setup();
// These modules are imported late, because they need compiled code.
const { checks } = await import("./platforms/checks.mjs");
const { Installation } = await import("./platforms/installation.mjs");

/** The projects are outside the checkout, so that they cannot resolve the repository's node_modules. */
const scratch = mkdtempSync(join(tmpdir(), "vivarium-platforms-"));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true, maxRetries: 3 }));
packInto(join(scratch, "vendor"));

for (const name of names.length > 0 ? names : Object.keys(platforms)) {
  const platform = platforms[name];
  test(platform.description, async (t) => {
    const project = join(scratch, name);
    mkdirSync(project);
    cpSync(join(scratch, "vendor"), join(project, "vendor"), { recursive: true });
    writeFileSync(join(project, "package.json"), '{ "name": "my-app" }\n');
    const programs = await platform.install(project, t);
    for (const { title, appliesTo = () => true, run } of checks) {
      if (!appliesTo(platform)) continue;
      await t.test(title, LIMITS, (context) => run(new Installation({ platform, project, programs }, context)));
    }
  });
}
