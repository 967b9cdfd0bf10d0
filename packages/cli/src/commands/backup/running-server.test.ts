// Backup, archive, restore and undo against a server that runs in this process, on a real disk.

import assert from "node:assert/strict";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { type TestContext, test } from "node:test";
import { acl, CreateMode, connect, digestACL } from "@vivarium/client";
import { makeZxid } from "@vivarium/core/protocol";
import { NodeClock, silentLogger } from "@vivarium/core/runtime";
import { parseConfig } from "@vivarium/server/internal/config";
import { startServer } from "@vivarium/server/internal/startup";
import { createTempDirectory, escapeBackslashes } from "@vivarium/test-support";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";
import { restoreSingleMember } from "./restore-command.ts";
import { openArchive } from "./server-archive.ts";
import { watchLastBackup } from "./watch-last-backup.ts";

const logCommand = cliCommand("log");
const backupCommand = cliCommand("backup");
const restoreCommand = cliCommand("restore");

async function run(command: typeof backupCommand, ...args: string[]) {
  const terminal = new FakeTerminal();
  const code = await command({ args, terminal, output: new PassThrough().resume() });
  return { code, out: terminal.printed, err: terminal.errors };
}

/** A server with ten sequential nodes under /log. */
async function start(t: TestContext) {
  const directory = createTempDirectory();
  const dataDir = join(directory, "data");
  const settings = { dataDir, clientPort: "0", clientPortAddress: "127.0.0.1", preAllocSize: "0" };
  const { config } = parseConfig({ overrides: Object.entries(settings).map(([name, value]) => ({ name, value })) });
  const server = await startServer({ config, logger: silentLogger });
  const hosts = `127.0.0.1:${server.address.port}`;
  const zk = await connect(hosts);
  const stop = async () => {
    await zk.close();
    await server.stop();
  };
  t.after(() => stop());
  const append = async () => (await zk.create("/log/e-", "x", { mode: CreateMode.PERSISTENT_SEQUENTIAL })).path;
  await zk.create("/other");
  await zk.create("/log");
  const entries: string[] = [];
  for (let i = 0; i < 10; i++) entries.push(await append());
  return { config, server, hosts, zk, stop, append, entries, dataDir, folder: join(directory, "backups") };
}

test("a restored subtree continues its sequence numbers, and log undo exports them", async (t) => {
  const { hosts, zk, append, entries, dataDir, folder } = await start(t);
  // Delete the newest children, so that the parent's sequence counter cannot be derived from the remaining names.
  for (const path of entries.slice(5)) await zk.delete(path);
  const trimmedAt = (await zk.exists("/log"))?.pzxid ?? 0;
  assert.equal((await run(backupCommand, dataDir, "--to", folder)).code, 0);
  for (const path of [...entries.slice(0, 5), "/log"]) await zk.delete(path);
  const restored = await run(restoreCommand, folder, "--subtree", "/log", "--server", hosts, "--yes");
  assert.equal(restored.code, 0, restored.err);
  assert.equal(await append(), "/log/e-0000000010");
  const to = `0x${trimmedAt.toString(16)}`;
  const undone = await run(logCommand, "undo", "/log", dataDir, "--to", to, "--allow-partial");
  assert.deepEqual(JSON.parse(undone.out)["/"], { data: null, acl: ["world:anyone:cdrwa"], sequence: 10 });
});

test("a backup counts as up to date only if its server is running", async (t) => {
  const { stop, dataDir, folder } = await start(t);
  const unconfirmed = /covers only the time up to its last transaction/;
  assert.doesNotMatch((await run(backupCommand, dataDir, "--to", folder)).err, unconfirmed);
  await stop();
  assert.match((await run(backupCommand, dataDir, "--to", folder)).err, unconfirmed);
});

