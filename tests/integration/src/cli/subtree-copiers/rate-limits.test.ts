// Every bulk operation of the client, the shell, the gateway and the console finishes under a low rate limit.

import assert from "node:assert/strict";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { acl, ThrottledOpError, type ZooKeeper } from "@vivarium/client";
import { silentLogger } from "@vivarium/core/runtime";
import { openGateway } from "@vivarium/gateway";
import { TreeCache } from "@vivarium/recipes";
import { TestServer } from "@vivarium/testkit";
import { COMMAND_CLIENT_OPTIONS } from "../../../../../packages/cli/src/command-client.ts";
import { walkTree } from "../../../../../packages/cli/src/commands/doctor/walk-tree.ts";
import { runShellScript } from "../../../../../packages/cli/src/shell/testing/run-script.ts";
import * as subtree from "../../../../../packages/console/src/node/subtree.ts";
import { consoleCopy, consoleTask } from "./copier-fixture.ts";

const BRANCHES = 60;
const NODES = 1 + 2 * BRANCHES;
const branches = Array.from({ length: BRANCHES }, (_, index) => `/n${index}`);

/** Starts a server in virtual time with a tree below /app. Seeding it uses up the limit for the next seconds. */
async function start(t: TestContext, rule = "10") {
  const settings = { "rateLimit.app": `${rule} below /app`, recursiveDeleteMaxNodes: "1", listMaxNodes: "1" };
  const server = await TestServer.start({ time: "virtual", settings });
  t.after(() => finish(server.stop()));
  const zk = await server.connect();
  const seed = zk.multi().create("/app").create("/app/a");
  for (const branch of branches) seed.create(`/app/a${branch}`, "v").create(`/app/a${branch}/leaf`, "v");
  await server.advanceUntil(seed.commit());
  /** Advances time until `work` settles. Unlike `advanceUntil`, it lets real I/O take as long as it needs. */
  async function finish<T>(work: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => (isSettled = true));
    while (!isSettled) await server.advance(250).then(() => setImmediate());
    return work;
  }
  async function shell(...lines: string[]): Promise<string> {
    const { code, out, err } = await finish(runShellScript(server, lines));
    assert.equal(code, 0, err);
    return out;
  }
  const sizeOf = (path: string): number =>
    server.node(path)?.children.reduce((sum, name) => sum + sizeOf(`${path}/${name}`), 1) ?? 0;
  return { server, zk, finish, shell, sizeOf };
}

const lengthOf = async (items: Promise<readonly unknown[]>) => (await items).length;

for (const [name, count, expected] of [
  ["listSubtree", (zk) => lengthOf(zk.listSubtree("/app/a")), NODES],
  ["listChildren", (zk) => lengthOf(Array.fromAsync(zk.listChildren("/app/a", { pageSize: 7 }))), BRANCHES],
  ["getChildrenWithData", async (zk) => (await zk.getChildrenWithData("/app/a")).children.length, BRANCHES],
  [
    "TreeCache",
    async (zk) => {
      await using cache = new TreeCache(zk, "/app/a");
      await cache.start();
      return cache.size;
    },
    NODES,
  ],
] satisfies [string, (zk: ZooKeeper) => Promise<number>, number][]) {
  test(`${name} reads every node, while a single call is refused`, async (t) => {
    const { zk, finish } = await start(t);
    await assert.rejects(finish(zk.getData("/app")), ThrottledOpError);
    assert.equal(await finish(count(zk)), expected);
  });
}

test("deleteSubtree deletes every node", async (t) => {
  const { zk, finish, sizeOf } = await start(t);
  await finish(zk.deleteSubtree("/app/a"));
  assert.equal(sizeOf("/app/a"), 0);
});

test("the survey of doctor reads every node", async (t) => {
  const { server, finish } = await start(t);
  const zk = await server.connect({ ...COMMAND_CLIENT_OPTIONS, chroot: "/app/a" });
  assert.equal((await finish(Array.fromAsync(walkTree(zk, { limit: 1000 })))).flat().length, NODES);
});

test("the shell's commands read every node", async (t) => {
  const { shell } = await start(t);
  for (const line of ["ls -R /app", "tree /app", "find /app leaf", "grep /app v", "getAcl -R /app", "export /app"])
    assert.equal((await shell(line)).match(/leaf/g)?.length, BRANCHES, line);
  assert.equal((await shell("du /app")).trim(), String(2 * BRANCHES));
});

