import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { readInput } from "../language/read-input.ts";
import { tokenize } from "../language/tokens.ts";
import { runShellScript } from "../testing/run-script.ts";
import { commands } from "./index.ts";

let server: TestServer;
before(async () => {
  server = await TestServer.start();
  await runShellScript(server, [
    "create /z top",
    `create /z/a '{"n":{"k":"v1"},"l":[1,2]}'`,
    `create /z/b '{"n":{"k":"v1"}}'`,
    "create /z/b/Deep 'hello world'",
    "create /z/b/Deep/member_01 ''",
  ]);
});
after(() => server.stop());

test("command names are unique, and every example parses", () => {
  const names = commands.flatMap(({ name, aliases = [] }) => [name, ...aliases]);
  assert.deepEqual(
    names.filter((name, at) => names.indexOf(name) !== at),
    [],
  );
  for (const command of commands) {
    const [name, ...args] = tokenize(command.example).map(({ text }) => text);
    assert.ok(name === command.name || command.aliases?.includes(name ?? ""), command.name);
    assert.deepEqual(readInput(command, args, { resolve: (word) => word }).unused, [], command.example);
  }
});

test("the help lists each command once, under a name without underscores, and lists no alias", async () => {
  const { out } = await runShellScript(server, ["help"]);
  const listed = [...out.matchAll(/^ {2}(\S+)/gm)].map(([, name]) => name);
  assert.deepEqual(listed.toSorted(), commands.map(({ name }) => name).toSorted());
  for (const { name } of commands) assert.match(name, /^[a-z][a-zA-Z]*$/);
});

test("all help fits into 80 columns, except for examples, which must stay on one line", async () => {
  const { out } = await runShellScript(server, ["help", ...commands.map(({ name }) => `help ${name}`)]);
  const longLines = out.split("\n").filter((line) => line.length > 80 && !line.startsWith("example: "));
  assert.deepEqual(longLines, []);
});

for (const [alias, name] of Object.entries({
  add_auth: "addauth",
  child_count: "childCount",
  child_matches: "childMatches",
  child_watch: "childWatch",
  disconnect: "close",
  ephemeral_endpoint: "ephemeralEndpoint",
  exists: "stat",
  exit: "quit",
  find_big_family: "big",
  find_super_nodes: "big",
  get_acls: "getAcls",
  man: "help",
  session_endpoint: "sessionEndpoint",
  session_info: "sessionInfo",
  set_acls: "setAcl",
})) {
  test(`${alias} is an alias of ${name}`, async () => {
    const { out } = await runShellScript(server, [`help ${alias}`]);
    assert.equal(/^\w+/.exec(out)?.[0], name);
  });
}

test("a misspelled alias suggests the name that the help lists", async () => {
  assert.match((await runShellScript(server, ["child_counts /z"])).err, /Did you mean childCount\?/);
});

test("subtree commands print the same output as zk-shell", async () => {
  const lines: [line: string, out: string][] = [
    ["tree /z", ".\n├── a\n├── b\n│   ├── Deep\n│   │   ├── member_01\n"],
    ["tree /z 1", ".\n├── a\n├── b\n"],
    ["child_count /z", "/z/a: 0\n/z/b: 2\n"],
    ["du /z", "56\n"],
    ["find /z eep", "/z/b/Deep\n/z/b/Deep/member_01\n"],
    ["find /z deep", ""],
    ["ifind /z deep", "/z/b/Deep\n/z/b/Deep/member_01\n"],
    ["grep /z hello", "/z/b/Deep\n"],
    ["igrep /z HELLO true", "/z/b/Deep:\nhello world\n"],
    ["igrep /z HELLO show_matches=true", "/z/b/Deep:\nhello world\n"],
    ["child_matches /z member_", "/z/b/Deep\n"],
    ["big /z 1 -b 20", "/z/a\t26\t0\n"],
  ];
  for (const [line, out] of lines)
    assert.deepEqual(await runShellScript(server, [line]), { code: 0, out, err: "" }, line);
});

test("txn is atomic", async () => {
  const { out, err } = await runShellScript(server, [
    `txn 'create /t "x"' 'set /t "y z"' 'check /t 1'`,
    "get /t",
    "txn 'set /t changed' 'check /t 7'",
    "txn 'get /t'",
    "get /t",
  ]);
  assert.equal(out, "y z\ny z\n");
  assert.equal(
    err,
    "version No is not valid : /t\ntxn: get is not allowed in a transaction; use create, set, delete or check.\n",
  );
});
