import assert from "node:assert/strict";
import { test } from "node:test";
import { FairPool } from "./fair-pool.ts";

// Each entry is written as its client address, followed by "?" if it is idle. `evicted` is the index of the entry that
// must be evicted.
for (const { title, entries, newAddress, evicted } of [
  { title: "the largest client's newest entry is evicted", entries: ["a", "b", "b", "c"], newAddress: "d", evicted: 2 },
  {
    title: "nothing is evicted for the client that already has the most entries",
    entries: ["a", "b", "b"],
    newAddress: "b",
    evicted: undefined,
  },
  {
    title: "nothing is evicted if the largest client has only one more entry than the new one's client",
    entries: ["a", "b", "b"],
    newAddress: "a",
    evicted: undefined,
  },
  { title: "an idle entry is evicted before a busy one", entries: ["b", "b", "a?"], newAddress: "c", evicted: 2 },
  {
    title: "an idle entry is evicted for a new one from the same address",
    entries: ["a", "a?"],
    newAddress: "a",
    evicted: 1,
  },
  {
    title: "the largest client's idle entries are evicted first",
    entries: ["a?", "b?", "b?"],
    newAddress: "b",
    evicted: 1,
  },
  {
    title: "an IPv6 /64 is one client",
    entries: ["fd00::1", "fd00::5:0:0:2"],
    newAddress: "fd00:0:0:1::1",
    evicted: 1,
  },
  {
    title: "two IPv6 /64s are two clients",
    entries: ["fd00::1", "fd00:0:0:1::1"],
    newAddress: "a",
    evicted: undefined,
  },
]) {
  test(title, () => {
    const pool = new FairPool<number>();
    for (const [index, entry] of entries.entries()) pool.add(index, entry.replace("?", ""));
    const victim = pool.evictFor(newAddress, (index) => entries[index]?.endsWith("?") === true);
    assert.deepEqual([victim, pool.size], [evicted, entries.length - (evicted === undefined ? 0 : 1)]);
  });
}
