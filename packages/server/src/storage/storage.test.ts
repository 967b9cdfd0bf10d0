/** Tests Storage as the server uses it: scheduled snapshots, purging, truncation, epochs and failures. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EpochFiles } from "./index.ts";
import {
  contentOf,
  makeWorld,
  putContent,
  type ServerRun,
  start,
  VERSION_DIR,
  type World,
} from "./testing/memory-storage.ts";

async function write(world: World, server: ServerRun, first: number, last: number): Promise<void> {
  for (let zxid = first; zxid <= last; zxid++) {
    server.write(zxid);
    if (zxid % 3 === 0) await world.settle(server.storage.drained());
  }
  await world.clock.run(10);
}

const filesOf = async (world: World) => (await world.settle(world.disk.readDirectory(VERSION_DIR))).sort();

test("a snapshot is taken every snapCount/2 to snapCount transactions, each with a new log file", async () => {
  const world = makeWorld();
  const server = await start(world, { snapCount: 20 });
  await write(world, server, 1, 100);
  const names = await filesOf(world);
  const snapshots = names.filter((name) => name.startsWith("snapshot."));
  const logs = names.filter((name) => name.startsWith("log."));
  assert.ok(snapshots.length >= 5 && snapshots.length <= 10, names.join(" "));
  assert.equal(logs.length, snapshots.length + 1);
  assert.deepEqual(server.errors, []);
});

test("a snapshot is taken when the log reaches snapSizeLimitInKb", async () => {
  const world = makeWorld();
  const server = await start(world, { snapSizeLimitInKb: 8 });
  for (let zxid = 1; zxid <= 40; zxid++) server.write(zxid, 1000);
  await world.clock.run(100);
  assert.ok((await filesOf(world)).some((name) => name.startsWith("snapshot.")));
});

test("purge keeps the newest complete snapshots and the logs they need", async () => {
  const world = makeWorld();
  const server = await start(world, { snapCount: 20, snapRetainCount: 3 });
  await write(world, server, 1, 120);
  const before = await filesOf(world);
  const snapshots = before
    .filter((name) => name.startsWith("snapshot."))
    .map((name) => Number.parseInt(name.slice(9), 16))
    .sort((a, b) => b - a);
  const newest = `${VERSION_DIR}/snapshot.${snapshots[0]?.toString(16)}`;
  const content = await world.settle(contentOf(world.disk, newest));
  await world.settle(putContent(world.disk, newest, content.slice(0, -2)));
  const deleted = await world.settle(server.storage.purge());
  const after = await filesOf(world);
  assert.deepEqual([...after, ...deleted.map((path) => path.split("/").at(-1))].sort(), before);
  const kept = snapshots.slice(0, 4).map((zxid) => `snapshot.${zxid.toString(16)}`);
  assert.deepEqual(after.filter((name) => name.startsWith("snapshot.")).sort(), kept.sort());
  world.disk.kill();
  for (const name of kept.slice(0, 2)) await world.settle(world.disk.unlink(`${VERSION_DIR}/${name}`));
  const next = await start(world, { trustEmptySnapshot: false });
  assert.equal(next.recovered.lastProcessedZxid, 120);
  assert.equal(next.state.createdZxids().length, 120);
});

test("purging runs immediately and then every purgeIntervalHours", async () => {
  const world = makeWorld();
  const server = await start(world, { snapCount: 20, purgeIntervalHours: 2 });
  await write(world, server, 1, 100);
  server.storage.startPurging();
  await world.clock.run(10);
  const snapshots = async () => (await filesOf(world)).filter((name) => name.startsWith("snapshot.")).length;
  assert.equal(await snapshots(), 3);
  await write(world, server, 101, 200);
  assert.ok((await snapshots()) > 3);
  await world.clock.run(2 * 3600 * 1000);
  assert.equal(await snapshots(), 3);
  await world.settle(server.storage.close());
  assert.equal(world.clock.nextDueMs(), null);
});

for (const cutAfter of [7, 33, 60, 99]) {
  test(`truncate after ${cutAfter}: removes later transactions and snapshots, and writing continues`, async () => {
    const world = makeWorld();
    const server = await start(world, { snapCount: 20 });
    await world.settle(server.storage.takeSnapshot(server.state.source()));
    await write(world, server, 1, 100);
    await world.settle(server.storage.truncate(cutAfter));
    world.disk.crash();
    const next = await start(world, { snapCount: 20, trustEmptySnapshot: false });
    assert.equal(next.recovered.lastProcessedZxid, cutAfter);
    assert.equal(Math.max(...next.state.createdZxids()), cutAfter);
    await write(world, next, cutAfter + 1, cutAfter + 5);
    world.disk.crash();
    assert.equal((await start(world)).recovered.lastProcessedZxid, cutAfter + 5);
  });
}

test("truncate to before the oldest snapshot is refused and changes nothing", async () => {
  const world = makeWorld();
  const server = await start(world);
  await write(world, server, 1, 10);
  await world.settle(server.storage.takeSnapshot(server.state.source()));
  const before = await filesOf(world);
  await assert.rejects(
    world.settle(server.storage.truncate(5)),
    /rollback to transaction 5, but no snapshot is that old/,
  );
  assert.deepEqual(await filesOf(world), before);
});

const EPOCH = 2 ** 32;

/** Simulates a SNAP sync: replaces the stored state with one at `zxid`. */
async function replaceAt(world: World, server: ServerRun, zxid: number): Promise<void> {
  await world.settle(server.storage.drained());
  server.state.lastZxid = zxid;
  await world.settle(server.storage.replace(server.state.source()));
}

