// Console tests for cancelled operations, unsaved edits, the ACLs of new nodes, and the children filter.

import assert from "node:assert/strict";
import { put, putMany } from "../lib/src/gateway.ts";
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

const dialog = (page) => page.getByRole("dialog");
const cancel = (page) => button(dialog(page), "Cancel").click();
const pressEscape = (page) => page.keyboard.press("Escape");

async function get(gateway, address) {
  return (await sendToGateway(gateway, "GET", address, { headers: basicAuth("anna") })).json();
}
const childCount = async (gateway, path) => (await get(gateway, `/children${path}?limit=10000`)).children.length;
const aclOf = async (gateway, path) =>
  (await get(gateway, `/acl${path}`)).acl.map(({ scheme, id }) => `${scheme}:${id.split(":")[0]}`);

async function createWithAcl(gateway, path, acl) {
  assert.ok(
    (await sendToGateway(gateway, "POST", "/multi", { json: { operations: [{ op: "create", path, acl }] } })).ok,
  );
}

/** Calls `start`, and calls `interrupt` while the first multi whose body contains `text` is in flight. */
async function interruptMulti(page, { text, start, interrupt }) {
  const matches = (request) => request.url().endsWith("/v1/multi") && request.postData().includes(text);
  const requested = page.waitForRequest(matches);
  const interrupted = requested.then(() => interrupt(page));
  await page.route(/v1\/multi/, async (route) => {
    if (matches(route.request())) await interrupted;
    await route.fallback();
  });
  await Promise.all([start(), interrupted]);
}

/** Whether the page would make the browser ask before it closes the tab. */
const asksBeforeUnload = (page) =>
  page.evaluate(() => !globalThis.dispatchEvent(new Event("beforeunload", { cancelable: true })));

async function fillMove(page, to) {
  await page.getByText("Copy or move", { exact: true }).click();
  await page.getByLabel("To", { exact: true }).fill(to);
  await page.getByLabel("Move: delete the original").check();
}

async function chooseImport(page, content) {
  await button(page, "Import").click();
  const buffer = Buffer.from(content);
  await page.getByLabel("A file").setInputFiles({ name: "tree.json", mimeType: "application/json", buffer });
}

async function exportedText(page) {
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Export").click()]);
  return Buffer.concat(await (await download.createReadStream()).toArray());
}

async function fillNewChild(page, name) {
  await button(page, "New child").click();
  await dialog(page).getByLabel("Name").fill(name);
}

