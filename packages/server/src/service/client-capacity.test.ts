import assert from "node:assert/strict";
import { test } from "node:test";
import { create, getData, watchAll } from "@vivarium/test-support";
import { Ensemble } from "../ensemble/testing/ensemble.ts";
import { collectMetrics } from "../metric-tables/index.ts";
import { clientCapacityOf, estimateClientMemory } from "./client-capacity.ts";
import { TestBed } from "./testing/test-bed.ts";

const BUDGET = { memoryLimit: 0, bufferMemoryLimit: 50_000_000 };
const pathsBelow = (parent: string) => Array.from({ length: 100 }, (_, i) => `${parent}/${100 + i}`);

for (const { about, parents, movedBytes, usedBytes } of [
  { about: "paths of their own", parents: ["/a", "/b"], movedBytes: 200 * 140, usedBytes: 200 * 140 },
  { about: "the same paths", parents: ["/a", "/a"], movedBytes: 200 * 80, usedBytes: 200 * 80 + 100 * 268 },
]) {
  test(`the load and the headroom count two clients that watch ${about}, until they leave`, async () => {
    const bed = await TestBed.start(BUDGET);
    const before = clientCapacityOf(bed.server, false);
    for (const parent of parents) await (await bed.client()).call(watchAll(pathsBelow(parent)));
    const after = clientCapacityOf(bed.server, false);
    assert.deepEqual(Object.fromEntries(after.load), { budget: 2 * 4096 + movedBytes, heap: movedBytes });
    assert.deepEqual(Object.fromEntries(after.headroom), {
      budget: (before.headroom.get("budget") ?? 0) - 2 * 4096 - usedBytes,
      heap: (before.headroom.get("heap") ?? 0) - usedBytes,
    });
    for (const connection of [...bed.server.listener.connections()]) connection.close("the test is over");
    await bed.settle();
    assert.deepEqual(clientCapacityOf(bed.server, false), before);
  });
}

test("unsent replies change neither the load nor the headroom", async () => {
  const bed = await TestBed.start(BUDGET);
  const client = await bed.client();
  await client.call(create("/big", { data: new Uint8Array(900_000) }));
  const before = clientCapacityOf(bed.server, false);
  client.connection.pause();
  client.sendBatch(getData("/big"), getData("/big"));
  await bed.settle();
  assert.ok(bed.server.listener.memoryBudget.usedBytesOf("clients") > 900_000);
  assert.deepEqual(clientCapacityOf(bed.server, false), before);
});

test("a standalone server does not export its load or its headroom", async () => {
  assert.doesNotMatch(await (await TestBed.start(BUDGET)).fourLetterWord("mntr"), /client_(load|headroom)/);
});

test("an observer has headroom only while it serves a client", async () => {
  const ensemble = await Ensemble.start({ observers: 1, settings: BUDGET });
  const haveHeadroom = () =>
    ensemble.members.map(({ peer }) => {
      const metric = [...collectMetrics(peer.status())].find(({ name }) => name === "client_headroom_bytes");
      return metric?.samples[0]?.value !== 0 && metric?.samples[0]?.key === "budget";
    });
  assert.deepEqual(haveHeadroom(), [true, true, true, false]);
  await ensemble.client(ensemble.member(4));
  assert.deepEqual(haveHeadroom(), [true, true, true, true]);
  await ensemble.end();
});

test("the estimate for a server that is not running equals what a running one has", async () => {
  const bed = await TestBed.start();
  await bed.clock.run(2000);
  const server = { config: bed.server.config, memory: bed.memory, treeBytes: bed.server.tree.memoryBytes };
  const { budget } = estimateClientMemory(server, { connections: 0, tlsConnections: 0, watches: 0 });
  assert.equal(budget.limitBytes, bed.server.listener.memoryBudget.limitBytes);
});