test("replace: stores the new state, and the log continues from it", async () => {
  const world = makeWorld();
  const server = await start(world);
  await world.settle(server.storage.takeSnapshot(server.state.source()));
  await write(world, server, 1, 10);
  await replaceAt(world, server, 20);
  await write(world, server, 21, 25);
  world.disk.crash();
  const next = await start(world, { trustEmptySnapshot: false });
  assert.equal(next.recovered.lastProcessedZxid, 25);
  assert.equal(next.recovered.snapshot?.zxid, 20);
});

test("replace with an older state removes all files, even if no snapshot is that old", async () => {
  const world = makeWorld();
  const server = await start(world);
  await write(world, server, 1, 10);
  await world.settle(server.storage.takeSnapshot(server.state.source()));
  await replaceAt(world, server, 5);
  world.disk.crash();
  const next = await start(world, { trustEmptySnapshot: false });
  assert.deepEqual([next.recovered.lastProcessedZxid, next.recovered.snapshot?.zxid], [5, 5]);
  assert.deepEqual(await filesOf(world), ["snapshot.5", "vivarium.watermark"]);
});

test("readLog never crosses a gap that only a snapshot covers, even into a new epoch", async () => {
  const world = makeWorld();
  const server = await start(world);
  await world.settle(server.storage.takeSnapshot(server.state.source()));
  await write(world, server, 1, 10);
  await replaceAt(world, server, 20);
  await write(world, server, EPOCH + 1, EPOCH + 3);
  const read = (after: number) => world.settle(server.storage.readLog(after, () => true));
  await assert.rejects(read(4), /the server continued from a snapshot/);
  assert.equal(await read(20), EPOCH + 3);
});

test("readLog visits only flushed transactions after a zxid while writes are in flight", async () => {
  const world = makeWorld();
  const server = await start(world, { txnLogSizeLimitInKb: 1 });
  await write(world, server, 1, 30);
  world.disk.syncDelayMs = 100;
  for (let zxid = 31; zxid <= 35; zxid++) server.write(zxid);
  await world.clock.run(5);
  const seen: number[] = [];
  const last = await world.settle(server.storage.readLog(12, (_, zxid) => seen.push(zxid) > 0));
  assert.equal(last, 30);
  assert.deepEqual(
    seen,
    Array.from({ length: 18 }, (_, i) => i + 13),
  );
});

test("a failed snapshot leaves no file and names it in the error, and the next snapshot succeeds", async () => {
  const world = makeWorld();
  const server = await start(world);
  await write(world, server, 1, 5);
  for (const operation of ["open", "write", "datasync", "rename", "syncDirectory"] as const) {
    world.disk.fault = (what) => (what === operation ? "ENOSPC" : null);
    const failing = world.settle(server.storage.takeSnapshot(server.state.source()));
    await assert.rejects(failing, /snapshot\.5: writing a snapshot failed.*Free some space/, operation);
    world.disk.fault = () => null;
    assert.ok(!(await filesOf(world)).some((name) => name.endsWith(".tmp")));
  }
  const file = await world.settle(server.storage.takeSnapshot(server.state.source()));
  assert.equal(file?.path, `${VERSION_DIR}/snapshot.5`);
});

test("a snapshot on a slow disk is abandoned without waiting, and another is due with the next transaction", async () => {
  const world = makeWorld();
  const server = await start(world);
  await write(world, server, 1, 5);
  const slow = (operation: string, path: string) => operation === "datasync" && path.includes("snapshot");
  const { perform } = world.disk;
  world.disk.perform = function (operation, path, act, delayMs) {
    return perform.call(this, operation, path, act, slow(operation, path) ? 60_000 : delayMs) as never;
  };
  const abandoned = server.storage.takeSnapshot(server.state.source());
  await world.clock.run(100);
  const startMs = world.clock.monotonicMs();
  server.storage.abandonSnapshot();
  await world.settle(server.storage.drained());
  assert.ok(world.clock.monotonicMs() - startMs < 100);
  assert.equal(server.storage.snapshotRunning, false);
  world.disk.perform = perform;
  server.write(6);
  assert.equal(server.storage.snapshotRunning, true);
  await world.clock.run(1000);
  const snapshots = async () => (await filesOf(world)).filter((name) => name.startsWith("snapshot"));
  assert.equal(
    (await snapshots()).includes("snapshot.5"),
    true,
    "while the disk is still writing the abandoned snapshot",
  );
  assert.equal(await world.settle(abandoned), null);
  assert.deepEqual(await snapshots(), ["snapshot.5"]);
});

