/** Tests which files a server can recover from, and the errors for those that it cannot. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Writer } from "@vivarium/core/jute";
import { makeZxid, type Zxid } from "@vivarium/core/protocol";
import { pathPattern } from "@vivarium/test-support";
import { DataDirectories, type StorageConfig, writeSnapshot } from "./index.ts";
import {
  contentOf,
  createTestEnvironment,
  DATA_DIR,
  putContent,
  type StorageTestEnvironment,
  startServer,
  VERSION_DIR,
} from "./testing/memory-storage.ts";
import { createEntry, TestState } from "./testing/test-state.ts";
import { writeLogHeader, writeRecord } from "./txn-log-format.ts";

async function putLog(env: StorageTestEnvironment, ...zxids: Zxid[]): Promise<void> {
  const writer = new Writer();
  writeLogHeader(writer);
  for (const zxid of zxids) writeRecord(writer, createEntry(zxid));
  await putFile(env, `log.${(zxids[0] as Zxid).toString(16)}`, writer.copy());
}

async function putFile(env: StorageTestEnvironment, name: string, content: Uint8Array): Promise<void> {
  await env.settle(env.disk.makeDirectory(VERSION_DIR));
  await env.settle(putContent(env.disk, `${VERSION_DIR}/${name}`, content));
}

/** A snapshot with the nodes /n1 to /n<zxid>. */
async function putSnapshot(env: StorageTestEnvironment, zxid: Zxid): Promise<string> {
  await env.settle(env.disk.makeDirectory(VERSION_DIR));
  const state = new TestState();
  state.lastZxid = zxid;
  const stat = { ctime: 0, mtime: 0, version: 0, cversion: 0, aversion: 0, ephemeralOwner: 0n };
  for (let n = 1; n <= zxid; n++) {
    state.nodes.set(`/n${n}`, { data: null, aclId: -1, stat: { ...stat, czxid: n, mzxid: n, pzxid: n } });
  }
  const { disk, clock } = env;
  const { signal } = new AbortController();
  const written = writeSnapshot(state.source(), {
    disk,
    clock,
    directory: VERSION_DIR,
    compression: "",
    lastProcessedZxid: true,
    unfinishedSuffix: "1",
    signal,
    onComplete: () => {},
  });
  return (await env.settle(written))?.path ?? "";
}

async function recoverServer(env: StorageTestEnvironment, config: Partial<StorageConfig> = {}) {
  const server = await startServer(env, { trustEmptySnapshot: false, ...config });
  return {
    ...server,
    created: server.state.createdZxids().sort((a, b) => a - b),
    last: server.recovered.lastProcessedZxid,
  };
}

test("without files, the state is empty at zxid 0, or at -1 if db.autocreate is false", async () => {
  const trusted = await recoverServer(createTestEnvironment());
  assert.deepEqual([trusted.last, trusted.recovered.needsSnapshot], [0, true]);
  const distrusted = await recoverServer(createTestEnvironment(), { dbAutoCreate: false });
  assert.deepEqual([distrusted.last, distrusted.recovered.needsSnapshot], [-1, true]);
});

test("the file `initialize` makes an empty state trusted until there is a snapshot", async () => {
  const env = createTestEnvironment();
  await env.settle(env.disk.makeDirectory(DATA_DIR));
  await env.settle(putContent(env.disk, `${DATA_DIR}/initialize`, new Uint8Array(0)));
  assert.equal((await recoverServer(env, { dbAutoCreate: false })).last, 0);
  env.disk.kill();
  const { last, storage, state } = await recoverServer(env, { dbAutoCreate: false });
  assert.equal(last, 0);
  await env.settle(storage.takeSnapshot(state.source()));
  env.disk.crash();
  env.disk.setContent(`${VERSION_DIR}/snapshot.0`, null);
  assert.equal((await recoverServer(env, { dbAutoCreate: false })).last, -1);
});

