// Tests of what the console keeps of an identity, and of the editor for permissions.

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { freePort } from "@vivarium/test-support/processes";
import { put } from "../lib/src/gateway.ts";
import { startVivarium } from "../lib/src/vivarium.ts";
import {
  assertAccessible,
  basicAuth,
  button,
  confirm,
  edit,
  holdRequests,
  open,
  putPrivate,
  region,
  row,
  sendToGateway,
  signIn,
  type,
} from "./helpers.mjs";

const ANNA = { User: "anna", Password: "pass" };
const world = (perms) => ({ scheme: "world", id: "anyone", perms });
const digestId = (login) => `${login.split(":")[0]}:${hash("sha1", login, "base64")}`;

const denial = (page) => page.getByRole("heading", { name: "Permission denied" });

async function setAcl(gateway, path, acl, headers) {
  assert.ok((await sendToGateway(gateway, "PUT", `/acl${path}`, { headers, json: { acl } })).ok);
}

const aclOf = async (gateway, path, headers) =>
  (await (await sendToGateway(gateway, "GET", `/acl${path}`, { headers })).json()).acl;

/** Opens a znode and starts to edit its permissions. Returns their panel. */
async function editAcl(page, gateway, path) {
  await open(page, gateway, `/nodes${path}`);
  await page.getByRole("heading", { name: path, exact: true }).waitFor();
  await edit(page, "Permissions");
  return region(page, "Permissions");
}

async function assertNowhere(page, pattern) {
  const everything = `[document.documentElement.outerHTML, location.href, JSON.stringify([localStorage, sessionStorage]),
    ...[...document.querySelectorAll("input")].map(({ value }) => value)].join()`;
  assert.doesNotMatch(await page.evaluate(everything), pattern);
}

