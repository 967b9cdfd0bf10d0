// Retakes the console's screenshots in docs/pictures, on a three-server ensemble with sample data.
// Run `npm run build`, then `node -C vivarium-source tests/interop/console/screenshots.mjs`.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createSampleData } from "../../../examples/sample-data.mjs";
import { openBrowser } from "../lib/src/browser.ts";
import { startGateway } from "../lib/src/gateway.ts";
import { startEnsemble } from "../lib/src/mixed-ensemble.ts";
import { repoDir } from "../lib/src/paths.ts";
import { open, region } from "./helpers.mjs";

/** How long the charts collect metrics before their screenshot. */
const TRAFFIC_MS = 50_000;

async function takeScreenshots(browser, gateway, workers) {
  const take = async (name, route, { colorScheme = "light", ...viewport }, prepare) => {
    const page = await browser.newPage({ viewport, colorScheme });
    await open(page, gateway, route);
    await prepare(page);
    await page.locator(".loading").first().waitFor({ state: "detached" });
    await page.screenshot({ path: join(repoDir, "docs", "pictures", `console-${name}.png`), animations: "disabled" });
    await page.close();
  };
  const waitForNode = async (page) => {
    for (const selector of [".cm-line", ".row.current .badge"]) await page.locator(selector).first().waitFor();
  };
  await take("ensemble", "/ensemble/", { width: 1180, height: 778 }, async () => {
    for (const endMs = Date.now() + TRAFFIC_MS; Date.now() < endMs; await sleep(100)) {
      for (const [index, zk] of workers.entries()) {
        await zk.setData(`/shop/workers/worker-${index + 1}`, '{"version":"2.4.1"}');
        for (let reads = 0; reads <= index; reads++) await zk.getData("/shop/config/orders");
      }
    }
  });
  await take("overview", "/overview/", { width: 1180, height: 700 }, (page) =>
    page.getByText("2 dead items").waitFor(),
  );
  await take("node", "/nodes/shop/config/orders", { width: 1280, height: 480 }, waitForNode);
  await take("narrow", "/nodes/shop/config/orders", { width: 400, height: 760, colorScheme: "dark" }, (page) =>
    page.locator(".cm-line span", { hasText: "5s" }).waitFor(),
  );
  await take("dead-letter", "/nodes/shop/queues/mail-dead/dead-0000000000", { width: 1280, height: 450 }, waitForNode);
  await take("queue", "/nodes/shop/queues/mail", { width: 1380, height: 560 }, async (page) => {
    await page.getByText("550 mailbox").first().waitFor();
    await page.locator(".row-actions button:disabled").first().waitFor({ state: "detached" });
    await page.locator(".row.current .badge").waitFor();
  });
  await take("service", "/nodes/shop/services/orders", { width: 1380, height: 380 }, async (page) => {
    await region(page, "Service").getByText("127.0.0.1:").first().waitFor();
  });
  await take("locks", "/locks/", { width: 1280, height: 520 }, async (page) => {
    await page.getByText("127.0.0.1:").first().waitFor();
    await page.locator(".badge").first().waitFor();
  });
  await take("clients", "/clients/", { width: 1380, height: 580 }, async (page) => {
    await page.getByRole("table").getByRole("button").first().click();
    await region(page, "Session").getByText("Watches").waitFor();
  });
  // The README and the home page show the application without its problem.
  const deadLetters = "/shop/queues/mail-dead";
  const { children } = await workers[0].getChildren(deadLetters);
  for (const name of children) await workers[0].delete(`${deadLetters}/${name}`);
  await take("healthy", "/overview/", { width: 1180, height: 586 }, async (page) => {
    for (const text of ["3 running", "2 waiting", "3 of 3 servers"]) await page.getByText(text).waitFor();
  });
}

const cleanups = [];
try {
  const { browser } = await openBrowser();
  cleanups.unshift(() => browser.close());
  const ensemble = await startEnsemble({ kind: () => "vivarium", config: { reconfigEnabled: true, tickTime: 2000 } });
  cleanups.unshift(async () => {
    await ensemble.stop();
    for (const { dataDir } of ensemble.members) rmSync(dataDir, { recursive: true });
  });
  const names = ["--ensemble", "production", "--ensemble", "staging=https://zk.staging.example.com"];
  const gateway = await startGateway({ hostPort: ensemble.connectString, dataDir: ensemble.members[0].dataDir }, [
    "--console",
    "write",
    ...names,
  ]);
  cleanups.unshift(() => gateway.stop());
  const workers = await createSampleData(ensemble.connectString);
  cleanups.unshift(() => Promise.all(workers.map((zk) => zk.close())));
  await takeScreenshots(browser, gateway, workers);
} finally {
  for (const cleanup of cleanups) await cleanup();
}
