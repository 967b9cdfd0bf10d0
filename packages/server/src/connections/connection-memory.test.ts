// All memory that a client can make its connection use is charged to the memory budget. When the budget is exhausted,
// the largest consumer is shed (disconnected).
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  addWatch,
  auth,
  create,
  exists,
  getChildren,
  getData,
  type RawClient,
  setData,
  watchAll,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const BUDGET_BYTES = 8 << 20;
/** Without a limit on the process, the budget borrows nothing. */
const SMALL_BUDGET = { memoryLimit: 0, bufferMemoryLimit: BUDGET_BYTES };
const ATTACKERS = 100;
const LONG_PATH = `/${"p".repeat(100_000)}`;
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));

function partialFrame(): Uint8Array {
  const frame = Buffer.alloc(900_000);
  frame.writeInt32BE(1_000_000);
  return frame;
}

interface Attack {
  /** The action of each attacker. On its own it stays within every per-connection limit. */
  each(attacker: RawClient, index: number): unknown;
  /** The address of the well-behaved client. Default: that of the attackers. */
  readonly normalAddress?: string;
  before?(bed: TestBed): void;
  after?(normalClient: RawClient, bed: TestBed): Promise<void>;
}

const ATTACKS: Record<string, Attack> = {
  "partial frames": { each: (attacker) => attacker.sendBytes(partialFrame()) },
  // Other large reads wait instead; see unsent-output.test.ts.
  "unread replies behind a write": {
    before(bed) {
      bed.disk.syncDelayMs = 100;
    },
    each(attacker) {
      attacker.connection.pause();
      attacker.sendBatch(setData("/small", ""), ...times(2, () => getData("/big")));
    },
    after: (_normalClient, bed) => bed.clock.run(300),
  },
  "unread watch events": {
    // The writer briefly holds the long path twice, in its request and its reply, which is more than any one attacker.
    normalAddress: "10.0.1.1",
    async each(attacker) {
      await attacker.call(addWatch(LONG_PATH.slice(0, 1), 1));
      attacker.connection.pause();
    },
    async after(normalClient) {
      await normalClient.call(create(LONG_PATH));
      for (let i = 0; i < 10; i++) assert.equal(await normalClient.outcome(setData(LONG_PATH, "")), "OK");
    },
  },
  watches: { each: (attacker, index) => attacker.send(watchAll(times(1000, (i) => `/w${index}-${i}`))) },
  identities: { each: (attacker) => attacker.send(auth("digest", `${"u".repeat(100_000)}:x`)) },
  "requests queued behind a write": {
    before(bed) {
      bed.disk.syncDelayMs = 100;
    },
    each: (attacker) => attacker.sendBatch(setData("/small", ""), ...times(2, () => exists(LONG_PATH))),
  },
};

for (const [name, attack] of Object.entries(ATTACKS)) {
  test(`${name} of many connections stay within the memory budget, and a well-behaved client is not shed`, async () => {
    const bed = await TestBed.start({ ...SMALL_BUDGET, maxClientCnxns: 0, "auth.bytesPerSecond": 0 });
    const { budget } = bed.running.status();
    const normalClient = await bed.client(attack.normalAddress === undefined ? {} : { address: attack.normalAddress });
    await normalClient.call(create("/big", { data: new Uint8Array(500_000) }));
    await normalClient.call(create("/small"));
    const attackers: RawClient[] = [];
    for (let i = 0; i < ATTACKERS; i++) attackers.push(await bed.client());
    attack.before?.(bed);
    for (const [index, attacker] of attackers.entries()) {
      await attack.each(attacker, index);
      await bed.settle();
    }
    await attack.after?.(normalClient, bed);

    const shedCount = budget.shedCountOf("clients");
    assert.ok(shedCount > 0 && shedCount < ATTACKERS, `${shedCount} were shed`);
    assert.ok(budget.usedBytes <= BUDGET_BYTES);
    assert.equal(bed.server.listener.size, 1 + ATTACKERS - shedCount);
    assert.match(await bed.fourLetterWord("mntr"), new RegExp(`zk_memory_budget_clients_shed_count\t${shedCount}\n`));
    assert.match(bed.logged("warn")[0] ?? "", /memory budget is exhausted/);
    bed.disk.syncDelayMs = 0;
    await bed.clock.run(500);
    assert.equal(await normalClient.outcome(getData("/small")), "OK");

    for (const client of [normalClient, ...attackers]) client.connection.destroy();
    await bed.settle();
    assert.equal(budget.usedBytes, budget.usedBytesOf("history"));
    await bed.stop();
    assert.equal(budget.usedBytes, 0);
  });
}

