// An empty variable turns `/$APP` into `/`. No command may then delete nodes without --no-preserve-root.

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { commands } from "./commands/index.ts";
import { runShellScript, runShellWith } from "./testing/run-script.ts";

const TREE_FILE = '{"/":null,"/port":"80"}';

/** In the scripts, FILE is a tree file, JSON is its URL, and HOST is the server. */
async function start(t: TestContext, chroot = "") {
  const server = await TestServer.start();
  const folder = createTempDirectory();
  t.after(() => server.stop());
  const file = join(folder, "app.json");
  await writeFile(file, TREE_FILE);
  await runShellScript(server, [`create -p ${chroot}/kafka/brokers`, `create -p ${chroot}/template/port 80`]);
  const values: Readonly<Record<string, string>> = {
    FILE: file,
    JSON: `json://${file.replaceAll("/", "!")}`,
    HOST: server.connectString,
  };
  const run = (script: string) => {
    const text = script.replace(/FILE|JSON|HOST/g, (name) => values[name] ?? "");
    return runShellWith(["--yes", `${server.connectString}${chroot}`], `${text}\n`, server.clientOptions);
  };
  const state = async () => [(await runShellScript(server, ["export /"])).out, await readFile(file, "utf8")];
  return { run, state };
}

const recursiveDeletes = [
  "deleteall /",
  "rmr /template /",
  "cd /\ndeleteall .",
  "cd /kafka\ndeleteall ..",
  "cd /kafka/brokers\n rmr ../..",
  "apply FILE --under / --prune",
  "cd /\napply FILE --under . --prune",
  "mirror JSON /",
  "mirror JSON / false false true",
  "cd /kafka\nmirror JSON ..",
  "mirror file://FILE /",
];
const recursiveDeletesOfUrls = ["mirror JSON zk://HOST", "mirror JSON zk://HOST/"];

for (const chroot of ["", "/tenant"]) {
  for (const script of [...recursiveDeletes, ...(chroot === "" ? recursiveDeletesOfUrls : [])]) {
    test(`${JSON.stringify(script)} needs --no-preserve-root${chroot && " in a chroot"}`, async (t) => {
      const { run, state } = await start(t, chroot);
      const before = await state();
      const { code, err } = await run(script);
      assert.deepEqual([code, await state()], [1, before]);
      assert.match(err, /--no-preserve-root/);
      const allowed = await run(`${script} --no-preserve-root`);
      assert.equal(allowed.code, 0, allowed.err);
      assert.match((await run("stat /kafka")).err, /does not exist/);
    });
  }
}

for (const script of ["mirror /kafka JSON", "mirror /kafka JSON/"]) {
  test(`${script} needs --no-preserve-root to replace a whole file`, async (t) => {
    const { run, state } = await start(t);
    const before = await state();
    assert.match((await run(script)).err, /--no-preserve-root/);
    assert.deepEqual(await state(), before);
    await run(`${script} --no-preserve-root`);
    assert.doesNotMatch((await state())[1] ?? "", /port/);
  });
}

test("plan shows what a prune of the root would delete, with or without --no-preserve-root", async (t) => {
  const { run } = await start(t);
  for (const flag of ["", "--no-preserve-root"])
    assert.match((await run(`plan FILE --under / --prune ${flag}`)).out, /^- \/kafka\/brokers/m);
});

/** The most destructive use of each command, in which % is the target. Empty if it changes only a node's data, a lock or the membership. */
const uses: Readonly<Record<string, readonly string[]>> = {
  apply: ["apply FILE --under % --prune", "apply FILE --under %"],
  cp: ["cp -R -o JSON %", "cp -R -o JSON zk://HOST%"],
  create: ["create %"],
  delete: ["delete %"],
  deleteall: ["deleteall %"],
  delquota: ["delquota %"],
  edit: [],
  import: ["import FILE --under % --conflict overwrite"],
  lock: [],
  mirror: ["mirror JSON %", "mirror JSON zk://HOST%", "mirror /template %"],
  mv: ["mv % /moved", "mv /template %"],
  reconfig: [],
  rm: ["rm %"],
  rmr: ["rmr %"],
  set: ["set % x"],
  setAcl: ["setAcl -R % world:anyone:cdrwa"],
  setquota: ["setquota -n 1 %"],
  txn: ["txn 'delete %'", "txn 'deleteall %'"],
};

for (const chroot of ["", "/tenant"]) {
  test(`no command that writes deletes a node for any spelling of the root${chroot && " of a chroot"}`, async (t) => {
    const names = commands.filter(({ writes }) => writes).map(({ name }) => name);
    assert.deepEqual(names.sort(), Object.keys(uses), "add a new command to `uses`");
    const { run } = await start(t, chroot);
    for (const use of Object.values(uses).flat()) {
      for (const root of ["/", "//", "/.", "/kafka/..", ".", "./", "kafka/..", ""]) {
        const line = use.replace("%", root);
        const { out } = await run(`cd /\n${line}\nls /kafka\nls /template`);
        assert.match(out, /\[brokers\]\n\[port\]\n$/, line);
      }
    }
  });
}

test("an empty chroot is not deleted as /", async (t) => {
  const { run } = await start(t, "/tenant");
  for (const line of ["deleteall / --no-preserve-root", "delete /", "rm /", "txn 'delete /'"])
    assert.equal((await run(`${line}\nls /`)).out, "[]\n", line);
});