test("the shell's commands write every node", async (t) => {
  const { shell, sizeOf } = await start(t);
  await shell("cp -R /app/a /app/b", "mv /app/b /app/c", "deleteall /app/a");
  assert.deepEqual(["/app/a", "/app/b", "/app/c"].map(sizeOf), [0, 0, NODES]);
});

test("setAcl -R lists a node only after its throttled change has made it readable", async (t) => {
  const { server, shell } = await start(t, "10 writes");
  await shell(...branches.map((branch) => `setAcl /app/a${branch} world:anyone:a`));
  await shell("setAcl -R /app/a world:anyone:ra");
  for (const branch of branches)
    assert.deepEqual(server.node(`/app/a${branch}/leaf`)?.acl, [acl("world", "anyone", "ra")]);
});

test("setAcl -R reports a failure only when none of its throttled changes is still waiting", async (t) => {
  const { server, finish, shell } = await start(t, "10 writes");
  await shell("setAcl /app/a/n0 world:anyone:c");
  const { code } = await finish(runShellScript(server, ["setAcl -R /app/a world:anyone:ra"]));
  assert.equal(code, 1);
  for (const branch of branches.slice(1))
    assert.deepEqual(server.node(`/app/a${branch}`)?.acl, [acl("world", "anyone", "ra")], branch);
});

test("an import makes pipelined changes in the order in which they depend on each other", async (t) => {
  const { shell, sizeOf } = await start(t, "10 writes");
  await using folder = await mkdtempDisposable(join(tmpdir(), "vivarium-rate-"));
  const file = join(folder.path, "tree.json");
  // A changed ACL keeps the changes out of a multi.
  const created = branches.flatMap((branch) => [`${branch}/new`, `${branch}/new/child`]).map((path) => [path, "v"]);
  await writeFile(file, JSON.stringify({ "/": { acl: ["world:anyone:cdra"] }, ...Object.fromEntries(created) }));
  await shell(`import '${file}' -u /app/a -c overwrite`);
  assert.equal(sizeOf("/app/a"), NODES + 2 * BRANCHES);
});

test("a throttled import leaves room for other clients, although its first multis exceed the limit", async (t) => {
  const { server, zk, finish, shell, sizeOf } = await start(t, "10 writes");
  await using folder = await mkdtempDisposable(join(tmpdir(), "vivarium-rate-"));
  const file = join(folder.path, "tree.json");
  await writeFile(file, JSON.stringify(Object.fromEntries(Array.from({ length: 700 }, (_, at) => [`/n${at}`, "v"]))));
  const imported = shell(`import '${file}' -u /app/b`);
  while (sizeOf("/app/b") <= 600) await Promise.race([setImmediate(), imported]);
  await zk.setData("/app", "served");
  await finish(imported);
  assert.deepEqual([sizeOf("/app/b"), String(server.node("/app")?.data)], [701, "served"]);
});

test("the console and the gateway read, copy and delete every node", async (t) => {
  const { server, finish, sizeOf } = await start(t);
  const { connectString, clientOptions: client } = server;
  const gateway = await openGateway({ connectString, port: 0, logger: silentLogger, client });
  const realFetch = globalThis.fetch;
  t.mock.method(globalThis, "fetch", (address: string, init?: RequestInit) =>
    realFetch(`http://127.0.0.1:${gateway.port}${address}`, init),
  );
  try {
    assert.equal((await finish(subtree.summarizeSubtree("/app/a", consoleTask.signal))).count, NODES);
    for (const address of ["/v1/overview/app", "/v1/services/app", "/v1/locks/app?recursive=true"])
      assert.equal((await finish(fetch(address))).status, 200, address);
    await finish(subtree.copySubtree({ ...consoleCopy, from: "/app/a", to: "/app/b" }, consoleTask));
    assert.equal(await finish(subtree.deleteSubtrees(["/app/b"], consoleTask)), NODES);
    assert.equal((await finish(fetch("/v1/nodes/app/a?recursive=true", { method: "DELETE" }))).status, 204);
    assert.equal(sizeOf("/app"), 1);
  } finally {
    await finish(gateway.close());
  }
});
