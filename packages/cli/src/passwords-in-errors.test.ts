/** An operator may put a password where none belongs. The error must not repeat it, because errors end up in logs. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { runShellScript } from "./shell/testing/run-script.ts";
import { cliCommand } from "./testing/cli-command.ts";
import { FakeTerminal } from "./testing/fake-terminal.ts";

for (const [name, args, expected] of [
  ["doctor", ["user:hunter2@zk1:2181"], /is not a file, a directory or a list of servers/],
  ["backup", ["user:hunter2@zk1:8080", "--to", "DIRECTORY"], /is not a data directory/],
  ["backup", ["http://user:12/hunter2@zk1", "--to", "DIRECTORY"], /expected the URL of an admin server/],
  ["top", ["http://user:12/hunter2@zk1"], /expected the URL of an admin server/],
  // The unknown setting keeps the gateway from starting if it accepts the URL.
  [
    "gateway",
    ["zk1:2181", "--admin", "http://user:12/hunter2@zk1", "--set", "unknown"],
    /expected the URL of an admin/,
  ],
] as const) {
  test(`vivarium ${name} ${args.join(" ")} fails without repeating the password`, async () => {
    const terminal = new FakeTerminal();
    const withDirectory = args.map((arg) => (arg === "DIRECTORY" ? createTempDirectory() : arg));
    assert.notEqual(await cliCommand(name)({ args: withDirectory, terminal }), 0);
    assert.match(terminal.errors, expected);
    assert.doesNotMatch(terminal.errors + terminal.printed, /hunter2/);
  });
}

let server: TestServer;
before(async () => {
  server = await TestServer.start({ time: "virtual" });
});
after(() => server.stop());

for (const [line, expected] of [
  ["cp http://user:hunter2@zk1/a /b", /Unsupported scheme/],
  ["cp zk://digest:user:hunter2/more@zk1/a /b", /cannot contain a slash/],
] as const) {
  test(`the shell's ${line} fails without repeating the password`, async () => {
    const { out, err } = await runShellScript(server, [line]);
    assert.match(err, expected);
    assert.doesNotMatch(out + err, /hunter2/);
  });
}
