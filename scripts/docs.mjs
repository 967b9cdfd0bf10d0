// `npm run docs`: builds the documentation site from the Markdown pages and doc comments, and checks its links.
import { join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { brokenLinks } from "./docs/links.mjs";
import { install, root, run, setup } from "./setup.mjs";

const usage = `usage: npm run docs [-- --commands [FILTER ...]]

Builds the documentation site in site/ and checks its links. Open site/index.html to read it.

  --commands  Instead of building, run the commands shown on all pages, or on pages whose path contains a FILTER`;

const [flag, ...pages] = process.argv.slice(2);
if (flag !== undefined && flag !== "--commands") {
  console.log(usage);
  process.exit(flag === "--help" ? 0 : 2);
}

setup();
if (flag === "--commands") {
  run(process.execPath, ["--test-reporter=spec", join(root, "scripts", "docs", "commands", "all-pages.mjs"), ...pages]);
} else {
  install(join(root, "scripts", "docs"));
  const { buildSite } = await import("./docs/site.mjs");
  const site = join(root, "site");
  const problems = [...(await buildSite(site)), ...brokenLinks(site)];
  for (const problem of problems) console.error(`  ${problem}`);
  if (problems.length > 0) process.exit(1);
  console.log(`No broken links. Open ${pathToFileURL(join(site, "index.html"))}`);
}
