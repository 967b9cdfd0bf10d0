// Export, delete and import must give a subtree back, and the history must restore what an entry changed.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { freePort } from "@vivarium/test-support/processes";
import { acl, CreateMode, connect, OPEN_ACL_UNSAFE } from "../../../packages/client/src/index.ts";
import { startVivarium } from "../lib/src/vivarium.ts";
import { assertAccessible, button, confirm, open, region } from "./helpers.mjs";

const dialog = (page) => page.getByRole("dialog");
const destination = (page) => dialog(page).getByLabel("Destination");
const NO_ADMIN = [acl("world", "anyone", "rwcd")];
const READ_ONLY = [acl("world", "anyone", "r")];

/** Sets the largest data that fits into one request, which is more than a create can carry. */
const fill = (zk, path, byte) => zk.setData(path, Buffer.alloc(0xfffff - 20 - path.length, byte));

/** Describes each node of a subtree. Only a Vivarium server reports lifetimes. */
async function contentOf(zk, gateway, path) {
  const [{ data }, access, { children }] = await Promise.all([zk.getData(path), zk.getACL(path), zk.getChildren(path)]);
  const address = path.split("/").map(encodeURIComponent).join("/");
  const { lifetime } = await (await fetch(`${gateway.base}/v1/nodes${address}?lifetime=true`)).json();
  const content = [{ path, data: data && createHash("sha1").update(data).digest("hex"), acl: access.acl, lifetime }];
  for (const name of children.sort()) content.push(...(await contentOf(zk, gateway, `${path}/${name}`)));
  return content;
}

async function exportOf(page, gateway, path) {
  await open(page, gateway, `/nodes${path}`);
  await page.getByRole("heading", { name: path, exact: true }).waitFor();
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Export").click()]);
  await dialog(page).waitFor({ state: "detached" });
  return download.path();
}

async function chooseImport(page, file) {
  await button(page, "Import").click();
  await page.getByLabel("A file").setInputFiles(file);
}

const fileOf = (name, tree) => ({ name, mimeType: "application/json", buffer: Buffer.from(JSON.stringify(tree)) });

async function chooseEntry(page, gateway, path, name) {
  await open(page, gateway, `/nodes${path}`);
  await page.getByRole("heading", { name: path, exact: true }).waitFor();
  await button(page, "History").click();
  await button(region(page, "History"), name).last().click();
}

async function restore(page, path, name = "Restore this version") {
  await button(page, name).click();
  await page.getByText(new RegExp(`^Restored .*${path} `)).waitFor();
}

async function checkLargestNodes(page, gateway, zk) {
  await zk.create("/large", Buffer.alloc(800_000, 0xfe));
  for (const byte of [0, 0x61, 0xff]) await fill(zk, (await zk.create(`/large/${byte}`, null)).path, byte);
  await zk.setACL("/large/255", READ_ONLY);
  const before = await contentOf(zk, gateway, "/large");
  const file = await exportOf(page, gateway, "/large");
  await zk.deleteSubtree("/large");
  await page.getByText("Node does not exist").waitFor();
  await chooseImport(page, file);
  await confirm(page, "Import");
  assert.deepEqual(await contentOf(zk, gateway, "/large"), before);

  await page.getByText("Copy or move", { exact: true }).click();
  await page.getByLabel("To", { exact: true }).fill("/moved");
  await page.getByLabel("Move: delete the original").check();
  await confirm(page, "Move");
  const moved = before.map((node) => ({ ...node, path: node.path.replace("/large", "/moved") }));
  assert.deepEqual(await contentOf(zk, gateway, "/moved"), moved);

  await chooseImport(page, fileOf("moved.json", { "/huge": "x".repeat(3 << 20) }));
  await button(dialog(page), "Import").click();
  await dialog(page).getByRole("alert").getByText("/moved/huge").waitFor();
  assert.equal(await zk.exists("/moved/huge"), null);
  await zk.deleteSubtree("/moved");
}