test("--verify fails for a stopped server, and only a successful run sets last_backup_time", async (t) => {
  const { stop, dataDir, folder } = await start(t);
  const lastBackupMs = async () => {
    const stats = { lastBackupMs: undefined as number | undefined };
    (await watchLastBackup(dataDir, stats, new NodeClock())).close();
    return stats.lastBackupMs;
  };
  assert.notEqual((await run(backupCommand, dataDir, "--to", join(dataDir, "version-2", "log.1"))).code, 0);
  assert.equal((await run(backupCommand, dataDir, "--to", "-")).code, 0);
  assert.equal(await lastBackupMs(), undefined);
  const beforeMs = Date.now();
  assert.equal((await run(backupCommand, dataDir, "--to", folder, "--verify")).code, 0);
  const recordedMs = await lastBackupMs();
  assert.ok(recordedMs !== undefined && recordedMs >= beforeMs);
  await stop();
  const { code, err } = await run(backupCommand, dataDir, "--to", folder, "--verify", "--full", "--keep", "1");
  assert.match(`${code} ${err}`, /^1 .*No running server confirmed/s);
  assert.doesNotMatch(err, /Deleted/);
  assert.equal(await lastBackupMs(), recordedMs);
});

test("--full-every starts a full backup only when the last one is old enough", async (t) => {
  const { dataDir, folder } = await start(t);
  for (const [age, kind] of [
    ["1d", /New full/],
    ["1d", /Incremental/],
    ["0s", /New full/],
  ] as const) {
    assert.match((await run(backupCommand, dataDir, "--to", folder, "--full-every", age)).err, kind, age);
  }
});

test("a restored server expires the session of a client that has seen a later zxid", async (t) => {
  const { config, server, zk, dataDir, folder } = await start(t);
  await run(backupCommand, dataDir, "--to", folder);
  const restoredDir = `${dataDir}-restored`;
  const options = { from: folder, dataDir: restoredDir, dataLogDir: restoredDir };
  const [first, second] = [
    await restoreSingleMember(
      { ...options, dataDir: `${dataDir}-first`, dataLogDir: `${dataDir}-first` },
      new FakeTerminal(),
    ),
    await restoreSingleMember(options, new FakeTerminal()),
  ];
  assert.equal(new Set([server.status().clusterId?.id, first.clusterId, second.clusterId]).size, 3);
  const restored = await startServer({ config: { ...config, ...options }, logger: silentLogger });
  try {
    const session = { ...zk.session, lastZxid: makeZxid(first.epoch + 1, 7) };
    await assert.rejects(connect(`127.0.0.1:${restored.address.port}`, { session, logger: silentLogger }), {
      name: "SessionExpiredError",
    });
  } finally {
    await restored.stop();
  }
});

test("a backup of a log with a zeroed sector fails, with or without the watermark file that records the last durable zxid", async (t) => {
  const { stop, dataDir, folder } = await start(t);
  await stop();
  const log = join(dataDir, "version-2", "log.1");
  await writeFile(log, (await readFile(log)).fill(0, 512, 1024));
  for (const removed of ["nothing", "vivarium.watermark"]) {
    await rm(join(dataDir, "version-2", removed), { force: true });
    const { code, err } = await run(backupCommand, dataDir, "--to", folder);
    assert.match(`${code} ${err}`, /^10 .*log\.1/, removed);
  }
});

test("the archive age metric has a value before the archive first runs, and after the metrics are reset", async (t) => {
  const { config, server, folder } = await start(t);
  const { stats } = server.status();
  const archive = openArchive(server, config, silentLogger, folder);
  stats.reset();
  assert.equal(typeof stats.archiveAgeMs?.(), "number");
  await archive.close();
});

test("log undo --server restores a sequence counter", async (t) => {
  const { hosts, zk, append, entries, dataDir } = await start(t);
  for (const path of entries) await zk.delete(path);
  const to = `0x${(await zk.exists("/log"))?.pzxid.toString(16)}`;
  await zk.delete("/log");
  const options = ["--to", to, "--server", hosts, "--yes", "--allow-partial"];
  const undone = await run(logCommand, "undo", "/log", dataDir, ...options);
  assert.equal(undone.code, 0, undone.err);
  assert.equal(await append(), "/log/e-0000000010");
});