test("a client that is still sending the largest request is kept, and smaller stalled clients at other addresses are shed", async () => {
  const bed = await TestBed.start(SMALL_BUDGET);
  const normalClient = await bed.client();
  for (let i = 0; i < 40; i++) {
    (await bed.client({ address: `10.0.1.${i}` })).sendBytes(partialFrame().subarray(0, 100_000));
  }
  await bed.clock.run(1100);
  normalClient.send(watchAll(times(15_000, (i) => `/w${i}`)));
  normalClient.sendBytes(partialFrame());
  await bed.settle();
  assert.deepEqual([normalClient.isClosed, bed.running.status().budget.shedCountOf("clients") > 0], [false, true]);
  await bed.stop();
});

for (const [unreadMs, isShed] of [
  [3000, false],
  [11_000, true],
] as const) {
  test(`an established client whose reply has waited for ${unreadMs} ms is ${isShed ? "shed" : "not shed"} before new ones`, async () => {
    const bed = await TestBed.start({
      ...SMALL_BUDGET,
      bufferMemoryLimit: 6 << 20,
      maxClientCnxns: 0,
      maxSessionTimeout: 60_000,
    });
    const established = await bed.client({ timeOut: 60_000 });
    await established.call(create("/big", { data: new Uint8Array(1_000_000) }));
    await bed.clock.run(10_000);
    established.connection.pause();
    established.send(getData("/big"));
    await bed.clock.run(unreadMs);
    for (let i = 0; i < 20; i++) {
      (await bed.client({ address: "10.0.1.1" })).sendBytes(partialFrame().subarray(0, 400_000));
    }
    await bed.settle();
    established.connection.resume();
    await bed.settle();
    assert.deepEqual([established.isClosed, bed.running.status().budget.shedCountOf("clients") > 0], [isShed, true]);
    await bed.stop();
  });
}

for (const [ageMs, isShed] of [
  [0, true],
  [10_000, false],
] as const) {
  test(`the largest connection of an address is ${isShed ? "shed" : "not shed"} when it is ${ageMs} ms old`, async () => {
    const bed = await TestBed.start({ ...SMALL_BUDGET, maxClientCnxns: 0 });
    const largest = await bed.client();
    for (let ms = 0; ms < ageMs; ms += 1000) {
      await largest.call(exists("/"));
      await bed.clock.run(1000);
    }
    largest.sendBytes(partialFrame());
    for (let i = 0; i < 20; i++) (await bed.client()).sendBytes(partialFrame().subarray(0, 400_000));
    await bed.settle();
    assert.deepEqual([largest.isClosed, bed.running.status().budget.shedCountOf("clients") > 0], [isShed, true]);
    await bed.stop();
  });
}

test("watches that have fired are no longer charged", async () => {
  const bed = await TestBed.start();
  const { budget } = bed.running.status();
  const [watcher, writer] = [await bed.client(), await bed.client()];
  const before = budget.usedBytes;
  await watcher.call(exists(LONG_PATH, true));
  assert.ok(budget.usedBytes > before + LONG_PATH.length);
  await writer.call(create(LONG_PATH));
  assert.ok(budget.usedBytes < before + LONG_PATH.length);
  await bed.stop();
});

test("a reply that would not fit into the budget is refused, and the connection stays open", async () => {
  const bed = await TestBed.start({ bufferMemoryLimit: 1_000_000 });
  const client = await bed.client();
  for (let i = 0; i < 3; i++) await client.call(create(`${LONG_PATH}${i}`));
  assert.equal(await client.outcome(getChildren("/")), "MARSHALLINGERROR");
  await bed.stop();
});

test("the tree stops growing early enough to leave memory for the buffer budget and the safety margin", async () => {
  const bed = await TestBed.start({ memoryLimit: 200e6 });
  const client = await bed.client();
  const data = new Uint8Array(1_000_000);
  bed.memory.resident = 150e6;
  let created = 0;
  while (created < 60 && (await client.outcome(create(`/n${created}`, { data }))) === "OK") created++;
  assert.ok(
    created > 30 && created < 40,
    `only a tree within its part may use the reserve, but ${created} MB were accepted`,
  );
  await bed.stop();
});

test("the budget is adjusted when the container's memory limit changes", async () => {
  const bed = await TestBed.start();
  const { budget } = bed.running.status();
  const before = budget.floorBytes;
  bed.memory.totalBytes = 2e9;
  await bed.clock.run(1000);
  assert.deepEqual([before, budget.floorBytes], [135e6, 270e6]);
  await bed.stop();
});

