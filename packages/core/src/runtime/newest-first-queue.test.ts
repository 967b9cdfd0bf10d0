import assert from "node:assert/strict";
import { test } from "node:test";
import { RoundRobinQueue } from "../base/index.ts";
import { NewestFirstQueue } from "./newest-first-queue.ts";

const STEP_MS = 10;
const PATIENCE_MS = 10_000;

function setUp<Item>() {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  return { clock, queue: new NewestFirstQueue<Item>(clock) };
}

test("the addresses take turns, each with its newest item first once one is overdue", () => {
  const { clock, queue } = setUp<string>();
  for (const item of ["a1", "a2", "a3", "a1", "b1", "c1", "c2"]) queue.add(item.charAt(0), item);
  assert.deepEqual([queue.delete("a", "a2"), queue.delete("a", "a2"), queue.size], [true, false, 5]);
  clock.nowMs += 2000;
  assert.equal(
    queue.shift((address) => address === "c"),
    "c2",
  );
  assert.deepEqual(
    Array.from({ length: 5 }, () => queue.shift()),
    ["a3", "b1", "c1", "a1", undefined],
  );
});

test("in a short queue, clients of one address that return at once do not starve the others", () => {
  const { clock, queue } = setUp<number>();
  const counts = Array.from({ length: 50 }, () => 0);
  for (const client of counts.keys()) queue.add("proxy", client);
  for (; clock.nowMs < 10_000; clock.nowMs += STEP_MS) {
    const client = queue.shift() as number;
    counts[client] = (counts[client] as number) + 1;
    queue.add("proxy", client);
  }
  assert.deepEqual(new Set(counts), new Set([20]));
});

type Client = { address: string; arrivedMs: number };

/** Four clients arrive for each one that is served. Returns the share of the last minute's work that was not too late. */
function usefulShare(addressCount: number, other?: RoundRobinQueue<Client>): number {
  const { clock, queue: newestFirst } = setUp<Client>();
  const queue = other ?? newestFirst;
  const arrivals: Client[] = [];
  let [givenUpCount, usefulCount] = [0, 0];
  for (; clock.nowMs < 120_000; clock.nowMs += STEP_MS) {
    for (let count = 0; count < 4; count++) {
      const client = { address: `${arrivals.length % addressCount}`, arrivedMs: clock.nowMs };
      arrivals.push(client);
      queue.add(client.address, client);
    }
    while ((arrivals[givenUpCount] as Client).arrivedMs <= clock.nowMs - PATIENCE_MS) {
      const client = arrivals[givenUpCount++] as Client;
      queue.delete(client.address, client);
    }
    const waitedMs = clock.nowMs - (queue.shift() as Client).arrivedMs;
    if (clock.nowMs >= 60_000 && waitedMs < PATIENCE_MS / 4) usefulCount++;
  }
  return usefulCount / (60_000 / STEP_MS);
}

for (const addressCount of [1, 30, 500, 3000, 9000]) {
  test(`in an overload from ${addressCount} addresses, most clients are served long before they give up`, () => {
    assert.ok(usefulShare(addressCount) > 0.8);
    assert.equal(usefulShare(addressCount, new RoundRobinQueue()), 0);
  });
}

test("an address that never stops adding gets no more than half of the turns from overdue ones", () => {
  const { clock, queue } = setUp<string>();
  for (let count = 0; count < 1000; count++) queue.add(`pod${count}`, `honest${count}`);
  clock.nowMs += 2000;
  let honestCount = 0;
  for (let count = 0; count < 2000; count++, clock.nowMs += STEP_MS) {
    for (const name of "ab") queue.add("flood", `${name}${count}`);
    if (queue.shift()?.startsWith("honest")) honestCount++;
  }
  assert.equal(honestCount, 1000);
});

for (const [about, addressOf] of [
  ["one address", () => "proxy"],
  ["many addresses", String],
] as const) {
  test(`in a long queue, clients of ${about} that return at once do not starve the others`, () => {
    const { clock, queue } = setUp<number>();
    const starving = new Set(Array(200).keys());
    for (const client of starving) queue.add(addressOf(client), client);
    clock.nowMs += 2000;
    for (let client = 200; client < 250; client++) queue.add(addressOf(client), client);
    for (let turn = 0; turn < 8 * 200; turn++, clock.nowMs += STEP_MS) {
      const client = queue.shift() as number;
      starving.delete(client);
      queue.add(addressOf(client), client);
    }
    assert.deepEqual(starving, new Set());
  });
}
