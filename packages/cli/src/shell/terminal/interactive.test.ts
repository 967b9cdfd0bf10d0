import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { Person } from "../testing/person.ts";
import { typed } from "../testing/typed.ts";

let server: TestServer;
before(async () => {
  server = await TestServer.start();
  await typed(server, ["create /app hello", "create /app/one 1", "create '/app/two words' 2"]);
});
after(() => server.stop());

async function atTheTerminal(act: (person: Person) => Promise<void>): Promise<void> {
  const person = await Person.sitsDown([server.connectString]);
  try {
    await person.sees(/\d \/> $/);
    await act(person);
  } finally {
    await person.leaves();
  }
}

test("Tab completes commands, nodes and flags, and quotes names that need it", () =>
  atTheTerminal(async (person) => {
    await person.types("get /ap\t", "get /app/");
    await person.types("o\t", "one ");
    await person.types("\x03get '/app/t\t", "get '/app/two words' ");
    await person.types("\r", "\n2");
    await person.types("getAllC\t", "getAllChildrenNumber ");
  }));

test("Ctrl-C cancels the current line, a waiting command and type-ahead, but does not exit the shell", () =>
  atTheTerminal(async (person) => {
    await person.types("get /app/o\x03", "^C");
    await server.stop();
    await person.types("get /app\r", "get /app");
    await person.types("get /app/one\r\x03", "^C");
    await person.sees(/\((suspended|maybeExpired)\) \/> $/);
    await server.restart();
    await person.sees(/\d \/> $/);
    const shown = await person.types("get /app\r", "hello");
    assert.doesNotMatch(shown, /one/);
  }));

test("pasted lines run in order, and an open quote continues on the next line", () =>
  atTheTerminal(async (person) => {
    const shown = await person.types("get /app\nget /app/one\nset /app/one '{\n}'\nget /app/one\n", /\{\r?\n\}\r?\n/);
    assert.match(shown, /get \/app\s+hello[\s\S]*get \/app\/one\s+1[\s\S]*… \}'/);
  }));

test("Ctrl-R finds earlier commands, except those with secrets", () =>
  atTheTerminal(async (person) => {
    await person.types("addauth digest me:secret\r", /secret\s[\s\S]*> $/);
    await person.types("get /app\r", /hello\s[\s\S]*> $/);
    await person.types("\x12", "(search)");
    await person.types("g", "(search) g: get /app");
    await person.types("\x03\x12", "(search)");
    await person.types("secret", "(not found)");
    await person.types("\x03", "> ");
  }));

test("a watch event is printed above the line that is being typed", () =>
  atTheTerminal(async (person) => {
    await person.types("get -w /app\r", /hello\s[\s\S]*> $/);
    await person.types("half a li", "half a li");
    await typed(server, ["set /app changed"]);
    await person.sees(/◆ \/app has new data[\s\S]*half a li$/);
    await typed(server, ["set /app hello"]);
  }));

test("deleteall asks for confirmation before it deletes descendants", () =>
  atTheTerminal(async (person) => {
    await typed(server, ["create -p /doomed/a", "create /doomed/b"]);
    await person.types("deleteall /doomed\r", "Delete /doomed and 2 descendants? [y/N]");
    await person.types("n\r", "Nothing was changed.");
    await person.types("deleteall /doomed\r", "[y/N]");
    await person.types("y\r", /\/> $/);
    assert.match((await typed(server, ["stat /doomed"])).err, /does not exist/);
  }));

test("apply does not overwrite a change made while its prompt was open", () =>
  atTheTerminal(async (person) => {
    const folder = await mkdtemp(join(tmpdir(), "vivarium-apply-"));
    const file = join(folder, "tree.json");
    await writeFile(file, '{"/":"ours"}');
    await typed(server, ["create /agreed old"]);
    await person.types(`apply ${file} --under /agreed\r`, /old → ours[\s\S]*Make 1 change\?/);
    await typed(server, ["set /agreed theirs"]);
    await person.types("y\r", "version No is not valid : /agreed");
    assert.equal((await typed(server, ["get /agreed"])).out, "theirs\n");
    await rm(folder, { recursive: true });
  }));

test("invalid hosts are reported before the first prompt", async () => {
  const person = await Person.sitsDown(["host:x"]);
  await person.sees("vivarium shell: host:x: the port must be a number");
  assert.equal(await person.ended, 2);
  await person.leaves();
});

test("control characters in node data are escaped", () =>
  atTheTerminal(async (person) => {
    await typed(server, ["create -b /rude G1sySg=="]);
    assert.match(await person.types("get /rude\r", "\\x1b[2J"), /get \/rude/);
  }));

test("a permission error uses zkCli's message, and adds an explanation on a terminal", () =>
  atTheTerminal(async (person) => {
    const { err } = await typed(server, ["create /closed x ip:10.9.8.7:r", "get /closed"]);
    assert.equal(err, "Created /closed\nInsufficient permission : /closed\n");
    await person.types(
      "get /closed\r",
      /: \/closed\n.*it needs READ in the ACL of \/closed;.* vivarium acl check USER PATH/,
    );
  }));
