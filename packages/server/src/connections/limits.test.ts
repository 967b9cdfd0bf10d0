// Tests each limit on clients at and beyond its boundary, and that clients below the limit are unaffected.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EventType } from "@vivarium/core/protocol";
import {
  create,
  dataOf,
  exists,
  getData,
  ping,
  type RawClient,
  type Reply,
  remove,
  setData,
  summarizePackets,
} from "@vivarium/test-support";
import { type Settings, TestBed } from "../service/testing/test-bed.ts";
import { OPEN_ACL_ID } from "../tree/index.ts";
import { PauseReason } from "./read-control.ts";

const stopServer = async (bed: TestBed): Promise<void> => {
  bed.disk.syncDelayMs = 0;
  await bed.stop();
};

test("maxClientCnxns: an address at the limit is refused until one of its connections closes; other addresses are accepted", async () => {
  const bed = await TestBed.start({ maxClientCnxns: 3 });
  const clients = [await bed.client(), await bed.client(), await bed.client()];
  const refused = await bed.connect();
  assert.equal(refused.isClosed, true);
  assert.equal((await bed.connect("10.0.0.10")).isClosed, false);
  clients[1]?.connection.destroy();
  await bed.settle();
  assert.equal((await bed.connect()).isClosed, false);
  assert.match(await bed.fourLetterWord("mntr", "10.0.0.11"), /^zk_connection_rejected\t1$/m);
  const [line] = bed.logs.records.filter(({ level }) => level === "warn");
  assert.deepEqual(line?.fields, { address: "10.0.0.9", maxClientCnxns: 3 });
  await bed.stop();
});

test("maxCnxns: limits the connections of all addresses in total", async () => {
  const bed = await TestBed.start({ maxCnxns: 2 });
  const [first, second] = [await bed.connect("10.0.0.10"), await bed.connect("10.0.0.11")];
  assert.equal((await bed.connect("10.0.0.12")).isClosed, true);
  second.connection.destroy();
  await bed.settle();
  assert.equal((await bed.connect("10.0.0.12")).isClosed, false);
  assert.equal(first.isClosed, false);
  await bed.stop();
});

test("maxCnxns: one address may use all connections, but is evicted down to an equal share when other addresses connect", async () => {
  const bed = await TestBed.start({ maxCnxns: 4 });
  const connectFrom = async (address: string) => {
    const clients = [];
    for (let i = 0; i < 5; i++) clients.push(await bed.connect(address));
    for (const client of clients) if (!client.isClosed) await client.handshake();
    return clients;
  };
  const count = (clients: RawClient[]): number => clients.filter(({ isClosed }) => !isClosed).length;
  const first = await connectFrom("10.0.0.10");
  assert.equal(count(first), 4);
  const second = await connectFrom("10.0.0.11");
  assert.deepEqual([count(first), count(second)], [2, 2]);
  await bed.stop();
});

test("maxCnxns: a connection without a session can be evicted after a second, even for the same address", async () => {
  const bed = await TestBed.start({ maxCnxns: 2 });
  const withSession = await bed.connect("10.0.0.10");
  await withSession.handshake();
  const idle = await bed.connect("10.0.0.10");
  await bed.clock.run(1000);
  const late = await bed.connect("10.0.0.10");
  const refused = await bed.connect("10.0.0.10");
  assert.deepEqual(
    [withSession, idle, late, refused].map(({ isClosed }) => isClosed),
    [false, true, false, true],
  );
  await bed.stop();
});

test("globalOutstandingLimit: a client that reaches the limit does not starve other clients' writes", async () => {
  const bed = await TestBed.start({ globalOutstandingLimit: 10 });
  const [greedy, other] = [await bed.connect("10.0.0.10"), await bed.connect("10.0.0.11")];
  for (const client of [greedy, other]) await client.handshake();
  bed.disk.syncDelayMs = 10;
  for (let i = 0; i < 1000; i++) greedy.send(setData("/", String(i)));
  await bed.clock.run(15);
  for (let i = 0; i < 5; i++) other.send(setData("/", "other"));
  await bed.clock.run(150);
  assert.equal(other.replies.length, 5);
  assert.ok(greedy.replies.length < 500);
  bed.disk.syncDelayMs = 0;
  await bed.stop();
});

for (const settings of [{ maxClientCnxns: 0 }, { maxClientCnxns: -1 }] as Settings[]) {
  test(`${JSON.stringify(settings)} means no limit`, async () => {
    const bed = await TestBed.start(settings);
    for (let i = 0; i < 100; i++) assert.equal((await bed.connect()).isClosed, false);
    await bed.stop();
  });
}

