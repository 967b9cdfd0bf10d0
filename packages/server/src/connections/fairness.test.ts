// Work that does not fit into one event-loop turn continues in later turns, in order and without starving other
// clients.
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, getData, ping, type RawClient, setData, summarizePackets } from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const CLIENTS = 30;
const PAIRS = 40;

/**
 * Creates clients that together send more requests than one turn can process. Each writes and reads a separate node.
 */
async function startBusyClients(bed: TestBed): Promise<RawClient[]> {
  const clients: RawClient[] = [];
  for (let i = 0; i < CLIENTS; i++) clients.push(await bed.client());
  for (const [i, client] of clients.entries()) {
    await client.call(create(`/n${i}`));
    client.take();
  }
  bed.slowDown(1);
  for (const [i, client] of clients.entries()) {
    const requests = Array.from({ length: PAIRS }, (_, k) => [setData(`/n${i}`, `${k}`), getData(`/n${i}`)]);
    client.sendBatch(...requests.flat());
  }
  return clients;
}

const settings = { maxClientCnxns: 0, globalOutstandingLimit: 100_000 };

test("all requests are answered, in order on each connection", async () => {
  const bed = await TestBed.start(settings);
  const clients = await startBusyClients(bed);
  await bed.clock.run(100);
  const expected = Array.from({ length: 2 * PAIRS }, (_, k) => `#${k + 2} OK`);
  for (const client of clients) assert.deepEqual(summarizePackets(client.take()), expected);
  bed.slowDown(0);
  await bed.stop();
});

test("a client with a single request is answered before the busy clients are finished", async () => {
  const bed = await TestBed.start(settings);
  const other = await bed.client();
  const clients = await startBusyClients(bed);
  other.send(ping);
  const unanswered: number[] = [];
  other.connection.onData = () => unanswered.push(clients.filter(({ packets }) => packets.length < 2 * PAIRS).length);
  await bed.clock.run(100);
  assert.deepEqual(unanswered, [CLIENTS]);
  bed.slowDown(0);
  await bed.stop();
});

test("requests sent before a half-close are still executed", async () => {
  const bed = await TestBed.start(settings);
  const clients = await startBusyClients(bed);
  for (const { connection } of clients) connection.end();
  await bed.clock.run(100);
  bed.slowDown(0);
  const reader = await bed.client();
  for (let i = 0; i < CLIENTS; i++) assert.equal(await reader.outcome(getData(`/n${i}`)), "OK");
  assert.equal(
    clients.every(({ isClosed }) => isClosed),
    true,
  );
  await bed.stop();
});

test("a request does not wait behind the disconnections of other clients", async () => {
  const bed = await TestBed.start(settings);
  const other = await bed.client();
  const leaving: RawClient[] = [];
  for (let i = 0; i < 200; i++) leaving.push(await bed.client());
  bed.slowDown(1);
  for (const { connection } of leaving) connection.end();
  other.send(ping);
  const open: number[] = [];
  other.connection.onData = () => open.push(leaving.filter(({ isClosed }) => !isClosed).length);
  await bed.clock.run(2000);
  bed.slowDown(0);
  assert.ok(Number(open[0]) > 150, `${open} connections were open when the other client was answered`);
  assert.ok(leaving.every(({ isClosed }) => isClosed));
  await bed.stop();
});

test("closing a connection with many watches does not block other clients, and removes all its watches", async () => {
  const bed = await TestBed.start(settings);
  const [watcher, other] = [await bed.client(), await bed.client()];
  const { watches } = bed.server.tree;
  const connection = bed.server.connectionOf(watcher.session.sessionId);
  assert.ok(connection);
  for (let i = 0; i < 50_000; i++) watches.addData(`/n${i}`, connection);
  bed.slowDown(1);
  const remainingWatches: number[] = [];
  other.connection.onData = () => remainingWatches.push(watches.size);
  watcher.connection.end();
  other.send(ping);
  await bed.clock.run(1000);
  bed.slowDown(0);
  assert.equal(remainingWatches.length, 1);
  assert.ok(
    (remainingWatches[0] as number) > 40_000,
    `${remainingWatches} watches remained when the other client was answered`,
  );
  assert.equal(watches.size, 0);
  await bed.stop();
});