test("a snapshot that is already complete when abandoned is still renamed", async () => {
  const world = makeWorld();
  const server = await start(world);
  await write(world, server, 1, 5);
  let isNamed = false;
  world.disk.fault = (operation) => {
    if (operation === "rename" && !isNamed) {
      isNamed = true;
      server.storage.abandonSnapshot();
    }
    return null;
  };
  const file = await world.settle(server.storage.takeSnapshot(server.state.source()));
  assert.equal(file?.path, `${VERSION_DIR}/snapshot.5`);
});

test("one snapshot at a time: a second request gets the first one's file", async () => {
  const world = makeWorld();
  const server = await start(world);
  await write(world, server, 1, 5);
  const first = server.storage.takeSnapshot(server.state.source());
  assert.equal(server.storage.snapshotRunning, true);
  const closed: string[] = [];
  const second = server.storage.takeSnapshot({ ...server.state.source(), close: () => void closed.push("second") });
  assert.deepEqual(closed, ["second"]);
  assert.deepEqual(await world.settle(second), await world.settle(first));
  assert.equal(server.storage.snapshotRunning, false);
});

test("sizes reports the total size of the files", async () => {
  const world = makeWorld();
  const server = await start(world, { preAllocSizeKb: 64 });
  await write(world, server, 1, 5);
  const { dataLogDirBytes } = await world.settle(server.storage.sizes());
  const watermark = await world.settle(contentOf(world.disk, `${VERSION_DIR}/vivarium.watermark`));
  assert.equal(dataLogDirBytes, 16 + 64 * 1024 + watermark.length);
});

test("epochs are derived from the last zxid, survive restarts, and are refused if they contradict the log", async () => {
  const world = makeWorld();
  const { disk, settle } = world;
  await settle(disk.makeDirectory(VERSION_DIR));
  const load = async (lastZxid: number) => {
    const epochs = new EpochFiles(disk, VERSION_DIR);
    await settle(epochs.load(lastZxid));
    return epochs;
  };
  const epochs = await load(3 * 2 ** 32 + 7);
  assert.deepEqual([epochs.currentEpoch, epochs.acceptedEpoch], [3, 3]);
  await settle(epochs.setAcceptedEpoch(5));
  await settle(epochs.setCurrentEpoch(4));
  assert.equal(new TextDecoder().decode(await settle(contentOf(disk, `${VERSION_DIR}/currentEpoch`))), "4");
  disk.crash();
  const again = await load(4 * 2 ** 32);
  assert.deepEqual([again.currentEpoch, again.acceptedEpoch], [4, 5]);
  await assert.rejects(load(6 * 2 ** 32 + 1), /currentEpoch: it says 4, but the log is of epoch 6, and only 5 was/);
  await settle(putContent(disk, `${VERSION_DIR}/currentEpoch.tmp`, new Uint8Array(0)));
  const cutShort = await load(5 * 2 ** 32 + 1);
  assert.deepEqual([cutShort.currentEpoch, cutShort.acceptedEpoch], [4, 5], "an interrupted sync with the leader");
  await settle(putContent(disk, `${VERSION_DIR}/currentEpoch.tmp`, new TextEncoder().encode("5")));
  assert.equal((await load(5 * 2 ** 32 + 1)).currentEpoch, 5);
  await settle(putContent(disk, `${VERSION_DIR}/acceptedEpoch`, new TextEncoder().encode("2")));
  await assert.rejects(load(0), /acceptedEpoch: it says 2, less than currentEpoch 5/);
  await settle(putContent(disk, `${VERSION_DIR}/acceptedEpoch`, new TextEncoder().encode(" 7")));
  await assert.rejects(load(0), /acceptedEpoch: expected a decimal number, but found " 7"/);
});

test("a missing acceptedEpoch is not recreated with a value below currentEpoch", async () => {
  const { disk, settle } = makeWorld();
  disk.setContent("/currentEpoch", new TextEncoder().encode("2"));
  await assert.rejects(settle(new EpochFiles(disk, "/").load(0)), /acceptedEpoch: the file is missing/);
  assert.deepEqual([...disk.contents().keys()], ["/currentEpoch"]);
});

test("concurrent epoch updates are written in order", async () => {
  const world = makeWorld();
  const epochs = new EpochFiles(world.disk, "/");
  await world.settle(epochs.load(0));
  await world.settle(Promise.all([epochs.setAcceptedEpoch(1), epochs.setAcceptedEpoch(2)]));
  assert.equal(epochs.acceptedEpoch, 2);
  assert.equal(new TextDecoder().decode(await world.settle(contentOf(world.disk, "/acceptedEpoch"))), "2");
});

test("an epoch that could not be written does not take effect", async () => {
  const world = makeWorld();
  const epochs = new EpochFiles(world.disk, "/");
  await world.settle(epochs.load(0));
  world.disk.fault = (operation) => (operation === "datasync" ? "EIO" : null);
  await assert.rejects(world.settle(epochs.setAcceptedEpoch(1)), /acceptedEpoch: writing failed/);
  assert.equal(epochs.acceptedEpoch, 0);
});