/** Sends many writes and reads while the disk is slow. Returns the peak number of outstanding requests. */
async function floodRequests(bed: TestBed, client: RawClient, count: number): Promise<number> {
  let peak = 0;
  for (let i = 0; i < count; i++) {
    client.send(setData("/a", String(i)));
    client.send(getData("/a"));
  }
  for (let ms = 0; ms < 3000 && client.packets.length < 2 * count; ms++) {
    await bed.clock.run(1);
    peak = Math.max(peak, bed.server.dispatcher.outstanding);
  }
  return peak;
}

function assertAllInOrder(replies: readonly Reply[], count: number): void {
  assert.equal(replies.length, 2 * count, "nothing was dropped");
  assert.ok(
    replies.every(({ err }, i) => err === 0 && (i === 0 || replies[i]?.xid === (replies[i - 1]?.xid ?? 0) + 1)),
    "nothing was reordered",
  );
  assert.deepEqual(
    replies.filter((_, i) => i % 2 === 1).map(dataOf),
    Array.from({ length: count }, (_, i) => String(i)),
  );
}

test("globalOutstandingLimit: pauses a busy connection without dropping or reordering requests, and serves other clients", async () => {
  const bed = await TestBed.start({ globalOutstandingLimit: 10 });
  const [client, other] = [await bed.client(), await bed.client()];
  await client.call(create("/a"));
  client.take();
  bed.disk.syncDelayMs = 5;
  for (let i = 0; i < 30; i++) client.send(setData("/a", "x"));
  await bed.clock.run(1);
  assert.ok(bed.server.dispatcher.outstanding > 10);
  assert.equal(await other.outcome(exists("/a")), "OK", "a client with no outstanding request is still read");
  await bed.clock.run(1000);
  assert.equal(client.take().length, 30);
  const peak = await floodRequests(bed, client, 200);
  assert.ok(peak <= 11, `${peak} requests were outstanding`);
  const replies = client.take() as Reply[];
  assertAllInOrder(replies, 200);
  assert.equal(bed.server.dispatcher.outstanding, 0);
  await stopServer(bed);
});

test("pings are not counted as outstanding", async () => {
  const bed = await TestBed.start({ globalOutstandingLimit: 2 });
  const client = await bed.client();
  await client.call(create("/a"));
  bed.disk.syncDelayMs = 20;
  client.send(setData("/a", "x"));
  for (let i = 0; i < 50; i++) client.send(ping);
  await bed.settle();
  assert.equal(bed.server.dispatcher.outstanding, 1);
  await bed.clock.run(50);
  assert.equal(client.take().length, 52);
  await stopServer(bed);
});

test("the outstanding requests of a lost connection are released", async () => {
  const bed = await TestBed.start({
    globalOutstandingLimit: 10,
    largeRequestThreshold: 100,
    largeRequestMaxBytes: 5000,
  });
  const [client, other] = [await bed.client(), await bed.client()];
  await client.call(create("/a"));
  bed.disk.syncDelayMs = 20;
  for (let i = 0; i < 20; i++) client.send(setData("/a", "x".repeat(200)));
  await bed.settle();
  client.connection.destroy();
  await bed.clock.run(100);
  assert.equal(bed.server.dispatcher.outstanding, 0);
  bed.disk.syncDelayMs = 0;
  assert.equal(
    await other.outcome(setData("/a", "y".repeat(4800))),
    "OK",
    "the bytes of large requests are released too",
  );
  await stopServer(bed);
});

test("request_throttle_max_requests: further requests wait until earlier ones finish", async () => {
  const bed = await TestBed.start({ request_throttle_max_requests: 5 });
  const client = await bed.client();
  await client.call(create("/a"));
  client.take();
  bed.disk.syncDelayMs = 5;
  const peak = await floodRequests(bed, client, 50);
  assert.ok(peak <= 5, `${peak} requests were outstanding`);
  assertAllInOrder(client.take() as Reply[], 50);
  await stopServer(bed);
});

test("throttled_op_wait_time: a request that waited longer is not executed and gets THROTTLEDOP, in order", async () => {
  const bed = await TestBed.start({ request_throttle_max_requests: 1, throttled_op_wait_time: 100 });
  const client = await bed.client();
  await client.call(create("/a"));
  client.take();
  bed.disk.syncDelayMs = 150;
  client.sendBatch(setData("/a", "first"), setData("/a", "paused"), ping);
  await bed.clock.run(1000);
  assert.deepEqual(summarizePackets(client.take()), ["#2 OK", "#3 THROTTLEDOP", "#-2 OK"]);
  assert.equal(dataOf(await client.call(getData("/a"))), "first");
  await stopServer(bed);
});

