import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { NodeRandom } from "@vivarium/core/runtime";
import { SaslAccounts, ScramClient, ScramServer } from "@vivarium/core/sasl";
import { parseConfig } from "@vivarium/server/internal/config";
import { cliCommand } from "../testing/cli-command.ts";
import { FakeTerminal } from "../testing/fake-terminal.ts";

const hashPasswordCommand = cliCommand("hash-password");

test("the output is a JAAS entry with which the user can authenticate", async () => {
  const terminal = new FakeTerminal();
  const input = Readable.from(["secret\nmore\n"]);
  assert.equal(await hashPasswordCommand({ args: ["bob"], terminal, input }), 0);
  assert.doesNotMatch(terminal.printed, /secret/);
  const text = `Server { org.apache.zookeeper.server.auth.DigestLoginModule required ${terminal.printed}; };`;
  const { clientLogin } = parseConfig({ jaas: { file: "jaas.conf", text } }).config;
  const random = new NodeRandom();
  const server = new ScramServer({ accounts: new SaslAccounts(() => clientLogin?.users ?? [], random), random });
  const bob = { user: "bob", password: "secret", service: "zookeeper", host: "", random };
  const client = new ScramClient(bob);
  let token = client.respond(new Uint8Array(0));
  while (token !== null) token = client.respond(server.respond(token));
  assert.equal(server.user, "bob");
});

test("a missing user or password is reported", async () => {
  for (const [args, line, expected] of [
    [[], "secret", /missing required argument 'user'/],
    [["bob", "eve"], "secret", /too many arguments/],
    [["bob"], "", /no password/],
  ] as const) {
    const terminal = new FakeTerminal();
    assert.equal(await hashPasswordCommand({ args, terminal, input: Readable.from([line]) }), 2);
    assert.match(terminal.errors, expected);
  }
});