test("a log without a snapshot is refused unless snapshot.trust.empty is set", async () => {
  const env = createTestEnvironment();
  await putLog(env, 1, 2, 3);
  await assert.rejects(recoverServer(env), /log\.1: there is a log, but no snapshot.*trust\.empty=true/);
  env.disk.kill();
  const server = await recoverServer(env, { trustEmptySnapshot: true });
  assert.deepEqual([server.created, server.last, server.recovered.needsSnapshot], [[1, 2, 3], 3, true]);
});

test("replays the log after the snapshot, across files and into a new epoch", async () => {
  const env = createTestEnvironment();
  await putSnapshot(env, 3);
  await putLog(env, 1, 2, 3, 4);
  await putLog(env, 5, 6, 0x1_0000_0001);
  const server = await recoverServer(env);
  assert.deepEqual(server.created, [1, 2, 3, 4, 5, 6, 0x1_0000_0001]);
  assert.equal(server.recovered.snapshot?.zxid, 3);
  assert.equal(server.recovered.replayed, 4);
});

test("reports missing transactions after the snapshot, between files and within a file", async () => {
  for (const [description, logs, message] of [
    ["after the snapshot", [[5, 6]], /log\.5: transactions 0x4 to 0x4 are missing before the record at offset 16/],
    ["between files", [[4, 5], [8]], /log\.8: transactions 0x6 to 0x7 are missing/],
    [
      "at the beginning of an epoch",
      [[4, makeZxid(1, 3)]],
      /log\.4: transactions 0x100000001 to 0x100000002 are missing/,
    ],
    ["within a file", [[4, 6]], /log\.4: transactions 0x5 to 0x5 are missing before the record at offset \d\d\d/],
  ] as const) {
    const env = createTestEnvironment();
    await putSnapshot(env, 3);
    for (const zxids of logs) await putLog(env, ...zxids);
    await assert.rejects(recoverServer(env), message, description);
  }
});

test("discards a corrupt snapshot and replays the log from the previous snapshot", async () => {
  const corruptions: Record<string, (content: Uint8Array) => Uint8Array> = {
    truncated: (content) => content.slice(0, -1),
    empty: () => new Uint8Array(0),
    "a changed byte": (content) => content.map((byte, i) => (i === 60 ? byte ^ 1 : byte)),
    "an impossible length": (content) => content.map((byte, i) => (i === 24 ? 0x7f : byte)),
    "one byte too many before the end": (content) => Uint8Array.of(...content.slice(0, -13), 0, ...content.slice(-13)),
  };
  for (const [description, change] of Object.entries(corruptions)) {
    const env = createTestEnvironment();
    await putSnapshot(env, 3);
    await putLog(env, 1, 2, 3, 4, 5, 6);
    const newest = await putSnapshot(env, 5);
    await putContentAt(env, newest, change);
    const server = await recoverServer(env);
    assert.deepEqual(server.created, [1, 2, 3, 4, 5, 6], description);
    assert.equal(server.recovered.snapshot?.zxid, 3, description);
    assert.match(server.warnings.join(), /snapshot\.5: not usable/);
  }
});

async function putContentAt(
  env: StorageTestEnvironment,
  path: string,
  change: (content: Uint8Array) => Uint8Array,
): Promise<void> {
  const content = await env.settle(contentOf(env.disk, path));
  await env.settle(putContent(env.disk, path, change(content)));
}

test("if no snapshot can be read the server does not start empty", async () => {
  const env = createTestEnvironment();
  const path = await putSnapshot(env, 3);
  await putContentAt(env, path, (content) => content.fill(0, 20, 40));
  await assert.rejects(recoverServer(env), /snapshot\.3: neither this snapshot nor any older one can be read/);
});

