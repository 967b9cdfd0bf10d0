import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { runShellScript } from "../testing/run-script.ts";
import { storedTreeText } from "./stored-tree.ts";

const FILES = { "data.txt": "old", "tree.json": '{"/app":"old"}', "invalid.json": "{" };

/** In a command, DIR is a folder with the files above, JSON is that folder as a json:// URL, and HOST is the server. */
const REFUSALS: [line: string, message: RegExp][] = [
  ["cp /app /other", /Node already exists: \/other. Use -o/],
  ["cp -R /app zk://HOST/other", /Node already exists: zk:.*\/other. Use -o/],
  ["cp /app file://DIR/data.txt", /Node already exists: .*data.txt. Use -o/],
  ["cp -R -o /app file://DIR/data.txt", /holds the data of one node, but the source has children/],
  ["cp -R -o JSON!tree.json/ file://DIR/data.txt", /holds the data of one node/],
  ["cp /masked JSON!tree.json/app", /masked password hash/],
  ["cp /app JSON!invalid.json/app", /Cannot parse/],
  ["cp file://DIR /new", /EISDIR/],
  ["cp file://DIR/missing /new", /Node does not exist: .*missing/],
  ["cp JSON!tree.json/missing /new", /Node does not exist: .*tree.json/],
  ["cp /app file://DIR/missing/file", /ENOENT/],
  ["cp /lock /new", /\/lock is ephemeral. Use get/],
  ["cp -o /app /lock", /\/lock is ephemeral, so it cannot be replaced/],
  ["cp /hidden /new", /Insufficient permission/],
  ["cp /app zk://HOST/new/", /Invalid node path in the URL/],
  ["cp /app zk:///new", /Expected a host or a file after zk:/],
  ["cp /app file://", /Expected a host or a file after file:/],
  ["cp /app http://HOST/new", /Unsupported scheme/],
  ["cp -R /app /app/new", /cannot be copied into itself/],
  ["cp -R /app /new --data-dir DIR/data.txt", /Expected a data directory, but got a file/],
  ["cp -R /app /new --data-dir DIR --log-dir DIR/data.txt", /Expected a data directory, but got a file/],
  ["export /lock -f DIR/tree.json", /Nothing was exported: \/lock is ephemeral/],
  ["import DIR/missing.json -u /new", /no such file or directory/],
  ["diff /missing /absent", /Neither \/missing nor \/absent exists/],
];

describe("the copy commands", () => {
  let server: TestServer;
  let folder: string;
  before(async () => {
    server = await TestServer.start();
    folder = createTempDirectory();
    await server.seed({ "/app": "app", "/app/a": "a", "/other": "other" });
    await runShellScript(server, [
      "create /masked x world:anyone:r,digest:anna:hash:a",
      "create /hidden x world:anyone:w",
    ]);
    for (const [name, text] of Object.entries(FILES)) await writeFile(join(folder, name), text);
  });
  after(() => server.stop());

  for (const [line, message] of REFUSALS) {
    test(`refuse "${line}", and change nothing`, async () => {
      const original = server.dump();
      const places: Record<string, string> = {
        DIR: folder,
        JSON: `json://${folder.replaceAll("/", "!")}`,
        HOST: server.connectString,
      };
      const command = line.replace(/DIR|JSON|HOST/g, (name) => places[name] ?? name);
      const { code, err } = await runShellScript(server, ["create -e /lock", command]);
      assert.match(err, message);
      assert.equal(code, 1);
      assert.deepEqual(server.dump(), original);
      const files = (await readdir(folder)).map(async (name) => [name, await readFile(join(folder, name), "utf8")]);
      assert.deepEqual(Object.fromEntries(await Promise.all(files)), FILES);
    });
  }
});

test("data files without the requested node give no tree file", () =>
  assert.rejects(storedTreeText(() => [], { root: "/app" }).next(), /There is no node \/app/));