export const credentialSteps = {
  async "identity: nothing that a user has read stays after a sign-out or the end of a sign-in"({ page, gateway }) {
    for (const path of ["/attic", "/attic/hidden-name"]) await putPrivate(gateway, path, "anna");
    const endings = [() => page.getByTitle("Sign out").click(), () => page.context().clearCookies()];
    for (const end of endings) {
      await open(page, gateway, "/nodes/attic/hidden-name");
      await signIn(page, ANNA);
      await region(page, "Data").getByRole("combobox").selectOption("hex");
      await row(page, "attic").click();
      await row(page, "hidden-name").click({ modifiers: ["Control"] });
      await page.getByText("1 node selected").waitFor();
      // The gateway answers this listing for anna, and the answer arrives after her sign-in has ended.
      const [answered, released] = [Promise.withResolvers(), Promise.withResolvers()];
      const delay = async (route) => {
        const response = await route.fetch();
        answered.resolve(undefined);
        await released.promise;
        await route.fulfill({ response });
      };
      await button(row(page, "attic"), "Collapse").click();
      await page.route(/children\/attic\?limit=10000$/, delay, { times: 1 });
      await button(row(page, "attic"), "Expand").click();
      await answered.promise;
      await end();
      await button(page, "Sign in").waitFor();
      await denial(page).waitFor();
      released.resolve(undefined);
      const later = `later-${endings.indexOf(end)}`;
      await put(gateway, `/${later}`);
      await row(page, later).waitFor();
      await assertNowhere(page, /hidden-name|gold|node selected/);
    }
  },

  async "identity: drafts are withheld when a sign-in ends, and return only to their user"({ page, gateway }) {
    await putPrivate(gateway, "/withheld", "anna");
    await open(page, gateway, "/nodes/withheld");
    await signIn(page, ANNA);
    await edit(page);
    await type(page, "my draft");
    await edit(page, "Permissions");
    await region(page, "Permissions").getByLabel("delete").uncheck();
    const expire = async () => {
      await page.context().clearCookies();
      await page.getByText("The sign-in of anna has ended").waitFor();
      await denial(page).waitFor();
      await assertNowhere(page, /my draft|gold/);
    };
    await expire();
    // ZooKeeper accepts any password, so the name alone proves nothing.
    await signIn(page, { ...ANNA, Password: "guess" });
    await page.getByText("Your unsaved changes return").waitFor();
    await assertNowhere(page, /my draft|gold/);
    // A sign-out would discard the drafts.
    await button(page, "Sign in again").click();
    for (const [label, text] of Object.entries(ANNA)) await page.getByLabel(label).fill(text);
    await confirm(page, "Sign in");
    await page.getByText("my draft").waitFor();
    assert.equal(await region(page, "Permissions").getByLabel("delete").isChecked(), false);
    await expire();
    await setAcl(gateway, "/withheld", [{ scheme: "digest", id: digestId("bob:pass"), perms: "r" }], basicAuth("anna"));
    await signIn(page, { User: "bob", Password: "pass" });
    await page.getByText("gold").waitFor();
    await assertNowhere(page, /my draft/);
  },

  async "identity: every kind of draft outlasts a restart of the server that embeds the gateway"(context) {
    const { page, after, axe } = context;
    if (context.server.name === "apache") return;
    const port = await freePort();
    const gateway = { base: `http://127.0.0.1:${port}` };
    const config = { "gateway.port": port, "gateway.console": "write" };
    let server = await startVivarium({ config });
    after(() => server.stop());
    await putPrivate(gateway, "/embedded", "anna");
    await open(page, gateway, "/nodes/embedded");
    await signIn(page, ANNA);
    await edit(page);
    await type(page, "my data");
    await edit(page, "Permissions");
    await region(page, "Permissions").getByLabel("delete").uncheck();
    await button(page, "New child").click();
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("textbox", { name: "Name" }).fill("my-name");
    await dialog.getByRole("textbox", { name: "Data" }).fill("my child");
    await dialog.getByLabel("Only you").check();

    await server.stop();
    server = await startVivarium({ config, dataDir: server.dataDir, port: server.port });
    await denial(page).waitFor();
    await page.getByText("Your unsaved changes return").waitFor();
    await assertNowhere(page, /my data|my-name|my child|gold/);
    await assertAccessible(page, axe, "withheld drafts");
    await signIn(page, ANNA);
    await button(region(page, "Data"), "Save").click();
    await button(region(page, "Data"), "Edit").waitFor();
    await button(region(page, "Permissions"), "Save").click();
    await page.getByText("Permissions saved.").waitFor();
    await button(page, "Continue").click();
    assert.ok(await dialog.getByLabel("Only you").isChecked());
    await confirm(page, "Create");
    await region(page, "Data").getByText("my child").waitFor();
    const headers = basicAuth("anna");
    assert.equal(await (await sendToGateway(gateway, "GET", "/nodes/embedded", { headers })).text(), "my data");
    assert.equal((await aclOf(gateway, "/embedded", headers))[0].perms, "rwca");
  },

  async "identity: a draft outlasts a first sign-in, and a new node is withheld from a visitor"({ page, gateway }) {
    await put(gateway, "/visited", "old");
    await open(page, gateway, "/nodes/visited");
    await edit(page);
    await type(page, "before");
    await signIn(page, ANNA);
    await button(region(page, "Data"), "Save").click();
    await button(region(page, "Data"), "Edit").waitFor();
    await region(page, "Data").getByText("before").waitFor();
    await button(page, "New child").click();
    const name = page.getByRole("dialog").getByRole("textbox", { name: "Name" });
    await name.fill("my-name");
    await page.context().clearCookies();
    await page.getByText("Your unsaved changes return").waitFor();
    await region(page, "Data").waitFor();
    await assertNowhere(page, /my-name|Continue|New child/);
    await signIn(page, ANNA);
    await button(page, "Continue").click();
    assert.equal(await name.inputValue(), "my-name");
    await confirm(page, "Cancel");
    await button(page, "New child").click();
    assert.equal(await name.inputValue(), "");
  },

  async "permissions: a digest password is hashed in the page, and a hash can be pasted"({ page, gateway, axe }) {
    await put(gateway, "/salted");
    await page.addInitScript("delete Crypto.prototype.subtle");
    const sent = [];
    page.on("request", (request) => sent.push(request.url() + request.postData()));
    const permissions = await editAcl(page, gateway, "/salted");
    const add = () => button(permissions, "Add entry").click();
    const id = permissions.getByLabel("Id", { exact: true }).last();
    await add();
    await id.pressSequentially("anna:s3cret:ü");
    const pasted = digestId("bob:pass");
    const hashLike = `eve:${pasted.slice(4)}`;
    for (const [text, choice] of [
      [pasted, "Hash"],
      [hashLike, "Password"],
    ]) {
      await add();
      await id.fill(text);
      await button(permissions, "Save").click();
      await page.getByText(`whether the text for ${text.slice(0, 3)} is a password or a hash`).waitFor();
      await permissions.getByRole("radio", { name: choice }).last().check();
    }
    await assertAccessible(page, axe, "digest entries");
    await button(permissions, "Save").click();
    await button(permissions, "Edit").waitFor();
    const ids = (await aclOf(gateway, "/salted")).map((entry) => entry.id);
    assert.deepEqual(ids, ["anyone", digestId("anna:s3cret:ü"), pasted, digestId(hashLike)]);
    await assertNowhere(page, /s3cret/);
    assert.doesNotMatch(sent.join(), /s3cret/);
  },

  async "permissions: a change that removes the user's own access must be confirmed"({ page, gateway }) {
    await put(gateway, "/own/child");
    const permissions = await editAcl(page, gateway, "/own");
    const assertAsks = async (text) => {
      await button(permissions, "Save").click();
      await page.getByRole("dialog").getByText(text).waitFor();
    };
    await permissions.getByLabel("admin").uncheck();
    await assertAsks("lose the admin permission on /own.");
    await confirm(page, "Cancel");
    await signIn(page, ANNA);
    await permissions.getByLabel("admin").check();
    await permissions.getByLabel("Scheme").selectOption("digest");
    await permissions.getByLabel("Id", { exact: true }).fill("anna:typo");
    await permissions.getByLabel("Apply recursively").check();
    await assertAsks("lose the read and admin permissions on /own and its descendants.");
    await confirm(page, "Cancel");
    assert.deepEqual(await aclOf(gateway, "/own/child"), [world("rwcda")]);
    await permissions.getByLabel("Password or hash").fill("pass");
    await button(permissions, "Save").click();
    await page.getByText("Permissions saved, including 1 descendant.").waitFor();

    await edit(page, "Permissions");
    await permissions.getByLabel("read").uncheck();
    await assertAsks("lose the read permission on /own.");
    await confirm(page, "Save anyway");
    await denial(page).waitFor();
    await edit(page, "Permissions");
    await permissions.getByLabel("read").check();
    await button(permissions, "Save").click();
    await region(page, "Data").waitFor();
  },

  async "permissions: an import and a restore ask before they remove the user's access"(context) {
    const { page, server, gateway, tokens } = context;
    await put(gateway, "/locking");
    await open(page, gateway, "/nodes/locking");
    await button(page, "Import").click();
    const buffer = Buffer.from(JSON.stringify({ "/": { data: "new", acl: ["world:anyone:r"] } }));
    await page.getByLabel("A file").setInputFiles({ name: "locking.json", mimeType: "application/json", buffer });
    await page.getByLabel("Overwrite nodes").check();
    await page.getByText("lose the admin permission on /locking.").waitFor();
    assert.ok(await button(page.getByRole("dialog"), "Import").isDisabled());
    await page.getByLabel("Replace the permissions anyway").check();
    await confirm(page, "Import");
    await region(page, "Permissions").getByText("read", { exact: true }).waitFor();
    if (server.name === "apache") return;

    await put(gateway, "/handed-over");
    const permissions = await editAcl(page, gateway, "/handed-over");
    await signIn(page, { "Or a token": tokens.good });
    await permissions.getByLabel("Scheme").selectOption("token");
    await permissions.getByLabel("Id", { exact: true }).fill((await page.getByTitle("Sign out").innerText()).trim());
    await button(permissions, "Add entry").click();
    await permissions.getByLabel("Scheme").last().selectOption("world");
    await button(permissions, "Save").click();
    await page.getByText("Permissions saved.").waitFor();
    await setAcl(gateway, "/handed-over", [world("rwcda")], { authorization: `Bearer ${tokens.good}` });
    await page.getByTitle("Sign out").click();
    await button(page, "Sign in").waitFor();
    await button(page, "History").click();
    await button(region(page, "History"), "Permissions changed").last().click();
    await button(page, "Restore this version").click();
    await page.getByRole("dialog").getByText("lose the admin permission on /handed-over.").waitFor();
    await confirm(page, "Save anyway");
    await permissions.getByText("token:").waitFor();
  },

  async "permissions: the panel follows other clients, and a draft outlasts their changes"({ page, gateway }) {
    await put(gateway, "/followed");
    await open(page, gateway, "/nodes/followed");
    const permissions = region(page, "Permissions");
    await permissions.getByText("all", { exact: true }).waitFor();
    await setAcl(gateway, "/followed", [world("rwa")]);
    await permissions.getByText("read, write, admin").waitFor();
    await edit(page, "Permissions");
    await permissions.getByRole("checkbox", { name: "create" }).check();
    await setAcl(gateway, "/followed", [{ scheme: "auth", id: "", perms: "a" }], basicAuth("bob"));
    await permissions.getByText("requires the read or admin permission").waitFor();
    await sendToGateway(gateway, "DELETE", "/nodes/followed");
    await permissions.getByText("does not exist").waitFor();
    await put(gateway, "/followed");
    await permissions.getByText("all", { exact: true }).waitFor();
    await button(permissions, "Keep my changes").click();
    await setAcl(gateway, "/followed", [world("ra")]);
    await button(permissions, "Save").click();
    await page.getByText("Nothing was saved").waitFor();
    await permissions.getByText("read, admin").waitFor();
    await button(permissions, "Keep my changes").click();

    const release = await holdRequests(page, /\/v1\/acl\/followed/);
    await button(permissions, "Save").click();
    await permissions.getByRole("checkbox", { name: "delete" }).check();
    release();
    await page.getByText("Permissions saved.").waitFor();
    assert.deepEqual(await aclOf(gateway, "/followed"), [world("rwca")]);
    await button(permissions, "Save").click();
    await button(permissions, "Edit").waitFor();
    assert.deepEqual(await aclOf(gateway, "/followed"), [world("rwcda")]);
  },
};
