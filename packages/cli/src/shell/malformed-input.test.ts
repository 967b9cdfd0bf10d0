import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { runShellScript, runShellWith } from "./testing/run-script.ts";

async function startWithTree(t: TestContext): Promise<TestServer> {
  const server = await TestServer.start();
  t.after(() => server.stop());
  await runShellScript(server, ["create -p /a/b/c old", "create /a/zookeeper", "create /q"]);
  return server;
}

const malformedPaths = ["''", "/a/", "//a", "/a//b", "/a/.", "/a/b/..", "-", "a", "."];
const templates = ["deleteall %", "rmr /q %", "rm /q %", "set % x", "ls %", 'txn "create %"', "snapshot file -p %"];
const failedCds = ["cd /none", "cd /a/", "cd", "cd ''", "cd -z", "cd /a /q", "cd '/a"];

const refusals: (readonly [script: string, message: RegExp])[] = [
  ...templates.flatMap((line) => malformedPaths.map((path) => [line.replace("%", path), /Invalid path/] as const)),
  ...["''", "b/", "b//c", "-", "../../q"].map((path) => [`cd /a\ndeleteall ${path}`, /Invalid path/] as const),
  ...failedCds.map((line) => [`cd /a\n${line}\ndeleteall b`, /last cd failed/] as const),
  ...["!!", "Q", "QQ=", "a-_b", "QQ==QQ=="].map((data) => [`set -b /q ${data}`, /not valid Base64/] as const),
  ["cd /none\nls", /last cd failed/],
  ["cd /a\ncd /none\ncd -", /no previous node/],
  ["cp /q backup.json", /Invalid path/],
  ["cd /a\nimport file.json --under -n", /--under needs a value/],
  ["diff /none /missing", /Neither/],
  ["rmr /q /none", /does not exist/],
  ["rmr '/a'/q", /whole argument/],
  ["deleteall /a\u00a0b", /does not exist/],
  ["deleteall /a\u2028b", /does not exist/],
  ["set_acls /a world:anyone:r /q", /Unexpected arguments/],
  ["big / -b 1 -b 2", /more than once/],
  ["reconfig -members ''", /-members is empty/],
  ["reconfig -remove 3 remove 2", /exactly one/],
  ["reconfig remove", /exactly one/],
  ["create /light turned on", /not an ACL entry/],
  ["set -v 4294967296 /q x", /exceeds the maximum/],
  ["set /q $'\\xff'", /not valid UTF-8/],
  ["set /q $'\\ud800'", /not valid UTF-8/],
  [`txn "set /q 'x"`, /Unterminated quote/],
];

test("input that is not fully understood fails and changes nothing", async (t) => {
  const server = await startWithTree(t);
  const before = await runShellScript(server, ["export /"]);
  for (const [script, message] of refusals) {
    const { code, err } = await runShellScript(server, [script]);
    assert.match(err, message, script);
    assert.equal(code, 1, script);
  }
  assert.equal((await runShellScript(server, ["export /"])).out, before.out);
});

for (const [lines, out] of [
  [["create -s /q/", "txn 'create -s /q/'", "ls /q"], "[0000000000, 0000000001]\n"],
  [["cd /none", "cd /a", "cd ../q", "cd -", "get ./b/c"], "old\n"],
  [["deleteall /a /q", "ls /"], "[q, zookeeper]\n"],
  [["rmr /a/b /a /q", "ls /"], "[zookeeper]\n"],
  [["deleteall / --no-preserve-root", "ls /"], "[zookeeper]\n"],
  [["setAcl /a world:anyone:r", "deleteall /a", "ls /a/b"], "[c]\n"],
  [["setAcl /a world:anyone:r true", "getAcls /a/b"], "/a/b: ['WORLD_ALL']\n"],
  [["set /q $'\\xc3\\xa9'", "get /q"], "é\n"],
] as const) {
  test(`only the named nodes change: ${lines.join("; ")}`, async (t) => {
    assert.equal((await runShellScript(await startWithTree(t), lines)).out, out);
  });
}

test("deleteall / in a chroot needs --no-preserve-root, and then also deletes a child named zookeeper", async (t) => {
  const server = await startWithTree(t);
  const script = "deleteall /\nls /\ndeleteall / --no-preserve-root\nls /\n";
  const { out } = await runShellWith([`${server.connectString}/a`], script, server.clientOptions);
  assert.equal(out, "[b, zookeeper]\n[]\n");
});

for (const name of ["x.json", "x.yaml", "x.yml", "json:x"]) {
  test(`the relative location ${name} is a node, and not a file`, async (t) => {
    const server = await startWithTree(t);
    const run = (line: string) => runShellScript(server, ["cd /a/b", line, `get /a/b/${name}`]);
    await runShellScript(server, [`create /a/b/${name} broken`]);
    assert.equal((await run(`cp c ${name}`)).out, "broken\n");
    assert.match((await run(`cp -o c ${name}`)).out, /\nold\n$/);
    assert.match((await run(`diff ${name} c`)).out, /^Branches are equal/);
    assert.match((await run(`mirror /q ${name} --yes`)).out, /\nnull\n$/);
  });
}

test("mirror in a chroot does not delete its own source through a URL", async (t) => {
  const server = await startWithTree(t);
  const script = `mirror /b zk://${server.connectString}/a --yes\nls /\n`;
  const { out, err } = await runShellWith([`${server.connectString}/a`], script, server.clientOptions);
  assert.match(err, /\/a\/b is inside \/a/);
  assert.equal(out, "[b, zookeeper]\n");
});

for (const line of [
  "setAcl -R /a world:anyone:cdrwa",
  "getAcl -R /a",
  "getAcls /a 0",
  "childMatches /a x",
  "deleteall /a",
]) {
  test(`${line} finishes while another client deletes nodes`, async (t) => {
    const server = await startWithTree(t);
    const locks = Array.from({ length: 30 }, (_, at) => `/a/lock-${at}`);
    await runShellScript(
      server,
      locks.map((path) => `create ${path}`),
    );
    const [{ code, err }] = await Promise.all([
      runShellScript(server, [line]),
      runShellScript(server, [`rm ${locks.join(" ")}`]),
    ]);
    assert.deepEqual({ code, err }, { code: 0, err: "" });
  });
}

test("an empty program name is an error, and the lock is released", async (t) => {
  const { out, err } = await runShellScript(await startWithTree(t), ["lock /q ''", "ls /q"]);
  assert.match(err, /program to run is empty/);
  assert.equal(out, "[]\n");
});
