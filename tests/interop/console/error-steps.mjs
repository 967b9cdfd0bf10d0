// Console tests for error messages, long paths, phone screens, sessions and the ensemble's change log.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { until } from "@vivarium/test-support/processes";
import { acl, CreateMode, connect } from "../../../packages/client/src/index.ts";
import { put } from "../lib/src/gateway.ts";
import { startEnsemble } from "../lib/src/mixed-ensemble.ts";
import { basicAuth, button, confirm, open, region, sendToGateway, signIn } from "./helpers.mjs";
import { superUser } from "./operator-steps.mjs";

const [DESKTOP, PHONE] = [
  { width: 1280, height: 800 },
  { width: 400, height: 800 },
];

const sessionOf = (zk) => `0x${BigInt.asUintN(64, zk.session.id).toString(16)}`;

async function assertOnScreen(locator, what) {
  const { x, y, width, height } = await locator.boundingBox();
  const screen = locator.page().viewportSize();
  assert.ok(x >= 0 && y >= 0 && x + width <= screen.width && y + height <= screen.height, `${what} is off screen`);
}

/** Simulates a switch of tabs, because a headless browser never hides a page. */
const setVisibility = (page, value) =>
  page.evaluate((value) => {
    Object.defineProperty(document, "visibilityState", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  }, value);

async function assertClosed(page, session) {
  await region(page, "Session").getByText("This session has ended").waitFor();
  assert.equal(await button(page, "Close this session").count(), 0);
  assert.equal(await page.getByRole("cell", { name: session }).count(), 0);
}

/** The tests, by title. They need a Vivarium server. */
export const errorSteps = {
  async "refused changes are explained, and the change log admits what it did not see"({ page, startGateway, after }) {
    const ensemble = await startEnsemble({
      kind: () => "vivarium",
      config: { reconfigEnabled: true, tickTime: 2000 },
      properties: superUser,
    });
    after(() =>
      ensemble.stop().then(() => ensemble.members.map(({ dataDir }) => rmSync(dataDir, { recursive: true }))),
    );
    const gateway = await startGateway({ hostPort: ensemble.connectString }, "--console", "write");
    const dialog = page.getByRole("dialog");
    const assertRefused = async (action, expected) => {
      await button(dialog, action).click();
      assert.match(await dialog.getByRole("alert").innerText(), expected);
      await button(dialog, "Cancel").click();
    };
    await open(page, gateway);
    await signIn(page, { User: "root", Password: "pass" });
    await region(page, "Children").waitFor();
    await page.keyboard.press("n");
    await dialog.getByLabel("Name").fill("t");
    await dialog.getByLabel("Time to live").check();
    await assertRefused("Create", /^Cannot create \/t,.* Set extendedTypesEnabled=true/);

    await open(page, gateway, "/ensemble/");
    const [follower] = await ensemble.followers();
    const card = ({ sid }) => region(page, `Server ${sid}`);
    await button(card(follower), "Make leader").click();
    const headers = basicAuth("root");
    const json = { joining: [ensemble.lineOf(follower)] };
    assert.ok((await sendToGateway(gateway, "POST", "/ensemble/members", { headers, json })).ok);
    await assertRefused("Transfer leadership", /^The ensemble's configuration has changed/);

    await page.reload();
    await button(card(follower), "Make leader").click();
    await follower.kill();
    await card(follower).getByText("no answer", { exact: true }).waitFor();
    await assertRefused("Transfer leadership", /^Too few of the servers/);
    await follower.start();
    await card(follower).getByText("follower", { exact: true }).waitFor();

    // With a fixed time, the page cannot infer a gap from the interval between two polls.
    await page.clock.setFixedTime(Date.now());
    const absences = [
      { leave: () => open(page, gateway, "/search/"), comeBack: () => open(page, gateway, "/ensemble/") },
      { leave: () => setVisibility(page, "hidden"), comeBack: () => setVisibility(page, "visible") },
    ];
    for (const { leave, comeBack } of absences) {
      const leader = await ensemble.leader();
      await leave();
      await leader.kill();
      const successor = await ensemble.leader();
      await leader.start();
      await until("the gateway's cached report to expire", async () => {
        const { servers } = await (await sendToGateway(gateway, "GET", "/ensemble", { headers })).json();
        return servers.some(({ id, state }) => id === successor.sid && state === "leader");
      });
      await comeBack();
      await card(successor).getByText("leader", { exact: true }).waitFor();
      const entries = region(page, "Changes").getByRole("listitem");
      const text = await entries
        .filter({ hasText: `Server ${successor.sid}` })
        .first()
        .innerText();
      assert.match(text, /^Between \d\d:.* and \d\d:.*leader after.*did not see how/s);
    }
  },

  async "dialogs and their errors hold long paths"({ page, gateway }) {
    const dialog = page.getByRole("dialog");
    const assertFits = async (what) =>
      assert.ok(await dialog.evaluate((box) => box.scrollWidth <= box.clientWidth), `${what} is too wide`);
    for (const { screen, length } of [
      { screen: DESKTOP, length: 60 },
      { screen: PHONE, length: 300 },
    ]) {
      const path = `/${"w".repeat(length - 1)}`;
      await put(gateway, `${path}/taken`);
      await page.setViewportSize(screen);
      await open(page, gateway, `/nodes${path}`);
      await region(page, "Children").getByText("taken").waitFor();
      assert.ok(await page.getByRole("main").evaluate((main) => main.scrollWidth <= main.clientWidth));
      await page.keyboard.press("n");
      await dialog.getByLabel("Name").fill("taken");
      await button(dialog, "Create").click();
      await dialog.getByRole("alert").getByText("because it already exists").waitFor();
      await assertFits("New node");
      assert.ok((await dialog.getByLabel("Name").boundingBox()).width >= 150, "the name field is too narrow");
      await button(dialog, "Cancel").click();
      for (const key of ["m", "Delete"]) {
        await page.keyboard.press(key);
        await dialog.locator(".subtree-preview").waitFor();
        await assertFits(`the dialog of the key ${key}`);
        await button(dialog, "Cancel").click();
      }
    }
  },

  async "a phone shows every tab"({ page, gateway }) {
    await page.setViewportSize({ width: 320, height: 640 });
    await open(page, gateway);
    const tabs = page.getByRole("navigation", { name: "Views" }).getByRole("link");
    await tabs.last().waitFor();
    assert.equal(await tabs.first().innerText(), "Overview");
    for (const tab of await tabs.all()) await assertOnScreen(tab, await tab.innerText());
  },

  async "the session panel opens in view in a long table"({ page, gateway, connectClient }) {
    for (let count = 0; count < 40; count++) await connectClient();
    await open(page, gateway, "/clients/");
    const rows = page.getByRole("table").getByRole("button");
    for (const screen of [DESKTOP, PHONE]) {
      await page.setViewportSize(screen);
      for (const nth of [0, 39]) {
        await rows.nth(nth).click();
        await button(page, "Close this session").waitFor();
        await assertOnScreen(region(page, "Session"), `the panel of row ${nth} at ${screen.width} px`);
        await button(page, "Close").click();
      }
    }
  },

  async "a session that the operator closes looks closed"({ page, gateway, connectClient }) {
    const session = sessionOf(await connectClient());
    await open(page, gateway, `/clients?session=${session}`);
    await button(page, "Close this session").click();
    await button(page.getByRole("dialog"), "Close session").click();
    await page.getByRole("dialog").getByText("Sign in as the superuser").waitFor();
    await confirm(page, "Cancel");
    await signIn(page, { User: "root", Password: "pass" });
    await button(page, "Close this session").click();
    await page.getByRole("dialog").getByText("It has no ephemeral nodes.").waitFor();
    await confirm(page, "Close session");
    await assertClosed(page, session);
  },

  async "clients of a server that the gateway cannot query are not called disconnected"({ page, startGateway, after }) {
    // The membership has no client ports, so the gateway knows only the server in its connect string.
    const ensemble = await startEnsemble({ kind: () => "vivarium", config: { tickTime: 2000 } });
    after(() => ensemble.kill().then(() => rmSync(ensemble.directory, { recursive: true })));
    const zk = await connect(`127.0.0.1:${ensemble.member(2).port}`);
    after(() => zk.close());
    const gateway = await startGateway({ hostPort: `127.0.0.1:${ensemble.member(1).port}` });
    await open(page, gateway, `/clients?session=${sessionOf(zk)}`);
    const client = region(page, "Session").getByText("Client:");
    assert.equal(await client.innerText(), "Client: unknown");
    await page.getByRole("alert").getByText("The client address of server 2 is unknown").waitFor();
    assert.equal(await page.getByText("not connected").count(), 0);
  },
};

/** The session tests that also run against Apache, by title. */
export const sessionSteps = {
  async "hidden ephemeral nodes are not reported as none, and a closed session looks closed"({
    page,
    gateway,
    connectClient,
  }) {
    const owner = await connectClient();
    await owner.create("/unlisted", null, { acl: [acl("world", "anyone", "c")] });
    await owner.create("/unlisted/lock", null, { mode: CreateMode.EPHEMERAL });
    const [session, dialog] = [sessionOf(owner), page.getByRole("dialog")];
    await open(page, gateway, `/clients?session=${session}`);
    await region(page, "Session").getByRole("heading", { name: "Ephemeral nodes hidden" }).waitFor();
    await button(page, "Close this session").click();
    await dialog.getByText(/ephemeral nodes that are not shown.*releases its locks/).waitFor();
    await button(dialog, "Cancel").click();
    await owner.close();
    await assertClosed(page, session);
  },

  async "a session that is newer than the gateway's report does not look closed"({ page, gateway, connectClient }) {
    const session = sessionOf(await connectClient());
    const outdated = { status: 404, json: { code: "SESSIONEXPIRED" } };
    await page.route(`**/v1/ensemble/clients/${session}`, (route) => route.fulfill(outdated), { times: 1 });
    await open(page, gateway, `/clients?session=${session}`);
    const state = region(page, "Session").getByText(/^Client:|has ended/);
    assert.match(await state.innerText(), /^Client:/);
  },
};
