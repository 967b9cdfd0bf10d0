import assert from "node:assert/strict";
import { test } from "node:test";
import { FairPool } from "./fair-pool.ts";
import { clientKeyOf } from "./http-client-key.ts";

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
    title: "if the largest client has no idle entry, the next largest loses one",
    entries: ["a?", "b", "b?", "c", "c", "c"],
    newAddress: "d",
    evicted: 2,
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
    const victim = pool.evictFor(newAddress, { isIdle: (index) => entries[index]?.endsWith("?") === true });
    assert.deepEqual([victim, pool.size], [evicted, entries.length - (evicted === undefined ? 0 : 1)]);
  });
}

test("a client's key names the same client as its address", () => {
  for (const address of ["10.0.0.1", "::ffff:10.0.0.1", "::1", "fd00:a:b:c:1:2:3:4"]) {
    const pool = new FairPool<string>();
    pool.add("entry", address);
    assert.deepEqual(pool.entriesOf(clientKeyOf(address)), ["entry"], address);
  }
});

test("a policy selects among the entries of the largest client, or else of the requesting one, in order of use", () => {
  const pool = new FairPool<string>();
  for (const entry of ["a1", "a2", "a3", "b1"]) pool.add(entry, entry.charAt(0));
  pool.touch("a1");
  const oldest = (entries: readonly string[]) => entries[0];
  const evictions = [1, 2, 3].map(() => pool.evictFor("b", { surplus: oldest, own: oldest }));
  assert.deepEqual(evictions, ["a2", "b1", "a3"]);
});
