// Tests the documentation's examples and the tools that check it. `npm run docs` builds and checks the site itself.
import assert from "node:assert/strict";
import { globSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import * as client from "@vivarium/client";
import { ErrorCode } from "@vivarium/core/protocol";
import { TestServer } from "@vivarium/testkit";
import { mailQueue } from "../../examples/mail-queue.mjs";
import { needsPosix } from "../../tests/support/src/index.ts";
import { root } from "../setup.ts";
import { commandsOf } from "./commands/page-commands.ts";
import { createSandbox } from "./commands/sandbox.ts";
import { patternOf } from "./commands/terminal.ts";
import { allPages, blocksOf, read, targetOf, withLinks } from "./pages.ts";

const packageReadmes = globSync("packages/*/README.md", { cwd: root });

/** Returns a page's first sample in a language. */
const sampleOf = (page: string, language: string) =>
  blocksOf(read(page)).find((block) => block.language === language)?.code ?? assert.fail(`${page} has no sample`);

/** Points an example at the test server, and raises the timeouts of its calls so that a slow machine meets them. */
const adaptTo = (server: TestServer, code: string) =>
  code.replace(/(zk\d:2181,?)+/g, server.connectString).replace(/\btimeoutMs: [\d_]+/g, "timeoutMs: 600_000");

for (const name of ["programming", "fencing-tokens", "errors", "extensions", "migrate-from-node-clients", "testkit"]) {
  const page = `docs/guide/${name}.md`;
  test(`the examples of ${page} run as one program`, async (t) => {
    const server = await TestServer.start();
    t.after(() => server.stop());
    const examples = blocksOf(read(page)).flatMap(({ language, code }) => (language === "js" ? [code] : []));
    assert.ok(examples.length > 2);
    const file = join((await createSandbox(t)).folder, "page.mjs");
    writeFileSync(file, adaptTo(server, examples.join("")));
    // The examples print results, and some expire a session, about which the client warns.
    t.mock.method(console, "log", () => {});
    t.mock.method(process, "emitWarning", () => {});
    await import(pathToFileURL(file).href);
  });
}

test("the node:test sample of docs/guide/testkit.md passes", needsPosix("bash"), async (t) => {
  const { folder, newTerminal } = await createSandbox(t);
  writeFileSync(join(folder, "page.test.mjs"), sampleOf("docs/guide/testkit.md", "javascript"));
  // With this variable, `node --test` would report to this test run instead of printing its results.
  await newTerminal().run("unset NODE_TEST_CONTEXT; node --test", { output: /pass 1\n/ });
});

for (const page of ["docs/guide/tutorial.md", "docs/guide/bindings.md"]) {
  test(`the programs on ${page} match the files that it links to`, () => {
    const programs = blocksOf(read(page)).filter(({ language }) => !["sh", "console", "text"].includes(language));
    assert.ok(programs.length > 3);
    for (const { code, before } of programs)
      assert.equal(code, read(targetOf(page, /\((.*)\):$/.exec(before)?.[1] ?? assert.fail(before))));
  });
}

for (const { page, lastOutput } of [
  { page: "docs/guide/graceful-shutdown.md", lastOutput: /^stopped\n$/ },
  { page: "docs/guide/client.md", lastOutput: /^childrenChanged \/workers\n$/ },
  { page: "packages/client/README.md", lastOutput: /^deleted .*worker-\d+\n$/ },
]) {
  for (const signal of ["SIGINT", "SIGTERM"]) {
    test(`the service of ${page} exits on ${signal} and leaves nothing behind`, needsPosix("bash"), async (t) => {
      const server = await TestServer.start();
      t.after(() => server.stop());
      const { folder, localize, newTerminal } = await createSandbox(t);
      // A service that ends with a watch prints nothing before it waits.
      const program = sampleOf(page, "js")
        .replace("127.0.0.1:2181", "zk1:2181")
        .replace(/await zk\.addWatch\(.*\)(?=\) \{)/, '($&.finally(() => console.log("started")))');
      writeFileSync(join(folder, "page.mjs"), localize(adaptTo(server, program)));
      const terminal = newTerminal();
      await terminal.run("node page.mjs &", { output: /^started\n$/ });
      await terminal.run(`kill -s ${signal} $! && wait $!`, { output: lastOutput });
      await server.assertNoLeaks();
    });
  }
}

test("each sample that handles SIGTERM also handles Ctrl-C", () => {
  const pages = [...new Set([...allPages(), ...packageReadmes])];
  const examples = globSync("examples/**/*.mjs", { cwd: root, exclude: ["**/node_modules"] }).map((path) => ({
    path,
    code: read(path),
  }));
  const incomplete = [...pages.flatMap((path) => blocksOf(read(path)).map(({ code }) => ({ path, code }))), ...examples]
    .filter(({ code }) => code.includes('"SIGTERM"') !== code.includes('"SIGINT"'))
    .map(({ path }) => path);
  assert.deepEqual(incomplete, []);
});

test(
  "the Vivarium examples of docs/guide/redis.md take a lock, run a job and exit on SIGTERM",
  needsPosix("bash"),
  async (t) => {
    const server = await TestServer.start();
    t.after(() => server.stop());
    const { folder, newTerminal } = await createSandbox(t);
    const examples = blocksOf(read("docs/guide/redis.md")).filter(({ before }) => before.includes("With Vivarium"));
    const program = [
      'const writeReport = ({ token }) => console.log("token " + token);',
      "const sendMail = ({ to }) => console.log(to);",
      ...examples.map(({ code }) => adaptTo(server, code)),
    ];
    writeFileSync(join(folder, "page.mjs"), program.join("\n"));
    const terminal = newTerminal();
    await terminal.run("node page.mjs &", { output: /^token \d+\nada@example.org\n$/ });
    await terminal.run("kill $! && wait $!");
    await server.assertNoLeaks();
  },
);

test("examples/mail-queue.mjs skips a duplicate, and retries a job until it is a dead letter", async (t) => {
  const server = await TestServer.start();
  t.after(() => server.stop());
  const lines: string[] = [];
  await mailQueue(server.connectString, (line) => lines.push(line));
  assert.deepEqual(lines, [
    "skipped a duplicate for ada@example.org",
    "sent to ada@example.org",
    "failed: invalid address",
    "failed: invalid address",
    "dead letter: grace, 2 attempts",
  ]);
});

test("JavaScript and TypeScript samples are at most 80 columns wide, which is what the site has space for", () => {
  const tooWide = [...allPages().filter((page) => page.startsWith("docs/")), ...packageReadmes].flatMap((page) =>
    blocksOf(read(page))
      .filter(({ language }) => /^(m?[jt]sx?|javascript|typescript)$/.test(language))
      .flatMap(({ code }) => code.split("\n"))
      .filter((line) => line.length > 80)
      .map((line) => `${page}: ${line}`),
  );
  assert.deepEqual(tooWide, []);
});

test("examples/README.md has a row for each example, which links to it", () => {
  const rows = [...read("examples/README.md").matchAll(/^\| \[([^\]]+)\]\(\1[/)]/gm)].map(([, name]) => name);
  const examples = readdirSync(new URL("../../examples", import.meta.url)).filter(
    (name) => !/^(\..*|README\.md|lib)$/.test(name),
  );
  assert.deepEqual(rows.sort(), examples.sort());
});

