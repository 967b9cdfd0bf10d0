/**
 * Tests the watermark: the last zxid that the server recorded as durable. Recovery uses it to distinguish corruption of
 * durable data from a write that a crash interrupted.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeZxid } from "@vivarium/core/protocol";
import { pathPattern } from "@vivarium/test-support";
import { checkDataDirectory, DataDirectories, type StorageConfig } from "./index.ts";
import {
  changeFile,
  flipBit,
  logContent,
  range,
  receiveSnapshot,
  watermarkZxid,
  writeAll,
} from "./testing/data-files.ts";
import {
  createTestEnvironment,
  DATA_DIR,
  type ServerRun,
  type StorageTestEnvironment,
  startServer,
  VERSION_DIR,
} from "./testing/memory-storage.ts";
import { createEntry, testStateBuilder } from "./testing/test-state.ts";

const INTERVAL_MS = 1000;
const text = (content: string) => () => new TextEncoder().encode(content);
const zeroSector = (content: Uint8Array) => content.fill(0, 1024, 1536);
/** Where the record after `zxid` starts in log.1. */
const endOf = (zxid: number): number => logContent(range(1, zxid)).length;

/** A running server with snapshot.0 and the transactions 1 to 30 in log.1. */
async function startServerWithLog(
  config: Partial<StorageConfig> = {},
  seed = 1,
): Promise<{ env: StorageTestEnvironment; server: ServerRun }> {
  const env = createTestEnvironment(seed);
  const server = await startServer(env, config);
  await env.settle(server.storage.takeSnapshot(server.state.source()));
  await writeAll(env, server, range(1, 30));
  return { env, server };
}

async function stoppedServerWithLog(): Promise<StorageTestEnvironment> {
  const { env, server } = await startServerWithLog();
  await env.settle(server.storage.close());
  return env;
}

const STOPS: Record<string, (env: StorageTestEnvironment, server: ServerRun) => Promise<void>> = {
  "a clean stop": (env, server) => env.settle(server.storage.close()),
  async "a crash after an idle interval"(env) {
    await env.clock.run(INTERVAL_MS + 10);
    env.disk.crash();
  },
};

for (const [stop, perform] of Object.entries(STOPS)) {
  for (const [name, change, damage, message] of [
    ["a zeroed sector", zeroSector, "corrupt", /intact transactions follow from offset \d+: \d+, from 0x\w+ to 0x1e/],
    ["a zeroed header", (content) => content.fill(0, 0, 512), "corrupt", /the file has no header/],
    ["a tail zeroed from a record on", (content) => content.fill(0, endOf(20)), "missing", /ends at 0x14/],
    ["a file truncated between records", (content) => content.slice(0, endOf(29)), "missing", /ends at 0x1d/],
    ["a file truncated in its last record", (content) => content.slice(0, endOf(30) - 1), "corrupt", /ends at 0x1d/],
    ["a missing file", () => null, "missing", /ends at 0x0, but transactions up to 0x1e were durable/],
  ] as [string, (content: Uint8Array) => Uint8Array | null, string, RegExp][]) {
    test(`after ${stop}, ${name} is refused and nothing is changed`, async () => {
      for (const forceSync of [true, false]) {
        const { env, server } = await startServerWithLog({ forceSync });
        await perform(env, server);
        changeFile(env, "log.1", change);
        const before = env.disk.contents();
        await assert.rejects(startServer(env), { damage, message });
        assert.deepEqual(env.disk.contents(), before);
      }
    });
  }
}

for (const [name, change] of [
  ["a zeroed sector", zeroSector],
  ["a garbled record", flipBit(1100)],
] as const) {
  test(`after the watermark, ${name} is truncated, and the removed bytes are saved and reported`, async () => {
    const { env } = await startServerWithLog();
    env.disk.kill();
    changeFile(env, "log.1", change);
    const before = env.disk.contents();
    const directories = new DataDirectories({ dataDir: DATA_DIR });
    const check = { disk: env.disk, directories, state: testStateBuilder, onWarning: () => {} };
    const checked = await env.settle(checkDataDirectory(check));
    assert.deepEqual(env.disk.contents(), before, "the check changes nothing");

    const { recovered, warnings } = await startServer(env);
    assert.deepEqual(checked, recovered);
    const offset = endOf(recovered.lastProcessedZxid);
    const copy = `/data/truncated-logs/1.log.1.from-${offset}`;
    assert.match(
      warnings.join(),
      pathPattern(new RegExp(`cut off at offset ${offset}.*intact transactions follow.*to 0x1e.*${copy}`)),
    );
    const removed = before.get(`${VERSION_DIR}/log.1`)?.subarray(offset, endOf(30));
    assert.deepEqual(env.disk.contents().get(copy)?.subarray(16), removed);
  });
}

