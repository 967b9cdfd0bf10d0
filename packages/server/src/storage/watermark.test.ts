/** The watermark separates corruption of durable data from a write that a crash interrupted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeZxid } from "@vivarium/core/protocol";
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
import { DATA_DIR, makeWorld, type ServerRun, start, VERSION_DIR, type World } from "./testing/memory-storage.ts";
import { createEntry, testStateBuilder } from "./testing/test-state.ts";

const INTERVAL_MS = 1000;
const text = (content: string) => () => new TextEncoder().encode(content);
const zeroSector = (content: Uint8Array) => content.fill(0, 1024, 1536);
/** Where the record after `zxid` starts in log.1. */
const endOf = (zxid: number): number => logContent(range(1, zxid)).length;

/** A running server with snapshot.0 and the transactions 1 to 30 in log.1. */
async function written(config: Partial<StorageConfig> = {}, seed = 1): Promise<{ world: World; server: ServerRun }> {
  const world = makeWorld(seed);
  const server = await start(world, config);
  await world.settle(server.storage.takeSnapshot(server.state.source()));
  await writeAll(world, server, range(1, 30));
  return { world, server };
}

async function stopped(): Promise<World> {
  const { world, server } = await written();
  await world.settle(server.storage.close());
  return world;
}

const STOPS: Record<string, (world: World, server: ServerRun) => Promise<void>> = {
  "a clean stop": (world, server) => world.settle(server.storage.close()),
  async "a crash after an idle interval"(world) {
    await world.clock.run(INTERVAL_MS + 10);
    world.disk.crash();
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
        const { world, server } = await written({ forceSync });
        await perform(world, server);
        changeFile(world, "log.1", change);
        const before = world.disk.contents();
        await assert.rejects(start(world), { damage, message });
        assert.deepEqual(world.disk.contents(), before);
      }
    });
  }
}

for (const [name, change] of [
  ["a zeroed sector", zeroSector],
  ["a garbled record", flipBit(1100)],
] as const) {
  test(`beyond the watermark, ${name} is truncated, kept and reported`, async () => {
    const { world } = await written();
    world.disk.kill();
    changeFile(world, "log.1", change);
    const before = world.disk.contents();
    const directories = new DataDirectories({ dataDir: DATA_DIR });
    const check = { disk: world.disk, directories, state: testStateBuilder, onWarning: () => {} };
    const checked = await world.settle(checkDataDirectory(check));
    assert.deepEqual(world.disk.contents(), before, "the check changes nothing");

    const { recovered, warnings } = await start(world);
    assert.deepEqual(checked, recovered);
    const offset = endOf(recovered.lastProcessedZxid);
    const copy = `/data/truncated-logs/1.log.1.from-${offset}`;
    assert.match(
      warnings.join(),
      new RegExp(`cut off at offset ${offset}.*intact transactions follow.*to 0x1e.*${copy}`),
    );
    const removed = before.get(`${VERSION_DIR}/log.1`)?.subarray(offset, endOf(30));
    assert.deepEqual(world.disk.contents().get(copy)?.subarray(16), removed);
  });
}

test("only the newest copies of truncated tails are kept", async () => {
  const world = await stopped();
  for (let round = 0; round < 4; round++) {
    changeFile(world, "log.1", (content) => Uint8Array.of(...content, 1, 2, 3));
    await world.settle((await start(world, { truncatedLogRetainCount: 2 })).storage.close());
  }
  const names = await world.settle(world.disk.readDirectory("/data/truncated-logs"));
  assert.deepEqual(names.sort(), [`3.log.1.from-${endOf(30)}`, `4.log.1.from-${endOf(30)}`]);
});

test("recovery from a power failure never needs an operator, even without forceSync", async () => {
  for (let seed = 0; seed < 40; seed++) {
    const config = { forceSync: seed % 4 === 0, watermarkIntervalMs: 5, txnLogSizeLimitInKb: 2 };
    const { world, server } = await written(config, seed);
    world.disk.syncDelayMs = 2;
    for (const zxid of range(31, 31 + world.random.int(60))) {
      server.write(zxid, 200);
      await world.clock.run(world.random.int(3));
    }
    world.disk.crash();
    server.clock.isKilled = true;
    const durable = (await watermarkZxid(world)) as number;
    assert.ok((await start(world, config)).recovered.lastProcessedZxid >= durable, `seed ${seed}`);
  }
});

for (const [name, shorten, last] of [
  ["a truncation", (world, server) => world.settle(server.storage.truncate(10)), 10],
  ["a SNAP sync to an earlier zxid", (world, server) => receiveSnapshot(world, server, 10), 10],
  ["a SNAP sync to a later zxid", (world, server) => receiveSnapshot(world, server, 50), 50],
] as [string, (world: World, server: ServerRun) => Promise<void>, number][]) {
  test(`a crash at any step of ${name} does not look like lost data`, async () => {
    for (let allowed = 0, isDone = false; !isDone; allowed++) {
      const { world, server } = await written();
      await world.clock.run(INTERVAL_MS + 10);
      let operations = 0;
      world.disk.fault = () => (operations++ < allowed ? null : "EIO");
      isDone = await shorten(world, server).then(
        () => true,
        () => false,
      );
      world.disk.crash();
      world.disk.fault = () => null;
      const { lastProcessedZxid } = (await start(world)).recovered;
      assert.ok((isDone ? [last] : [30, last]).includes(lastProcessedZxid), `after ${allowed} operations`);
    }
  });
}

test("a truncation does not cut the log at damage before its target", async () => {
  const { world, server } = await written();
  changeFile(world, "log.1", zeroSector);
  await assert.rejects(world.settle(server.storage.truncate(25)), {
    damage: "corrupt",
    message: /cannot be truncated/,
  });
});