test("request_stale_latency_check: a request older than its session's timeout is dropped with its connection", async () => {
  const settings = { request_throttle_max_requests: 1, request_stale_latency_check: true, tickTime: 100 };
  const bed = await TestBed.start(settings);
  const client = await bed.client({ timeOut: 200 });
  await client.call(create("/a"));
  client.take();
  bed.disk.syncDelayMs = 250;
  client.sendBatch(setData("/a", "first"), setData("/a", "stale"));
  await bed.clock.run(260);
  assert.equal(client.isClosed, true);
  bed.disk.syncDelayMs = 0;
  const other = await bed.client();
  assert.equal(dataOf(await other.call(getData("/a"))), "first");
  await stopServer(bed);
});

test("largeRequestMaxBytes: a large request over the limit closes its connection; small requests do not count", async () => {
  const bed = await TestBed.start({ largeRequestThreshold: 1000, largeRequestMaxBytes: 3000 });
  const [greedy, other, small] = [await bed.client(), await bed.client(), await bed.client()];
  await greedy.call(create("/a"));
  bed.disk.syncDelayMs = 20;
  greedy.send(setData("/a", "x".repeat(2000)));
  await bed.settle();
  other.send(setData("/a", "y".repeat(2000)));
  for (let i = 0; i < 10; i++) small.send(setData("/a", "z".repeat(900)));
  await bed.settle();
  assert.deepEqual([greedy.isClosed, other.isClosed, small.isClosed], [false, true, false]);
  await bed.clock.run(100);
  bed.disk.syncDelayMs = 0;
  assert.equal(
    await greedy.outcome(setData("/a", "x".repeat(2000))),
    "OK",
    "capacity is freed once the request is answered",
  );
  assert.ok(bed.logged("warn").length === 1);
  await stopServer(bed);
});

test("connection throttle: without tokens connections are closed unanswered, until the bucket fills again", async () => {
  const settings = {
    connection_throttle_tokens: 2,
    connection_throttle_fill_time: 1000,
    connection_throttle_fill_count: 1,
  };
  const bed = await TestBed.start(settings);
  const sendConnectRequest = async () => (await bed.connect()).handshake();
  assert.ok(await sendConnectRequest());
  assert.ok(await sendConnectRequest());
  assert.equal(await sendConnectRequest(), undefined);
  await bed.clock.run(1001);
  assert.ok(await sendConnectRequest());
  assert.equal(await sendConnectRequest(), undefined);
  assert.match(await bed.fourLetterWord("mntr"), /^zk_connection_rejected\t2$/m);
  await bed.stop();
});

test("a client that does not read its replies is paused, which bounds its output without losing any", async () => {
  const bed = await TestBed.start();
  const [slow, other] = [await bed.client(), await bed.client()];
  const size = 100_000;
  await slow.call(create("/big", { data: new Uint8Array(size) }));
  slow.take();
  slow.connection.pause();
  for (let i = 0; i < 200; i++) slow.send(getData("/big"));
  await bed.clock.run(10);
  const [connection] = bed.server.listener.connections();
  assert.ok(connection);
  const bufferedBytes = connection.socket.bufferedBytes + connection.sendBuffer.out.length;
  assert.ok(bufferedBytes > size && bufferedBytes < 2_000_000, `${bufferedBytes} bytes are buffered`);
  assert.equal(await other.outcome(exists("/big")), "OK", "others are served meanwhile");
  slow.connection.resume();
  await bed.clock.run(10);
  assert.equal(slow.take().length, 200);
  await bed.stop();
});

test("memoryLimit: above the limit only writes that grow the tree are refused, and deletes free capacity", async () => {
  const bed = await TestBed.start({ memoryLimit: "80%" });
  const client = await bed.client();
  const large = "x".repeat(900_000);
  for (const path of ["/a", "/b", "/c"]) assert.equal(await client.outcome(create(path, { data: large })), "OK");
  bed.memory.resident = 801e6;
  assert.equal(await client.outcome(create("/d", { data: large })), "OK", "memory use is checked only periodically");
  const refused = [create("/e", { data: large }), create("/e"), setData("/a", `${large}x`)];
  for (const request of refused) assert.equal(await client.outcome(request), "QUOTAEXCEEDED");
  const allowedRequests = [exists("/a", true), getData("/a"), setData("/a", large), setData("/b", "less"), ping];
  for (const request of allowedRequests) assert.equal(await client.outcome(request), "OK");
  const late = await bed.client();
  assert.equal(await late.outcome(setData("/b", large)), "OK", "the node returns to its previous size");
  assert.equal(await late.outcome(create("/e", { data: large })), "QUOTAEXCEEDED");
  assert.equal(await late.outcome(remove("/c")), "OK");
  assert.equal(await late.outcome(create("/e", { data: large })), "OK", "the memory of the deleted node is reused");
  assert.equal(await late.outcome(create("/f", { data: large })), "QUOTAEXCEEDED");
  bed.memory.resident = 500e6;
  for (let i = 0; i < 20; i++) await late.call(create("/f", { data: large }));
  assert.equal(await late.outcome(exists("/f")), "OK");
  assert.match(bed.logged("warn")[0] ?? "", /no memory left/);
  await bed.stop();
});

