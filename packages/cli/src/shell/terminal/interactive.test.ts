import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { runShellScript } from "../testing/run-script.ts";
import { TestTerminal } from "../testing/test-terminal.ts";

let server: TestServer;
before(async () => {
  server = await TestServer.start({ time: "virtual" });
  await runShellScript(server, ["create /app hello", "create /app/one 1", "create '/app/two words' 2"]);
});
after(() => server.stop());

async function withTerminal(action: (terminal: TestTerminal) => Promise<void>): Promise<void> {
  const terminal = await TestTerminal.start([server.connectString], server.clientOptions);
  try {
    await terminal.waitFor(/\d \/> $/);
    await action(terminal);
  } finally {
    await terminal.close();
  }
}

test("Tab completes commands, nodes and flags, and quotes names that need it", () =>
  withTerminal(async (terminal) => {
    await terminal.type("get /ap\t", "get /app");
    await terminal.type("/o\t", "one ");
    await terminal.type("\x03get '/app/t\t", "get '/app/two words' ");
    await terminal.type("\r", "\n2");
    await terminal.type("getAllC\t", "getAllChildrenNumber ");
    await terminal.type("\x03ephem\t", "ephemeralEndpoint ");
    await terminal.type("\x03child_c\t", "child_count ");
  }));

test("Tab gives a usable path for a node with children, and ignores a malformed one", () =>
  withTerminal(async (terminal) => {
    await terminal.type("getAcl ap\t", "getAcl app");
    await terminal.type("\r", "anyone");
    await terminal.type("get //a\t\r", "Invalid path //a:");
  }));

test("Ctrl-C cancels the current line, a waiting command and type-ahead, but does not exit the shell", () =>
  withTerminal(async (terminal) => {
    await terminal.type("get /app/o\x03", "^C");
    await server.stop();
    await terminal.type("get /app\r", "get /app");
    await terminal.type("get /app/one\r\x03", "^C");
    await terminal.waitFor(/\((suspended|maybeExpired)\) \/> $/);
    await server.restart();
    await server.advance(1000);
    await terminal.waitFor(/\d \/> $/);
    const shown = await terminal.type("get /app\r", "hello");
    assert.doesNotMatch(shown, /one/);
  }));

test("pasted lines run in order, and an open quote continues on the next line", () =>
  withTerminal(async (terminal) => {
    const shown = await terminal.type("get /app\nget /app/one\nset /app/one '{\n}'\nget /app/one\n", /\{\r?\n\}\r?\n/);
    assert.match(shown, /get \/app\s+hello[\s\S]*get \/app\/one\s+1[\s\S]*… \}'/);
  }));

test("Ctrl-R finds earlier commands, except those with secrets", () =>
  withTerminal(async (terminal) => {
    await terminal.type("addauth digest me:secret\r", /secret\s[\s\S]*> $/);
    await terminal.type("get /app\r", /hello\s[\s\S]*> $/);
    await terminal.type("\x12", "(search)");
    await terminal.type("g", "(search) g: get /app");
    await terminal.type("\x03\x12", "(search)");
    await terminal.type("secret", "(not found)");
    await terminal.type("\x03", "> ");
  }));

for (const line of ["echo connect me:hunter2@zk1", "echo 'zk://digest:me:two hunter2@zk1/a'"]) {
  test(`Ctrl-R does not find ${line}`, () =>
    withTerminal(async (terminal) => {
      await terminal.type(`${line}\r`, /zk1[\s\S]*> $/);
      await terminal.type("\x12", "(search)");
      await terminal.type("hunter2", "(not found)");
      await terminal.type("\x03", "> ");
    }));
}

test("a watch event is printed above the line that is being typed", () =>
  withTerminal(async (terminal) => {
    await terminal.type("get -w /app\r", /hello\s[\s\S]*> $/);
    await terminal.type("half a li", "half a li");
    await runShellScript(server, ["set /app changed"]);
    await terminal.waitFor(/◆ \/app has new data[\s\S]*half a li$/);
    await runShellScript(server, ["set /app hello"]);
  }));

test("deleteall asks for confirmation before it deletes descendants", () =>
  withTerminal(async (terminal) => {
    await runShellScript(server, ["create -p /doomed/a", "create /doomed/b"]);
    await terminal.type("deleteall /doomed\r", "Delete /doomed and 2 descendants? [y/N]");
    await terminal.type("n\r", "Nothing was changed.");
    await terminal.type("deleteall /doomed\r", "[y/N]");
    await terminal.type("y\r", /\/> $/);
    assert.match((await runShellScript(server, ["stat /doomed"])).err, /does not exist/);
  }));

test("apply does not overwrite a change made while its prompt was open", () =>
  withTerminal(async (terminal) => {
    const folder = createTempDirectory();
    const file = join(folder, "tree.json");
    await writeFile(file, '{"/":"ours"}');
    await runShellScript(server, ["create /agreed old"]);
    await terminal.type(`apply ${file} --under /agreed\r`, /old → ours[\s\S]*Make 1 change\?/);
    await runShellScript(server, ["set /agreed theirs"]);
    await terminal.type("y\r", "Another client changed /agreed");
    assert.equal((await runShellScript(server, ["get /agreed"])).out, "theirs\n");
  }));

test("invalid hosts are reported before the first prompt", async () => {
  const terminal = await TestTerminal.start(["host:x"]);
  await terminal.waitFor("vivarium shell: host:x: the port must be a number");
  assert.equal(await terminal.exitCode, 2);
  await terminal.close();
});

test("control characters in node data are escaped", () =>
  withTerminal(async (terminal) => {
    await runShellScript(server, ["create -b /rude G1sySg=="]);
    assert.match(await terminal.type("get /rude\r", "\\x1b[2J"), /get \/rude/);
  }));

test("a permission error uses zkCli's message, and adds an explanation on a terminal", () =>
  withTerminal(async (terminal) => {
    const { err } = await runShellScript(server, ["create /closed x ip:10.9.8.7:r", "get /closed"]);
    assert.equal(err, "Created /closed\nInsufficient permission : /closed\n");
    await terminal.type(
      "get /closed\r",
      /: \/closed\n.*it needs READ in the ACL of \/closed;.* vivarium acl check USER PATH/,
    );
  }));
