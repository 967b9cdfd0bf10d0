import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { NodeRandom } from "@vivarium/core/runtime";
import { Accounts, ScramClient, ScramServer } from "@vivarium/core/sasl";
import { parseConfig } from "@vivarium/server/internal/config";
import { FakeTerminal } from "../testing/fake-terminal.ts";
import { hashPasswordCommand } from "./hash-password-command.ts";

test("what it prints belongs into a JAAS file, and lets the user in", async () => {
  const terminal = new FakeTerminal();
  const input = Readable.from(["secret\nmore\n"]);
  assert.equal(await hashPasswordCommand({ words: ["bob"], terminal, input }), 0);
  assert.doesNotMatch(terminal.printed, /secret/);
  const text = `Server { org.apache.zookeeper.server.auth.DigestLoginModule required ${terminal.printed}; };`;
  const { clientLogin } = parseConfig({ jaas: { file: "jaas.conf", text } }).config;
  const random = new NodeRandom();
  const server = new ScramServer({ accounts: new Accounts(clientLogin?.users ?? [], random), random });
  const bob = { user: "bob", password: "secret", service: "zookeeper", host: "", random };
  const client = new ScramClient(bob);
  let token = client.respond(new Uint8Array(0));
  while (token !== null) token = client.respond(server.respond(token));
  assert.equal(server.user, "bob");
});

test("without a user or a password it says what is missing", async () => {
  for (const [words, line, wanted] of [
    [[], "secret", /name of one user/],
    [["bob", "eve"], "secret", /name of one user/],
    [["bob"], "", /no password/],
  ] as const) {
    const terminal = new FakeTerminal();
    assert.equal(await hashPasswordCommand({ words, terminal, input: Readable.from([line]) }), 2);
    assert.match(terminal.complaints, wanted);
  }
});
