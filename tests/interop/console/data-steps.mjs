// Console tests that check that data, ACLs and unsaved edits are never lost or corrupted.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import { until } from "@vivarium/test-support/processes";
import { json } from "../../../packages/client/src/index.ts";
import { Queue } from "../../../packages/recipes/src/index.ts";
import { put } from "../lib/src/gateway.ts";
import {
  assertAccessible,
  basicAuth,
  button,
  confirm,
  edit,
  holdRequests,
  open,
  putPrivate,
  read,
  region,
  row,
  sendToGateway,
  signIn,
  type,
} from "./helpers.mjs";

async function move(page, to) {
  await button(page, "Copy or move").click();
  await page.getByLabel("To", { exact: true }).fill(to);
  await page.getByLabel("Delete the original").check();
  await button(page, "Move").click();
}

export const dataSteps = {
  async "JSON is pretty-printed for viewing, and saved as it was stored"({ page, gateway }) {
    const stored = '{"id":72057594037927937,"price":1.0}';
    await put(gateway, "/compact", stored);
    await open(page, gateway, "/nodes/compact");
    await region(page, "Data").getByText('"id": 72057594037927937,').waitFor();
    await edit(page);
    await button(page, "Save").click();
    await page.getByText("Saved.").waitFor();
    assert.equal(await read(gateway, "/compact"), stored);
  },

  async "a dead letter shows its error and payload, and can be redriven after an edit"({
    page,
    gateway,
    axe,
    connectClient,
  }) {
    const zk = await connectClient();
    for (const format of /** @type {const} */ (["curator", "kazoo"])) {
      const deadLetterPath = `/mail/${format}-dead`;
      const queue = new Queue(zk, `/mail/${format}`, { codec: json(), maxAttempts: 1, format, deadLetterPath });
      await queue.put({ to: format });
      await (await queue.take()).fail(new Error("invalid address"));
      const [{ name }] = await queue.deadLetters();
      await open(page, gateway, `/nodes${deadLetterPath}/${name}`);
      await region(page, "Data").getByText(`"to": "${format}"`).waitFor();
      await region(page, "Data").getByText("Error: invalid address", { exact: true }).waitFor();
      await assertAccessible(page, axe, "a dead letter");
      await edit(page);
      await type(page, '{"to":"ada@example.org"}');
      await button(page, "Save").click();
      await region(page, "Data").getByText('"to": "ada@example.org"').waitFor();
      await queue.redrive(name);
      const item = await queue.take();
      assert.deepEqual(item.value, { to: "ada@example.org" });
      await item.done();
    }
  },

  async "a queue item's payload appears in a watch, a search, its node and its history"({
    page,
    server,
    gateway,
    connectClient,
  }) {
    await put(gateway, "/jobs");
    await open(page, gateway, "/watch/jobs");
    await page.getByText("watching").waitFor();
    // A length from 128 to 255 bytes makes the envelope invalid UTF-8, so the gateway sends Base64.
    await new Queue(await connectClient(), "/jobs", { codec: json() }).put({ task: "resize", file: "x".repeat(150) });
    await region(page, "Changes")
      .getByText(/^\{"task":"resize"/)
      .waitFor();
    await open(page, gateway, "/search/jobs");
    await page.getByRole("searchbox").fill("resize");
    await button(page, "Search").click();
    await region(page, "Results").getByRole("link").click();
    await region(page, "Data").getByText('"task": "resize"').waitFor();
    if (server.name === "apache") return;

    const path = new URL(page.url()).hash.slice("#/nodes".length);
    const original = await read(gateway, path);
    // After a single write, the item would look as if a consumer had taken it.
    for (let writes = 0; writes < 2; writes++) await put(gateway, path, "overwritten");
    await region(page, "Data").getByText("overwritten").waitFor();
    await signIn(page, { User: "anna", Password: "pass" });
    await button(page, "History").click();
    await button(page, "Created").click();
    await region(page, "History").getByText('{"task":"resize"').waitFor();
    await button(page, "Restore this version").click();
    await page.getByText("identical to the current data").waitFor();
    assert.equal(await read(gateway, path), original);
  },

  async "a node's Stat is not taken from the browser's cache, and a new child is no conflict"({ page, gateway }) {
    await put(gateway, "/cached", "old");
    await open(page, gateway, "/nodes/cached");
    await edit(page);
    await type(page, "new");
    await put(gateway, "/cached/child");
    await region(page, "Children").getByText("child", { exact: true }).waitFor();
    await button(page, "Save").click();
    await page.getByText("Saved.").waitFor();
    assert.equal(await read(gateway, "/cached"), "new");
  },

  async "the tree folds away on a phone, and opens at the current node"({ page, gateway, axe }) {
    for (let nth = 10; nth < 50; nth++) await put(gateway, `/folded/n${nth}`);
    await page.setViewportSize({ width: 375, height: 700 });
    await open(page, gateway, "/nodes/folded/n49");
    await region(page, "Data").waitFor();
    assert.ok(await page.getByRole("tree").isHidden());
    await page.getByRole("button", { name: "Tree", expanded: false }).press("Enter");
    await row(page, "n49").waitFor();
    await assertAccessible(page, axe, "the open tree");
    await page.getByRole("button", { name: "Tree", expanded: true }).click();
    await page.getByRole("tree").waitFor({ state: "hidden" });
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.getByRole("tree").waitFor();
    assert.ok(await button(page, "Tree").isHidden());
  },

  async "a changed row stands out, and its text has enough contrast in every frame"({ page, gateway }) {
    const luminanceOf = (color) => {
      const channels = color.match(/[\d.]+/g).map((value) => value / 255);
      const [r, g, b] = channels.map((value) => (value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4));
      return 0.2126 * r + 0.7152 * g + 0.0722 * b;
    };
    const contrastOf = (...colors) => {
      const [dark, light] = colors.map(luminanceOf).sort((a, b) => a - b);
      return (light + 0.05) / (dark + 0.05);
    };
    await put(gateway, "/flashing", "first");
    await open(page, gateway, "/nodes/flashing");
    await row(page, "flashing").getByText("5 B").waitFor();
    for (const colorScheme of ["light", "dark"]) {
      await page.emulateMedia({ colorScheme });
      const recording = await row(page, "flashing").evaluateHandle((element) => {
        const { document, getComputedStyle, requestAnimationFrame } = /** @type {any} */ (globalThis);
        const record = async () => {
          const frames = [];
          do {
            await new Promise(requestAnimationFrame);
            const isFlashing = element.matches(".highlighted");
            if (!isFlashing && frames.length === 0) continue;
            const texts = [...element.querySelectorAll(".name, .badge")].map((part) => getComputedStyle(part).color);
            const [back, panel] = [element, document.querySelector("aside")].map(
              (part) => getComputedStyle(part).backgroundColor,
            );
            frames.push({ isFlashing, texts, back, panel });
          } while (frames.at(-1)?.isFlashing !== false || element.getAnimations().length > 0);
          return frames;
        };
        return { frames: record() };
      });
      await put(gateway, "/flashing", colorScheme);
      for (const { isFlashing, texts, back, panel } of await recording.evaluate(({ frames }) => frames)) {
        for (const text of texts) assert.ok(contrastOf(text, back) >= 4.5, `${text} on ${back}`);
        if (isFlashing) assert.ok(contrastOf(back, panel) >= 1.5, `${back} beside ${panel}`);
      }
    }
  },

  async "rows of hex and Base64 never wrap, and scroll on a narrow screen"({ page, gateway }) {
    await put(gateway, "/rows", Buffer.alloc(160, 0xff));
    const overflows = (locator) => locator.evaluate((element) => element.scrollWidth > element.clientWidth);
    await page.setViewportSize({ width: 400, height: 800 });
    const loadEditor = await holdRequests(page, /\/console\/.*editor/);
    await open(page, gateway, "/nodes/rows");
    assert.ok(await overflows(page.locator("pre")), "the rows wrap until the editor has loaded");
    loadEditor();
    for (const [format, text] of [
      ["Hex", "00000000"],
      ["Base64", "////"],
    ]) {
      await page.getByLabel("Format").selectOption(format);
      const line = page.locator(".cm-line", { hasText: text }).first();
      for (const width of [400, 1280]) {
        await page.setViewportSize({ width, height: 800 });
        const rows = await line.evaluate(
          (element) => element.clientHeight / Number.parseFloat(getComputedStyle(element).lineHeight),
        );
        assert.equal(Math.round(rows), 1, `${format} at ${width} pixels`);
        assert.equal(await overflows(page.locator(".cm-scroller")), width === 400);
        assert.equal(await overflows(page.getByRole("main")), false);
      }
    }
  },

  async "every view says what it is loading until the response arrives"({ page, gateway }) {
    await put(gateway, "/slow/child");
    const selectSession = () => page.getByRole("table").getByRole("button").first().click();
    const chooseImport = async () => {
      await button(page, "Import").click();
      await page
        .getByLabel("A file")
        .setInputFiles({ name: "a.json", mimeType: "application/json", buffer: Buffer.from("{}") });
    };
    /** @type {[route: string, request: RegExp, text: string, action?: () => Promise<unknown>][]} */
    const loadingStates = [
      ["/locks/", /v1\/locks/, "Scanning for locks…"],
      [
        "/locks/slow",
        /v1\/locks\/slow/,
        "Scanning for locks…",
        async () => {
          await page
            .getByText(/No locks were found|Held by/)
            .first()
            .waitFor();
          await button(page, "Only below the selected node").click();
        },
      ],
      ["/clients/", /v1\/ensemble\/clients/, "Loading sessions…"],
      ["/clients/", /v1\/ensemble\/clients\/0x/, "Loading the session…", selectSession],
      ["/ensemble/", /v1\/ensemble$/, "Loading servers…"],
      ["/ensemble/", /v1\/ensemble\/metrics/, "Loading metrics…"],
      ["/nodes/slow", /v1\/nodes/, "Loading the node…"],
      ["/nodes/slow", /v1\/acl/, "Loading permissions…"],
      ["/nodes/slow", /v1\/children\/slow/, "Loading children…"],
      ["/nodes/slow", /v1\/children\/slow/, "Comparing the file with the tree…", chooseImport],
      ["/search/", /v1\/children/, "Loading…"],
      ["/search/", /console\.js/, "Loading the console…"],
    ];
    for (const [route, request, message, action] of loadingStates) {
      await page.goto("about:blank");
      const release = await holdRequests(page, request);
      await page.goto(`${gateway.base}/console/#${route}`, { waitUntil: "commit" });
      await action?.();
      const status = page.getByRole("status").getByText(message, { exact: true });
      await status.waitFor();
      assert.equal(await page.getByText(/No locks were found|Held by/).count(), 0, "an earlier scan is still shown");
      release();
      await status.waitFor({ state: "detached" });
    }
  },

  async "a panel that fails to load shows the error"({ page, gateway }) {
    await put(gateway, "/failing/child");
    await page.route(/v1\/(acl|children)\/failing/, (route) => route.fulfill({ status: 500 }));
    await open(page, gateway, "/nodes/failing");
    for (const name of ["Permissions", "Children"]) await region(page, name).getByText("status 500").waitFor();
  },

  async "the Locks view opens on the whole tree, and persistent nodes are no deadlock"({ page, gateway }) {
    const { id } = await (await sendToGateway(gateway, "POST", "/sessions", { json: {} })).json();
    await sendToGateway(gateway, "POST", "/locks/elsewhere", { headers: { "zookeeper-session": id } });
    for (const _ of [1, 2]) await sendToGateway(gateway, "POST", "/nodes/links?prefix=to-&parents=true", { json: 1 });
    await open(page, gateway, "/nodes/links");
    await page.getByRole("link", { name: "Locks", exact: true }).click();
    await region(page, "/elsewhere").waitFor();
    assert.equal(await page.getByText(/Deadlock:|its cycle/).count(), 0);
    await button(page, "Only below the selected node").click();
    await page.getByText("No locks were found.").waitFor();
  },

  async "each data format is validated, saved and remembered"({ page, gateway }) {
    await put(gateway, "/forms", "x");
    await open(page, gateway, "/nodes/forms");
    /** @type {[form: string, invalidText: string, message: RegExp, validText: string, saved?: string][]} */
    const formats = [
      ["JSON", "{", /JSON/, "[1]"],
      ["YAML", "a: 1\na: 2", /unique/, "a: 1"],
      ["XML", "<a></b>", /line 1/, "<a/>"],
      ["Properties", "a=\\u12", /four/, "a=1"],
      ["Base64", "!", /Invalid Base64/, "aGk=", "hi"],
    ];
    for (const [form, invalidText, message, validText, saved = validText] of formats) {
      await page.getByLabel("Format").selectOption(form);
      await edit(page);
      await type(page, invalidText);
      await region(page, "Data").getByRole("status").getByText(message).waitFor();
      assert.ok(await button(page, "Save").isDisabled());
      await type(page, validText);
      await button(page, "Save").click();
      await region(page, "Data").getByText(`${saved.length} B`).waitFor();
      assert.equal(await read(gateway, "/forms"), saved);
      await page.reload();
    }
    await page.getByText("aGk=").waitFor();
  },

  async "a keyboard edit shows a diff, and preserves gzip and line endings"({ page, gateway }) {
    await put(gateway, "/packed", gzipSync("one\r\ntwo"));
    await open(page, gateway);
    await button(page, "New child").waitFor();
    await page.keyboard.press("/");
    // Keys that are pressed before the path field has the focus would act as shortcuts.
    await page.locator("input:focus").waitFor();
    await page.keyboard.type("/packed\n");
    await region(page, "Data").getByText("gzip").waitFor();
    // The editor loads lazily. Wait for its read-only view, and for the path field to give up the focus.
    await region(page, "Data").getByRole("textbox").getByText("two").waitFor();
    await page.locator("input:focus").waitFor({ state: "detached" });
    await page.keyboard.press("e");
    await page.locator("[contenteditable=true]:focus").waitFor();
    await page.keyboard.type("n");
    await button(page, "Compare").click();
    await page.locator(".cm-deletedChunk").getByText("one").waitFor();
    await page.keyboard.press("Control+s");
    await page.getByText("Saved.").waitFor();
    assert.equal(
      String(gunzipSync(await (await sendToGateway(gateway, "GET", "/nodes/packed")).arrayBuffer())),
      "none\r\ntwo",
    );
  },

  async "children can be sorted, and a password is hidden until it is revealed"({ page, gateway }) {
    await put(gateway, "/db/host", "h");
    await put(gateway, "/db/password", "hunter2");
    await open(page, gateway, "/nodes/db");
    await button(page, "Size").click();
    await region(page, "Children").getByRole("link").first().click();
    await button(page, "Show the secret").waitFor();
    assert.equal(await page.getByText("hunter2").count(), 0);
    await button(page, "Show the secret").click();
    await page.getByText("hunter2").waitFor();
  },

  async "a private node keeps its ACL when it is moved, exported, imported and restored"({ page, server, gateway }) {
    await put(gateway, "/safe");
    await putPrivate(gateway, "/safe/own", "anna");
    await open(page, gateway, "/nodes/safe");
    await move(page, "/vault");
    await page.getByText("Nothing was changed: /safe/own is not readable").waitFor();
    await confirm(page, "Cancel");
    await signIn(page, { User: "anna", Password: "pass" });
    await move(page, "/vault");
    await page.getByRole("navigation", { name: "Path" }).getByText("vault").waitFor();
    assert.deepEqual([await read(gateway, "/safe"), await read(gateway, "/vault/own")], [404, 401]);

    const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Export").click()]);
    await sendToGateway(gateway, "DELETE", "/nodes/vault/own");
    await button(page, "Import").click();
    const buffer = gzipSync(readFileSync(await download.path()));
    await page.getByLabel("A file").setInputFiles({ name: "vault.json.gz", mimeType: "application/gzip", buffer });
    await confirm(page, "Import");
    assert.equal(await read(gateway, "/vault/own"), 401);
    if (server.name === "apache") return;

    assert.equal((await sendToGateway(gateway, "GET", "/history/vault/own")).status, 401);
    await sendToGateway(gateway, "DELETE", "/nodes/vault/own");
    await open(page, gateway, "/nodes/vault/own");
    await page.getByText("Node does not exist").waitFor();
    await button(page, "History").click();
    await button(page, "Deleted").first().click();
    await button(page, "Restore this version").click();
    await region(page, "Data").getByText("gold").waitFor();
    assert.equal(await read(gateway, "/vault/own"), 401);
  },

  async "an ACL is applied recursively, even if it locks the user out"({ page, gateway }) {
    await put(gateway, "/shut/a/b");
    await open(page, gateway, "/nodes/shut");
    await edit(page, "Permissions");
    await page.getByLabel("read", { exact: true }).uncheck();
    await page.getByLabel("Apply recursively").check();
    await button(page, "Save").click();
    await confirm(page, "Save anyway");
    await page.getByText("including 2 descendants").waitFor();
    assert.equal((await sendToGateway(gateway, "GET", "/nodes/shut/a/b", { headers: basicAuth("anna") })).status, 403);
  },

  async "a watch lists the events in a subtree"({ page, gateway }) {
    await put(gateway, "/seen");
    await open(page, gateway, "/watch/seen");
    await page.getByText("watching").waitFor();
    await put(gateway, "/seen/a/b", "<b>news</b>");
    await page.getByRole("listitem").filter({ hasText: "created/seen/a/b<b>news</b>" }).waitFor();
  },

  async "a lost connection to the gateway or the servers is reported and keeps the draft"({
    page,
    server,
    gateway,
    startGateway,
    proxyTo,
  }) {
    await put(gateway, "/outage", "old");
    const toServer = await proxyTo(server.port);
    const proxiedGateway = await startGateway({ hostPort: `127.0.0.1:${toServer.port}` }, "--console", "write");
    const toGateway = await proxyTo(Number(new URL(proxiedGateway.base).port));
    await open(page, { base: `http://localhost:${toGateway.port}` }, "/nodes/outage");
    await edit(page);
    await type(page, "mine");
    for (const [link, message, name] of [
      [toGateway, "The gateway is unreachable. The data", "first"],
      [toServer, "The gateway cannot reach any server", "second"],
    ]) {
      link.down();
      await page.getByText(message).waitFor();
      await button(page, "Reload").click();
      await put(gateway, `/${name}`);
      link.up();
      await row(page, name).waitFor();
      await page.getByText(message).waitFor({ state: "detached" });
    }
    await button(page, "Save").click();
    await until("the save", async () => (await read(gateway, "/outage")) === "mine");
  },
};
