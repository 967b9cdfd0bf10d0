import assert from "node:assert/strict";
import { test } from "node:test";
import { clientKeyOf } from "./http-client-key.ts";
import { ConnectionPool } from "./http-connection-pool.ts";

/**
 * Each case lists connections in the order of arrival. A connection is named by its client's letter and a number, and
 * "!" marks it as busy. `closed` is the connection that must be closed when the last one arrives.
 */
const cases: readonly [title: string, alwaysAdmits: boolean, connections: string, closed: string | undefined][] = [
  ["below the limits nothing is closed", false, "a1 a2 b1", undefined],
  ["at its limit a client loses its oldest idle connection", false, "a1! a2 a3 a4! a5", "a2"],
  ["at its limit a client with only busy connections is refused", false, "a1! a2! a3! a4! a5", "a5"],
  ["in a full pool the largest client loses an idle connection", false, "b1 a1! a2 a3 c1 d1 e1", "a2"],
  [
    "in a full pool the largest client loses a busy connection if it has no idle one",
    false,
    "b1 a1! a2! a3! c1 d1 e1",
    "a1",
  ],
  ["among equal clients an idle connection is evicted", false, "a1! b1! c1 d1! e1! f1! g1", "c1"],
  ["among equal clients no busy connection is evicted", false, "a1! b1! c1! d1! e1! f1! g1", "g1"],
  [
    "a client with many connections cannot evict those of a client with fewer",
    false,
    "a1! a2! a3! b1! b2! c1 a4",
    "a4",
  ],
  ["a health check is admitted although its address has only busy connections", true, "a1! a2! a3! a4! a5", "a1"],
  [
    "a health check that has not sent its request yet is not evicted by the next connection",
    true,
    "a1! a2! a3! a4 a5",
    "a1",
  ],
  ["idle connections are evicted before a download from the same address", true, "a1! a2 a3 a4 a5", "a2"],
  ["a health check is admitted to a pool that is full of busy clients", true, "a1! b1! c1! d1! e1! f1! g1", "a1"],
];

for (const [title, alwaysAdmits, connections, closed] of cases) {
  test(title, () => {
    const pool = new ConnectionPool<string>({ maxConnections: 6, alwaysAdmits });
    const victims = connections.split(" ").map((text) => {
      const name = text.slice(0, 2);
      const victim = pool.add(name, text.slice(0, 1), 4);
      if (text.endsWith("!")) pool.mark(name, "busy");
      return victim;
    });
    assert.deepEqual(victims, [...new Array(victims.length - 1).fill(undefined), closed]);
  });
}

test("a removed or evicted connection frees its slot", () => {
  const pool = new ConnectionPool<string>({ maxConnections: 1, alwaysAdmits: false });
  pool.add("a1", "a", 1);
  pool.remove("a1");
  assert.equal(pool.add("a2", "a", 1), undefined);
  assert.equal(pool.evictFor("b"), "a2");
  assert.equal(pool.add("b1", "b", 1), undefined);
});

test("an IPv6 client is its /64 network, and an IPv4 client is its address in either form", () => {
  const pairs: readonly [string, string, isSame: boolean][] = [
    ["2001:db8::1", "2001:0DB8:0:0:5:6:7:8", true],
    ["2001:db8::1", "2001:db8:0:1::1", false],
    ["fe80::1%eth0", "fe80::2", true],
    ["::ffff:10.0.0.1", "10.0.0.1", true],
    ["::ffff:10.0.0.1", "::ffff:10.0.0.2", false],
  ];
  for (const [first, second, isSame] of pairs) assert.equal(clientKeyOf(first) === clientKeyOf(second), isSame, second);
});
