// Tests `vivarium backup` and `vivarium restore` on files written by Apache ZooKeeper.

import assert from "node:assert/strict";
import { cp, mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { PassThrough, Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { LOCK_FILE } from "@vivarium/core/runtime";
import { createTempDirectory } from "@vivarium/test-support";
import { extract } from "tar-stream";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";

const backupCommand = cliCommand("backup");
const restoreCommand = cliCommand("restore");

const apacheDataDir = join(import.meta.dirname, "../../../../server/src/storage/testdata/apache-3.9.5/rolled");
const scratch = createTempDirectory();
const scratchPath = (name: string) => join(scratch, name);

/** Lists the backups in a folder, oldest first. On macOS, the lock file stays there after a backup. */
const backupsIn = async (name: string) =>
  (await readdir(scratchPath(name))).filter((entry) => entry !== LOCK_FILE).sort();

async function run(command: "backup" | "restore", ...args: string[]) {
  const terminal = new FakeTerminal();
  const output = new PassThrough();
  const written = buffer(output);
  const code = await (command === "backup"
    ? backupCommand({ args, terminal, output })
    : restoreCommand({ args, terminal }));
  output.end();
  return { code, out: terminal.printed, err: terminal.errors, written: await written };
}

test("invalid arguments exit with code 2 and an explanation", async () => {
  for (const [command, args, expected] of [
    ["backup", [], /missing required argument 'source'/],
    ["backup", [apacheDataDir], /--to FOLDER is required/],
    ["backup", [apacheDataDir, "here", "--to", "x"], /too many arguments/],
    ["backup", [apacheDataDir, "--to", "x", "--keep", "all"], /--keep all: expected a number of backups/],
    ["backup", ["verify"], /missing required argument 'folder'/],
    ["backup", ["verify", "x", "--max-age", "5"], /--max-age 5: expected a number and a unit/],
    ["backup", ["list", "x", "--max-age", "5m"], /unknown option '--max-age'/],
    ["backup", ["purge", "x"], /purge requires --keep/],
    ["restore", [], /missing required argument 'folder'/],
    ["restore", ["x"], /no destination/],
    ["restore", ["x", "--subtree", "/a"], /--subtree PATH and --server HOSTS must be used together/],
    ["restore", ["x", "--to", "y", "--at", "noon"], /invalid point in time "noon": expected a zxid/],
  ] as const) {
    const { code, err } = await run(command, ...args);
    assert.equal(code, 2, err);
    assert.match(err, expected);
  }
});

test("a missing or unusable source, key or folder is reported with advice", async () => {
  await mkdir(scratchPath("empty"));
  await writeFile(scratchPath("short.key"), "secret\n");
  for (const [command, args, expected] of [
    ["backup", [scratchPath("nowhere"), "--to", scratchPath("x")], /nowhere is not a data directory.*http:/],
    ["backup", [scratchPath("empty"), "--to", scratchPath("x")], /version-2/],
    ["backup", ["http://127.0.0.1:1", "--to", scratchPath("x")], /is unreachable.*admin\.enableServer/],
    [
      "backup",
      [apacheDataDir, "--to", scratchPath("x"), "--key-file", scratchPath("short.key")],
      /has 6 bytes.*openssl rand/,
    ],
    ["backup", ["verify", scratchPath("nowhere")], /cannot be read/],
    ["backup", ["verify", scratchPath("empty")], /contains no backups/],
    ["restore", [scratchPath("empty"), "--to", scratchPath("y")], /There is no backup/],
  ] as const) {
    const { code, err } = await run(command, ...args);
    assert.notEqual(code, 0, expected.source);
    assert.match(err, expected);
  }
  assert.deepEqual(await readdir(scratch), ["empty", "short.key"]);
});

test("--keep limits the backups in a folder, and --to - writes a tar archive to standard output", async () => {
  for (let i = 0; i < 3; i++) {
    assert.equal(
      (await run("backup", apacheDataDir, "--to", `${scratchPath("all")}/`, "--full", "--keep", "2")).code,
      0,
    );
  }
  assert.equal((await backupsIn("all")).length, 2);
  assert.match((await run("backup", "list", scratchPath("all"))).out, /0x20 to 0x27/);

  const { written, code } = await run("backup", apacheDataDir, "--to", "-");
  assert.equal(code, 0);
  const names: string[] = [];
  const tar = extract();
  tar.end(written);
  for await (const entry of tar) {
    names.push(entry.header.name.replace(/^\w+\//, ""));
    entry.resume();
  }
  assert.deepEqual(names.sort(), ["backup.json", "log.20", "snapshot.1f"]);
});

test("a damaged backup does not prevent restoring another one", async () => {
  for (let i = 0; i < 2; i++) await run("backup", apacheDataDir, "--to", scratchPath("two"), "--full");
  const [, newest = ""] = await backupsIn("two");
  await writeFile(join(scratchPath("two"), newest, "backup.json"), "{");
  const verified = await run("backup", "verify", scratchPath("two"));
  assert.deepEqual([verified.code, verified.out.split("\n").length], [1, 2]);
  assert.match(verified.err, /backup.json is damaged/);
  assert.match((await run("restore", scratchPath("two"), "--to", scratchPath("new"))).err, /This is the newest backup/);
  const restored = await run("restore", scratchPath("two"), "--to", scratchPath("new"), "--at", "0x25");
  assert.deepEqual(
    [restored.code, await readdir(join(scratchPath("new"), "version-2"))],
    [0, ["acceptedEpoch", "clusterId", "currentEpoch", "snapshot.3e800000000"]],
  );
});

test("a dataDir without its separate dataLogDir is not backed up", async () => {
  await cp(apacheDataDir, scratchPath("half"), { recursive: true, filter: (path) => !/log\.\w+$/.test(path) });
  const { code, err } = await run("backup", scratchPath("half"), "--to", scratchPath("of-half"));
  assert.match(`${code} ${err}`, /^1 .*no transaction log.*zoo\.cfg/);
});

test("a broken pipe exits with code 1 instead of crashing", async () => {
  const output = new Writable({
    write: (_chunk, _encoding, done) => done(Object.assign(new Error("EPIPE"), { code: "EPIPE" })),
  });
  assert.equal(await backupCommand({ args: [apacheDataDir, "--to", "-"], terminal: new FakeTerminal(), output }), 1);
});

test("verify has three outcomes, and a fresh backup of a long-stopped server is too old", async () => {
  await writeFile(scratchPath("verify.key"), "k".repeat(32));
  const key = ["--key-file", scratchPath("verify.key")];
  assert.match(
    (await run("backup", apacheDataDir, "--to", scratchPath("aged"), ...key)).err,
    /covers only the time up to its last/,
  );
  for (const [args, code, expected] of [
    [[scratchPath("aged"), ...key, "--max-age", "36500d"], 0, /^$/],
    [[scratchPath("aged"), ...key, "--max-age", "1h"], 1, /latest backup is too old/],
    [[scratchPath("aged")], 5, /could not check.*is encrypted/],
    [[scratchPath("no-folder")], 5, /could not check.*cannot be read/],
  ] as const) {
    const verified = await run("backup", "verify", ...args);
    assert.equal(verified.code, code, verified.err);
    assert.match(verified.err, expected);
  }
});

test("backup purge applies --keep without a server, and restore --backup selects one backup", async () => {
  for (let i = 0; i < 3; i++) await run("backup", apacheDataDir, "--to", scratchPath("three"), "--full");
  assert.equal((await run("backup", "purge", scratchPath("three"), "--keep", "2")).code, 0);
  const [older = "", ...others] = await backupsIn("three");
  assert.equal(others.length, 1);
  const restore = (name: string) =>
    run("restore", scratchPath("three"), "--to", scratchPath("chosen"), "--backup", name);
  assert.match((await restore("other")).err, /has no backup other/);
  assert.equal((await restore(older)).code, 0);
});
