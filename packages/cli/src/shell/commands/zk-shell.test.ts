/** Tests for zk-shell's options and argument syntax. The interop suite compares the output with zk-shell itself. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { runShellScript, runShellWith } from "../testing/run-script.ts";

let server: TestServer;
before(async () => {
  server = await TestServer.start();
  const nodes = { "a/x": 1, "a/y": 1, "b/x": 1, "b/y": 2 };
  await runShellScript(
    server,
    Object.entries(nodes).map(([path, n]) => `create -p /z/${path} '{"n":${n},"h":"web"}'`),
  );
});
after(() => server.stop());

const rows: [lines: string[], out: string | RegExp, err?: RegExp][] = [
  [["tree /z/a 0"], ".\n├── x\n├── y\n"],
  [["find /z ^/a/.$"], "/z/a/x\n/z/a/y\n"],
  [["child_count /z 2"], /^\/z\/a: 2\n\/z\/a\/x: 0\n/],
  [["ls /z false ,"], "a,b\n"],
  [["txn 'create /t x ephemeral=true' 'create -e /u'", "getEphemerals /"], /^\[\/[tu], \/[tu]\]/],
  [["txn 'delete /z/a/x one'"], "", /unexpected arguments for delete: one/],
  [["cp /z /few true false false false 1", "ls -R /few"], /\n\/few\n\/few\/a\n$/],
  [
    ["create /s", "set_acls /s 'world:anyone:ra username_password:u:p:w'", "get_acls /s"],
    /^\/s: \['world:anyone:ra', 'digest:u:.{28}:w'\]/,
  ],
  [["create -p -e /e/1", "ephemeral_endpoint /e recursive=true"], /^\/e\/1: 0x\w+ 127.0.0.1:\d+\n$/],
  [
    ["create /w", "child_watch /w true", "create /w/a", "sync", "child_watch /w", "create /w/b", "sync"],
    /\/w:\n\+ a\n[^+]*$/,
  ],
  [["pwd", "history pw"], "/\n0 - pwd\n1 - history pw\n"],
];
for (const [lines, out, err = /^(Created .*\n)*$/] of rows) {
  test(lines.join("; "), async () => {
    const outcome = await runShellScript(server, lines);
    assert.match(outcome.err, err);
    if (typeof out === "string") assert.equal(outcome.out, out);
    else assert.match(outcome.out, out);
  });
}

test("zk-shell's command-line options are accepted", async () => {
  const options = [server.connectString, "--readonly", "--sync-connect", "--connect-timeout", "20", "--run-once"];
  assert.equal((await runShellWith([...options, "ls '/z'"])).out, "[a, b]\n");
  assert.match((await runShellWith([...options, "rmr /z"])).err, /--read-only/);
});

test("chkzk fails if the servers have different node counts", async () => {
  const other = await TestServer.start();
  const check = `chkzk ${server.connectString},${other.connectString}`;
  const { out, err } = await runShellScript(server, [check]);
  await other.stop();
  assert.equal(out, "failed\n");
  assert.match(err, /different node counts/);
});
