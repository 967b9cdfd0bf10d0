// Console tests for operator tasks and access control.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "@vivarium/test-support/processes";
import { put } from "../lib/src/gateway.ts";
import { startEnsemble } from "../lib/src/mixed-ensemble.ts";
import {
  assertAccessible,
  basicAuth,
  button,
  confirm,
  edit,
  open,
  read,
  region,
  sendToGateway,
  signIn,
  type,
} from "./helpers.mjs";

/** Server properties that make the user "root" a superuser. */
export const superUser = {
  "zookeeper.DigestAuthenticationProvider.superDigest": `root:${createHash("sha1").update("root:pass").digest("base64")}`,
};

async function sessionOf(gateway) {
  const { id } = await (await sendToGateway(gateway, "POST", "/sessions", { json: { timeoutMs: 300_000 } })).json();
  return { headers: { "zookeeper-session": id } };
}

/** The operator tests, by title. They need a Vivarium server. */
export const operatorSteps = {
  async "a deadlock is shown, and resolved by closing one of its sessions"({ page, gateway }) {
    const [anna, ben] = [await sessionOf(gateway), await sessionOf(gateway)];
    await sendToGateway(gateway, "PUT", "/nodes/annas?kind=ephemeral", anna);
    await sendToGateway(gateway, "POST", "/locks/dead/a?holder=anna", anna);
    await sendToGateway(gateway, "POST", "/locks/dead/b?holder=ben", ben);
    const waits = Promise.allSettled([
      sendToGateway(gateway, "POST", "/locks/dead/b?holder=anna&wait=200", anna),
      sendToGateway(gateway, "POST", "/locks/dead/a?holder=ben&wait=200", ben),
    ]);
    await open(page, gateway, "/locks/");
    await page.getByRole("alert").getByText("ben waits for /dead/a").waitFor();
    await open(page, gateway, "/clients/");
    await signIn(page, { User: "root", Password: "pass" });
    await page.getByRole("searchbox").fill("annas");
    await page.getByText("1 session", { exact: true }).waitFor();
    await page.getByRole("table").getByRole("button").click();
    await region(page, "Session").getByRole("list").last().getByRole("link", { name: "/dead/b/" }).waitFor();
    await button(page, "Close this session").click();
    await confirm(page, "Close session");
    assert.deepEqual(
      (await waits).map((wait) => (wait.status === "fulfilled" ? wait.value.status : wait.reason)),
      [410, 200],
    );
  },

  async "a user who signs in with a token gets its role and appears in the audit log"({
    page,
    server,
    gateway,
    tokens,
    after,
  }) {
    await put(gateway, "/role", "old");
    assert.ok(
      (await sendToGateway(gateway, "GET", "/nodes/role", { headers: { authorization: `Bearer ${tokens.good}` } })).ok,
    );
    const json = {
      readers: { members: ["world:anyone"], paths: { "/**": "r" } },
      writers: { members: ["token:bob"], paths: { "/role": "w" } },
    };
    assert.ok((await sendToGateway(gateway, "PUT", "/nodes/zookeeper/roles", { headers: basicAuth("root"), json })).ok);
    after(() => sendToGateway(gateway, "DELETE", "/nodes/zookeeper/roles", { headers: basicAuth("root") }));
    assert.equal((await sendToGateway(gateway, "POST", "/sign-in", { json: { token: tokens.forged } })).status, 401);
    await open(page, gateway, "/nodes/role");
    await edit(page);
    await type(page, "new");
    await button(page, "Save").click();
    await page.getByText("Permission denied for /role.").waitFor();
    await signIn(page, { "Or a token": tokens.good });
    await button(page, "Save").click();
    await page.getByText("Saved.").waitFor();
    const line = /bob\t.*operation=setData\tznode=\/role\tresult=success/;
    await until("the audit log", () => line.test(readFileSync(join(server.dataDir, "audit.log"), "utf8")));
  },

  async "a cross-site page cannot read or write unless its origin is allowed"({
    page,
    gateway,
    startGateway,
    otherSite,
  }) {
    await put(gateway, "/forged");
    const site = await otherSite();
    const corsGateway = await startGateway({}, "--allow-origin", site);
    await page.goto(site);
    const fetchFromPage = (...fetchArgs) =>
      page.evaluate(
        ([address, init]) =>
          fetch(address, init).then(
            ({ status }) => status,
            () => "refused",
          ),
        fetchArgs,
      );
    assert.equal(await fetchFromPage(`${gateway.base}/v1/nodes/forged`), "refused");
    await fetchFromPage(`${gateway.base}/v1/nodes/forged?prefix=a`, {
      method: "POST",
      mode: "no-cors",
      credentials: "include",
    });
    assert.equal(await read(gateway, "/forged/a0000000000"), 404);
    assert.equal(
      await fetchFromPage(`${corsGateway.base}/v1/nodes/forged/a`, { method: "PUT", headers: basicAuth("anna") }),
      201,
    );
  },

  async "members can be removed, added and made leader, and the ensemble can be switched"({
    page,
    gateway,
    axe,
    startGateway,
    after,
  }) {
    const ensemble = await startEnsemble({
      kind: () => "vivarium",
      config: { reconfigEnabled: true, tickTime: 2000 },
      properties: superUser,
    });
    after(() =>
      ensemble.stop().then(() => ensemble.members.map(({ dataDir }) => rmSync(dataDir, { recursive: true }))),
    );
    const names = ["--ensemble", "three", "--ensemble", `alone=${gateway.base}`];
    await open(
      page,
      await startGateway({ hostPort: ensemble.connectString }, "--console", "write", ...names),
      "/ensemble/",
    );
    await signIn(page, { User: "root", Password: "pass" });
    const [firstFollower, secondFollower] = await ensemble.followers();
    const card = ({ sid }) => region(page, `Server ${sid}`);
    await card(firstFollower)
      .getByText(/Lag\s*\d/)
      .waitFor();
    await button(card(firstFollower), "Remove").click();
    await confirm(page, "Remove");
    await page.getByText(`Server ${firstFollower.sid} has left.`).waitFor();
    await button(page, "Add a server").click();
    await page.getByLabel("Server specification").fill(ensemble.lineOf(firstFollower));
    await confirm(page, "Add");
    await page.getByText(`Server ${firstFollower.sid} has joined.`).waitFor();
    await button(card(secondFollower), "Make leader").click();
    await confirm(page, "Transfer leadership");
    await card(secondFollower).getByText("leader").waitFor();
    await page.getByLabel("Metric", { exact: true }).fill("znode_count");
    await page.getByRole("cell", { name: "zk_znode_count", exact: true }).waitFor();
    await assertAccessible(page, axe, "three servers");
    await page.getByRole("combobox", { name: "Ensemble" }).selectOption("alone");
    await page.getByText("standalone").waitFor();
  },

  async "the new leader is shown while the old one hangs"({ page, startGateway, after }) {
    const ensemble = await startEnsemble({ kind: () => "vivarium", config: { tickTime: 2000, syncLimit: 3 } });
    after(() =>
      ensemble.stop().then(() => ensemble.members.map(({ dataDir }) => rmSync(dataDir, { recursive: true }))),
    );
    const leader = await ensemble.leader();
    // A long timer never fires, so the page gets stuck if it pauses after the responses that the hung server delays.
    await page.addInitScript(() => {
      const setTimer = globalThis.setTimeout;
      Object.assign(globalThis, { setTimeout: (run, ms = 0) => (ms > 10_000 ? 0 : setTimer(run, ms)) });
    });
    await open(page, await startGateway({ hostPort: ensemble.connectString }), "/ensemble/");
    await region(page, `Server ${leader.sid}`).getByText("leader", { exact: true }).waitFor();
    await leader.freeze();
    await region(page, `Server ${leader.sid}`).getByText("no answer", { exact: true }).waitFor();
    await page.getByText("leader", { exact: true }).waitFor();
    leader.thaw();
    await region(page, `Server ${leader.sid}`).getByText("follower", { exact: true }).waitFor();
  },

  async "a digest alarm is shown on the member that has it"({ page, axe, startGateway, after }) {
    const ensemble = await startEnsemble({ kind: () => "vivarium", config: { tickTime: 2000 } });
    after(() =>
      ensemble.stop().then(() => ensemble.members.map(({ dataDir }) => rmSync(dataDir, { recursive: true }))),
    );
    const [first, second] = await ensemble.followers();
    const alarms = [
      { member: first, cause: "copied", text: /Digest alarm.*did not match.*vivarium doctor/ },
      { member: second, cause: "gap_copied", text: /Digest alarm.*may have a gap.*vivarium doctor/ },
    ];
    for (const { member, cause } of alarms) {
      await member.stop();
      writeFileSync(join(member.dataDir, "version-2/digestAlarm"), `state=mismatch\nzxid=0x1\ncause=${cause}\n`);
      await member.start();
    }
    await open(page, await startGateway({ hostPort: ensemble.connectString }, "--console", "write"), "/ensemble/");
    for (const { member, text } of alarms) await region(page, `Server ${member.sid}`).getByText(text).waitFor();
    assert.equal(await page.getByText("Digest alarm.").count(), alarms.length);
    await assertAccessible(page, axe, "digest alarms");
  },

  async "every view and dialog is accessible in dark mode and fits a phone screen"({ page, gateway, axe }) {
    await put(gateway, "/small/child", "a: 1");
    await page.setViewportSize({ width: 400, height: 800 });
    await open(page, gateway, "/nodes/small");
    await signIn(page, { User: "anna", Password: "pass" });
    await page.getByTitle("Sign out").waitFor();
    await button(page, "Dark theme").click();
    await region(page, "Children").waitFor();
    const readySelectors = {
      n: "dialog",
      m: ".subtree-preview",
      Delete: ".subtree-preview",
      "?": "kbd",
      h: ".change",
      2: "h1:text-is('Services')",
      3: ".search",
      4: "main :text-is('watching')",
      5: "h1",
      6: "td",
      7: "canvas",
    };
    for (const key of ["n", "m", "Delete", "?", "h", ..."456723"]) {
      await page.keyboard.press(key);
      await page.locator(readySelectors[key]).first().waitFor();
      await assertAccessible(page, axe, `after the key ${key}`);
      assert.ok(
        await page.getByRole("main").evaluate((main) => main.scrollWidth <= innerWidth),
        `too wide after ${key}`,
      );
      await page.keyboard.press("Escape");
      await page.locator("dialog").waitFor({ state: "detached" });
    }
  },
};
