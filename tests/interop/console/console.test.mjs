// Tests the web console in Debian's Chromium. The data and operator tests run with `--only console` or `--long`.
// `--verbose` saves a screenshot of each test in tests/interop/.cache/console.
// STEPS=regex selects tests by title.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePort } from "@vivarium/test-support/processes";
import { connect } from "../../../packages/client/src/index.ts";
import { selectionProblem } from "../../../scripts/test-selection.ts";
import { startApache } from "../lib/src/apache.ts";
import { openBrowser } from "../lib/src/browser.ts";
import { startGateway } from "../lib/src/gateway.ts";
import { portOf } from "../lib/src/net.ts";
import { cached } from "../lib/src/paths.ts";
import { startProxy } from "../lib/src/proxy.ts";
import { against, includeSlow, long, verbose } from "../lib/src/suite.ts";
import { startVivarium } from "../lib/src/vivarium.ts";
import { makeTokens } from "../sasl/tokens.mjs";
import { connectionSteps } from "./connection-steps.mjs";
import { credentialSteps } from "./credential-steps.mjs";
import { dataSteps } from "./data-steps.mjs";
import { dialogSteps } from "./dialog-steps.mjs";
import { editSteps } from "./edit-steps.mjs";
import { errorSteps, sessionSteps } from "./error-steps.mjs";
import { importSteps } from "./import-steps.mjs";
import { lockSteps } from "./lock-steps.mjs";
import { operatorSteps, superUser } from "./operator-steps.mjs";
import { recipeSteps } from "./recipe-steps.mjs";
import { searchSteps } from "./search-steps.mjs";
import { steps } from "./steps.mjs";
import { tenantSteps } from "./tenant-steps.mjs";

/** Returns helpers that start resources for one test. Each adds its cleanup function to `cleanups`. */
function fixturesOf({ hostPort, dataDir }, cleanups) {
  const withCleanup = (resource) => {
    cleanups.unshift(() => resource.stop());
    return resource;
  };
  return {
    after: (cleanup) => cleanups.unshift(cleanup),
    proxyTo: async (port) => withCleanup(await startProxy({ port })),
    startGateway: async (overrides, ...args) =>
      withCleanup(await startGateway({ hostPort, dataDir, ...overrides }, args)),
    async connectClient() {
      const zk = await connect(hostPort);
      cleanups.unshift(() => zk.close());
      return zk;
    },
    async otherSite() {
      const site = createServer((_request, response) => response.end("another site")).listen(0, "127.0.0.1");
      cleanups.unshift(() => site.close());
      await once(site, "listening");
      return `http://localhost:${portOf(site)}`;
    },
  };
}

async function runStep(name, action, { browser, ...context }) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  page.setDefaultTimeout(45_000);
  const [pageErrors, cleanups] = [[], []];
  page.on("pageerror", (error) => pageErrors.push(error.message));
  try {
    await action({ page, ...context, ...fixturesOf(context.server, cleanups) });
    assert.deepEqual(pageErrors, [], `uncaught errors in the page: ${pageErrors}`);
  } finally {
    if (verbose) {
      await page.screenshot({ path: join(cached("console"), `${name.replaceAll(/\W+/g, "-")}.png`) });
    }
    await page.close();
    for (const cleanup of cleanups) await cleanup();
  }
}

async function runSteps(t, start, allSteps) {
  const selected = Object.entries(allSteps).filter(([title]) => title.match(process.env.STEPS ?? ""));
  assert.notEqual(selected.length, 0, "STEPS matches no test");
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
  try {
    for (const [name, action] of selected) {
      await t.test(name, () => runStep(name, action, { browser, server, gateway, axe, tokens }));
    }
  } finally {
    await browser.close();
    await gateway.stop();
    await server.stop();
    rmSync(dataDir, { recursive: true, force: true });
  }
}

// Run against Apache only with --long. The page talks only to the gateway, which the `rest` suite already tests with
// both servers.
if (long && against.includes("apache")) {
  test("the console against apache", (t) =>
    runSteps(t, startApache, {
      ...steps,
      ...dataSteps,
      ...credentialSteps,
      ...dialogSteps,
      ...editSteps,
      ...importSteps,
      ...recipeSteps,
      ...lockSteps,
      ...searchSteps,
      ...sessionSteps,
    }));
}

const slowSteps = {
  ...dataSteps,
  ...credentialSteps,
  ...dialogSteps,
  ...editSteps,
  ...importSteps,
  ...operatorSteps,
  ...recipeSteps,
  ...lockSteps,
  ...connectionSteps,
  ...tenantSteps,
  ...errorSteps,
  ...sessionSteps,
  ...searchSteps,
};

test("the console against vivarium", (t) => {
  const allSteps = { ...steps, ...(includeSlow && slowSteps) };
  assert.ifError(selectionProblem("STEPS", process.env.STEPS ?? "", Object.keys(allSteps)));
  return runSteps(t, startVivarium, allSteps);
});
