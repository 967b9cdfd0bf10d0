import assert from "node:assert/strict";
import { chown, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@vivarium/client";
import { silentLogger } from "@vivarium/core/runtime";
import { parseConfig } from "@vivarium/server/internal/config";
import { startServer } from "@vivarium/server/internal/startup";
import { createTempDirectory, needsRoot } from "@vivarium/test-support";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";
import { tamperWithLogDigest } from "../../testing/tampered-files.ts";

const purgeCommand = cliCommand("purge");

async function purge(...args: string[]) {
  const terminal = new FakeTerminal();
  return { code: await purgeCommand({ args, terminal }), out: terminal.printed, err: terminal.errors };
}

/** A running server with the snapshots 0 and 2 to 6, and one more transaction in its log. */
async function startWithSnapshots() {
  const dataDir = createTempDirectory();
  const settings = { dataDir, clientPort: "0", clientPortAddress: "127.0.0.1", preAllocSize: "0", forceSync: "no" };
  const { config } = parseConfig({ overrides: Object.entries(settings).map(([name, value]) => ({ name, value })) });
  const server = await startServer({ config, logger: silentLogger });
  const zk = await connect(`127.0.0.1:${server.address.port}`, { resolveWrites: false });
  for (let i = 0; i < 5; i++) {
    await zk.create(`/n${i}`);
    await server.status().takeSnapshot();
  }
  await zk.close();
  const path = (name: string) => join(dataDir, "version-2", name);
  return {
    server,
    dataDir,
    path,
    snapshots: async () => (await readdir(path(""))).filter((name) => name.startsWith("snapshot.")).sort(),
    async flipBit(name: string, offset: number) {
      const bytes = await readFile(path(name));
      bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
      await writeFile(path(name), bytes);
    },
  };
}

test("purge refuses a running server, and then keeps the newest intact snapshots", async () => {
  const { server, dataDir, path, snapshots, flipBit } = await startWithSnapshots();
  const running = await purge(dataDir);
  await server.stop();
  assert.match(`${running.code} ${running.err}`, /^3 .*is in use/);
  assert.equal((await purge(dataDir, "--keep", "2")).code, 2);
  assert.equal((await purge(dataDir, "--keep", "5", "--dry-run")).out, `${path("snapshot.0")}\n`);
  assert.equal((await snapshots()).length, 6);
  await flipBit("snapshot.5", 100);
  assert.equal((await purge(dataDir)).code, 0);
  assert.deepEqual(await snapshots(), ["snapshot.3", "snapshot.4", "snapshot.5", "snapshot.6"]);
});

test("purge --online purges a running server, unless it is under repair", async () => {
  const { server, dataDir, path, snapshots, flipBit } = await startWithSnapshots();
  await flipBit("snapshot.5", 100);
  await writeFile(path("repair"), "");
  const underRepair = await purge(dataDir, "--online");
  await rm(path("repair"));
  const purged = await purge(dataDir, "--online");
  await server.stop();
  assert.match(`${underRepair.code} ${underRepair.err}`, /^10 .*repair/);
  assert.equal(purged.code, 0, purged.err);
  assert.deepEqual(await snapshots(), ["snapshot.3", "snapshot.4", "snapshot.5", "snapshot.6"]);
});

test("purge deletes nothing from a directory whose data cannot be loaded", async () => {
  const { server, dataDir, snapshots, flipBit } = await startWithSnapshots();
  await server.stop();
  await flipBit("log.7", 30);
  for (const options of [[], ["--online"]]) {
    const { code, err } = await purge(dataDir, ...options);
    assert.match(`${code} ${err}`, /^10 .*log\.7/);
  }
  assert.equal((await snapshots()).length, 6);
});

const ALARM = "state=mismatch\nzxid=0x7\n";
const namesBelow = async (directory: string) => (await readdir(directory, { recursive: true })).sort();

const mismatches: readonly [about: string, inject: (path: (name: string) => string) => Promise<void>][] = [
  ["an open digest alarm", (path) => writeFile(path("digestAlarm"), ALARM)],
  ["a digest mismatch that no server has seen", (path) => tamperWithLogDigest(path("log.7"), "last")],
];

for (const [description, inject] of mismatches) {
  test(`with ${description}, purge preserves the files once, where the file tools can read them`, async () => {
    const { server, dataDir, path, snapshots } = await startWithSnapshots();
    await server.stop();
    await inject(path);
    const before = await namesBelow(dataDir);
    const dataFiles = (await namesBelow(path(""))).filter((name) => /^(log|snapshot)\./.test(name));
    assert.equal((await purge(dataDir, "--dry-run")).code, 0);
    assert.deepEqual(await namesBelow(dataDir), before);

    const preserved = join(dataDir, "preserved");
    for (const keep of [4, 3]) {
      const { code, err } = await purge(dataDir, "--keep", `${keep}`);
      assert.match(`${code} ${err}`, /^0 .*"preserved".*vivarium doctor/);
      assert.equal((await snapshots()).length, keep);
      assert.deepEqual(await namesBelow(join(preserved, "version-2")), dataFiles);
      assert.equal(await readFile(path("digestAlarm"), "utf8"), ALARM);
    }
    const terminal = new FakeTerminal();
    assert.equal(await cliCommand("snapshot")({ args: ["verify", preserved], terminal }), 0);
    assert.equal(await cliCommand("log")({ args: ["dump", preserved], terminal }), 0);
    assert.match(terminal.printed, /\/n0/);
  });

  test(`with ${description}, a purge by root leaves every file to the server's user`, needsRoot(), async () => {
    const { server, dataDir, path, snapshots } = await startWithSnapshots();
    await server.stop();
    await inject(path);
    for (const name of ["", ...(await namesBelow(dataDir))]) await chown(join(dataDir, name), 1234, 2345);
    const { code, err } = await purge(dataDir);
    assert.deepEqual([code, (await snapshots()).length], [0, 3], err);
    for (const name of await namesBelow(dataDir)) {
      const { uid, gid } = await stat(join(dataDir, name));
      assert.deepEqual([name, uid, gid], [name, 1234, 2345]);
    }
  });
}
