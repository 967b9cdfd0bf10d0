// Runs a background server with the commands in docs/operations/deploy.md, and queries it with those in
// server.md and monitoring.md.
import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect } from "@vivarium/client";
import { freePorts } from "@vivarium/test-support/processes";
import { serverPidFor } from "../../../../packages/cli/src/commands/service/server-process.ts";

const bin = join(import.meta.dirname, "../../../../packages/cli/bin/vivarium.js");
const pageOf = (name: string) => readFile(new URL(`../../../../docs/operations/${name}.md`, import.meta.url), "utf8");

async function setUp(t: TestContext, settings = "") {
  const cwd = await mkdtemp(join(tmpdir(), "vivarium-service-"));
  const [port, adminPort] = await freePorts(2);
  await writeFile(join(cwd, "zoo.cfg"), `dataDir=data\nclientPort=${port}\nadmin.serverPort=${adminPort}\n${settings}`);
  t.after(async () => {
    const pid = await serverPidFor(join(cwd, "data"));
    if (pid !== undefined) process.kill(pid, "SIGKILL");
    await rm(cwd, { recursive: true, maxRetries: 3 });
  });
  /** Runs a shell command, and returns its exit code followed by its output. */
  const sh = (command: string) =>
    new Promise<string>((resolve) => {
      const line = command.replace(/^((?:\w+=\S+ )*)vivarium/, `$1"${process.execPath}" "${bin}"`);
      exec(`${line} 2>&1`, { cwd }, (error, output) => resolve(`${error?.code ?? 0} ${output}`));
    });
  return { cwd, port, adminPort, sh };
}

test("the commands in docs/operations/deploy.md work", async (t) => {
  const { sh } = await setUp(t);
  const steps = [...(await pageOf("deploy")).matchAll(/^\$ (.*)\n((?:[^$`].*\n)*)/gm)];
  const codes = [0, 2, 0, 0, 0, 0, 1];
  assert.equal(steps.length, codes.length);
  for (const [at, [, command = "", output]] of steps.entries())
    assert.equal(await sh(command), `${codes[at]} ${output}`);
  assert.match(await sh("tail -1 data/vivarium.log"), /stopped/);
});

test("start refuses a second server, an invalid restart keeps the server running, and stop ignores a stale lock file", async (t) => {
  const { cwd, sh } = await setUp(t);
  assert.match(await sh("ZOOCFGDIR=. vivarium start"), /^0 .*STARTED/);
  const pid = await readFile(join(cwd, "data", "zookeeper_server.pid"), "utf8");
  assert.match(await sh("vivarium restart zoo.cfg --set dataLogDir=zoo.cfg"), /^2 .*is not a directory/);
  assert.equal(await sh("vivarium start zoo.cfg"), `1 Starting zookeeper ... already running as process ${pid}.\n`);
  assert.match(await sh("vivarium start zoo.cfg --data-dir other"), /^1 .*FAILED TO START\n.*is in use/);
  await writeFile(join(cwd, "other", "vivarium.lock"), `process ${pid}: vivarium server\n`);
  assert.match(await sh("vivarium stop zoo.cfg --data-dir other"), /^0 .*no zookeeper to stop/);
  assert.match(await sh("vivarium stop zoo.cfg --set shutdownTimeoutMs=soon"), /^0 .*STOPPED/);
});

test("the log follows ZOO_LOG_LEVEL and ZOO_LOG_FORMAT, unless an option is given", async (t) => {
  const { sh } = await setUp(t, "tikTime=1");
  const check = "vivarium server zoo.cfg --config-check";
  assert.match(await sh(`ZOO_LOG_FORMAT=json ${check}`), /^0 \{.*tikTime/);
  assert.doesNotMatch(await sh(`ZOO_LOG_LEVEL=ERROR ${check}`), /tikTime/);
  assert.match(await sh(`ZOO_LOG_LEVEL=error ZOO_LOG_FORMAT="" ${check} --log-level warn`), /^0 \S+ WARN .*tikTime/);
  for (const command of [check, "vivarium restart zoo.cfg"])
    assert.match(await sh(`ZOO_LOG_LEVEL=TRACE ${command}`), /^2 vivarium \w+: ZOO_LOG_LEVEL is "TRACE"/);
});

test("status finds the zoo.cfg that the image generates with a read-only root", async (t) => {
  const { cwd, sh } = await setUp(t);
  await sh("vivarium start zoo.cfg && mkdir conf && mv zoo.cfg conf");
  const variables = `ZOOCFGDIR=/conf ZOO_CONF_DIR=${cwd}/none ZOO_DATA_DIR=${cwd}`;
  assert.equal(await sh(`${variables} vivarium status`), "0 Mode: standalone\n");
});

test("the rate limits, health checks and top command in server.md and monitoring.md work", async (t) => {
  const lineContinuation = /\\\n */g;
  const page = ((await pageOf("server")) + (await pageOf("monitoring"))).replace(lineContinuation, "");
  const rules = page.match(/^rateLimit\..*\n/gm)?.join("");
  const superuser = "DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=";
  const { cwd, sh, port, adminPort } = await setUp(t, `admin.enableServer=true\n${superuser}\n${rules}`);
  await writeFile(join(cwd, "super.txt"), "super:secret\n");
  await sh("vivarium start zoo.cfg");
  const documentedCommands = (start: string) =>
    (page.match(new RegExp(`^${start} .*:8080.*`, "gm")) ?? []).map((line) => line.replace("8080", `${adminPort}`));
  const zk = await connect(`127.0.0.1:${port}`);
  t.after(() => zk.close());
  await zk.create("/jobs", "");
  let top: string | undefined;
  void sh(documentedCommands("vivarium top").join()).then((output) => (top = output));
  while (top === undefined) await zk.getData("/jobs");
  await zk.close();
  assert.match(top, /^0 reads.s +writes.s +bytes.s +path\n +\d+ +0 +\d+ +\/jobs\n\n.*client\n.* ip:127\.0\.0\.1\n$/);
  assert.equal(documentedCommands("curl").length, 5);
  for (const command of documentedCommands("curl"))
    assert.match(await sh(`${command} --fail --silent`), /^0 /, command);
});