test("log undo uses --auth-file, and not the password in VIVARIUM_AUTH", async (t) => {
  const { hosts, zk, dataDir, folder } = await start(t);
  await zk.addAuth("digest", "bob:secret");
  await zk.setACL("/other", [acl("auth", "", "cdrwa")]);
  const to = `0x${(await zk.setData("/other", "old")).mzxid.toString(16)}`;
  await zk.setData("/other", "new");
  t.mock.property(process, "env", { ...process.env, VIVARIUM_AUTH: "bob:secret" });
  const args = ["undo", "/other", dataDir, "--to", to, "--server", hosts, "--yes"];
  assert.equal((await run(logCommand, ...args)).code, 1);
  await writeFile(`${folder}.auth`, "bob:secret");
  const undone = await run(logCommand, ...args, "--auth-file", `${folder}.auth`);
  assert.equal(undone.code, 0, undone.err);
  assert.equal(String((await zk.getData("/other")).data), "old");
});

test("the last backup with znodes is kept after clients have deleted them all", async (t) => {
  const { server, zk, entries, dataDir, folder } = await start(t);
  const backUp = async () => (await run(backupCommand, dataDir, "--to", folder, "--full", "--keep", "1")).err;
  await backUp();
  for (const path of [...entries, "/log", "/other"]) await zk.delete(path);
  await server.status().takeSnapshot();
  assert.doesNotMatch(await backUp(), /Deleted/);
  assert.equal((await backUp()).match(/Deleted/g)?.length, 1, "only the other empty backup");
});

for (const tool of ["restore", "log undo"]) {
  test(`${tool} refuses a point inside a recursive delete, and names the point before it`, async (t) => {
    const { hosts, zk, entries, dataDir, folder } = await start(t);
    const other = await connect(hosts);
    t.after(() => other.close());
    const lastChange = async () => `0x${(await zk.exists("/log"))?.pzxid.toString(16)}`;
    // These deletes are not part of the mistake: one is followed by another write, and one is another client's.
    await zk.delete(entries.pop() ?? "");
    await zk.create("/log/e-0000000000/nested");
    await other.delete(entries.pop() ?? "");
    const before = await lastChange();
    await zk.delete("/log/e-0000000000/nested");
    await zk.delete(entries[0] ?? "");
    const inside = [await lastChange()];
    await other.setData("/log", "busy");
    const multi = zk.multi();
    for (const path of entries.slice(1)) multi.delete(path);
    await multi.commit();
    inside.push(await lastChange());
    await zk.delete("/log");
    assert.equal((await run(backupCommand, dataDir, "--to", folder)).code, 0);
    const restore = (point: string) =>
      tool === "restore"
        ? run(restoreCommand, folder, "--subtree", "/log", "--at", point, "--server", hosts, "--yes")
        : run(logCommand, "undo", "/log", dataDir, "--to", point, "--server", hosts, "--yes");

    for (const point of inside) {
      const { code, err } = await restore(point);
      assert.deepEqual([code, await zk.exists("/log")], [1, null], err);
      assert.match(err, new RegExp(`inside a recursive delete.* ${before} .*--allow-partial`, "s"));
    }
    const { code, err } = await restore(before);
    assert.equal(code, 0, err);
    assert.equal(await zk.getAllChildrenNumber("/log"), entries.length + 1);
  });
}

test("restore warns if the last changes before the point are deletes that may belong to the mistake", async (t) => {
  const { hosts, zk, entries, dataDir, folder } = await start(t);
  const restore = async (...target: string[]) => {
    await run(backupCommand, dataDir, "--to", folder);
    return (await run(restoreCommand, folder, ...target)).err;
  };
  assert.doesNotMatch(await restore("--subtree", "/log", "--server", hosts), /deleted/);
  for (const path of entries) await zk.delete(path);
  assert.match(await restore("--subtree", "/log", "--server", hosts), /Warning: .* deleted 10 nodes/);
  assert.doesNotMatch(await restore("--subtree", "/other", "--server", hosts), /deleted/);
  const inside = `0x${(await zk.exists("/log"))?.pzxid.toString(16)}`;
  await zk.delete("/log");
  assert.match(await restore("--to", `${folder}-data`, "--at", inside), /Warning: .*inside a recursive delete/);
});