function joinEpoch(world: World): void {
  for (const name of ["acceptedEpoch", "currentEpoch"]) changeFile(world, name, text("1"));
}

function withLaterTime(zxid: number): Uint8Array {
  const entry = createEntry(zxid);
  new DataView(entry.buffer).setBigInt64(20, 1_800_000_000_000n);
  return entry;
}

for (const [name, run, last] of [
  ["appended", (world) => changeFile(world, "log.1f", () => logContent([31, 32])), 32],
  [
    "truncated",
    (world) => {
      joinEpoch(world);
      changeFile(world, "log.1", () => logContent(range(1, 20)));
    },
    20,
  ],
  [
    "truncated and continued in a new epoch",
    (world) => {
      joinEpoch(world);
      changeFile(world, "log.1", () => logContent(range(1, 20)));
      changeFile(world, "log.100000001", () => logContent([makeZxid(1, 1)]));
    },
    makeZxid(1, 1),
  ],
  ["started a shorter history", (world) => changeFile(world, "log.1", () => logContent([withLaterTime(1)])), 1],
  ["deleted the watermark", (world) => changeFile(world, "vivarium.watermark", () => null), 30],
  ["damaged the watermark", (world) => changeFile(world, "vivarium.watermark", flipBit(20)), 30],
] as [string, (world: World) => void, number][]) {
  test(`the server starts after another program has ${name}, and writes a new watermark`, async () => {
    const world = await stopped();
    run(world);
    assert.equal((await start(world)).recovered.lastProcessedZxid, last);
    assert.equal(await watermarkZxid(world), last);
  });
}

test("corruption in what another program appended after a clean stop is refused", async () => {
  const world = await stopped();
  changeFile(world, "log.1f", () => flipBit(100)(logContent(range(31, 35))));
  await assert.rejects(start(world), { damage: "corrupt", message: /log\.1f: the record at offset 16 is corrupt/ });
});

test("a crash at any step of storing an epoch does not make the watermark stale", async () => {
  for (let allowed = 0, isDone = false; !isDone; allowed++) {
    const { world, server } = await written();
    await world.clock.run(INTERVAL_MS + 10);
    let operations = 0;
    world.disk.fault = () => (operations++ < allowed ? null : "EIO");
    isDone = await world.settle(server.storage.epochs.setAcceptedEpoch(1)).then(
      () => true,
      () => false,
    );
    world.disk.crash();
    world.disk.fault = () => null;
    changeFile(world, "log.1", () => null);
    await assert.rejects(start(world), { damage: "missing" }, `after ${allowed} operations`);
  }
});

test("a directory that lost everything but the watermark starts empty only with the file `initialize`", async () => {
  const world = await stopped();
  for (const name of ["log.1", "snapshot.0"]) changeFile(world, name, () => null);
  await assert.rejects(start(world), {
    damage: "missing",
    message: /there is no data.*on purpose.*move vivarium\.watermark/,
  });
  world.disk.kill();
  world.disk.setContent("/data/initialize", new Uint8Array(0));
  assert.equal((await start(world)).recovered.lastProcessedZxid, 0);
});

test("damage below the watermark is refused if a snapshot covers the damaged records but not the later transactions", async () => {
  for (const change of [zeroSector, flipBit(1100)]) {
    const { world, server } = await written();
    await world.settle(server.storage.takeSnapshot(server.state.source()));
    await world.clock.run(INTERVAL_MS + 10);
    await writeAll(world, server, [31]);
    world.disk.crash();
    changeFile(world, "log.1", change);
    await assert.rejects(start(world), { damage: "corrupt", message: /intact transactions follow.*to 0x1f/ });
  }
});

test("damage in a log that a snapshot covers loses nothing", async () => {
  for (const change of [zeroSector, flipBit(1100), flipBit(0), () => null]) {
    const { world, server } = await written();
    await world.settle(server.storage.takeSnapshot(server.state.source()));
    await world.settle(server.storage.close());
    changeFile(world, "log.1", change);
    const next = await start(world);
    await writeAll(world, next, [31]);
    world.disk.crash();
    assert.deepEqual((await start(world)).state.createdZxids(), range(1, 31));
  }
});

test("the watermark is written once per interval, and a failure to write it only warns", async () => {
  const { world, server } = await written();
  let attempts = 0;
  world.disk.fault = (operation, path) =>
    operation === "rename" && /watermark/.test(path) && ++attempts ? "EIO" : null;
  for (const zxid of range(31, 55)) {
    await writeAll(world, server, [zxid]);
    await world.clock.run(INTERVAL_MS / 10);
  }
  assert.deepEqual([attempts, server.errors, server.warnings.length], [2, [], 1]);
  world.disk.fault = () => null;
  await world.clock.run(INTERVAL_MS);
  assert.equal(await watermarkZxid(world), 55);
});

test("a flipped bit in an epoch file is refused or leaves an epoch that is at least as high", async () => {
  const damages = [() => null, () => Uint8Array.of(0)];
  const flips = range(0, 7).map((bit) => (content: Uint8Array) => content.map((byte) => byte ^ (1 << bit)));
  for (const name of ["acceptedEpoch", "currentEpoch"]) {
    for (const change of [...damages, ...flips]) {
      const { world, server } = await written();
      await world.settle(server.storage.epochs.setAcceptedEpoch(5));
      await world.settle(server.storage.epochs.setCurrentEpoch(5));
      await world.settle(server.storage.close());
      changeFile(world, name, change);
      const { epochs } = (await start(world)).storage;
      await world.settle(epochs.load(30)).then(
        () => assert.ok(epochs.currentEpoch === 5 && epochs.acceptedEpoch >= 5, name),
        (error) => assert.equal(error.damage, "epoch"),
      );
    }
  }
});
