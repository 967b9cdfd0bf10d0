// Starts Debian's Chromium with playwright-core, and loads axe-core for accessibility checks.

import { copyFileSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { must, needPrograms, which } from "./command.mjs";
import { cached, interopDir } from "./paths.mjs";

/** Chromium's command-line flags. Without them, it keeps trying to reach Google's servers. */
const quietFlags = [
  "--disable-gpu",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--disable-dev-shm-usage",
];

/** Returns the browser, and the source code of axe-core as `axe`. */
export async function openBrowser() {
  await needPrograms(["chromium"], ["chromium", "fonts-dejavu"]);
  const installDir = cached("console");
  const sourceManifest = join(interopDir, "console", "package.json");
  const installedManifest = join(installDir, "package.json");
  const load = createRequire(installedManifest);
  const isInstalled = () => {
    try {
      return (
        readFileSync(installedManifest, "utf8") === readFileSync(sourceManifest, "utf8") &&
        load.resolve("playwright-core") !== ""
      );
    } catch {
      return false;
    }
  };
  if (!isInstalled()) {
    copyFileSync(sourceManifest, installedManifest);
    await must("npm", ["install", "--no-audit", "--no-fund"], { cwd: installDir });
  }
  const browser = await load("playwright-core").chromium.launch({
    executablePath: which("chromium"),
    // Browsers and the gateway trust localhost more than other names, so some tests need a public name.
    args: [...quietFlags, "--host-resolver-rules=MAP *.example.com 127.0.0.1"],
  });
  return { browser, axe: load("axe-core").source };
}
