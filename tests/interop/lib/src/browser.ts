// Starts Debian's Chromium with playwright-core, and loads axe-core for accessibility checks.

import { copyFileSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { must, needPrograms, which } from "./command.ts";
import { cached, interopDir } from "./paths.ts";

/** Chromium's command-line flags. Without them, it keeps trying to reach Google's servers. */
const quietFlags = [
  "--disable-gpu",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--disable-dev-shm-usage",
];

/** The parts of playwright-core's `Browser` that callers use. That package is installed on demand, without its types. */
export interface Browser {
  newContext(options?: object): Promise<unknown>;
  newPage(options?: object): Promise<unknown>;
  version(): string;
  close(): Promise<void>;
}

interface Playwright {
  readonly chromium: { launch(options: { executablePath: string | undefined; args: string[] }): Promise<Browser> };
}

/** Returns the browser, and the source code of axe-core as `axe`. */
export async function openBrowser(): Promise<{ browser: Browser; axe: string }> {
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
  const browser = await (load("playwright-core") as Playwright).chromium.launch({
    executablePath: which("chromium"),
    // Browsers and the gateway trust localhost more than other names, so some tests need a public name.
    args: [...quietFlags, "--host-resolver-rules=MAP *.example.com 127.0.0.1"],
  });
  return { browser, axe: (load("axe-core") as { source: string }).source };
}