test("only the ten newest copies of truncated tails are kept", async () => {
  const env = await stoppedServerWithLog();
  for (let round = 0; round < 12; round++) {
    changeFile(env, "log.1", (content) => Uint8Array.of(...content, 1, 2, 3));
    await env.settle((await startServer(env)).storage.close());
  }
  const names = await env.settle(env.disk.readDirectory("/data/truncated-logs"));
  const newest = Array.from({ length: 10 }, (_, i) => `${i + 3}.log.1.from-${endOf(30)}`);
  assert.deepEqual(names.sort(), newest.sort());
});

test("recovery from a power failure never needs an operator, even without forceSync", async () => {
  for (let seed = 0; seed < 40; seed++) {
    const config = { forceSync: seed % 4 === 0, watermarkIntervalMs: 5, txnLogSizeLimitInKb: 2 };
    const { env, server } = await startServerWithLog(config, seed);
    env.disk.syncDelayMs = 2;
    for (const zxid of range(31, 31 + env.random.int(60))) {
      server.write(zxid, 200);
      await env.clock.run(env.random.int(3));
    }
    env.disk.crash();
    server.clock.kill();
    const durable = (await watermarkZxid(env)) as number;
    assert.ok((await startServer(env, config)).recovered.lastProcessedZxid >= durable, `seed ${seed}`);
  }
});

for (const [name, shorten, last] of [
  ["a truncation", (env, server) => env.settle(server.storage.truncate(10)), 10],
  ["a SNAP sync to an earlier zxid", (env, server) => receiveSnapshot(env, server, 10), 10],
  ["a SNAP sync to a later zxid", (env, server) => receiveSnapshot(env, server, 50), 50],
] as [string, (env: StorageTestEnvironment, server: ServerRun) => Promise<void>, number][]) {
  test(`a crash at any step of ${name} does not look like lost data`, async () => {
    for (let allowed = 0, isDone = false; !isDone; allowed++) {
      const { env, server } = await startServerWithLog();
      await env.clock.run(INTERVAL_MS + 10);
      let operations = 0;
      env.disk.fault = () => (operations++ < allowed ? null : "EIO");
      isDone = await shorten(env, server).then(
        () => true,
        () => false,
      );
      env.disk.crash();
      env.disk.fault = () => null;
      const { lastProcessedZxid } = (await startServer(env)).recovered;
      assert.ok((isDone ? [last] : [30, last]).includes(lastProcessedZxid), `after ${allowed} operations`);
    }
  });
}

test("a truncation does not cut the log at damage before its target", async () => {
  const { env, server } = await startServerWithLog();
  changeFile(env, "log.1", zeroSector);
  await assert.rejects(env.settle(server.storage.truncate(25)), {
    damage: "corrupt",
    message: /cannot be truncated/,
  });
});

function joinEpoch(env: StorageTestEnvironment): void {
  for (const name of ["acceptedEpoch", "currentEpoch"]) changeFile(env, name, text("1"));
}

function withLaterTime(zxid: number): Uint8Array {
  const entry = createEntry(zxid);
  new DataView(entry.buffer).setBigInt64(20, 1_800_000_000_000n);
  return entry;
}

for (const [name, run, last] of [
  ["appended", (env) => changeFile(env, "log.1f", () => logContent([31, 32])), 32],
  [
    "truncated",
    (env) => {
      joinEpoch(env);
      changeFile(env, "log.1", () => logContent(range(1, 20)));
    },
    20,
  ],
  [
    "truncated and continued in a new epoch",
    (env) => {
      joinEpoch(env);
      changeFile(env, "log.1", () => logContent(range(1, 20)));
      changeFile(env, "log.100000001", () => logContent([makeZxid(1, 1)]));
    },
    makeZxid(1, 1),
  ],
  ["started a shorter history", (env) => changeFile(env, "log.1", () => logContent([withLaterTime(1)])), 1],
  ["deleted the watermark", (env) => changeFile(env, "vivarium.watermark", () => null), 30],
  ["damaged the watermark", (env) => changeFile(env, "vivarium.watermark", flipBit(20)), 30],
] as [string, (env: StorageTestEnvironment) => void, number][]) {
  test(`the server starts after another program has ${name}, and writes a new watermark`, async () => {
    const env = await stoppedServerWithLog();
    run(env);
    assert.equal((await startServer(env)).recovered.lastProcessedZxid, last);
    assert.equal(await watermarkZxid(env), last);
  });
}