test("a backup under a digest alarm is marked, and the server that is restored from it has an alarm", async (t) => {
  const { config, dataDir, folder } = await start(t);
  await writeFile(join(dataDir, "version-2", "digestAlarm"), "state=mismatch\nzxid=0x7\n");
  assert.equal((await run(backupCommand, dataDir, "--to", folder, "--verify")).code, 0);
  const mark = /taken under a digest alarm/;
  for (const action of ["list", "verify"]) assert.match((await run(backupCommand, action, folder)).out, mark);
  const location = { dataDir: `${dataDir}-restored`, dataLogDir: `${dataDir}-restored` };
  assert.match((await run(restoreCommand, folder, "--to", location.dataDir)).err, mark);
  const restored = await startServer({ config: { ...config, ...location }, logger: silentLogger });
  const { digestAlarm } = restored.status();
  await restored.stop();
  assert.equal(digestAlarm, "mismatch");
});

test("log undo and restore --subtree refuse a chroot", async (t) => {
  const { hosts, zk, dataDir, folder } = await start(t);
  const to = `0x${(await zk.exists("/log"))?.pzxid.toString(16)}`;
  await run(backupCommand, dataDir, "--to", folder);
  for (const [command, ...args] of [
    [logCommand, "undo", "/log", dataDir, "--to", to],
    [restoreCommand, folder, "--subtree", "/log", "--another-ensemble"],
  ] as const) {
    const { code, err } = await run(command, ...args, "--server", `${hosts}/log`, "--yes");
    assert.deepEqual([code, await zk.exists("/log/log")], [2, null]);
    assert.match(err, /chroot/);
  }
});

test("a variable of another image does not prevent a backup", async (t) => {
  const { dataDir, folder } = await start(t);
  const file = `${folder}.cfg`;
  await writeFile(file, `dataDir=${escapeBackslashes(dataDir)}\nclientPort=2181\n`);
  process.env["ZOOKEEPER_SSL_TRUSTSTORE_LOCATION"] = "/etc/kafka/truststore.jks";
  t.after(() => delete process.env["ZOOKEEPER_SSL_TRUSTSTORE_LOCATION"]);
  const { code, err } = await run(backupCommand, file, "--to", folder);
  assert.equal(code, 0, err);
});

type Fixture = Awaited<ReturnType<typeof start>>;

/** The commands that make a subtree of `hosts` match the present state of a server, which they read from its files. */
const restorers = {
  async "restore --subtree"({ dataDir, folder }: Fixture) {
    await run(backupCommand, dataDir, "--to", folder);
    return (path: string, hosts: string, ...options: string[]) =>
      run(restoreCommand, folder, "--subtree", path, "--prune", "--server", hosts, "--yes", ...options);
  },
  async "log undo"({ zk, dataDir }: Fixture) {
    const to = `0x${zk.session.lastZxid?.toString(16)}`;
    return (path: string, hosts: string, ...options: string[]) =>
      run(logCommand, "undo", path, dataDir, "--to", to, "--server", hosts, "--yes", ...options);
  },
};

test("restore --subtree / needs --no-preserve-root without --prune too, even to bring back a deleted node", async (t) => {
  const { zk, hosts, dataDir, folder } = await start(t);
  await zk.create("/kafka");
  await run(backupCommand, dataDir, "--to", folder);
  await zk.delete("/kafka");
  const restore = (...options: string[]) =>
    run(restoreCommand, folder, "--subtree", "/", "--server", hosts, ...options);
  assert.equal((await restore()).code, 0);
  const { code, err } = await restore("--yes");
  assert.deepEqual([code, await zk.exists("/kafka")], [1, null]);
  assert.match(err, /Nothing was changed.*--no-preserve-root/);
  assert.equal((await restore("--yes", "--no-preserve-root")).code, 0);
  assert.notEqual(await zk.exists("/kafka"), null);
});

