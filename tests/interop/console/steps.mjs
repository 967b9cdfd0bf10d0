// Basic console tests. Each gets a new browser page.

import assert from "node:assert/strict";
import { until } from "@vivarium/test-support/processes";
import { put, putMany } from "../lib/src/gateway.ts";
import {
  assertAccessible,
  button,
  confirm,
  edit,
  holdRequests,
  open,
  read,
  region,
  row,
  sendToGateway,
  signIn,
  type,
} from "./helpers.mjs";

/** Starts a recursive edit of the permissions, and returns their panel. */
async function editAclRecursively(page) {
  await edit(page, "Permissions");
  const permissions = region(page, "Permissions");
  await permissions.getByLabel("Apply recursively").check();
  return permissions;
}

/** Returns how often the ACL of each znode has been set. */
function aclVersions(gateway, ...paths) {
  const read = async (path) => {
    const { headers } = await fetch(`${gateway.base}/v1/acl${path}`);
    return Number(JSON.parse(headers.get("etag")).split("-")[1]);
  };
  return Promise.all(paths.map(read));
}

export const steps = {
  async "the tree shows other clients' changes live"({ page, gateway }) {
    await put(gateway, "/live/a", "1");
    await open(page, gateway, "/nodes/live/a");
    await row(page, "a").waitFor();
    await put(gateway, "/live/b");
    await row(page, "b").waitFor();
    await put(gateway, "/live/a", "other");
    await page.getByText("other").waitFor();
    await fetch(`${gateway.base}/v1/nodes/live/b`, { method: "DELETE" });
    await row(page, "b").waitFor({ state: "detached" });
    await fetch(`${gateway.base}/v1/nodes/live/a`, { method: "DELETE" });
    await page.getByText("Node does not exist").waitFor();
  },

  async "an edit does not silently overwrite a concurrent change"({ page, gateway }) {
    await put(gateway, "/edit", '{"a":1}');
    await open(page, gateway, "/nodes/edit");
    const data = page.getByRole("region", { name: "Data" });
    await data.getByRole("button", { name: "Edit" }).click();
    await type(page, '{"a":2}');
    await button(page, "Save").click();
    await page.getByText("Saved.").waitFor();
    assert.equal(await read(gateway, "/edit"), '{"a":2}');
    await data.getByText('"a": 2').waitFor();

    await data.getByRole("button", { name: "Edit" }).click();
    await type(page, '{"a":3}');
    await put(gateway, "/edit", '{"a":"theirs"}');
    await page.getByText("Another client changed this node").waitFor();
    assert.ok(await button(page, "Save").isDisabled());
    await button(page, "Keep my changes").click();
    await button(page, "Save").click();
    await until("the save", async () => (await read(gateway, "/edit")) === '{"a":3}');
  },

  async "binary data is shown and edited as hex"({ page, gateway }) {
    await put(gateway, "/bytes", Buffer.from([0, 255, 65]));
    await open(page, gateway, "/nodes/bytes");
    await page.getByText("00000000 00 ff 41").waitFor();
    await page.getByRole("region", { name: "Data" }).getByRole("button", { name: "Edit" }).click();
    await type(page, "00 zz");
    await page.getByText('"zz" is not a byte').waitFor();
    assert.ok(await button(page, "Save").isDisabled());
    await type(page, "00 fe");
    await button(page, "Save").click();
    await page.getByText("Saved.").waitFor();
    const bytes = await (await fetch(`${gateway.base}/v1/nodes/bytes`)).arrayBuffer();
    assert.deepEqual([...new Uint8Array(bytes)], [0, 254]);
  },

  async "subtrees are created, copied, moved and deleted"({ page, gateway }) {
    await put(gateway, "/plans");
    await open(page, gateway, "/nodes/plans");
    await button(page, "New child").click();
    await page.getByLabel("Name", { exact: false }).first().fill("one/two");
    await page.getByRole("dialog").getByLabel("Data").fill("hello");
    await confirm(page, "Create");
    await until("the new node", async () => (await read(gateway, "/plans/one/two")) === "hello");

    await open(page, gateway, "/nodes/plans/one");
    await button(page, "Copy or move").click();
    await page.getByText("2 nodes").waitFor();
    await page.getByLabel("To", { exact: true }).fill("/plans/copy");
    await button(page, "Copy").click();
    await until("the copy", async () => (await read(gateway, "/plans/copy/two")) === "hello");

    await page.getByRole("navigation", { name: "Path" }).getByText("copy").waitFor();
    await button(page, "Copy or move").click();
    await page.getByLabel("To", { exact: true }).fill("/plans/moved");
    await page.getByLabel("Delete the original").check();
    await button(page, "Move").click();
    await until("the move", async () => (await read(gateway, "/plans/moved/two")) === "hello");
    await until("the original to be deleted", async () => (await read(gateway, "/plans/copy")) === 404);
    await page.getByRole("navigation", { name: "Path" }).getByText("moved").waitFor();

    await open(page, gateway, "/nodes/plans");
    await button(page, "Delete").click();
    await page.getByText("5 nodes").waitFor();
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
    await until("the subtree to be deleted", async () => (await read(gateway, "/plans")) === 404);
  },

  async "several nodes are selected and deleted"({ page, gateway }) {
    for (const name of ["a", "b", "c", "d"]) await put(gateway, `/many/${name}`);
    await open(page, gateway, "/nodes/many/a");
    await row(page, "b").click({ modifiers: ["Control"] });
    await row(page, "d").click({ modifiers: ["Control"] });
    await page.getByText("2 nodes selected").waitFor();
    await page.locator(".selection-bar").getByRole("button", { name: "Delete" }).click();
    await confirm(page, "Delete");
    await row(page, "b").waitFor({ state: "detached" });
    const { children } = await (await fetch(`${gateway.base}/v1/children/many`)).json();
    assert.deepEqual(
      children.map(({ name }) => name),
      ["a", "c"],
    );
  },

  async "an ACL can be changed, and applies to the signed-in identity"({ page, gateway }) {
    await put(gateway, "/secret", "gold");
    await open(page, gateway, "/nodes/secret");
    await signIn(page, { User: "anna", Password: "pass" });
    const permissions = page.getByRole("region", { name: "Permissions" });
    await page.getByTitle("Sign out").waitFor();
    await permissions.getByRole("button", { name: "Edit" }).click();
    await permissions.getByLabel("Scheme").selectOption("auth");
    await permissions.getByRole("button", { name: "Save" }).click();
    await permissions.getByText("anna:").waitFor();
    await page.getByTitle("Sign out").click();
    await page.getByRole("heading", { name: "Permission denied" }).waitFor();
    assert.equal(await read(gateway, "/secret"), 401);
  },

  async "a search finds names and data"({ page, gateway }) {
    await put(gateway, "/find/needle-in-name", "x");
    await put(gateway, "/find/other", "here is a Needle in data");
    await open(page, gateway, "/search/find");
    await page.getByRole("searchbox").fill("needle");
    await button(page, "Search").click();
    await page.getByText("2 results").waitFor();
    await page.getByRole("link", { name: "/find/other" }).click();
    await page.getByRole("region", { name: "Data" }).getByText("here is a Needle").waitFor();
  },

  async "an export can be imported"({ page, gateway }) {
    await put(gateway, "/tree/a", "1");
    await put(gateway, "/tree/b/c", Buffer.from([0, 1]));
    await open(page, gateway, "/nodes/tree");
    const downloading = page.waitForEvent("download");
    await button(page, "Export").click();
    const file = await (await downloading).path();
    await fetch(`${gateway.base}/v1/nodes/tree/b?recursive=true`, { method: "DELETE" });
    await put(gateway, "/tree/a", "2");
    await button(page, "Import").click();
    await page.getByLabel("A file").setInputFiles(file);
    await page.getByText("2 new nodes, 1 with different data, 1 unchanged.").waitFor();
    await page.getByLabel("Overwrite").check();
    await confirm(page, "Import");
    assert.equal(await read(gateway, "/tree/a"), "1");
    assert.equal(await read(gateway, "/tree/b/c"), "\0\x01");
  },

  async "sessions are found by their ephemeral nodes, and locks are listed"({ page, gateway }) {
    const opened = await fetch(`${gateway.base}/v1/sessions`, { method: "POST", body: "{}" });
    const headers = { "zookeeper-session": (await opened.json()).id };
    await fetch(`${gateway.base}/v1/nodes/worker-7?kind=ephemeral`, { method: "PUT", headers });
    await fetch(`${gateway.base}/v1/locks/leader`, { method: "POST", headers });
    await open(page, gateway, "/clients/");
    await page.getByRole("searchbox", { name: "Search sessions" }).fill("worker-7");
    await page.getByText("1 session", { exact: true }).waitFor();
    await page.getByRole("table").getByRole("button").click();
    await page.getByRole("region", { name: "Session" }).getByRole("link", { name: "/worker-7" }).waitFor();
    await open(page, gateway, "/locks/");
    await page.getByRole("region", { name: "/leader" }).getByText("no waiters").waitFor();
  },

  async "old and deleted data is restored from the history"({ page, server, gateway }) {
    for (const data of ["first", "second", "third"]) await put(gateway, "/past", data);
    await open(page, gateway, "/nodes/past");
    await signIn(page, { User: "anna", Password: "pass" });
    await button(page, "History").click();
    const history = page.getByRole("region", { name: "History" });
    if (server.name === "apache") return history.getByText("Unknown command: history").waitFor();
    await history.getByRole("button", { name: "Changed" }).last().click();
    await button(page, "Restore this version").click();
    await until("the old data", async () => (await read(gateway, "/past")) === "second");
    await fetch(`${gateway.base}/v1/nodes/past`, { method: "DELETE" });
    await page.getByText("Node does not exist").waitFor();
    await history.getByRole("button", { name: "Deleted" }).click();
    await button(page, "Restore this version").click();
    await until("the node", async () => (await read(gateway, "/past")) === "second");
  },

  async "the ensemble view shows the server's mode and metrics"({ page, gateway }) {
    await open(page, gateway, "/ensemble/");
    await page.getByText("standalone").waitFor();
    const nodes = page.getByRole("region", { name: "Nodes" });
    await nodes.locator("canvas").waitFor();
    assert.match(await nodes.textContent(), /\d/);
  },

  async "node names and data are rendered as text, never as HTML"({ page, gateway }) {
    const injectedHtml = "<img src=x onerror=alert(1)>";
    await put(gateway, `/evil/${encodeURIComponent(injectedHtml)}`, `${injectedHtml}<script>alert(2)</script>`);
    page.on("dialog", () => assert.fail("an injected script ran"));
    await open(page, gateway, `/nodes/evil/${encodeURIComponent(injectedHtml)}`);
    await row(page, injectedHtml).waitFor();
    await page.getByRole("region", { name: "Data" }).getByText("alert(2)").waitFor();
    assert.equal(await page.locator("img").count(), 0);
  },

  async "a node with 100,000 children opens and scrolls to the end"({ page, gateway }) {
    await putMany(gateway, "/big", 100_000);
    await open(page, gateway, "/nodes/big/n000000");
    await row(page, "n000003").waitFor();
    await page.getByRole("tree").focus();
    await page.keyboard.press("End");
    // The last row of the tree is /zookeeper, which follows the children of /big.
    await row(page, "zookeeper").waitFor();
    await open(page, gateway, "/nodes/big/n099999");
    await row(page, "n099999").waitFor();
    assert.ok((await page.getByRole("treeitem").count()) < 100);
    await fetch(`${gateway.base}/v1/nodes/big?recursive=true`, { method: "DELETE" });
  },

  async "the page reports an unreachable gateway and recovers when it returns"({ page, gateway }) {
    await put(gateway, "/cut", "before");
    await open(page, gateway, "/nodes/cut");
    await page.getByText("before").waitFor();
    await gateway.stop();
    await page.getByText("The gateway is unreachable. The data shown may be stale").waitFor();
    await gateway.start();
    await put(gateway, "/cut", "after");
    await page.getByText("after", { exact: true }).waitFor();
    await page.getByText("The gateway is unreachable").first().waitFor({ state: "detached" });
  },

  async "panels that failed to load in an outage load when it ends"({ page, server, gateway }) {
    await put(gateway, "/interrupted");
    const release = await holdRequests(page, /\/v1\/(acl|history)\//);
    await open(page, gateway, "/nodes/interrupted");
    await signIn(page, { User: "anna", Password: "pass" });
    await page.getByText("Loading permissions").waitFor();
    await button(page, "History").click();
    // A restart of the gateway would sign the user out, which reloads the permissions anyway.
    await page.context().setOffline(true);
    release();
    const [permissions, history] = [region(page, "Permissions"), region(page, "History")];
    for (const panel of [permissions, history]) await panel.getByText("The gateway is unreachable").waitFor();
    await page.context().setOffline(false);
    await permissions.getByText("world:anyone").waitFor();
    await history.getByText(server.name === "apache" ? "Unknown command: history" : "Created").waitFor();
  },

  async "an edit of the permissions survives a failed save and a restart of the gateway"({ page, gateway }) {
    await put(gateway, "/drafted");
    await open(page, gateway, "/nodes/drafted");
    await signIn(page, { User: "anna", Password: "pass" });
    await edit(page, "Permissions");
    const permissions = region(page, "Permissions");
    await permissions.getByLabel("delete").uncheck();
    await gateway.stop();
    try {
      await button(permissions, "Save").click();
      await permissions.getByText("The gateway is unreachable").waitFor();
    } finally {
      await gateway.start();
    }
    await signIn(page, { User: "anna", Password: "pass" });
    await button(permissions, "Save").click();
    await permissions.getByText("read, write, create, admin").waitFor();
  },

  async "an edit of the permissions does not overwrite a concurrent change"({ page, gateway }) {
    await put(gateway, "/contested");
    // An event could make the page notice the change before the save.
    await holdRequests(page, /\/v1\/events/);
    await open(page, gateway, "/nodes/contested");
    await edit(page, "Permissions");
    const acl = [{ scheme: "world", id: "anyone", perms: "ra" }];
    assert.ok((await sendToGateway(gateway, "PUT", "/acl/contested", { json: { acl } })).ok);
    await button(page, "Save").click();
    await region(page, "Permissions").getByText("read, admin").waitFor();
  },

  async "a recursive edit of the permissions changes no descendant after a concurrent change"({ page, gateway }) {
    await put(gateway, "/contested-tree/child");
    await holdRequests(page, /\/v1\/events/);
    await open(page, gateway, "/nodes/contested-tree");
    await edit(page, "Permissions");
    const permissions = region(page, "Permissions");
    await permissions.getByLabel("delete").uncheck();
    await permissions.getByLabel("Apply recursively").check();
    const acl = [{ scheme: "world", id: "anyone", perms: "ra" }];
    assert.ok((await sendToGateway(gateway, "PUT", "/acl/contested-tree", { json: { acl } })).ok);
    const childAcl = async () => (await (await fetch(`${gateway.base}/v1/acl/contested-tree/child`)).json()).acl;
    const before = await childAcl();
    await button(permissions, "Save").click();
    await confirm(page, "Close");
    await permissions.getByText("read, admin").waitFor();
    assert.deepEqual(await childAcl(), before);

    await button(permissions, "Cancel").click();
    await edit(page, "Permissions");
    await permissions.getByLabel("Apply recursively").check();
    await button(permissions, "Save").click();
    await page.getByText("Permissions saved, including").waitFor();
    assert.deepEqual(await childAcl(), acl);
  },

  async "an edit of the permissions does not pass to another user"({ page, gateway }) {
    await put(gateway, "/shared-page");
    await open(page, gateway, "/nodes/shared-page");
    await signIn(page, { User: "anna", Password: "pass" });
    await page.getByTitle("Sign out").waitFor();
    await edit(page, "Permissions");
    await page.getByTitle("Sign out").click();
    await signIn(page, { User: "bob", Password: "pass" });
    await button(region(page, "Permissions"), "Edit").waitFor();
  },

  async "a sign-out or a change of user discards all drafts"({ page, gateway }) {
    await put(gateway, "/left-open", "old");
    await open(page, gateway, "/nodes/left-open");
    page.on("dialog", (question) => question.accept());
    const endings = [
      () => page.getByTitle("Sign out").click(),
      async () => {
        const [tab] = await Promise.all([page.waitForEvent("popup"), page.evaluate("void open(location.href)")]);
        await tab.getByTitle("Sign out").click();
        await button(tab, "Sign in").waitFor();
        await tab.close();
      },
      () => page.request.post(`${gateway.base}/v1/sign-in`, { data: { user: "bob", password: "pass" } }),
    ];
    for (const end of endings) {
      await signIn(page, { User: "anna", Password: "pass" });
      await edit(page, "Permissions");
      await edit(page);
      await type(page, "private");
      await end();
      for (const name of ["Data", "Permissions"]) await button(region(page, name), "Edit").waitFor();
      assert.equal(await page.getByText("private", { exact: true }).count(), 0);
    }
  },

  async "a malformed path is reported instead of opening another node"({ page, gateway }) {
    await put(gateway, "/typed/a");
    await open(page, gateway, "/nodes/typed/a");
    await button(page, "Type a path").click();
    const problems = { "": "must not be empty", "/typed/": "must not end with /", "//typed": "an empty name" };
    for (const [path, problem] of Object.entries(problems)) {
      await page.getByRole("textbox", { name: "Path" }).fill(path);
      await page.keyboard.press("Enter");
      await page.getByText(problem).waitFor();
      assert.ok(page.url().endsWith("/typed/a"));
    }
    for (const route of ["/nodes/typed/a/..", "/watch/typed/.", "/nodes/%zz"]) {
      await open(page, gateway, route);
      await page.getByRole("link", { name: "Go to the root" }).click();
      await region(page, "Data").waitFor();
    }
  },

  async "permissions are not saved to a new node that the page has not seen"({ page, gateway }) {
    await put(gateway, "/unseen");
    await holdRequests(page, /\/v1\/events/);
    await open(page, gateway, "/nodes/unseen");
    const permissions = await editAclRecursively(page);
    await fetch(`${gateway.base}/v1/nodes/unseen`, { method: "DELETE" });
    await put(gateway, "/unseen/child");
    await button(permissions, "Save").click();
    await page.getByText("Nothing was saved").waitFor();
    assert.deepEqual(await aclVersions(gateway, "/unseen", "/unseen/child"), [0, 0]);
  },

  async "masked password hashes are not saved to descendants"({ page, gateway }) {
    await put(gateway, "/masked/child");
    const acl = [
      { scheme: "world", id: "anyone", perms: "r" },
      { scheme: "digest", id: "anna:hash", perms: "rwcda" },
    ];
    assert.ok((await sendToGateway(gateway, "PUT", "/acl/masked", { json: { acl } })).ok);
    await open(page, gateway, "/nodes/masked");
    await button(await editAclRecursively(page), "Save").click();
    await page.getByText("Nothing was saved").waitFor();
    assert.deepEqual(await aclVersions(gateway, "/masked/child"), [0]);
  },

  async "Cancel and a change of user stop a recursive save of the permissions"({ page, gateway }) {
    const interruptions = {
      "/cancelled": () => button(page.getByRole("dialog"), "Cancel").click(),
      "/other-user": () => page.request.post(`${gateway.base}/v1/sign-in`, { data: { user: "bob", password: "pass" } }),
    };
    for (const [path, interrupt] of Object.entries(interruptions)) {
      await put(gateway, `${path}/child`);
      await open(page, gateway, `/nodes${path}`);
      const save = button(await editAclRecursively(page), "Save");
      const firstWrite = new RegExp(`/v1/acl${path}/child`);
      const release = await holdRequests(page, firstWrite);
      await Promise.all([page.waitForRequest(firstWrite), save.click()]);
      assert.ok(await save.isDisabled());
      await interrupt();
      await page.getByText("Stopping").waitFor();
      release();
      await page.getByText(/Stopped after 1 of 2 changes: Cancelled.*Save again/s).waitFor();
      await confirm(page, "Close");
      assert.deepEqual(await aclVersions(gateway, path, `${path}/child`), [0, 1]);
    }
  },

  async "a read-only console offers no changes"({ page, gateway, startGateway }) {
    await put(gateway, "/look", "at me");
    const readOnly = await startGateway({}, "--console", "read");
    await open(page, readOnly, "/nodes/look");
    await page.getByText("at me").waitFor();
    await page.getByText("read-only").waitFor();
    assert.equal(await button(page, "Edit").count(), 0);
    assert.equal(await button(page, "Delete").count(), 0);
    const status = await page.evaluate(async () => (await fetch("/v1/nodes/look", { method: "DELETE" })).status);
    assert.equal(status, 403);
  },

  async "the tree can be navigated by keyboard"({ page, gateway }) {
    await put(gateway, "/keys/a/b", "found");
    await open(page, gateway, "/nodes/keys");
    await row(page, "keys").waitFor();
    await page.getByRole("tree").focus();
    const breadcrumbs = page.getByRole("navigation", { name: "Path" });
    for (const shown of [row(page, "a"), breadcrumbs.getByText("a"), row(page, "b"), page.getByText("found")]) {
      await page.keyboard.press("ArrowRight");
      await shown.waitFor();
    }
  },

  async "axe finds no accessibility violations"({ page, gateway, axe }) {
    await put(gateway, "/config/app.json", '{"a":1}');
    const routes = ["/nodes/config/app.json", "/search/", "/locks/", "/clients/", "/ensemble/"];
    /** @type {[width: number, scheme: string, shown: string[]][]} */
    const views = [
      [1280, "light", routes],
      [1280, "dark", routes.slice(0, 1)],
      [400, "light", routes.slice(0, 1)],
    ];
    for (const [width, scheme, shown] of views) {
      await page.setViewportSize({ width, height: 800 });
      await page.emulateMedia({ colorScheme: scheme });
      for (const route of shown) {
        await open(page, gateway, route);
        await page.reload();
        if (width === 400) await button(page, "Tree").click();
        const readySelector = { "/clients/": "td", "/ensemble/": "canvas" }[route] ?? ".row";
        await page.locator(readySelector).first().waitFor();
        await assertAccessible(page, axe, `${route} at ${width} pixels, ${scheme}`);
      }
    }
  },
};
