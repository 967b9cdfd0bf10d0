// While unsent replies fill the memory budget, large reads wait, and no client that reads is disconnected.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  create,
  exists,
  getChildren,
  getData,
  ping,
  type RawClient,
  type Request,
  setData,
  sync,
  watchAll,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const BUDGET_BYTES = 16 << 20;
const SESSION_MS = 60_000;
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));

/** A server with a node of 900 kB and one of 10 kB. Without a limit on the process, its budget borrows nothing. */
async function startServer() {
  const limits = { memoryLimit: 0, bufferMemoryLimit: BUDGET_BYTES, maxClientCnxns: 0, maxSessionTimeout: SESSION_MS };
  const bed = await TestBed.start(limits);
  const owner = await bed.client({ timeOut: SESSION_MS });
  await owner.call(create("/large", { data: new Uint8Array(900_000) }));
  await owner.call(create("/small", { data: new Uint8Array(10_000) }));
  const connect = async (count: number, addressOf = (_index: number) => "10.0.1.1", timeOut = SESSION_MS) => {
    const clients: RawClient[] = [];
    for (let i = 0; i < count; i++) clients.push(await bed.client({ address: addressOf(i), timeOut }));
    return clients;
  };
  /** Opens connections that each ask for the large node and read nothing, until memory is short. */
  const fillMemory = async () => {
    const holders: RawClient[] = [];
    while (!bed.server.listener.unsentOutput.isShort) {
      const holder = await bed.client({ address: "10.0.1.1", timeOut: SESSION_MS });
      holder.connection.pause();
      holder.send(getData("/large"));
      await bed.settle();
      holders.push(holder);
    }
    return holders;
  };
  return { bed, connect, fillMemory, shedCount: () => bed.running.status().budget.shedCountOf("clients") };
}

const HERDS: [title: string, requests: Request[], addressOf?: (index: number) => string][] = [
  ["read a large node from one address", [getData("/large")]],
  ["read a large node from many addresses", [getData("/large")], (index) => `10.0.2.${index}`],
  ["read a large node, 10 of them from one address,", [getData("/large")], (i) => `10.0.2.${i < 10 ? 100 : i}`],
  ["read a large node, 6 from each address,", [getData("/large")], (index) => `10.0.2.${Math.floor(index / 6)}`],
  ["read many small nodes", times(200, () => getData("/small"))],
  ["read a large node behind a sync", [setData("/", ""), sync("/"), getData("/large")]],
];

for (const [title, requests, addressOf] of HERDS) {
  test(`60 clients that ${title} at once all get their replies, which do not fit into the budget together`, async () => {
    const { bed, connect, shedCount } = await startServer();
    const clients = await connect(60, addressOf);
    Object.assign(bed.network, { latencyMs: () => 50 });
    bed.disk.syncDelayMs = 20;
    for (const client of clients) client.sendBatch(...requests);
    await bed.clock.run(5000);
    assert.deepEqual(new Set(clients.map(({ replies }) => replies.length)), new Set([requests.length]));
    assert.equal(shedCount(), 0);
    assert.equal(bed.server.listener.unsentOutput.isShort, false);
    await bed.stop();
  });
}

const REQUESTS: [title: string, request: Request, waits: boolean, address?: string][] = [
  ["a large read", getData("/large"), true],
  ["a large read from an address that has little output", getData("/large"), false, "10.0.3.1"],
  ["a small read", getData("/small"), false],
  ["the Stat of a large node", exists("/large"), false],
  ["a list of 2,000 short names", getChildren("/small"), false],
  ["a ping", ping, false],
  ["a write", setData("/small", "x"), false],
  ["a long setWatches", watchAll(times(3000, (i) => `/watched-${i}`)), false],
];

for (const [title, request, waits, address = "10.0.1.1"] of REQUESTS) {
  test(`${title} ${waits ? "waits" : "does not wait"} while memory is short`, async () => {
    const { bed, connect, fillMemory } = await startServer();
    const [client] = (await connect(1, () => address)) as [RawClient];
    client.sendBatch(...times(2000, (i) => create(`/small/${i}`)));
    await bed.clock.run(100);
    client.take();
    const holders = await fillMemory();
    client.send(request);
    await bed.clock.run(100);
    assert.equal(client.replies.length, waits ? 0 : 1);
    for (const { connection } of holders) connection.resume();
    await bed.settle();
    assert.equal(client.replies.length, 1);
    await bed.stop();
  });
}