export const importSteps = {
  async "round trip: a deleted subtree is imported at its original path"({ page, gateway, axe, connectClient }) {
    const zk = await connectClient();
    await zk.create("/trip", "parent", { acl: NO_ADMIN });
    await zk.create("/trip/app", "root");
    await zk.create("/trip/app/null", null);
    await zk.create("/trip/app/empty", Buffer.alloc(0));
    await zk.create("/trip/app/binary", Buffer.from([0xc0, 0xff, 0]), { acl: READ_ONLY });
    for (const name of ["a b ", "%2F?#&+", 'q"\\', "世界", "__proto__", "..."])
      await zk.create(`/trip/app/${name}`, name);
    await zk.create("/trip/app/box", null, { mode: CreateMode.CONTAINER });
    await zk.create("/trip/app/box/lease", "\ufeffmine", { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: 3_600_000 });
    const before = await contentOf(zk, gateway, "/trip");
    const file = await exportOf(page, gateway, "/trip/app");
    await button(page, "Delete").first().click();
    await confirm(page, "Delete");
    await page.getByRole("heading", { name: "/trip", exact: true }).waitFor();
    await chooseImport(page, file);
    await page.getByText("12 new nodes, 0 with different data").waitFor();
    assert.equal(await destination(page).inputValue(), "/trip/app");
    await assertAccessible(page, axe, "the import dialog");
    await confirm(page, "Import");
    assert.deepEqual(await contentOf(zk, gateway, "/trip"), before);

    await zk.setACL("/trip/app", [acl("world", "anyone", "rca")]);
    await chooseImport(page, file);
    await page.getByLabel("Overwrite").check();
    await confirm(page, "Import");
    assert.deepEqual((await zk.getACL("/trip/app")).acl, OPEN_ACL_UNSAFE);
  },

  async "round trip: missing parents get the chosen ACL, and a file's nodes do not"({ page, gateway, connectClient }) {
    const zk = await connectClient();
    await zk.create("/walled", null, { acl: NO_ADMIN });
    await open(page, gateway, "/nodes/walled/gone");
    await page.getByText("Node does not exist").waitFor();
    await chooseImport(page, fileOf("old.json", { "/": "root", "/child": null }));
    await page.getByText("does not name its original path").waitFor();
    assert.equal(await destination(page).inputValue(), "/walled/gone");
    await destination(page).fill("/walled/a/");
    await page.getByText('The path "/walled/a/" is invalid').waitFor();
    assert.ok(await button(dialog(page), "Import").isDisabled());
    await destination(page).fill("/walled/a/b");
    await page.getByText("Same as /walled").waitFor();
    await confirm(page, "Import");
    const acls = (await contentOf(zk, gateway, "/walled/a")).map((node) => node.acl);
    assert.deepEqual(acls, [NO_ADMIN, OPEN_ACL_UNSAFE, OPEN_ACL_UNSAFE]);
  },

  async "round trip: the largest nodes are imported and moved"({ page, gateway, connectClient }) {
    await checkLargestNodes(page, gateway, await connectClient());
  },

  async "round trip: a second import finishes a large node"({ page, gateway, connectClient }) {
    const zk = await connectClient();
    const name = '/half 世界 %2F#"';
    const data = "x".repeat(0xfffff - 20 - Buffer.byteLength(name));
    await open(page, gateway, "/nodes/");
    await chooseImport(page, fileOf("half.json", { "/": { data, acl: ["world:anyone:r"], exportedFrom: name } }));
    const loseSet = (route) => (route.request().postData().includes('"op":"set"') ? route.abort() : route.fallback());
    await page.route("**/v1/multi", loseSet);
    await button(dialog(page), "Import").click();
    await dialog(page).getByRole("alert").getByText(name).waitFor();
    await page.unroute("**/v1/multi", loseSet);
    await page.getByText("0 new nodes, 0 with different data").waitFor();
    await confirm(page, "Import");
    assert.deepEqual([(await zk.getData(name)).stat.dataLength, (await zk.getACL(name)).acl], [data.length, READ_ONLY]);
    await zk.delete(name);
  },

  async "round trip: the largest nodes pass the gateway in a server"({ page, server, after }) {
    if (server.name === "apache") return;
    const port = await freePort();
    const embedding = await startVivarium({ config: { "gateway.port": port, "gateway.console": "write" } });
    after(() => embedding.stop());
    const zk = await connect(embedding.hostPort);
    after(() => zk.close());
    await checkLargestNodes(page, { base: `http://localhost:${port}` }, zk);
  },

  async "history: a change of permissions restores the ACL"({ page, server, gateway, connectClient }) {
    if (server.name === "apache") return;
    const zk = await connectClient();
    const earlier = [acl("world", "anyone", "rwa")];
    await zk.create("/rights", "old");
    await zk.setACL("/rights", earlier);
    await zk.setData("/rights", "new");
    await zk.setACL("/rights", OPEN_ACL_UNSAFE);
    await chooseEntry(page, gateway, "/rights", "Permissions changed");
    await region(page, "History").getByText("Now: world:anyone").waitFor();
    await zk.setACL("/rights", [acl("world", "anyone", "rca")]);
    await button(page, "Restore this version").click();
    await button(page, "Compare again").click();
    await region(page, "History").getByText("Now: world:anyone:cra").waitFor();
    await restore(page, "/rights");
    assert.deepEqual([(await zk.getACL("/rights")).acl, String((await zk.getData("/rights")).data)], [earlier, "new"]);
  },

  async "history: a secret is hidden, and an unseen change is kept"({ page, server, gateway, connectClient }) {
    if (server.name === "apache") return;
    const zk = await connectClient();
    await zk.create("/db-password", null);
    await zk.setData("/db-password", "hunter2");
    await chooseEntry(page, gateway, "/db-password", "Created");
    const history = region(page, "History");
    await button(history, "Show the secret").waitFor();
    assert.doesNotMatch(await history.innerText(), /hunter2/);
    await button(history, "Show the secret").click();
    await history.getByText("hunter2").waitFor();
    await zk.setData("/db-password", "rotated");
    await button(page, "Compare again").waitFor();
    assert.ok(await button(page, "Restore this version").isDisabled());
    await button(page, "Compare again").click();
    await history.getByText("rotated").waitFor();
    await restore(page, "/db-password");
    assert.equal((await zk.getData("/db-password")).data, null);
  },

  async "history: the largest node comes back with its ACL and parent"({ page, server, gateway, connectClient }) {
    if (server.name === "apache") return;
    const zk = await connectClient();
    await zk.create("/lost", null);
    await zk.create("/lost/large", null, { acl: NO_ADMIN });
    await fill(zk, "/lost/large", 0);
    const before = await contentOf(zk, gateway, "/lost");
    await zk.deleteSubtree("/lost");
    await chooseEntry(page, gateway, "/lost/large", "Deleted");
    await page.getByText("Permissions of the new parent /lost").waitFor();
    await restore(page, "/lost/large");
    assert.deepEqual(await contentOf(zk, gateway, "/lost"), before);
    await zk.deleteSubtree("/lost");
  },
};
