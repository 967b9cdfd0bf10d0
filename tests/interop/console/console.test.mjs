// Tests the web console in Debian's Chromium. The data and operator tests run with `--only console` or `--long`.
// `--verbose` saves a screenshot of each test in tests/interop/.cache/console.

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startApache } from "../lib/apache.mjs";
import { openBrowser } from "../lib/browser.mjs";
import { startGateway } from "../lib/gateway.mjs";
import { freePort } from "../lib/net.mjs";
import { cached } from "../lib/paths.mjs";
import { startProxy } from "../lib/proxy.mjs";
import { startVivarium } from "../lib/vivarium.mjs";
import { makeTokens } from "../sasl/tokens.mjs";
import { dataSteps } from "./data-steps.mjs";
import { nameAdministrators, operatorSteps, superUser } from "./operator-steps.mjs";
import { steps } from "./steps.mjs";

/** Returns helpers that start resources for one test. Each adds its cleanup function to `cleanups`. */
function toolsOf({ hostPort, dataDir }, ends) {
  const kept = (thing) => {
    ends.unshift(() => thing.stop());
    return thing;
  };
  return {
    after: (end) => ends.unshift(end),
    cable: async (port) => kept(await startProxy({ port })),
    startGateway: async (behind, ...words) => kept(await startGateway({ hostPort, dataDir, ...behind }, words)),
    async otherSite() {
      const site = createServer((_request, response) => response.end("another site")).listen(0, "127.0.0.1");
      ends.unshift(() => site.close());
      await once(site, "listening");
      return `http://localhost:${site.address().port}`;
    },
  };
}

async function runStep([name, step], { browser, verbose, ...given }) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  page.setDefaultTimeout(45_000);
  const [faults, ends] = [[], []];
  const beganMs = Date.now();
  page.on("pageerror", (error) => faults.push(error.message));
  try {
    await step({ page, ...given, ...toolsOf(given.server, ends) });
    if (faults.length > 0) throw new Error(`the page threw: ${faults[0]}`);
  } finally {
    if (verbose) {
      console.log(`${String(Date.now() - beganMs).padStart(6)} ms  ${name}`);
      await page.screenshot({ path: join(cached("console"), `${name.replaceAll(/\W+/g, "-")}.png`) });
    }
    await page.close();
    for (const end of ends) await end();
  }
}

async function run(start, chosen, verbose) {
  const startedAt = Date.now();
  const { browser, axe } = await openBrowser();
  const adminPort = await freePort();
  const dataDir = mkdtempSync(join(tmpdir(), "interop-"));
  const tokens = makeTokens(join(dataDir, "jwks.json"));
  const audit = { "audit.enable": true, "audit.file": join(dataDir, "audit.log") };
  const server = await start({
    dataDir,
    config: { "admin.enableServer": true, "admin.serverPort": adminPort, ...tokens.settings, ...audit },
    properties: { "zookeeper.extendedTypesEnabled": true, ...superUser },
  });
  const gateway = await startGateway(server, [
    "--console",
    "write",
    "--admin",
    `http://127.0.0.1:${adminPort}/commands`,
  ]);
  const [ok, failures] = [[], []];
  try {
    await nameAdministrators(gateway);
    for (const step of Object.entries(chosen).filter(([name]) => name.match(process.env.STEPS ?? ""))) {
      await runStep(step, { browser, verbose, server, gateway, axe, tokens }).then(
        () => ok.push(step[0]),
        (error) => failures.push(`${step[0]}: ${error.message.split("\n").slice(0, 6).join(" ")}`),
      );
    }
  } finally {
    await browser.close();
    await gateway.stop();
    await server.stop();
    rmSync(dataDir, { recursive: true, force: true });
  }
  return { ok, failures, seconds: (Date.now() - startedAt) / 1000 };
}

export const console_ = {
  name: "console",
  title: "the console in Chromium",
  async run({ against, verbose, long, only }) {
    const results = {};
    const ours = long || only !== undefined ? { ...steps, ...dataSteps, ...operatorSteps } : steps;
    // The page sees nothing of the server but what the gateway says, and that is compared on both elsewhere.
    if (long && against.includes("apache"))
      results.apache = await run(startApache, { ...steps, ...dataSteps }, verbose);
    if (against.includes("vivarium")) results.vivarium = await run(startVivarium, ours, verbose);
    return [{ title: console_.title, results }];
  },
};