test("corruption in what another program appended after a clean stop is refused", async () => {
  const env = await stoppedServerWithLog();
  changeFile(env, "log.1f", () => flipBit(100)(logContent(range(31, 35))));
  await assert.rejects(startServer(env), { damage: "corrupt", message: /log\.1f: the record at offset 16 is corrupt/ });
});

test("a crash at any step of storing an epoch does not make the watermark stale", async () => {
  for (let allowed = 0, isDone = false; !isDone; allowed++) {
    const { env, server } = await startServerWithLog();
    await env.clock.run(INTERVAL_MS + 10);
    let operations = 0;
    env.disk.fault = () => (operations++ < allowed ? null : "EIO");
    isDone = await env.settle(server.storage.epochs.setAcceptedEpoch(1)).then(
      () => true,
      () => false,
    );
    env.disk.crash();
    env.disk.fault = () => null;
    changeFile(env, "log.1", () => null);
    await assert.rejects(startServer(env), { damage: "missing" }, `after ${allowed} operations`);
  }
});

test("a directory that lost everything but the watermark starts empty only with the file `initialize`", async () => {
  const env = await stoppedServerWithLog();
  for (const name of ["log.1", "snapshot.0"]) changeFile(env, name, () => null);
  await assert.rejects(startServer(env), {
    damage: "missing",
    message: /there is no data.*mounted.*on purpose.*--accept-data/,
  });
  env.disk.kill();
  env.disk.setContent("/data/initialize", new Uint8Array(0));
  assert.equal((await startServer(env)).recovered.lastProcessedZxid, 0);
});

test("damage below the watermark is refused if a snapshot covers the damaged records but not the later transactions", async () => {
  for (const change of [zeroSector, flipBit(1100)]) {
    const { env, server } = await startServerWithLog();
    await env.settle(server.storage.takeSnapshot(server.state.source()));
    await env.clock.run(INTERVAL_MS + 10);
    env.disk.crash();
    changeFile(env, "log.1", () => change(logContent(range(1, 31))));
    await assert.rejects(startServer(env), { damage: "corrupt", message: /intact transactions follow.*to 0x1f/ });
  }
});

test("damage in a log that a snapshot covers loses nothing", async () => {
  for (const change of [zeroSector, flipBit(1100), flipBit(0), () => null]) {
    const { env, server } = await startServerWithLog();
    await env.settle(server.storage.takeSnapshot(server.state.source()));
    await env.settle(server.storage.close());
    changeFile(env, "log.1", change);
    const next = await startServer(env);
    await writeAll(env, next, [31]);
    env.disk.crash();
    assert.deepEqual((await startServer(env)).state.createdZxids(), range(1, 31));
  }
});

test("the watermark is written once per interval, and a failure to write it only warns", async () => {
  const { env, server } = await startServerWithLog();
  let attempts = 0;
  env.disk.fault = (operation, path) => (operation === "rename" && /watermark/.test(path) && ++attempts ? "EIO" : null);
  for (const zxid of range(31, 55)) {
    await writeAll(env, server, [zxid]);
    await env.clock.run(INTERVAL_MS / 10);
  }
  assert.deepEqual([attempts, server.errors, server.warnings.length], [2, [], 1]);
  env.disk.fault = () => null;
  await env.clock.run(INTERVAL_MS);
  assert.equal(await watermarkZxid(env), 55);
});

test("a flipped bit in an epoch file is refused or leaves an epoch that is at least as high", async () => {
  const damages = [() => null, () => Uint8Array.of(0)];
  const flips = range(0, 7).map((bit) => (content: Uint8Array) => content.map((byte) => byte ^ (1 << bit)));
  for (const name of ["acceptedEpoch", "currentEpoch"]) {
    for (const change of [...damages, ...flips]) {
      const { env, server } = await startServerWithLog();
      await env.settle(server.storage.epochs.setAcceptedEpoch(5));
      await env.settle(server.storage.epochs.setCurrentEpoch(5));
      await env.settle(server.storage.close());
      changeFile(env, name, change);
      const { epochs } = (await startServer(env)).storage;
      await env.settle(epochs.load(30)).then(
        () => assert.ok(epochs.currentEpoch === 5 && epochs.acceptedEpoch >= 5, name),
        (error) => assert.equal(error.damage, "epoch"),
      );
    }
  }
});
