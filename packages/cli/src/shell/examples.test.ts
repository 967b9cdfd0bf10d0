/** Runs the help example of every command, with the nodes, files and programs that the examples refer to. */
import assert from "node:assert/strict";
import { copyFile, readdir, readFile, writeFile } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { Readable } from "node:stream";
import { before, test } from "node:test";
import { CreateMode } from "@vivarium/client";
import { createTempDirectory } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { commands } from "./commands/index.ts";
import { runShell } from "./run-shell.ts";
import { runShellScript, Sink } from "./testing/run-script.ts";

const CONFIG = '{"server":{"port":80},"hosts":["web-3"]}';
const TREE = [
  ...["/app/config", "/app/old", "/app/older", "/app/test"].map((path) => `create -p ${path}`),
  ...[1, 2, 3].flatMap(() => ["set /app 'port: 80'", `set /app/config '${CONFIG}'`]),
  ...[1, 2].map((id) => `create -p /services/web/member_${id} '{"version":1,"host":"a"}'`),
];
const PROGRAMS = ["backup.sh", "report.sh", "systemctl", "editor"];
/** Records its arguments. On Windows, `startProgram` interprets the first line. */
const PROGRAM = '#!/usr/bin/env node\nrequire("fs").appendFileSync("ran", process.argv.slice(2).join(" "));';

/** Commands to run before an example. */
const SETUP: Readonly<Record<string, string>> = {
  create: "delete /app/config",
  setAcl: "addauth digest user:password",
  removewatches: "addWatch /app",
  listquota: "setquota -N 1 /app",
  delquota: "setquota -N 1 /app",
  redo: "pwd\npwd\npwd\npwd",
};
/**
 * These examples run until Ctrl-C. The test interrupts each one when this text appears in its output or a program's
 * arguments.
 */
const RUNS_UNTIL_INTERRUPTED: Readonly<Record<string, string>> = {
  top: "standalone",
  watch: "reload web",
};
/**
 * Examples that are expected to fail here. A standalone server rejects reconfig, so
 * tests/integration/src/cli/shell.test.ts runs that example on an ensemble.
 */
const EXPECTED_ERRORS: Readonly<Record<string, RegExp>> = { reconfig: /reconfig/i };

let folder: string;
before(async () => {
  folder = createTempDirectory();
  process.chdir(folder);
  Object.assign(process.env, { PATH: `${folder}${delimiter}${process.env["PATH"]}`, VISUAL: "editor" });
  for (const name of PROGRAMS) await writeFile(name, PROGRAM, { mode: 0o755 });
  await writeFile("ran", "");
  await writeFile("app.yaml", "/port: 80\n");
  const server = await TestServer.start({ dataDir: join(folder, "data"), settings: { snapCount: 2, preAllocSize: 0 } });
  await runShellScript(server, TREE);
  await server.restart();
  await server.stop();
  const files = join("data", "version-2");
  const zxidOf = (name: string): number => Number.parseInt(name.split(".")[1] ?? "", 16);
  const names = (await readdir(files)).filter((name) => /^\w+\.\w+$/.test(name)).sort((a, b) => zxidOf(a) - zxidOf(b));
  for (const name of names) await copyFile(join(files, name), join(files, name.replace(/\w+$/, "100000001")));
});

for (const { name, example } of commands) {
  test(`the help example of ${name} works: ${example}`, async (t) => {
    const server = await TestServer.start();
    t.after(() => server.stop());
    await runShellScript(server, TREE);
    const zk = await server.connect();
    await zk.create("/services/web/web-1", "", { mode: CreateMode.EPHEMERAL });
    const line = example
      .replace("other:2181", `${server.connectString}/other`)
      .replace(/(127\.0\.0\.1|host-\d):2181/g, server.connectString)
      .replace(/0x\w+/, `0x${BigInt.asUintN(64, zk.session.id).toString(16)}`);
    const output = new Sink();
    let interrupt = (_: NodeJS.Signals): void => {};
    let code: number | undefined;
    const running = runShell({
      args: ["--yes", "--stop-at-failure", server.connectString],
      input: Readable.from([`${SETUP[name] ?? ""}\n${line}\n`]),
      output,
      errors: output,
      onStopSignal(callback) {
        interrupt = callback;
        return () => {};
      },
    }).then((ended) => (code = ended));
    const expected = RUNS_UNTIL_INTERRUPTED[name];
    const sawExpected = async () => `${output.text}${await readFile("ran", "utf8")}`.includes(expected ?? "");
    while (expected !== undefined && code === undefined) {
      if (await sawExpected()) interrupt("SIGTERM");
      else await zk.setData("/app/config", CONFIG);
    }
    await running;
    assert.doesNotMatch(output.text, /unexpected arguments|usage:/i);
    if (expected !== undefined) assert.ok(await sawExpected(), output.text);
    else if (EXPECTED_ERRORS[name] !== undefined) assert.match(output.text, EXPECTED_ERRORS[name]);
    else assert.equal(code, 0, output.text);
  });
}
