// Console tests that check that an edit of a znode's data is never lost, and never overwrites an unseen change.

import assert from "node:assert/strict";
import { put } from "../lib/src/gateway.ts";
import {
  assertAccessible,
  basicAuth,
  button,
  edit,
  holdRequests,
  open,
  putPrivate,
  read,
  region,
  sendToGateway,
  signIn,
  type,
} from "./helpers.mjs";

const data = (page) => region(page, "Data");
const editor = (page) => data(page).locator("[contenteditable=true]");
const warning = (page) => data(page).getByRole("alert");
const seeInDiff = (page, text) => page.locator(".cm-deletedChunk").getByText(text, { exact: true }).waitFor();

async function startEditing(page, gateway, path) {
  await open(page, gateway, `/nodes${path}`);
  await edit(page);
  await type(page, "mine");
}

/** Saves the draft and waits for it to end. */
async function save(page) {
  await button(data(page), "Save").click();
  await button(data(page), "Edit").waitFor();
}

/** Passes the page's next PUT to `handle`. */
async function interceptSave(page, handle) {
  let isFirst = true;
  await page.route(/\/v1\/nodes\//, (route) => {
    if (!isFirst || route.request().method() !== "PUT") return route.fallback();
    isFirst = false;
    return handle(route);
  });
}

export const editSteps = {
  async "draft: the diff follows every change, and only the change shown is overwritten"({ page, gateway, axe }) {
    await put(gateway, "/rivals", "old");
    await startEditing(page, gateway, "/rivals");
    await put(gateway, "/rivals", "first");
    await button(warning(page), "Compare").click();
    await seeInDiff(page, "first");
    await page.keyboard.type(" a");
    await put(gateway, "/rivals", "second");
    await seeInDiff(page, "second");
    // The cursor stays where it was.
    await page.keyboard.type("b");
    await assertAccessible(page, axe, "a conflict");
    await button(page, "Keep my changes").click();
    await interceptSave(page, (route) => put(gateway, "/rivals", "third").then(() => route.fallback()));
    await button(page, "Save").click();
    await seeInDiff(page, "third");
    await warning(page).getByText("version 3").waitFor();
    assert.equal(await read(gateway, "/rivals"), "third");
    await button(page, "Keep my changes").click();
    await save(page);
    assert.equal(await read(gateway, "/rivals"), "mine ab");
  },

  async "draft: it outlasts the deletion of its node, and conflicts with a new one"({ page, gateway, axe }) {
    await put(gateway, "/phoenix", "old");
    await startEditing(page, gateway, "/phoenix");
    await sendToGateway(gateway, "DELETE", "/nodes/phoenix");
    await page.getByText("Node does not exist").waitFor();
    await editor(page).getByText("mine").waitFor();
    assert.ok(await button(page, "Save").isDisabled());
    await assertAccessible(page, axe, "the draft of a deleted node");
    await Promise.all([
      page.waitForEvent("dialog").then((question) => question.dismiss()),
      page.getByRole("link", { name: "Go to its parent" }).click(),
    ]);
    await put(gateway, "/phoenix", "new");
    await warning(page).getByText("deleted and created again").waitFor();
    await button(page, "Keep my changes").click();
    await seeInDiff(page, "new");
    await save(page);
    assert.equal(await read(gateway, "/phoenix"), "mine");
  },

  async "draft: a recreated node of the same version is not overwritten"({ page, gateway }) {
    await holdRequests(page, /\/v1\/events/);
    for (const path of ["/twin", "/twins/queue-0000000000"]) {
      await put(gateway, path, "old");
      await startEditing(page, gateway, path);
      await sendToGateway(gateway, "DELETE", `/nodes${path}`);
      await put(gateway, path, "new");
      await editor(page).press("Control+s");
      await seeInDiff(page, "new");
      assert.equal(await read(gateway, path), "new");
      await button(page, "Discard my changes").click();
    }
  },

  async "draft: it is compared with data that its format cannot show"({ page, gateway }) {
    await put(gateway, "/retyped", Buffer.from([0, 0, 0, 7]));
    await open(page, gateway, "/nodes/retyped");
    await edit(page);
    await type(page, "8");
    await put(gateway, "/retyped", "no");
    await button(page, "Keep my changes").click();
    await seeInDiff(page, "no");
    await save(page);
    assert.equal(await read(gateway, "/retyped"), "\0\0\0\x08");
  },

  async "draft: it outlasts a loss of permission and a restart"({ page, startGateway }) {
    const gateway = await startGateway({}, "--console", "write");
    const anna = { User: "anna", Password: "pass" };
    const headers = basicAuth("anna");
    const grant = (perms) =>
      sendToGateway(gateway, "PUT", "/acl/guarded", { headers, json: { acl: [{ scheme: "auth", id: "", perms }] } });
    await putPrivate(gateway, "/guarded", "anna");
    await open(page, gateway, "/nodes/guarded");
    await signIn(page, anna);
    await edit(page);
    await type(page, "mine");
    const denial = page.getByRole("heading", { name: "Permission denied" });
    await grant("a");
    await button(page, "Reload").click();
    await denial.waitFor();
    await editor(page).getByText("mine").waitFor();
    // No event reports the change of an ACL.
    await grant("rwcda");
    await denial.waitFor({ state: "detached" });
    await gateway.stop();
    await gateway.start();
    await denial.waitFor();
    await page.getByText("Your unsaved changes return").waitFor();
    await signIn(page, anna);
    await editor(page).getByText("mine").waitFor();
    await save(page);
    assert.equal(await (await sendToGateway(gateway, "GET", "/nodes/guarded", { headers })).text(), "mine");
  },

  async "draft: text typed during a slow save continues from the saved version"({ page, gateway }) {
    await put(gateway, "/sluggish", "old");
    await startEditing(page, gateway, "/sluggish");
    const { promise: typed, resolve: respond } = Promise.withResolvers();
    await interceptSave(page, async (route) => {
      const response = await route.fetch();
      await typed;
      await route.fulfill({ response });
    });
    await page.keyboard.press("Control+s");
    await data(page).getByText("4 B").waitFor();
    await page.keyboard.type(" too");
    assert.equal(await warning(page).count(), 0, "the user's own save is no conflict");
    respond(undefined);
    await page.getByText("Saved. Your later changes are not saved yet.").waitFor();
    assert.equal(await read(gateway, "/sluggish"), "mine");
    await save(page);
    assert.equal(await read(gateway, "/sluggish"), "mine too");
  },

  async "draft: a save without a response ends it only if the data was stored"({ page, gateway }) {
    await put(gateway, "/unanswered", "old");
    await startEditing(page, gateway, "/unanswered");
    await interceptSave(page, (route) => route.abort());
    await button(page, "Save").click();
    await page.getByText("It is not known whether the data was saved").waitFor();
    assert.equal(await read(gateway, "/unanswered"), "old");
    await interceptSave(page, (route) => route.fetch().then(() => route.abort()));
    await save(page);
    await page.getByText("Saved.", { exact: true }).waitFor();
    assert.equal(await read(gateway, "/unanswered"), "mine");
  },
};
