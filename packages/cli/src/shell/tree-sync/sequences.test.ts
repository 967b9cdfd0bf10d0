import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { CreateMode, connect, type ZooKeeper } from "@vivarium/client";
import { createTempDirectory } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { runShellScript } from "../testing/run-script.ts";

let server: TestServer;
let zk: ZooKeeper;
let file: string;
before(async () => {
  server = await TestServer.start();
  zk = await connect(server.connectString);
  file = join(createTempDirectory(), "tree.json");
});
after(async () => {
  await zk.close();
  await server.stop();
});

/** Creates a sequential child and returns its number. */
async function createSequentialChild(
  parent: string,
  mode: CreateMode = CreateMode.PERSISTENT_SEQUENTIAL,
): Promise<number> {
  return Number((await zk.create(`${parent}/e-`, null, { mode })).path.slice(-10));
}

for (const [name, lines] of Object.entries({
  import: (from: string, to: string) => [`export ${from} -f ${file}`, `import ${file} -u ${to}`],
  apply: (from: string, to: string) => [`export ${from} -f ${file}`, `apply ${file} -u ${to} --yes`],
  cp: (from: string, to: string) => [`cp -R ${from} ${to}`],
  mirror: (from: string, to: string) => [`mirror ${from} ${to} --yes`],
})) {
  test(`${name} keeps the counters of a trimmed log, a drained queue and a lock`, async () => {
    const parents = ["log", "queue", "lock"];
    for (const parent of parents) {
      await zk.ensurePath(`/${name}/${parent}`);
      const mode = parent === "lock" ? CreateMode.EPHEMERAL_SEQUENTIAL : CreateMode.PERSISTENT_SEQUENTIAL;
      for (let i = 0; i < 3; i++) await createSequentialChild(`/${name}/${parent}`, mode);
    }
    await zk.delete(`/${name}/log/e-0000000000`);
    for (let i = 0; i < 3; i++) await zk.delete(`/${name}/queue/e-000000000${i}`);
    const { code, err } = await runShellScript(server, lines(`/${name}`, `/${name}-copy`));
    assert.equal(code, 0, err);
    assert.deepEqual(
      await Promise.all(parents.map((parent) => createSequentialChild(`/${name}-copy/${parent}`))),
      [3, 3, 3],
    );
  });
}

/**
 * An ACL without ADMIN permission. Under this ACL, Vivarium raises a sequence counter as Apache ZooKeeper does: by one
 * per create.
 */
const aclWithoutAdmin = ["world:anyone:cdrw"];

for (const [at, [title, entries, expected]] of (
  [
    ["a very large counter", { "/": { sequence: 2_000_000_000 } }, 2_000_000_000],
    ["a server that raises the counter by one per create", { "/": { sequence: 1234, acl: aclWithoutAdmin } }, 1234],
    ["a file without counters", { "/e-0000000007": "x" }, 8],
    ["names that are timestamps", { "/1700000000": "x", "/1700123456789": "x" }, 2],
    ["a counter that overrides the names", { "/": { sequence: 0 }, "/0123456789": "x" }, 1],
    ["a node without DELETE permission", { "/": { sequence: 9, acl: ["world:anyone:cr"] } }, 9],
  ] as const
).entries()) {
  test(`after an import, a sequential create gets the expected number: ${title}`, async () => {
    await writeFile(file, JSON.stringify(entries));
    const { code, err } = await runShellScript(server, [`import ${file} -u /file${at}`]);
    assert.equal(code, 0, err);
    assert.equal((await runShellScript(server, [`plan ${file} -u /file${at} --prune --exit-code`])).code, 0);
    assert.equal(await createSequentialChild(`/file${at}`), expected);
  });
}

test("the counter of an existing node is raised without a conflict, and never lowered", async () => {
  await zk.create("/existing");
  await writeFile(file, '{"/":{"sequence":5}}');
  const { out } = await runShellScript(server, [`plan ${file} -u /existing`, `import ${file} -u /existing`]);
  assert.equal(out, "~ /existing  next sequence number: 5\n1 imported\n");
  assert.equal(await createSequentialChild("/existing"), 5);
  await runShellScript(server, [`apply ${file} -u /existing --yes`]);
  assert.equal(await createSequentialChild("/existing"), 6);
});

test("importing a sequential node raises the counter of its parent", async () => {
  await writeFile(file, '{"/":"x"}');
  await runShellScript(server, [`import ${file} -u /above/e-0000000004`]);
  assert.equal(await createSequentialChild("/above"), 5);
});

test("a counter that needs too many steps fails the command after the nodes are written", async () => {
  await writeFile(file, JSON.stringify({ "/": { sequence: 100, acl: aclWithoutAdmin }, "/a": "x" }));
  const refused = await runShellScript(server, [`import ${file} -u /slow --max-sequence-steps 10`]);
  assert.equal(refused.code, 1);
  assert.match(refused.err, /counter of \/slow was not raised to 100: it is 2.*--max-sequence-steps 98/);
  assert.deepEqual((await zk.getChildren("/slow")).children, ["a"]);
  assert.equal((await runShellScript(server, [`import ${file} -u /slow --max-sequence-steps 98`])).code, 0);
  assert.equal(await createSequentialChild("/slow"), 100);
});
