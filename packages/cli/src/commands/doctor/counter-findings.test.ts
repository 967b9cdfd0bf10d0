// Tests the warnings about counters that approach overflow, and about real nodes at virtual paths, on a real server.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { connect, fourLetterWord, worldACL } from "@vivarium/client";
import { silentLogger } from "@vivarium/core/runtime";
import { parseConfig } from "@vivarium/server/internal/config";
import { startServer } from "@vivarium/server/internal/startup";
import { createTempDirectory } from "@vivarium/test-support";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";
import { counterFindings } from "./counter-findings.ts";
import type { Diagnosis } from "./finding.ts";

const doctorCommand = cliCommand("doctor");

async function examine(...args: string[]): Promise<string[]> {
  const terminal = new FakeTerminal();
  await doctorCommand({ args: [...args, "--json", "--timeout", "600000"], terminal });
  return (JSON.parse(terminal.printed) as Diagnosis).findings
    .filter(({ kind }) => kind === "counter-overflow" || kind === "virtual-path")
    .map(({ severity, kind, where }) => `${severity} ${kind} ${where}`)
    .sort();
}

async function start(t: TestContext, dataDir: string, words = "*") {
  const settings = { dataDir, clientPort: 0, clientPortAddress: "127.0.0.1", forceSync: "no", preAllocSize: 0 };
  const overrides = Object.entries({ ...settings, "4lw.commands.whitelist": words }).map(([name, value]) => ({
    name,
    value: String(value),
  }));
  const server = await startServer({ config: parseConfig({ overrides }).config, logger: silentLogger });
  const host = `127.0.0.1:${server.address.port}`;
  const zk = await connect(host);
  const stop = async () => {
    await zk.close();
    await server.stop();
  };
  t.after(stop);
  const raise = async (path: string, to: number) => {
    await zk.delete((await zk.create(`${path}/${to}.vivarium-raise-sequence`, null, { makeParents: true })).path);
  };
  const usage = async () => Number(/^zk_znode_counter_usage\t(.*)$/m.exec(await fourLetterWord(host, "mntr"))?.[1]);
  return { server, host, zk, stop, raise, usage };
}

test("a high sequence counter is reported by path, also after a restart, until the node is deleted", async (t) => {
  const dataDir = createTempDirectory();
  const first = await start(t, dataDir);
  await first.raise("/fine", 1_000_000_000);
  await first.raise("/queue", 1_500_000_000);
  await first.raise("/unreadable/locks", 2_000_000_000);
  await first.zk.setACL("/unreadable", [worldACL("d")]);
  const expected = ["error counter-overflow /unreadable/locks", "warning counter-overflow /queue"];
  assert.deepEqual(await examine(first.host), expected);
  // The next start then replays none of these writes.
  await first.server.status().takeSnapshot();
  await first.stop();
  assert.deepEqual(await examine(dataDir), expected);

  const { host, zk, usage } = await start(t, dataDir);
  assert.equal((await usage()).toFixed(2), "0.93");
  assert.deepEqual(await examine(host), expected);
  await zk.delete("/unreadable/locks");
  await zk.delete("/queue");
  assert.deepEqual([(await usage()).toFixed(2), await examine(host)], ["0.47", []]);
});

test("without dump, the scan names a readable node, and the metric reveals one that it missed", async (t) => {
  const { host, zk, raise } = await start(t, createTempDirectory(), "mntr");
  await raise("/queue", 2_000_000_000);
  await zk.create("/queue/a");
  assert.deepEqual(await examine(host), ["error counter-overflow /queue"]);
  await zk.setACL("/queue", [worldACL("d")]);
  assert.deepEqual(await examine(host), [`error counter-overflow ${host}`]);
});

test("real nodes at virtual paths are reported, even unreadable ones", async (t) => {
  const dataDir = createTempDirectory();
  const { host, zk, stop } = await start(t, dataDir);
  await zk.create("/keeper");
  assert.deepEqual(await examine(host), []);
  await zk.create("/keeper/feature_flags", null, { acl: [worldACL("d")] });
  await zk.create("/zookeeper/extensions");
  const expected = ["warning virtual-path /keeper/feature_flags", "warning virtual-path /zookeeper/extensions"];
  assert.deepEqual(await examine(host, "--nodes", "1"), expected);
  await stop();
  assert.deepEqual(await examine(dataDir), expected);
});

for (const [value, severities] of [
  [2 ** 30 - 1, []],
  [2 ** 30, ["warning"]],
  [2_000_000_000, ["error"]],
  [-1, []],
  [-5, ["error"]],
] as const) {
  test(`a data or ACL version of ${value} gives ${severities[0] ?? "no finding"}`, () => {
    for (const field of ["version", "aversion"]) {
      const findings = counterFindings("/a", { sequence: 0, version: 0, aversion: 0, [field]: value });
      assert.deepEqual(
        findings.map(({ severity }) => severity),
        severities,
      );
    }
  });
}
