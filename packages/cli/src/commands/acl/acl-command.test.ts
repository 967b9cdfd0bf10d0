// Tests `vivarium acl` against a real server: loaded roles take effect, and the explanations match the server's
// decisions.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect, digestACL, NoAuthError, worldACL } from "@vivarium/client";
import { digestId } from "@vivarium/client/internal";
import { createTempDirectory } from "@vivarium/test-support";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";
import { startLiveServer } from "../../testing/live-server.ts";

const aclCommand = cliCommand("acl");

const SUPER = { "DigestAuthenticationProvider.superDigest": digestId("super", "admin") };

async function setUp(t: TestContext) {
  const directory = createTempDirectory();
  const server = await startLiveServer(SUPER);
  t.after(() => server.stop());
  const hosts = `127.0.0.1:${server.address.port}`;
  const writeTestFile = async (name: string, text: string) => {
    await writeFile(join(directory, name), text);
    return join(directory, name);
  };
  const auth = await writeTestFile("super.txt", "super:admin\n");
  const acl = async (...args: string[]) => {
    const terminal = new FakeTerminal();
    const code = await aclCommand({ args: [...args, "--server", hosts, "--auth-file", auth], terminal });
    return { code, out: terminal.printed, err: terminal.errors };
  };
  return { hosts, writeTestFile, acl };
}

test("acl load applies roles, acl check explains them, and an invalid file changes nothing", async (t) => {
  const { hosts, writeTestFile, acl } = await setUp(t);
  const zk = await connect(hosts);
  t.after(() => zk.close());
  await zk.create("/app", "");
  await zk.create("/app/own", "", { acl: [digestACL("bob", "secret"), worldACL("r")] });
  assert.match((await acl("check", "alice", "/app")).out, /^write +yes +world:anyone:cdrwa +no roles loaded$/m);

  const text = (bob: string) =>
    JSON.stringify({
      all: { members: ["world:anyone"], paths: { "/": "r", "/app/**": "r" } },
      bobs: { members: [bob], paths: { "/app/own": "w" } },
    });
  const bob = `digest:${digestId("bob", "secret")}`;
  const roles = await writeTestFile("roles.json", text(bob));
  const before = await acl("check", "bob", "/app/own", "--json", "--roles", roles);
  assert.deepEqual(await acl("load", roles), {
    code: 0,
    err: "",
    out: "Loaded 2 roles. They apply in addition to the ACLs.\n",
  });
  const after = await acl("check", "bob", "/app/own", "--json");
  assert.deepEqual(JSON.parse(after.out), JSON.parse(before.out));
  const decisions = JSON.parse(after.out) as {
    operation: string;
    isAllowed: boolean;
    acl: string | null;
    role: string | null;
  }[];
  assert.deepEqual(
    decisions.map(({ operation, isAllowed, acl, role }) => [operation, isAllowed, acl?.split(":")[1] ?? null, role]),
    [
      ["read", true, "bob", "all, /app/**"],
      ["write", true, "bob", "bobs, /app/own"],
      ["create children", false, "bob", null],
      ["delete children", false, "bob", null],
      ["set ACL", false, "bob", null],
      ["delete (checked on /app)", false, "anyone", null],
    ],
  );
  await assert.rejects(
    zk.setData("/app", "x"),
    (error) => error instanceof NoAuthError && /vivarium acl check USER PATH/.test(error.message),
  );
  await zk.addAuth("digest", "bob:secret");
  await zk.setData("/app/own", "x");

  const bad = await acl("load", await writeTestFile("bad.json", text("bob")));
  assert.equal(bad.code, 2);
  assert.match(bad.err, /bad\.json: role bobs: member "bob" is not a valid identity/);
  await zk.setData("/app/own", "y");
  assert.equal((await acl("load", await writeTestFile("none.json", "{}"))).code, 0);
  await assert.rejects(zk.setData("/app/own", "z"), NoAuthError);
});

test("a missing node is checked against its parent, and invalid arguments are rejected", async (t) => {
  const { acl } = await setUp(t);
  const missing = await acl("check", "ip:10.0.0.7", "/new");
  assert.match(missing.out, /^create \(checked on \/\) +yes/m);
  assert.match(missing.err, /^\/new does not exist/);
  assert.equal((await acl("check", "alice")).code, 2);
  assert.match((await acl("check", "alice", "a")).err, /must start with/);
  assert.match((await acl("load", "/no/such")).err, /ENOENT/);
});