test("docs/guide/errors.md has a row for each code and each class", () => {
  const codes = Object.entries(ErrorCode).flatMap(([name, code]) => (code === 0 ? [] : [`\`${name}\` ${code}`]));
  const classes = Object.values(client)
    .filter((value) => typeof value === "function")
    .filter((value) => value.prototype instanceof client.RequestError);
  const page = read("docs/guide/errors.md");
  const missing = [...codes, ...classes.map(({ name }) => `\`${name}\``)].filter(
    (cell) => !page.includes(`| ${cell} |`),
  );
  assert.deepEqual(missing, []);
});

test("only relative links outside code are rewritten", () => {
  const others = " [b](https://b) [c](#c) `d[0](e)`\n```js\nf[0](g)\n```\n";
  assert.equal(
    withLinks(`[\`a\`](a.md#x)${others}`, (link) => link.toUpperCase()),
    `[\`a\`](A.MD#x)${others}`,
  );
});

test("commands are found in all three forms", () => {
  const page = "```sh\na  # why\nb \\\n  c\n```\n\n    curl d\n    key=value\n\n```console\n$ e\nf\n$ g\n```\n";
  assert.deepEqual(commandsOf(page), [
    { command: "a" },
    { command: "b \\\n  c" },
    { command: "curl d", isIndented: true },
    { command: "e", output: "f\n" },
    { command: "g", output: "" },
  ]);
});

test("a failing command or unexpected output is detected", needsPosix("bash"), async (t) => {
  const terminal = (await createSandbox(t)).newTerminal();
  await terminal.run("seq 9 12", { output: patternOf("9\n…\n…2\n") });
  await assert.rejects(terminal.run("false | cat"), /Exited with code 1/);
  await assert.rejects(terminal.run("seq 2", { output: patternOf("1\n"), timeoutMs: 100 }));
  await assert.rejects(terminal.run("sleep 0.2; false", { timeoutMs: 0 }));
  await terminal.run("true");
});
