// Starts Debian's Chromium with playwright-core, and loads axe-core for accessibility checks.

import { createRequire } from "node:module";
import { join } from "node:path";
import { needPrograms, which } from "./command.ts";
import { npmEnvironment } from "./npm.ts";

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
  const load = createRequire(join(await npmEnvironment("console"), "package.json"));
  const browser = await (load("playwright-core") as Playwright).chromium.launch({
    executablePath: which("chromium"),
    // Browsers and the gateway trust localhost more than other names, so some tests need a public name.
    args: [...quietFlags, "--host-resolver-rules=MAP *.example.com 127.0.0.1"],
  });
  return { browser, axe: (load("axe-core") as { source: string }).source };
}