test("a transaction of an unknown type fails recovery with an error that names its zxid", async () => {
  const env = createTestEnvironment();
  await putSnapshot(env, 3);
  const entry = createEntry(4);
  entry[31] = 99;
  const writer = new Writer();
  writeLogHeader(writer);
  writeRecord(writer, entry);
  await putFile(env, "log.4", writer.copy());
  await assert.rejects(recoverServer(env), /transaction 4 in the log has a valid checksum but cannot be decoded/);
});

test("a read error is not treated as a corrupt snapshot", async () => {
  const env = createTestEnvironment();
  await putSnapshot(env, 3);
  await putSnapshot(env, 5);
  env.disk.fault = (operation, path) => (operation === "read" && path.includes("snapshot.5") ? "EIO" : null);
  await assert.rejects(recoverServer(env), /snapshot\.5: reading the snapshot failed.*hardware error/);
});

test("with a separate dataLogDir, logs among the snapshots and snapshots among the logs are refused", async () => {
  const env = createTestEnvironment();
  await putLog(env, 1);
  const options = { disk: env.disk, dataDir: DATA_DIR, dataLogDir: "/logs", autoCreate: true, holder: "us" };
  await assert.rejects(env.settle(DataDirectories.open(options)), pathPattern(/log\.1: a log file outside \/logs/));
  const other = { ...options, dataDir: "/logs", dataLogDir: DATA_DIR };
  await env.settle((await env.settle(DataDirectories.open(other))).release());
  await putSnapshot(env, 3);
  await assert.rejects(
    env.settle(DataDirectories.open(other)),
    pathPattern(/snapshot\.3: a snapshot file outside \/logs/),
  );
});

test("the parents of new directories are synced, also if an earlier attempt was killed at any disk operation", async () => {
  for (let operations = 0, isDone = false; !isDone; operations++) {
    const { disk, settle } = createTestEnvironment();
    const options = { disk, dataDir: "/a/b/data", dataLogDir: "/c/logs", autoCreate: true, holder: "us" };
    const unsynced = new Set(["/", "/a", "/a/b", "/a/b/data", "/c", "/c/logs"]);
    let remaining = operations;
    disk.fault = (operation, path) => {
      if (remaining-- === 0) return "EIO";
      if (operation === "syncDirectory") unsynced.delete(path);
      return null;
    };
    isDone = await settle(DataDirectories.open(options)).then(Boolean, () => false);
    disk.kill();
    if (!isDone) await settle(DataDirectories.open(options));
    assert.deepEqual([...unsynced], [], `after ${operations} operations`);
  }
});

test("a parent directory that the server may not read does not prevent a start", async () => {
  const env = createTestEnvironment();
  env.disk.fault = (operation, path) => (operation === "syncDirectory" && path === "/" ? "EACCES" : null);
  await recoverServer(env);
});

test("a locked or missing directory is refused, and closing the storage releases the lock", async () => {
  const env = createTestEnvironment();
  const server = await recoverServer(env);
  await assert.rejects(recoverServer(env), { name: "DirectoryLockedError", holder: "the test's server" });
  await env.settle(server.storage.close());
  await env.settle((await recoverServer(env)).storage.close());
  const options = { disk: env.disk, dataDir: "/none", autoCreate: false, holder: "us" };
  await assert.rejects(env.settle(DataDirectories.open(options)), /none.*does not exist.*datadir\.autocreate/);
});

test("startup removes unfinished snapshots and keeps unrelated files", async () => {
  const env = createTestEnvironment();
  await putSnapshot(env, 3);
  for (const name of ["snapshot.9.tmp", "snapshot.9.gz.tmp", "snapshot.9.12ab.tmp", "notes.tmp", "currentEpoch.tmp"]) {
    await putFile(env, name, Uint8Array.of(1));
  }
  await recoverServer(env);
  const names = await env.settle(env.disk.readDirectory(VERSION_DIR));
  assert.deepEqual(names.sort(), ["currentEpoch.tmp", "notes.tmp", "snapshot.3", "vivarium.watermark"]);
});
