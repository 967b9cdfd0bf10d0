/** Tests gaps in the log. A gap is valid if a snapshot covers it, but the log is never replayed across it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeZxid, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { changeFile, flipBit, range, receiveSnapshot, writeAll } from "./testing/data-files.ts";
import { makeWorld, type ServerRun, start, type World } from "./testing/memory-storage.ts";

const FIRST_EPOCH = range(makeZxid(1, 1), makeZxid(1, 5));

async function afterFirstEpoch(): Promise<{ world: World; server: ServerRun }> {
  const world = makeWorld();
  const server = await start(world);
  await world.settle(server.storage.takeSnapshot(server.state.source()));
  await writeAll(world, server, FIRST_EPOCH);
  return { world, server };
}

const removeWatermark = (world: World): void => changeFile(world, "vivarium.watermark", () => null);

for (const [name, received, later] of [
  ["within an epoch", makeZxid(1, 20), [makeZxid(1, 21)]],
  ["followed by a new epoch", makeZxid(1, 20), [makeZxid(2, 1)]],
  ["at the start of an epoch", makeZxid(2, 0), [makeZxid(2, 1)]],
  ["with no later write", makeZxid(1, 20), []],
] as [string, Zxid, Zxid[]][]) {
  const snapshot = `snapshot.${zxidHex(received)}`;
  const synced = async (): Promise<World> => {
    const { world, server } = await afterFirstEpoch();
    await receiveSnapshot(world, server, received);
    await writeAll(world, server, later);
    world.disk.crash();
    return world;
  };

  test(`a SNAP sync ${name}: the member recovers, and its log is not read across the gap`, async () => {
    const world = await synced();
    const { recovered, storage } = await start(world);
    assert.equal(recovered.lastProcessedZxid, later[0] ?? received);
    const gap = world.settle(storage.readLog(makeZxid(1, 2), () => true));
    await assert.rejects(gap, { damage: "gap", coveredBy: received });
  });

  for (const [loss, change] of [
    ["damaged", flipBit(30)],
    ["deleted", () => null],
  ] as const) {
    test(`a SNAP sync ${name}: recovery refuses if the received snapshot is ${loss}`, async () => {
      const world = await synced();
      changeFile(world, snapshot, change);
      await assert.rejects(start(world), { damage: /gap|corrupt|missing/ });
    });
  }

  test(`a SNAP sync by Apache ${name}: the name of the damaged snapshot shows the gap`, async () => {
    const world = await synced();
    removeWatermark(world);
    changeFile(world, snapshot, flipBit(30));
    await assert.rejects(start(world), { damage: /gap|corrupt/ });
  });

  test(`a SNAP sync by Apache ${name}: the first start records the gap`, async () => {
    const world = await synced();
    removeWatermark(world);
    await world.settle((await start(world)).storage.close());
    changeFile(world, snapshot, () => null);
    await assert.rejects(start(world), { damage: /gap|missing/ });
  });
}

test("the state that a snapshot replaced is not rebuilt from the log, even if the log reaches its zxid", async () => {
  const { world, server } = await afterFirstEpoch();
  await receiveSnapshot(world, server, makeZxid(1, 5));
  world.disk.crash();
  changeFile(world, "snapshot.100000005", flipBit(30));
  await assert.rejects(start(world), { damage: "gap" });
});

/** Three log files, of which the second ends epoch 1 and the third starts epoch 2. */
async function twoEpochs(): Promise<World> {
  const { world, server } = await afterFirstEpoch();
  for (const zxid of [makeZxid(1, 6), makeZxid(2, 1)]) {
    server.storage.rollLog();
    await writeAll(world, server, [zxid]);
  }
  await world.settle(server.storage.close());
  return world;
}

test("the first transaction of an epoch must have the same predecessor as when it was written", async () => {
  const world = await twoEpochs();
  changeFile(world, "log.100000006", () => null);
  await assert.rejects(start(world), {
    damage: "gap",
    coveredBy: null,
    message: /after 0x100000005 up to 0x100000006/,
  });
});

test("an epoch boundary is reported as unproven only if the watermark does not record it", async () => {
  const world = await twoEpochs();
  const first = await start(world);
  assert.deepEqual(first.recovered.unprovenBoundaries, []);
  await world.settle(first.storage.close());
  removeWatermark(world);
  assert.deepEqual((await start(world)).recovered.unprovenBoundaries, [
    { last: 0, next: makeZxid(1, 1) },
    { last: makeZxid(1, 6), next: makeZxid(2, 1) },
  ]);
});

test("a boundary that one start has replayed stays unproven, and a later loss before it is refused", async () => {
  const world = await twoEpochs();
  removeWatermark(world);
  for (let starts = 0; starts < 2; starts++) {
    const { recovered, storage } = await start(world);
    assert.equal(recovered.unprovenBoundaries.length, 2);
    await world.settle(storage.close());
  }
  changeFile(world, "log.100000006", () => null);
  await assert.rejects(start(world), { damage: "gap" });
});

test("after a purge, a member with a gap recovers from each snapshot that remains", async () => {
  const { world, server } = await afterFirstEpoch();
  await receiveSnapshot(world, server, makeZxid(1, 20));
  for (const zxid of range(makeZxid(2, 1), makeZxid(2, 2))) {
    await writeAll(world, server, [zxid]);
    await world.settle(server.storage.takeSnapshot(server.state.source()));
    server.storage.rollLog();
  }
  assert.deepEqual(await world.settle(server.storage.purge()), ["/data/version-2/snapshot.0"]);
  for (const name of ["snapshot.200000002", "snapshot.200000001"]) {
    world.disk.crash();
    changeFile(world, name, flipBit(30));
    assert.equal((await start(world)).recovered.lastProcessedZxid, makeZxid(2, 2));
  }
});

for (const zxid of [makeZxid(1, 5), makeZxid(1, 7), makeZxid(2, 2)]) {
  test(`appending 0x${zxidHex(zxid)} after 0x100000005 breaks an invariant, even after a restart`, async () => {
    const { world } = await afterFirstEpoch();
    world.disk.crash();
    const server = await start(world);
    assert.throws(() => server.write(zxid), /a transaction follows the one before it or starts an epoch/);
  });
}
