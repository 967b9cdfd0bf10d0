// Console tests for tenants. Each starts its own server.

import assert from "node:assert/strict";
import { until } from "@vivarium/test-support/processes";
import { connect } from "../../../packages/client/src/index.ts";
import { digestId } from "../../../packages/client/src/internal.ts";
import { formatTenant, TENANTS_PATH } from "../../../packages/core/src/protocol/index.ts";
import { startVivarium } from "../lib/src/vivarium.ts";
import {
  assertAccessible,
  basicAuth,
  button,
  edit,
  open,
  region,
  row,
  sendToGateway,
  signIn,
  type,
} from "./helpers.mjs";
import { superUser } from "./operator-steps.mjs";

/** Starts a server and its gateway. Each tenant has the path /teams/NAME, and the user NAME as its member. */
async function startWithTenants({ startGateway, after }, limitsByName) {
  const server = await startVivarium({ properties: superUser });
  after(() => server[Symbol.asyncDispose]());
  await using root = await connect(server.hostPort, { auth: [{ scheme: "digest", auth: "root:pass" }] });
  await root.ensurePath(TENANTS_PATH);
  const transaction = root.multi().create("/teams");
  for (const [name, limits] of Object.entries(limitsByName)) {
    const [path, members] = [`/teams/${name}`, [{ scheme: "digest", id: digestId(name, "pass") }]];
    transaction
      .create(path)
      .create(`${TENANTS_PATH}/${name}`, formatTenant({ name, path, members, limits, isRemoved: false }));
  }
  await transaction.commit();
  return startGateway({ hostPort: server.hostPort }, "--console", "write");
}

/** The tenant tests, by title. */
export const tenantSteps = {
  async "the superuser finds the busiest and the largest of 1,000 tenants"({ page, axe, startGateway, after }) {
    const idle = Array.from({ length: 998 }, (_, nth) => [`team-${nth}`, nth % 2 ? { znodes: 1000, rate: 500 } : {}]);
    const limits = { ...Object.fromEntries(idle), shop: { rate: 5 }, wiki: { znodes: 2, bytes: 4096 } };
    const gateway = await startWithTenants({ startGateway, after }, limits);
    await sendToGateway(gateway, "PUT", "/nodes/teams/wiki/page", {
      headers: basicAuth("wiki"),
      json: "x".repeat(1022),
    });
    await open(page, gateway, "/tenants/");
    await page.getByRole("alert").getByText("Only the superuser may list the tenants.").waitFor();

    let isFlooding = true;
    const flood = (async () => {
      while (isFlooding)
        await (await sendToGateway(gateway, "GET", "/nodes/teams/shop", { headers: basicAuth("shop") })).text();
    })();
    const cells = () => page.getByRole("row").nth(1).getByRole("cell").allTextContents();
    try {
      await signIn(page, { User: "root", Password: "pass" });
      await page.getByText("1,000 tenants on 1 server").waitFor();
      await page.getByText("Showing the top 100 of 1,000.").waitFor();
      await until("throttled requests", async () =>
        /^shop [^|]*\|\d+\|\d+ of 5\|[\d,]+\|[1-9]/.test((await cells()).join("|")),
      );
    } finally {
      isFlooding = false;
      await flood;
    }
    await button(page, "Znodes").click();
    assert.deepEqual((await cells()).slice(5), ["2 of 2", "1.0 KB of 4.0 KB", "1"]);
    await assertAccessible(page, axe, "tenants");
    await page.getByRole("searchbox").fill("m-997");
    await page.getByRole("link", { name: "/teams/team-997" }).waitFor();
    assert.equal(await page.getByRole("row").count(), 2);
    await page.getByRole("searchbox").fill("");

    const missing = { id: 2, state: "no answer" };
    await page.route("**/v1/ensemble/tenants*", async (route) => {
      const report = await (await route.fetch()).json();
      const problems = ["Server 2 did not report."];
      await route.fulfill({ json: { ...report, isComplete: false, servers: [...report.servers, missing], problems } });
    });
    await page.getByText("1,000 tenants on 1 of 2 servers").waitFor();
    await page
      .getByRole("alert")
      .getByText(/Servers are missing from the counts.* Server 2 did not report/)
      .waitFor();
    await page.unrouteAll({ behavior: "wait" });
    await button(page, "Dark theme").click();
    await page.setViewportSize({ width: 400, height: 800 });
    await assertAccessible(page, axe, "tenants on a phone");
    assert.ok(await page.getByRole("main").evaluate((main) => main.scrollWidth <= innerWidth));
  },

  async "a tenant's member edits its nodes, and an outsider sees only the name of its root"({
    page,
    startGateway,
    after,
  }) {
    const gateway = await startWithTenants({ startGateway, after }, { shop: {}, wiki: {} });
    await sendToGateway(gateway, "PUT", "/nodes/teams/shop/classified", { headers: basicAuth("shop"), json: 1 });
    await open(page, gateway, "/nodes/teams/shop/classified");
    await signIn(page, { User: "shop", Password: "pass" });
    await edit(page);
    await type(page, "new");
    await button(page, "Save").click();
    await page.getByText("Saved.").waitFor();
    await row(page, "classified").waitFor();
    await row(page, "shop").getByText("1").waitFor();

    await open(page, gateway, "/nodes/teams/shop");
    await region(page, "Children").getByText("classified").waitFor();
    await page.getByTitle("Sign out").click();
    await signIn(page, { User: "wiki", Password: "pass" });
    await page.getByTitle("Sign out").waitFor();
    await page.getByRole("heading", { name: "Permission denied" }).waitFor();
    await until(
      "a row without the member's child count",
      async () => (await row(page, "shop").textContent()) === "shop",
    );
    assert.doesNotMatch(await page.locator("body").innerText(), /classified/);
  },
};
