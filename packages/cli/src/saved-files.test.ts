/** Tests text files as Windows editors save them: with a byte-order mark, which is ignored, or as UTF-16, which is refused. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { after, before, test } from "node:test";
import { digestId } from "@vivarium/client/internal";
import { createTempDirectory } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { runShellWith } from "./shell/testing/run-script.ts";
import { cliCommand } from "./testing/cli-command.ts";
import { FakeTerminal } from "./testing/fake-terminal.ts";

const marked = (text: string) => Buffer.from(`\uFEFF${text}`);
const utf16 = (text: string) => Buffer.from(`\uFEFF${text}`, "utf16le");

function save(name: string, content: string | Uint8Array): string {
  const file = join(createTempDirectory(), name);
  writeFileSync(file, content);
  return file;
}

/** Returns "EXIT_CODE OUTPUT". */
async function vivarium(name: "acl" | "backup" | "hash-password", args: string[], input = Buffer.alloc(0)) {
  const terminal = new FakeTerminal();
  const code = await cliCommand(name)({ args, terminal, input: Readable.from([input]) });
  return `${code} ${terminal.printed}${terminal.errors}`;
}

let server: TestServer;
const dataDir = createTempDirectory();
before(async () => {
  const settings = { "DigestAuthenticationProvider.superDigest": digestId("super", "secret"), preAllocSize: 0 };
  server = await TestServer.start({ dataDir, settings });
});
after(() => server.stop());

async function shell(args: string[], script?: Uint8Array): Promise<string> {
  const { code, out, err } = await runShellWith([server.connectString, ...args], script, server.clientOptions);
  return `${code} ${out}${err}`;
}

test("a script runs its first line after a byte-order mark, and ends at a command that is not UTF-8", async () => {
  await shell([], marked("create /first é\r\n"));
  assert.match(await shell([], Buffer.from("# é\nget /first\n", "latin1")), /^0 é\n/);
  for (const script of [Buffer.from("connect a:1/é\ndelete /first\n", "latin1"), utf16("delete /first\n")])
    assert.match(await shell([], script), /^1 Cannot run the rest of the script: it is not UTF-8/);
  assert.notEqual(server.node("/first"), undefined);
});

test("a tree file may have a byte-order mark and an extension in capitals", async () => {
  assert.match(await shell(["import", save("TREE.YAML", marked("/t: x\r\n"))]), /^0 1 imported/);
  assert.match(await shell(["import", save("tree.yaml", utf16("/u: x"))]), /^1 .*tree\.yaml: it is not UTF-8/);
});

test("roles and credentials may have a byte-order mark", async () => {
  const roles = '{"all": {"members": ["world:anyone"], "paths": {"/**": "cdrwa"}}}';
  const load = (rolesFile: Buffer, authFile: Buffer) =>
    vivarium("acl", [
      "load",
      save("r", rolesFile),
      "--server",
      server.connectString,
      "--auth-file",
      save("a", authFile),
    ]);
  assert.match(await load(marked(roles), marked("super:secret\r\n")), /^0 Loaded 1 roles/);
  assert.match(await load(utf16(roles), marked("super:secret")), /^2 .*r: it is not UTF-8/);
  assert.match(await load(marked(roles), utf16("super:secret")), /^2 .*: it is not UTF-8/);
});

test("a password that is not UTF-8 is refused", async () => {
  assert.match(
    await shell(["--user", "bob", "--password-file", save("p", utf16("x")), "ls", "/"]),
    /p: it is not UTF-8/,
  );
  assert.match(await vivarium("hash-password", ["bob"], utf16("x")), /^2 .*not UTF-8/);
});

test("a byte-order mark is part of a backup key, and the error for a wrong key says so", async () => {
  const secret = "ab".repeat(32);
  const [plainKey, markedKey] = [save("key", secret), save("key", marked(secret))];
  for (const [key, otherKey, error] of [
    [plainKey, markedKey, /^[^0].*starts with a byte-order mark/s],
    [markedKey, plainKey, /^[^0].*another key/s],
  ] as const) {
    const folder = createTempDirectory();
    assert.match(await vivarium("backup", [dataDir, "--to", folder, "--key-file", key]), /^0 /);
    assert.match(await vivarium("backup", ["verify", folder, "--key-file", key]), /^0 /);
    assert.match(await vivarium("backup", ["verify", folder, "--key-file", otherKey]), error);
  }
});