for (const { when, growsAt, expected } of [
  {
    when: "memory freed by deletes is reusable even if RSS rose during the deletes",
    growsAt: "delete",
    expected: "OK",
  },
  {
    when: "creates are rejected if RSS rises while they reuse freed memory",
    growsAt: "create",
    expected: "QUOTAEXCEEDED",
  },
]) {
  test(`memoryLimit: ${when}`, async () => {
    const bed = await TestBed.start({ memoryLimit: "80%" });
    const client = await bed.client();
    const grow = (index: number) => client.outcome(create(`/n${index}`, { data: "x".repeat(900_000) }));
    bed.memory.resident = 700e6;
    for (let i = 0; i < 10; i++) await grow(i);
    bed.memory.resident = 801e6;
    for (let i = 10; i < 13; i++) await grow(i);
    for (let i = 0; i < 10; i++) await client.call(remove(`/n${i}`));
    if (growsAt === "delete") bed.memory.resident = 900e6;
    for (let i = 0; i < 3; i++) assert.equal(await grow(i), "OK");
    bed.memory.resident = 900e6;
    for (let i = 3; i < 5; i++) await grow(i);
    assert.equal(await grow(5), expected);
    await bed.stop();
  });
}

test("serving one client does not poll the sockets of clients that do not read their replies", async () => {
  const bed = await TestBed.start({ maxClientCnxns: 0 });
  const other = await bed.client();
  await other.call(create("/big", { data: new Uint8Array(1_000_000) }));
  let polls = 0;
  for (let i = 0; i < 50; i++) {
    const slow = await bed.client();
    slow.connection.pause();
    for (let request = 0; request < 4; request++) slow.send(getData("/big"));
    await bed.settle();
    const connection = bed.server.connectionOf(slow.session.sessionId);
    assert.equal(connection?.receiveBuffer.readControl.isPausedBy(PauseReason.admission), true);
    const unsent = connection.socket.bufferedBytes;
    const poll = () => {
      polls++;
      return unsent;
    };
    Object.defineProperty(connection.socket, "bufferedBytes", { get: poll });
  }
  for (let i = 0; i < 10; i++) assert.equal(await other.outcome(setData("/big", "")), "OK");
  assert.equal(polls, 0);
  await bed.stop();
});

test("a client that does not read its watch events is closed before they exhaust memory", async () => {
  const bed = await TestBed.start();
  const [slow, other] = [await bed.client(), await bed.client()];
  await slow.call(exists("/a", true));
  slow.connection.pause();
  const connection = bed.server.connectionOf(slow.session.sessionId);
  assert.ok(connection);
  const packet = new Uint8Array(1 << 20);
  let events = 0;
  for (; connection.state === "open" && events < 1000; events++) {
    connection.process({ type: EventType.NodeDataChanged, path: "/a", zxid: 1, aclId: OPEN_ACL_ID, packet });
    bed.server.listener.flush();
  }
  assert.ok(events > 60 && events < 70, `closed after ${events} MiB`);
  await bed.settle();
  assert.equal(bed.server.tree.watches.size, 0);
  assert.equal(await other.outcome(create("/a")), "OK");
  await bed.stop();
});

test("memoryLimit is adjusted when the container's memory limit is lowered or raised at run time", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  bed.memory.resident = 600e6;
  const grow = (path: string) => client.outcome(create(path, { data: "x".repeat(900_000) }));
  const outcomes = [];
  for (const totalBytes of [1e9, 650e6, 2e9]) {
    bed.memory.totalBytes = totalBytes;
    await grow(`/before-check-${totalBytes}`);
    outcomes.push(await grow(`/${totalBytes}`));
  }
  assert.deepEqual(outcomes, ["OK", "QUOTAEXCEEDED", "OK"]);
  await bed.stop();
});