test("connections from one IPv6 /64 count as one consumer, so a larger client at another address is not shed", async () => {
  const bed = await TestBed.start(SMALL_BUDGET);
  const normalClient = await bed.client();
  normalClient.sendBytes(partialFrame());
  for (let i = 1; i <= ATTACKERS; i++) {
    (await bed.client({ address: `fd00::${i}` })).sendBytes(partialFrame().subarray(0, 100_000));
  }
  await bed.settle();
  assert.deepEqual([normalClient.isClosed, bed.running.status().budget.shedCountOf("clients") > 0], [false, true]);
  await bed.stop();
});

test("a connection that is shed between two writes of one batch is closed, and both writes apply", async () => {
  const bed = await TestBed.start(SMALL_BUDGET);
  const client = await bed.client();
  await client.call(create("/big", { data: new Uint8Array(900_000) }));
  client.sendBatch(create("/first"), ...times(20, () => getData("/big")), create("/second"));
  await bed.clock.run(500);
  assert.deepEqual([bed.running.status().budget.shedCountOf("clients"), client.isClosed], [1, true]);
  assert.equal(await (await bed.client()).outcome(exists("/second")), "OK");
});

test("clients may use the memory that the tree does not, until the tree needs it", async () => {
  const bed = await TestBed.start({ memoryLimit: 270e6, bufferMemoryLimit: BUDGET_BYTES, maxClientCnxns: 0 });
  const { budget } = bed.running.status();
  const writer = await bed.client({ address: "10.0.1.1" });
  for (let i = 0; i < 30; i++) (await bed.client()).sendBytes(partialFrame());
  await bed.settle();
  assert.deepEqual([budget.usedBytes > 3 * BUDGET_BYTES, budget.shedCountOf("clients")], [true, 0]);
  const data = new Uint8Array(1_000_000);
  for (let i = 0; i < 40; i++) assert.equal(await writer.outcome(create(`/n${i}`, { data })), "OK");
  await bed.clock.run(500);
  assert.deepEqual([budget.limitBytes, budget.usedBytes <= BUDGET_BYTES], [BUDGET_BYTES, true]);
  assert.equal(writer.isClosed, false);
  await bed.stop();
});

test("memory that the allocator has kept fails no write of a tree that is within its part", async () => {
  const bed = await TestBed.start({ memoryLimit: 400e6 });
  const client = await bed.client();
  bed.memory.resident = 350e6;
  const data = new Uint8Array(1_000_000);
  for (let i = 0; i < 50; i++) assert.equal(await client.outcome(create(`/n${i}`, { data })), "OK");
  await bed.stop();
});

test("a path that many connections watch is charged once, also after the first has left", async () => {
  const bed = await TestBed.start();
  const { budget } = bed.running.status();
  const clients = [await bed.client(), await bed.client(), await bed.client()];
  const before = budget.usedBytes;
  const copies = () => Math.round((budget.usedBytes - before) / (2 * LONG_PATH.length));
  for (const client of clients) await client.call(exists(LONG_PATH, true));
  for (const client of clients) {
    assert.equal(copies(), 1);
    client.connection.destroy();
    await bed.settle();
  }
  assert.ok(budget.usedBytes < before);
  await bed.stop();
});

test("a connection whose watch exhausts the budget by adding to another's charge is not shed in the middle of its reply", async () => {
  const bed = await TestBed.start({ ...SMALL_BUDGET, bufferMemoryLimit: 2 << 20 });
  const { budget } = bed.running.status();
  const [first, second] = [await bed.client(), await bed.client({ address: "10.0.1.1" })];
  const watch = (client: RawClient, prefix: string, batch: number) => {
    client.sendBatch(...times(100, (i) => exists(`/${prefix}${100 * batch + i}`, true)));
    return bed.settle();
  };
  for (let batch = 0; batch < 20; batch++) await watch(first, "shared", batch);
  for (let batch = 0; budget.limitBytes - budget.usedBytes > 100_000; batch++) await watch(second, "own", batch);
  for (let batch = 0; batch < 20 && !second.isClosed; batch++) await watch(second, "shared", batch);
  assert.deepEqual([first.isClosed, second.isClosed, bed.logged("error")], [false, true, []]);
  await bed.stop();
});

test("an established client is not shed for a reply that has not been sent yet, among smaller ones of its address", async () => {
  const bed = await TestBed.start({ ...SMALL_BUDGET, maxClientCnxns: 0, maxSessionTimeout: 60_000 });
  const { budget } = bed.running.status();
  const client = await bed.client({ timeOut: 60_000 });
  await client.call(create("/big", { data: new Uint8Array(1_000_000) }));
  for (let i = 0; budget.limitBytes - budget.usedBytes > 600_000; i++)
    await (await bed.client({ timeOut: 60_000 })).call(exists(`${LONG_PATH}${i}`, true));
  await bed.clock.run(10_000);
  assert.equal(await client.outcome(getData("/big")), "OK");
  assert.ok(budget.shedCountOf("clients") > 0);
  await bed.stop();
});