export const dialogSteps = {
  async "Cancel and Escape stop a move and an export that are still reading"({ page, gateway }) {
    await put(gateway, "/unmoved/a");
    await open(page, gateway, "/nodes/unmoved");
    await holdRequests(page, /v1\/children\/unmoved.*include=lifetime/);
    const move = () => fillMove(page, "/typo").then(() => button(page, "Move").click());
    for (const start of [move, () => button(page, "Export").click()]) {
      for (const interrupt of [cancel, pressEscape]) {
        await start();
        await page.getByText("Reading /unmoved").waitFor();
        assert.ok(await asksBeforeUnload(page));
        await interrupt(page);
        await page.getByText("Cancelled. Nothing was changed.").last().waitFor();
        await dialog(page).waitFor({ state: "detached" });
        assert.equal(await asksBeforeUnload(page), false);
      }
    }
    assert.deepEqual([await read(gateway, "/unmoved/a"), await read(gateway, "/typo")], ["", 404]);
  },

  async "a move that is cancelled while it copies keeps the source"({ page, gateway, axe }) {
    await putMany(gateway, "/source", 1000);
    await open(page, gateway, "/nodes/source");
    await fillMove(page, "/partial");
    await interruptMulti(page, {
      text: "/partial/n000600",
      start: () => button(page, "Move").click(),
      async interrupt() {
        await page.getByText("Writing: 500 of 1,001").waitFor();
        await assertAccessible(page, axe, "a running move");
        for (const _ of [1, 2, 3]) await pressEscape(page);
        await page.getByText("Stopping").waitFor();
      },
    });
    await page.getByText(/Cancelled.*1000 of 1001 changes.*Nothing was deleted from \/source/s).waitFor();
    assert.deepEqual([await childCount(gateway, "/source"), await childCount(gateway, "/partial")], [1000, 999]);
  },

  async "a cancelled delete says how many nodes it deleted, and can be finished"({ page, gateway }) {
    await putMany(gateway, "/doomed", 1000);
    await open(page, gateway, "/nodes/doomed");
    await button(page, "Delete").click();
    const start = () => button(dialog(page), "Delete").click();
    await interruptMulti(page, { text: "/doomed/n000999", start, interrupt: cancel });
    await page.getByText("500 of 1,001 nodes were deleted").waitFor();
    assert.equal(await childCount(gateway, "/doomed"), 500);
    await interruptMulti(page, {
      text: "/doomed/n000001",
      start,
      interrupt: () => put(gateway, "/doomed/n000001/new"),
    });
    await dialog(page).waitFor({ state: "detached" });
    assert.equal(await read(gateway, "/doomed"), 404);
  },

  async "a cancelled import reports its temporary ACLs, and a second one replaces them"({ page, gateway }) {
    await put(gateway, "/original/sealed/child");
    const acl = [{ scheme: "world", id: "anyone", perms: "r" }];
    await sendToGateway(gateway, "PUT", "/acl/original/sealed", { json: { acl } });
    await put(gateway, "/imported");
    await open(page, gateway, "/nodes/original");
    const file = await exportedText(page);
    await open(page, gateway, "/nodes/imported");
    await page.getByRole("heading", { name: "/imported" }).waitFor();
    await chooseImport(page, file);
    await button(page, "Use /imported").click();
    const start = () => button(dialog(page), "Import").click();
    await interruptMulti(page, { text: "/imported/sealed", start, interrupt: cancel });
    await page.getByText(/Cancelled.*2 of 3 changes.*some ACLs may grant more/s).waitFor();
    await page.getByText("ACLs to finish").waitFor();
    await confirm(page, "Import");
    assert.deepEqual((await get(gateway, "/acl/imported/sealed")).acl, acl);
  },

  async "a request in flight does not pretend to be cancelled"({ page, gateway }) {
    await put(gateway, "/single");
    await open(page, gateway, "/nodes/single");
    await fillNewChild(page, "child");
    await interruptMulti(page, {
      text: "/single/child",
      start: () => confirm(page, "Create"),
      async interrupt() {
        await page.getByText("This request cannot be cancelled").waitFor();
        for (const key of ["Escape", "Escape", "Escape", "m"]) await page.keyboard.press(key);
        assert.ok(await button(page.getByRole("dialog", { name: "New node" }), "Cancel").isDisabled());
      },
    });
    await page.getByRole("heading", { name: "/single/child" }).waitFor();
    await fillMove(page, "/single/renamed");
    await interruptMulti(page, { text: "renamed", start: () => confirm(page, "Move"), interrupt: cancel });
    await page.getByText("Too late to cancel").waitFor();
    assert.equal(await read(gateway, "/single/renamed"), "");
  },

  async "every way to leave an unsaved edit asks first"({ page, gateway }) {
    await put(gateway, "/notes/draft", "old");
    await put(gateway, "/notes/neighbor");
    for (const path of ["/notes", "/notes/draft", "/notes/neighbor"]) {
      await open(page, gateway, `/nodes${path}`);
      await page.getByRole("heading", { name: path, exact: true }).waitFor();
    }
    await page.evaluate(() => globalThis.history.back());
    await page.getByText("old", { exact: true }).waitFor();
    await signIn(page, { User: "anna", Password: "pass" });
    await page.getByRole("link", { name: "draft", exact: true }).click();
    const routes = [
      () => page.evaluate(() => globalThis.history.forward()),
      () => page.evaluate(() => globalThis.history.back()),
      () => row(page, "neighbor").click(),
      () => page.getByRole("link", { name: "Locks", exact: true }).click(),
      () => page.getByRole("tree").press("2"),
      () => page.getByRole("tree").press("ArrowDown"),
      async () => {
        await button(page, "Type a path").click();
        await page.getByRole("textbox", { name: "Path" }).fill("/notes");
        await page.keyboard.press("Enter");
      },
      () => page.getByTitle("Sign out").click(),
    ];
    const answer = (leave, reply) =>
      Promise.all([page.waitForEvent("dialog").then((asked) => asked[reply]()), leave()]);
    const refuse = async (leave) => {
      await answer(leave, "dismiss");
      await page.waitForFunction(() => globalThis.location.hash === "#/nodes/notes/draft");
    };
    await edit(page);
    assert.equal(await asksBeforeUnload(page), false, "nothing has been typed yet");
    await type(page, "an hour of work");
    for (const leave of routes) await refuse(leave);
    assert.ok(await asksBeforeUnload(page));
    await button(page, "Save").click();
    await page.getByText("Saved.").waitFor();
    assert.equal(await read(gateway, "/notes/draft"), "an hour of work");
    assert.equal(await asksBeforeUnload(page), false);

    await edit(page, "Permissions");
    await region(page, "Permissions").getByLabel("delete").uncheck();
    await refuse(routes[2]);
    await answer(routes[1], "accept");
    await page.getByRole("heading", { name: "/notes", exact: true }).waitFor();
  },

  async "new nodes and their missing parents get the ACL of the nearest ancestor"({ page, gateway, axe }) {
    await put(gateway, "/mixed/public");
    await putPrivate(gateway, "/mixed/private", "anna");
    await open(page, gateway, "/nodes/mixed");
    await signIn(page, { User: "anna", Password: "pass" });
    /** @type {[name: string, types: string[], created: RegExp][]} */
    const cases = [
      ["private/a/b", [], /a\/b$/],
      ["private/box", ["container"], /box$/],
      ["private/numbered/", ["Time to live", "Sequential"], /numbered\/0000000000$/],
    ];
    for (const [name, types, created] of cases) {
      await open(page, gateway, "/nodes/mixed");
      await page.getByRole("heading", { name: "/mixed", exact: true }).waitFor();
      await fillNewChild(page, "open");
      await page.getByText("Open to everyone: any client").waitFor();
      const release = await holdRequests(page, /v1\/acl\/mixed\/private/);
      await dialog(page).getByLabel("Name").fill(name);
      await page.getByText("Reading the permissions").waitFor();
      assert.ok(await button(page, "Create").isDisabled());
      release();
      for (const label of types) await page.getByLabel(label).check();
      assert.ok(await page.getByLabel("Same as /mixed/private").isChecked());
      if (types.length === 0) await assertAccessible(page, axe, "a new node");
      await confirm(page, "Create");
      await page.getByRole("heading", { name: created }).waitFor();
    }
    await open(page, gateway, "/nodes/mixed/public");
    await page.getByRole("heading", { name: "/mixed/public" }).waitFor();
    await fillMove(page, "/mixed/private/archive/public");
    await page.getByText("Permissions of the new parent /mixed/private/archive").waitFor();
    await confirm(page, "Move");
    for (const name of ["a", "a/b", "box", "numbered", "numbered/0000000000", "archive"]) {
      const { headers } = await sendToGateway(gateway, "GET", `/acl/mixed/private/${name}`, {
        headers: basicAuth("anna"),
      });
      assert.match(headers.get("etag"), /-0"$/, `the ACL of ${name} was set after its creation`);
      assert.deepEqual(await aclOf(gateway, `/mixed/private/${name}`), ["digest:anna"]);
    }
  },

  async "a masked or unreadable ACL is replaced by the visitor's identity, or by a choice"({ page, gateway }) {
    const owner = { scheme: "digest", id: "bob:hash", perms: "rwcda" };
    await createWithAcl(gateway, "/hashed", [owner, { scheme: "world", id: "anyone", perms: "rc" }]);
    await createWithAcl(gateway, "/hashed/inbox", [owner, { scheme: "world", id: "anyone", perms: "c" }]);
    await open(page, gateway, "/nodes/hashed");
    await fillNewChild(page, "anonymous");
    await page.getByText("password hashes are hidden from you. Sign in").waitFor();
    assert.ok(await button(page, "Create").isDisabled());
    await page.getByLabel("Open to everyone").check();
    await confirm(page, "Create");
    assert.deepEqual(await aclOf(gateway, "/hashed/anonymous"), ["world:anyone"]);
    await signIn(page, { User: "anna", Password: "pass" });
    for (const name of ["mine", "inbox/mine"]) {
      await open(page, gateway, "/nodes/hashed");
      await page.getByRole("heading", { name: "/hashed", exact: true }).waitFor();
      await fillNewChild(page, name);
      await confirm(page, "Create");
      await page.getByRole("heading", { name: `/hashed/${name}` }).waitFor();
      assert.deepEqual(await aclOf(gateway, `/hashed/${name}`), ["digest:anna"]);
    }
  },

  async "children are filtered by name, also if there are 50,000"({ page, gateway }) {
    for (const count of [1000, 50_000]) {
      await putMany(gateway, `/filtered-${count}`, count);
      await open(page, gateway, `/nodes/filtered-${count}`);
      const children = region(page, "Children");
      const filter = page.getByPlaceholder(`Filter ${count.toLocaleString("en")} children`);
      const last = String(count - 1).padStart(6, "0");
      await filter.fill(`N${last}`);
      await children.getByRole("link", { name: `n${last}` }).waitFor();
      assert.equal(await children.getByRole("link").count(), 1);
      await filter.fill("n");
      await children.getByText(`and ${(count - 25).toLocaleString("en")} more`).waitFor();
      await filter.fill("absent");
      await children.getByText("No name contains").waitFor();
      await sendToGateway(gateway, "DELETE", `/nodes/filtered-${count}?recursive=true`);
    }
  },

  async "an import names the nodes whose data differs"({ page, gateway }) {
    for (const name of ["same", "changed"]) await put(gateway, `/compared/${name}`, "1");
    await open(page, gateway, "/nodes/compared");
    const file = await exportedText(page);
    await put(gateway, "/compared/changed", "2");
    await chooseImport(page, file);
    await page.getByText("Different data:").waitFor();
    assert.deepEqual(await dialog(page).getByRole("listitem").allTextContents(), ["/compared/changed"]);
  },

  async "text that only resembles a format can be saved"({ page, gateway }) {
    const texts = { YAML: "Note: call Ada: urgent", XML: "<none> yet", Properties: "home=C:\\users" };
    for (const [format, text] of Object.entries(texts)) {
      await put(gateway, `/resembles/${format}`, text);
      await open(page, gateway, `/nodes/resembles/${format}`);
      await region(page, "Data").getByText(text).waitFor();
      await edit(page);
      await type(page, `${text}!`);
      await page.getByText(`This is not valid ${format}`).waitFor();
      await button(page, "Save").click();
      await button(region(page, "Data"), "Edit").waitFor();
      assert.equal(await read(gateway, `/resembles/${format}`), `${text}!`);
    }
  },
};
