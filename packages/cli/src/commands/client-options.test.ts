import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import { createTempDirectory } from "@vivarium/test-support";
import type { Command } from "commander";
import { commandPath } from "../command-line.ts";
import { createProgram } from "../definitions/program.ts";
import { flagName, identityFlags } from "../shell/index.ts";
import { cliCommand } from "../testing/cli-command.ts";
import { FakeTerminal } from "../testing/fake-terminal.ts";

const pem = (name: string) => join(import.meta.dirname, `../../../server/src/tls/testdata/${name}.pem`);

function fileWith(text: string): string {
  const file = join(createTempDirectory(), "secret");
  writeFileSync(file, text);
  return file;
}

test("a command that takes one kind of credentials takes all kinds", () => {
  const all = Object.keys(identityFlags).map(flagName).sort();
  const withDescendants = (command: Command): Command[] => [command, ...command.commands.flatMap(withDescendants)];
  const root = createProgram({ version: "0", startServer: () => assert.fail(), workloads: [] });
  const checked = withDescendants(root).filter((command) => {
    const name = commandPath(command).join(" ");
    const taken = command.options.map((option) => option.name()).filter((option) => all.includes(option));
    // The --cert of check-console is a file to inspect.
    if (taken.length === 0 || name === "vivarium kubernetes check-console") return false;
    assert.deepEqual(taken.sort(), all, name);
    return true;
  });
  assert.ok(checked.length > 10);
});

for (const [name, ...options] of [["top"], ["backup", "--to", createTempDirectory()]] as const) {
  test(`${name} sends each kind of credentials to an admin server, or says why it cannot`, async () => {
    let received: string | undefined;
    const [ca, own] = [readFileSync(pem("ca")), readFileSync(pem("server"))];
    await using server = createServer({ ca, cert: own, key: own, requestCert: true, rejectUnauthorized: false });
    server.on("request", ({ headers, socket }, response) => {
      received = `${headers.authorization}${(socket as TLSSocket).authorized ? ", certificate" : ""}`;
      response.writeHead(403, { connection: "close" }).end();
    });
    await once(server.listen(0, "localhost"), "listening");
    const url = `https://localhost:${(server.address() as AddressInfo).port}`;
    const certificate = ["--cert", pem("bob"), "--key", pem("bob")];
    const digest = ["--auth-file", fileWith("super:secret\r\n")];
    const token = ["--token-file", fileWith("a.b.c\n")];
    for (const [credentials, expected, target = url] of [
      [certificate, "x509, certificate"],
      [digest, "digest super:secret"],
      [token, "token a.b.c"],
      [[...certificate, ...digest], "digest super:secret, certificate"],
      [[...digest, ...token], /either --auth-file or --token-file/],
      [["--auth-file", fileWith("")], /must be USER:PASSWORD/],
      [["--user", "bob"], /--user does not apply .* without SASL/],
      [certificate, /apply only to https URLs/, url.replace("https", "http")],
    ] as const) {
      received = undefined;
      const terminal = new FakeTerminal();
      const code = await cliCommand(name)({ args: [target, ...options, "--ca", pem("ca"), ...credentials], terminal });
      assert.deepEqual([code, received], typeof expected === "string" ? [1, expected] : [2, undefined]);
      if (typeof expected !== "string") assert.match(terminal.errors, expected);
    }
  });
}