for (const [tool, prepare] of Object.entries(restorers)) {
  test(`${tool} prunes the root only with --no-preserve-root`, async (t) => {
    const fixture = await start(t);
    const { zk, hosts } = fixture;
    const restore = await prepare(fixture);
    await zk.create("/kafka");
    const { code, err } = await restore("/", hosts);
    assert.deepEqual([code, (await zk.exists("/kafka")) !== null], [1, true]);
    assert.match(err, /--no-preserve-root/);
    assert.deepEqual([(await restore("/", hosts, "--no-preserve-root")).code, await zk.exists("/kafka")], [0, null]);
  });

  for (const { source, path, deleted } of [
    { source: "the same paths and zxids", path: "/log", deleted: [] },
    { source: "no nodes", path: "/", deleted: ["/log", "/other"] },
  ]) {
    test(`${tool} refuses the files of another ensemble that has ${source}`, async (t) => {
      const [staging, { zk, hosts, append }] = [await start(t), await start(t)];
      for (const subtree of deleted) await staging.zk.deleteSubtree(subtree);
      const restore = await prepare(staging);
      // This also takes the zxid past that of the other ensemble.
      const [newest] = [await append(), await append(), await append()];
      const options = ["--no-preserve-root", "--allow-partial"];
      const { code, err } = await restore(path, hosts, ...options);
      assert.deepEqual([code, (await zk.exists(newest)) !== null], [1, true]);
      assert.match(err, /different ensemble.*--another-ensemble/s);
      const forced = await restore(path, hosts, ...options, "--another-ensemble");
      assert.deepEqual([forced.code, await zk.exists(newest)], [0, null]);
    });
  }

  test(`${tool} reports missing permissions, not another ensemble, if it cannot read the subtree`, async (t) => {
    const fixture = await start(t);
    const { zk, hosts, entries } = fixture;
    await zk.deleteSubtree("/other");
    const restore = await prepare(fixture);
    for (const path of entries) await zk.delete(path);
    await zk.setACL("/log", [digestACL("bob", "secret")]);
    const { code, err } = await restore("/log", hosts, "--allow-partial");
    assert.equal(code, 1);
    assert.match(err, /permission.*\/log/i);
    assert.doesNotMatch(err, /different ensemble/);
  });

  test(`${tool} refuses the files of an ensemble that was restored from this one`, async (t) => {
    const original = await start(t);
    const [dataDir, folder] = [`${original.dataDir}-clone`, `${original.folder}-clone`];
    await run(backupCommand, original.dataDir, "--to", original.folder);
    await run(restoreCommand, original.folder, "--to", dataDir);
    const clone = await startServer({
      config: { ...original.config, dataDir, dataLogDir: dataDir },
      logger: silentLogger,
    });
    const zk = await connect(`127.0.0.1:${clone.address.port}`);
    try {
      await zk.create("/log/fixture");
      const { code, err } = await (await prepare({ ...original, zk, dataDir, folder }))("/log", original.hosts);
      assert.deepEqual([code, await original.zk.exists("/log/fixture")], [1, null]);
      assert.match(err, /different ensemble/);
    } finally {
      await zk.close();
      await clone.stop();
    }
  });
}

for (const created of [[], ["/new"]]) {
  test(`log undo recognizes its ensemble after all nodes were deleted, and ${created.length} created`, async (t) => {
    const fixture = await start(t);
    const { zk, hosts, entries } = fixture;
    const undo = await restorers["log undo"](fixture);
    for (const path of ["/log", "/other"]) await zk.deleteSubtree(path);
    for (const path of created) await zk.create(path);
    const { code, err } = await undo("/log", hosts);
    assert.equal(code, 0, err);
    assert.equal(await zk.getAllChildrenNumber("/log"), entries.length);
  });
}
