/** Tests gaps in the log. A gap is valid if a snapshot covers it, but the log is never replayed across it. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { makeZxid, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { changeFile, flipBit, logContent, range, receiveSnapshot, writeAll } from "./testing/data-files.ts";
import {
  createTestEnvironment,
  type ServerRun,
  type StorageTestEnvironment,
  startServer,
} from "./testing/memory-storage.ts";

const FIRST_EPOCH = range(makeZxid(1, 1), makeZxid(1, 5));

async function afterFirstEpoch(): Promise<{ env: StorageTestEnvironment; server: ServerRun }> {
  const env = createTestEnvironment();
  const server = await startServer(env);
  await env.settle(server.storage.takeSnapshot(server.state.source()));
  await writeAll(env, server, FIRST_EPOCH);
  return { env, server };
}

const removeWatermark = (env: StorageTestEnvironment): void => changeFile(env, "vivarium.watermark", () => null);

for (const [name, received, later] of [
  ["within an epoch", makeZxid(1, 20), [makeZxid(1, 21)]],
  ["followed by a new epoch", makeZxid(1, 20), [makeZxid(2, 1)]],
  ["at the start of an epoch", makeZxid(2, 0), [makeZxid(2, 1)]],
  ["with no later write", makeZxid(1, 20), []],
] as [string, Zxid, Zxid[]][]) {
  const snapshot = `snapshot.${zxidHex(received)}`;
  const afterSnapSync = async (): Promise<StorageTestEnvironment> => {
    const { env, server } = await afterFirstEpoch();
    await receiveSnapshot(env, server, received);
    await writeAll(env, server, later);
    env.disk.crash();
    return env;
  };

  test(`a SNAP sync ${name}: the member recovers, and its log is not read across the gap`, async () => {
    const env = await afterSnapSync();
    const { recovered, storage } = await startServer(env);
    assert.equal(recovered.lastProcessedZxid, later[0] ?? received);
    const gap = env.settle(storage.readLog(makeZxid(1, 2), () => true));
    await assert.rejects(gap, { damage: "gap", coveredBy: received });
  });

  for (const [loss, change] of [
    ["damaged", flipBit(30)],
    ["deleted", () => null],
  ] as const) {
    test(`a SNAP sync ${name}: recovery refuses if the received snapshot is ${loss}`, async () => {
      const env = await afterSnapSync();
      changeFile(env, snapshot, change);
      await assert.rejects(startServer(env), { damage: /gap|corrupt|missing/ });
    });
  }

  test(`a SNAP sync by Apache ${name}: the name of the damaged snapshot shows the gap`, async () => {
    const env = await afterSnapSync();
    removeWatermark(env);
    changeFile(env, snapshot, flipBit(30));
    await assert.rejects(startServer(env), { damage: /gap|corrupt/ });
  });

  test(`a SNAP sync by Apache ${name}: the first start records the gap`, async () => {
    const env = await afterSnapSync();
    removeWatermark(env);
    await env.settle((await startServer(env)).storage.close());
    changeFile(env, snapshot, () => null);
    await assert.rejects(startServer(env), { damage: /gap|missing/ });
  });
}

test("the state that a snapshot replaced is not rebuilt from the log, even if the log reaches its zxid", async () => {
  const { env, server } = await afterFirstEpoch();
  await receiveSnapshot(env, server, makeZxid(1, 5));
  env.disk.crash();
  changeFile(env, "snapshot.100000005", flipBit(30));
  await assert.rejects(startServer(env), { damage: "gap" });
});

/** Three log files, of which the second ends epoch 1 and the third starts epoch 2. */
async function twoEpochs(): Promise<StorageTestEnvironment> {
  const { env, server } = await afterFirstEpoch();
  for (const zxid of [makeZxid(1, 6), makeZxid(2, 1)]) {
    server.storage.rollLog();
    await writeAll(env, server, [zxid]);
  }
  await env.settle(server.storage.close());
  return env;
}

test("the first transaction of an epoch must have the same predecessor as when it was written", async () => {
  const env = await twoEpochs();
  changeFile(env, "log.100000006", () => null);
  await assert.rejects(startServer(env), {
    damage: "gap",
    coveredBy: null,
    message: /after 0x100000005 up to 0x100000006/,
  });
});

test("an epoch boundary is reported as unproven only if the watermark does not record it", async () => {
  const env = await twoEpochs();
  const first = await startServer(env);
  assert.deepEqual(first.recovered.unprovenBoundaries, []);
  await env.settle(first.storage.close());
  removeWatermark(env);
  assert.deepEqual((await startServer(env)).recovered.unprovenBoundaries, [
    { last: 0, next: makeZxid(1, 1) },
    { last: makeZxid(1, 6), next: makeZxid(2, 1) },
  ]);
});

test("a boundary that one start has replayed stays unproven, and a later loss before it is refused", async () => {
  const env = await twoEpochs();
  removeWatermark(env);
  for (let starts = 0; starts < 2; starts++) {
    const { recovered, storage } = await startServer(env);
    assert.equal(recovered.unprovenBoundaries.length, 2);
    await env.settle(storage.close());
  }
  changeFile(env, "log.100000006", () => null);
  await assert.rejects(startServer(env), { damage: "gap" });
});

test("after a purge, a member with a gap recovers from each snapshot that remains", async () => {
  const { env, server } = await afterFirstEpoch();
  await receiveSnapshot(env, server, makeZxid(1, 20));
  for (const zxid of range(makeZxid(2, 1), makeZxid(2, 2))) {
    await writeAll(env, server, [zxid]);
    await env.settle(server.storage.takeSnapshot(server.state.source()));
    server.storage.rollLog();
  }
  assert.deepEqual(await env.settle(server.storage.purge()), [resolve("/data/version-2/snapshot.0")]);
  for (const name of ["snapshot.200000002", "snapshot.200000001"]) {
    env.disk.crash();
    changeFile(env, name, flipBit(30));
    assert.equal((await startServer(env)).recovered.lastProcessedZxid, makeZxid(2, 2));
  }
});

for (const zxid of [makeZxid(1, 5), makeZxid(1, 7), makeZxid(2, 2)]) {
  test(`appending 0x${zxidHex(zxid)} after 0x100000005 breaks an invariant, even after a restart`, async () => {
    const { env } = await afterFirstEpoch();
    env.disk.crash();
    const server = await startServer(env);
    assert.throws(() => server.write(zxid), /a transaction follows the one before it or starts an epoch/);
  });
}

test("the loss of the end of an epoch is a gap, even if the watermark file predates the next epoch", async () => {
  const { env, server } = await afterFirstEpoch();
  server.storage.rollLog();
  await writeAll(env, server, [makeZxid(1, 6)]);
  await env.settle(server.storage.close());
  changeFile(env, "log.200000001", () => logContent([makeZxid(2, 1)]));
  changeFile(env, "log.100000006", () => null);
  await assert.rejects(startServer(env), { damage: "gap", message: /after 0x100000005 up to 0x100000006 are missing/ });
});
