import assert from "node:assert/strict";
import { open, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { createTempDirectory, needsPosix } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { entriesOf, parseTreeFile, writeEntries } from "@vivarium/tree-sync";
import * as fc from "fast-check";
import { runShellScript } from "../testing/run-script.ts";

const readEntries = async (text: string, file: string) => entriesOf(await parseTreeFile(Buffer.from(text), file), file);

let server: TestServer;
let folder: string;
before(async () => {
  server = await TestServer.start();
  folder = createTempDirectory();
  await runShellScript(server, [
    "create /app top",
    "create /app/a hello",
    `create /app/a/b '{"port":1}'`,
    String.raw`create /app/lines $'two\nlines'`,
    String.raw`create /app/breaks $'and two breaks\n\n'`,
    "create -b /app/bytes wP8=",
    "create /app/closed secret world:anyone:r",
  ]);
});
after(() => server.stop());

const dump = async (path: string): Promise<string> => (await runShellScript(server, [`export ${path}`])).out;

test("export and import round-trip as JSON and YAML, and import creates missing parents", async () => {
  for (const extension of ["json", "yaml"]) {
    const file = join(folder, `app.${extension}`);
    const { err } = await runShellScript(server, [
      `export /app -f ${file}`,
      `import ${file} --under /deep/${extension}/copy`,
    ]);
    assert.equal(err, `Exported /app to ${file}\n`);
    assert.equal(await dump(`/deep/${extension}/copy`), await dump("/app"));
  }
});

test("a node that is too large for one create is imported, and one that is too large to set leaves nothing", async () => {
  const file = join(folder, "large.json");
  const entry = { data: "x".repeat(0xfffff - 20 - "/large/a".length), acl: ["world:anyone:r"] };
  const tree = { "/": null, "/a": entry, "/a/child": null, "/b": entry, "/c": entry.data };
  await writeFile(file, JSON.stringify(tree));
  assert.equal((await runShellScript(server, [`import ${file} --under /large`])).err, "");
  assert.deepEqual(JSON.parse(await dump("/large")), tree);
  await writeFile(file, JSON.stringify({ "/longer": entry }));
  assert.match((await runShellScript(server, [`import ${file} --under /large`])).err, /\/large\/longer/);
  assert.equal(server.node("/large/longer"), undefined);
});

test("arbitrary node data round-trips through a tree file", async () => {
  const text = fc.string({
    unit: fc.constantFrom(..."ab:#-{}[]&*!|>%@`'\" \n\t\r\\0123.~,?=\0\x01\x85\u2028\ufeff世"),
  });
  const line = fc.constantFrom("", " ", "\t", " a", "a ", "---", "# a", "\x1b[1m".repeat(12), "long ".repeat(10));
  const lines = fc.array(line).map((all) => all.join("\n"));
  const data = fc.oneof(fc.uint8Array(), text.map(Buffer.from), lines.map(Buffer.from));
  await fc.assert(
    fc.property(fc.array(data, { maxLength: 4 }), fc.constantFrom("tree.json", "tree.yaml"), async (all, file) => {
      const entries = new Map(all.map((data, at) => [`/${at}`, { data }]));
      let written = "";
      for await (const chunk of writeEntries(entries, file.endsWith("yaml"))) written += chunk;
      const read = await readEntries(written, file);
      assert.deepEqual(
        [...read].map(([path, { data }]) => [path, Buffer.from(data ?? "")]),
        [...entries].map(([path, { data }]) => [path, Buffer.from(data)]),
      );
    }),
  );
});

test("a parent listed after its children is created with its data", async () => {
  const file = join(folder, "many.json");
  const entries = Array.from({ length: 500 }, (_, at) => `/${at % 10}${at < 10 ? "" : `/${at}`}`);
  await writeFile(file, JSON.stringify(Object.fromEntries(entries.reverse().map((path) => [path, `data of ${path}`]))));
  const { out } = await runShellScript(server, [`import ${file} --under /many`, `plan ${file} --under /many --prune`]);
  assert.equal(out, "501 imported\n");
});

test("plan shows drift, apply removes it, and only --prune deletes nodes", async () => {
  const file = join(folder, "plan.yaml");
  await writeFile(file, "/kept: same\n/changed: new\n/made/below: 80\n");
  await runShellScript(server, [
    "create /plan",
    "create /plan/kept same",
    "create /plan/changed old",
    "create /plan/extra x",
  ]);
  const plan = await runShellScript(server, [`plan ${file} --under /plan --prune --exit-code`]);
  const lines = ["~ /plan/changed  old → new", "+ /plan/made  null", "+ /plan/made/below  80", "- /plan/extra", ""];
  assert.deepEqual([plan.code, plan.out], [1, lines.join("\n")]);
  const unconfirmed = await runShellScript(server, [`apply ${file} --under /plan`]);
  assert.match(unconfirmed.err, /Make 3 changes\? Cannot ask for confirmation in non-interactive mode; use --yes/);
  await runShellScript(server, [`apply ${file} --under /plan --yes`]);
  assert.equal(
    (await runShellScript(server, ["ls /plan", `plan ${file} --under /plan --exit-code`])).out,
    "[changed, extra, kept, made]\n",
  );
  await runShellScript(server, [`apply ${file} --under /plan --prune --yes`]);
  assert.equal((await runShellScript(server, ["ls /plan"])).out, "[changed, kept, made]\n");
});

test("import overwrites nodes only with --conflict overwrite", async () => {
  const file = join(folder, "conflict.json");
  await writeFile(file, '{"/x":"theirs","/y":"new"}');
  await runShellScript(server, ["create /conflict", "create /conflict/x ours"]);
  const state = async (): Promise<string> => (await runShellScript(server, ["get /conflict/x", "ls /conflict"])).out;
  assert.equal((await runShellScript(server, [`import ${file} --under /conflict`])).code, 1);
  assert.equal(await state(), "ours\n[x]\n");
  await runShellScript(server, [`import ${file} --under /conflict --conflict skip`]);
  assert.equal(await state(), "ours\n[x, y]\n");
  await runShellScript(server, [`import ${file} --under /conflict --conflict overwrite`]);
  assert.equal(await state(), "theirs\n[x, y]\n");
});

test("an invalid file is rejected with the location of the error", async () => {
  const file = join(folder, "bad.json");
  const bad: [text: string, message: RegExp][] = [
    ["{", /Cannot parse/],
    ["[]", /must contain a map from paths to data/],
    ['{"a":"b"}', /"a" is not a path/],
    ['{"/a":{"port":1}}', /\/a: unknown field port/],
    ['{"/a/":"b"}', /must not end with/],
    ['{"//a":"b"}', /an empty name/],
    ['{"/a/../b":"b"}', /relative paths/],
    ['{"/a":"1","/a":"2"}', /duplicate key \/a/],
    ['{"/a":1234567890123456789}', /put it in quotes/],
    ['{"/a":{"data":{"port":1}}}', /cannot be a map/],
    ['{"/a":{}}', /cannot be a map/],
    ['{"/a":"\\ud800"}', /not valid Unicode/],
    ['{"/a":{"data":"!!","encoding":"base64"}}', /not valid Base64/],
    ['{"/a":{"data":"ff","encoding":"hex"}}', /encoding must be/],
    ['{"/a":{"acl":[]}}', /at least one entry/],
    ['{"/a":{"acls":[1]}}', /acls must be/],
    ['{"/a":{"ttl":0}}', /\/a: ttl must be an integer number of milliseconds from 1 to/],
    ['{"/a":{"ttl":5,"container":true}}', /\/a: a container cannot have a ttl/],
    ['{"/a":{"data":"x","acl":["invalid"]}}', /is not an ACL entry/],
  ];
  for (const [text, message] of bad) {
    await writeFile(file, text);
    const { code, err } = await runShellScript(server, [`apply ${file} --under /bad --yes`, "stat /bad"]);
    assert.equal(code, 1);
    assert.match(err, message);
  }
});

test("cp, mirror and mv copy complete subtrees, including to files and other ensembles", async (t) => {
  const other = await TestServer.start();
  t.after(() => other.stop());
  const file = join(folder, "copy.yaml");
  const remote = `zk://${other.connectString}/far/app`;
  const { out, err } = await runShellScript(server, [
    `cp -R /app ${remote}`,
    `diff /app ${remote}`,
    "create /twin",
    "create /twin/extra",
    "mirror /app /twin --yes",
    "diff /app /twin",
    "mv /twin /moved",
    "diff /app /moved",
    `cp /app ${pathToFileURL(file)}`,
    "stat /twin",
    "cp -R /app /app/inside",
  ]);
  assert.equal(out.match(/Branches are equal\./g)?.length, 3, out);
  assert.match(err, /Node does not exist: \/twin[\s\S]*copied into itself/);
  assert.equal(await readFile(file, "utf8"), "top");
});

test("mirroring into part of a tree file leaves the rest of the file unchanged", async () => {
  const file = join(folder, "parts.json");
  await writeFile(file, '{"/web":"kept","/app":"old","/app/gone":"old"}');
  const location = `json://${file.replaceAll("/", "!")}/app`;
  await runShellScript(server, ["create /part new", "create /part/a 1", `mirror /part ${location} --yes`]);
  assert.deepEqual(JSON.parse(await readFile(file, "utf8")), { "/web": "kept", "/app": "new", "/app/a": "1" });
});

test("a failed import names the rejected node, and a second run completes it", async () => {
  const file = join(folder, "refused.json");
  const nodes = Object.fromEntries(Array.from({ length: 1200 }, (_, at) => [`/n${1000 + at}`, "x"]));
  // The session is not authenticated, so the server rejects an ACL with the auth scheme.
  await writeFile(file, JSON.stringify({ ...nodes, "/n1700": { data: "x", acl: ["auth::cdrwa"] } }));
  const { code, err } = await runShellScript(server, [`import ${file} --under /refused`]);
  assert.equal(code, 1);
  assert.match(err, /\/refused\/n1700[\s\S]*\nAt least 701 of 1201 changes were applied/);
  await writeFile(file, JSON.stringify(nodes));
  const secondRun = await runShellScript(server, [`import ${file} --under /refused`, "getAllChildrenNumber /refused"]);
  assert.match(secondRun.out, /^\d+ imported\n1200\n$/);
});

test("implied parents are not pruned, and YAML numbers keep their exact text", async () => {
  const file = join(folder, "implied.yaml");
  await writeFile(file, "/a/version: 1.10\n/a/id: { data: 9007199254740993 }\n");
  const lines = [
    `import ${file} -u /implied`,
    `plan ${file} -u /implied --prune`,
    "cd /implied/a",
    "get id",
    "get version",
  ];
  assert.equal((await runShellScript(server, lines)).out, "4 imported\n9007199254740993\n1.10\n");
  await assert.rejects(readEntries("/a: 1\n/a: 2\n", file), /duplicate key \/a/);
});

test("credentials in a zk:// URL authenticate with the other ensemble", async () => {
  await runShellScript(server, ["create /mine secret username_password:me:pw:cdrwa"]);
  const copy = (credentials: string) =>
    `cp zk://${credentials}${server.connectString}/mine file://${join(folder, "mine")}`;
  assert.match((await runShellScript(server, [copy("")])).err, /Insufficient permission/);
  await runShellScript(server, [copy("digest:me:pw@")]);
  assert.equal(await readFile(join(folder, "mine"), "utf8"), "secret");
});

test("a subtree with a read-only ACL is copied completely", async () => {
  await runShellScript(server, [
    "create -p /sealed/a/b x",
    "setAcl -R /sealed world:anyone:r",
    "cp -R /sealed /sealed-too",
  ]);
  assert.match(await dump("/sealed"), /world:anyone:r/);
  assert.equal(await dump("/sealed-too"), await dump("/sealed"));
});

for (const [name, commandsOf] of Object.entries<(root: string, file: string) => string[]>({
  cp: (root) => [`cp -R ${root}/masked ${root}/new`],
  mv: (root) => [`mv ${root}/masked ${root}/new`],
  import: (root, file) => [`import ${file} --under ${root}/new`],
  plan: (root, file) => [`plan ${file} --under ${root}/new`],
  "dry-run": (root, file) => [`import -n ${file} --under ${root}/new`],
  apply: (root, file) => [`apply ${file} --under ${root}/open --yes`],
})) {
  test(`${name} changes nothing if it would write a masked password hash`, async () => {
    const [root, file] = [`/masked-${name}`, join(folder, `masked-${name}.json`)];
    await runShellScript(server, [
      `create -p ${root}/open x`,
      `create ${root}/masked x world:anyone:r,digest:anna:hash:cdrwa`,
    ]);
    await writeFile(file, await dump(`${root}/masked`));
    const original = await dump(root);
    const { err } = await runShellScript(server, commandsOf(root, file));
    assert.equal(await dump(root), original);
    assert.match(err, /masked password hash/);
  });
}

test("export warns about masked hashes, and diff does not take them for equal", async () => {
  const creates = ["one", "two"].map((hash) => `create /hash-${hash} x world:anyone:r,digest:anna:${hash}:a`);
  assert.match((await runShellScript(server, [...creates, "export /hash-one"])).err, /Warning: .* masked password/);
  assert.equal((await runShellScript(server, ["diff /hash-one /hash-two"])).out, "-+ .\n");
});

test("a plan shows created parents and ACLs, and permission bits without a letter are kept", async () => {
  const file = join(folder, "parents.json");
  const tree = { "/": { data: "x", acl: ["world:anyone:63"] } };
  await writeFile(file, JSON.stringify(tree));
  const { out } = await runShellScript(server, [`plan ${file} -u /absent/app`, `import ${file} -u /absent/app`]);
  assert.equal(out, "+ /absent  null\n+ /absent/app  x  ACL: world:anyone:63\n2 imported\n");
  assert.deepEqual(JSON.parse(await dump("/absent/app")), tree);
});

test("a command that is ambiguous or cannot finish changes nothing", async () => {
  const file = join(folder, "empty.json");
  await writeFile(file, "{}");
  await runShellScript(server, [
    "create -p /busy/a/e-0000000005",
    "create -p /fixed/a/b",
    "setAcl /fixed/a world:anyone:r",
  ]);
  const url = `zk://${server.connectString}`;
  const refused: [line: string, message: RegExp][] = [
    [`apply ${file} --prune`, /explicit destination/],
    [`mirror /app ${url}`, /into itself/],
    [`mirror /app ${url}/busy/`, /must not end with/],
    [`mirror /app/a ${url}/app`, /into itself/],
    [`cp /app ${url}//new`, /an empty name/],
    [`cp -R json://${file.replaceAll("/", "!")}/a/ /new`, /must not end with/],
    ["cp /app file://", /Expected a host or a file/],
    [`cp -R /app file://${file}`, /source has children/],
    ["mv /busy /new", /\/busy\/a\/lock is ephemeral/],
    ["mirror /app/lines /busy", /\/busy\/a\/lock is ephemeral/],
    ["mv /fixed /new", /Insufficient permission.*\nNothing was changed/],
  ];
  for (const [line, message] of refused) {
    const { out, err } = await runShellScript(server, [
      "create -e /busy/a/lock",
      `${line} --yes`,
      "stat /new",
      "ls /busy/a",
    ]);
    assert.match(err, message, line);
    assert.match(err, /Node does not exist: \/new/, line);
    assert.match(out, /\[e-0000000005, lock\]/, line);
  }
});

for (const [at, { name, perms, entry, data }] of [
  { name: "keeps data that the file omits", perms: "cdrwa", entry: { acl: ["world:anyone:r"] }, data: "old" },
  { name: "writes no data that it cannot protect", perms: "rw", entry: { data: "new", acl: ["auth::r"] }, data: "old" },
  {
    name: "writes data that its ACL makes read-only",
    perms: "rwa",
    entry: { data: "new", acl: ["auth::r"] },
    data: "new",
  },
].entries()) {
  test(`apply ${name}`, async () => {
    const [path, file] = [`/protected-${at}`, join(folder, `protected-${at}.json`)];
    await writeFile(file, JSON.stringify({ "/": entry }));
    const login = "addauth digest user:password";
    await runShellScript(server, [login, `create ${path} old world:anyone:${perms}`, `apply ${file} -u ${path} --yes`]);
    assert.equal((await runShellScript(server, [login, `get ${path}`])).out, `${data}\n`);
  });
}

test("cp -o of one node needs no access to the destination's children", async () => {
  await runShellScript(server, ["create /one", "create /one/hidden x world:anyone:a", "cp -o /app/a /one"]);
  assert.equal((await runShellScript(server, ["get /one"])).out, "hello\n");
});

for (const [at, line] of ["export /app/a -f ", "cp -o /app/a file://", "cp /app/a json://"].entries()) {
  test(
    `${line}FILE follows a link, and does not truncate the old file`,
    needsPosix("a rename that replaces an open file"),
    async (t) => {
      const [file, link] = [join(folder, `old-${at}.json`), join(folder, `link-${at}.json`)];
      await writeFile(file, "{}");
      await symlink(file, link);
      const old = await open(file);
      t.after(() => old.close());
      await runShellScript(server, [line + (line.includes("json:") ? link.replaceAll("/", "!") : link)]);
      assert.match(await readFile(file, "utf8"), /hello/);
      assert.equal(await old.readFile("utf8"), "{}");
    },
  );
}

for (const [at, { login, acl, temporary }] of [
  { login: ["addauth digest user:password"], acl: ["world:anyone:r"], temporary: "world:anyone:r,auth::ca" },
  { login: [], acl: ["world:anyone:r"], temporary: "world:anyone:r,ip:127.0.0.1:ca" },
  { login: [], acl: ["world:anyone:w", "ip:127.0.0.1:ra"], temporary: "world:anyone:w,ip:127.0.0.1:cra" },
  { login: [], acl: ["world:anyone:w", "ip:127.0.0.1:r"], temporary: "world:anyone:w,ip:127.0.0.1:cra" },
].entries()) {
  test(`a parent with the ACL ${acl} temporarily gets ${temporary}, which plans show`, async () => {
    const [path, file] = [`/temporary-${at}`, join(folder, `temporary-${at}.json`)];
    await writeFile(file, JSON.stringify({ "/": { acl }, "/child": "x" }));
    for (const name of ["plan", "import -n", "apply"]) {
      const { out } = await runShellScript(server, [...login, `${name} ${file} -u ${path}`]);
      assert.ok(out.includes(`~ ${path}  temporary ACL: ${temporary},ip:0.0.0.0/32:\n`), out);
    }
    const { code, err } = await runShellScript(server, [...login, `import ${file} -u ${path}`]);
    assert.equal(code, 0, err);
    assert.deepEqual(JSON.parse(await dump(path))["/"].acl, acl);
  });
}

test("a copy is refused if it is nested under another host name, or overwrites the server's nodes", async () => {
  await runShellScript(server, ["create -p /nest/a/b x", "set /nest/a data"]);
  const alias = `zk://${server.connectString.replace("127.0.0.1", "localhost")}`;
  const state = async () => [await dump("/nest"), await dump("/zookeeper")];
  const original = await state();
  for (const [line, message] of [
    ["mirror /nest/a /zookeeper", /belongs to the server/],
    ["mirror /nest/a /zookeeper/config", /belongs to the server/],
    [`mirror /nest/a ${alias}/nest`, /into itself/],
    [`mirror ${alias}/nest/a /nest`, /into itself/],
    [`cp -R /nest ${alias}/nest/new`, /into itself/],
  ] as const) {
    assert.match((await runShellScript(server, [`${line} --yes`])).err, message, line);
    assert.deepEqual(await state(), original, line);
  }
});