test("clients that read nothing are disconnected only while a read waits, and only as many as necessary", async () => {
  const { bed, connect, fillMemory, shedCount } = await startServer();
  const holders = await fillMemory();
  await bed.clock.run(20_000);
  assert.equal(shedCount(), 0);
  const [client] = (await connect(1)) as [RawClient];
  client.send(getData("/large"));
  await bed.clock.run(9000);
  assert.deepEqual([client.replies.length, shedCount()], [0, 0]);
  await bed.clock.run(2000);
  assert.equal(client.replies.length, 1);
  assert.ok(shedCount() > 0 && shedCount() < holders.length / 2, `${shedCount()} of ${holders.length} were shed`);
  assert.match(bed.logged("warn").join(), /disconnected a client that does not read its replies/);
  await bed.stop();
});

test("a read waits for at most a third of its session's timeout, and the session of a dead client then expires", async () => {
  const { bed, connect, fillMemory } = await startServer();
  const [alive, dead] = (await connect(2, undefined, 3000)) as [RawClient, RawClient];
  await dead.call(create("/ephemeral", { mode: 1 }));
  await fillMemory();
  dead.connection.pause();
  dead.sendBatch(...times(50, () => getData("/large")));
  alive.send(getData("/large"));
  await bed.clock.run(900);
  assert.equal(alive.replies.length, 0);
  await bed.clock.run(400);
  assert.equal(alive.replies.length, 1);
  await bed.clock.run(3000);
  assert.equal(await (await bed.client()).outcome(exists("/ephemeral")), "NONODE");
  await bed.stop();
});

test("pipelined reads share one wait", async () => {
  const { bed, connect, fillMemory } = await startServer();
  const [client] = (await connect(1, undefined, 3000)) as [RawClient];
  await fillMemory();
  client.sendBatch(...times(20, () => getData("/large")));
  client.send(setData("/small", ""));
  await bed.clock.run(1400);
  assert.equal(client.replies.length, 21);
  client.send(getData("/large"));
  await bed.clock.run(500);
  assert.equal(client.replies.length, 21, "a later read has its own wait");
  await bed.stop();
});

test("one address's unread reply delays no other for long, even if watches have nearly filled the budget", async () => {
  const { bed, connect } = await startServer();
  const { budget } = bed.running.status();
  const clients = await connect(4, (index) => `10.0.4.${index}`);
  const [watcher, holder, slow, client] = clients as [RawClient, RawClient, RawClient, RawClient];
  await watcher.call(create("/medium", { data: new Uint8Array(100_000) }));
  for (const { connection } of [holder, slow]) connection.pause();
  holder.send(getData("/large"));
  for (let i = 0; budget.limitBytes - budget.usedBytes > 800_000; i++)
    await watcher.call(exists(`/${i}${"w".repeat(100_000)}`, true));
  for (const reader of [slow, client]) {
    reader.send(getData("/medium"));
    await bed.settle();
  }
  assert.equal(client.replies.length, 0, "two addresses have unsent output");
  slow.connection.resume();
  await bed.clock.run(250);
  assert.deepEqual([slow.replies.length, client.replies.length], [1, 1]);
  assert.equal(bed.server.listener.unsentOutput.isShort, true);
  await bed.stop();
});

test("a client that half-closes its connection while its read waits still gets the reply", async () => {
  const { bed, connect, fillMemory } = await startServer();
  const [client] = (await connect(1)) as [RawClient];
  const holders = await fillMemory();
  client.send(getData("/large"));
  client.connection.end();
  await bed.settle();
  for (const { connection } of holders) connection.destroy();
  await bed.clock.run(500);
  assert.deepEqual([client.replies.length, client.isClosed], [1, true]);
  await bed.stop();
});

test("no client is disconnected for a waiting read whose connection has closed", async () => {
  const { bed, connect, fillMemory, shedCount } = await startServer();
  const [client] = (await connect(1)) as [RawClient];
  await fillMemory();
  client.send(getData("/large"));
  await bed.clock.run(1000);
  assert.equal(client.replies.length, 0);
  client.connection.destroy();
  await bed.clock.run(15_000);
  assert.equal(shedCount(), 0);
  await bed.stop();
});

test("the unread replies of clients that have disconnected no longer make memory short", async () => {
  const { bed, fillMemory } = await startServer();
  const first = await fillMemory();
  for (const { connection } of first) connection.destroy();
  await bed.settle();
  const second = await fillMemory();
  assert.equal(second.length, first.length);
  await bed.stop();
});
