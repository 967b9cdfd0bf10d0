import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientLimits } from "./client-limits.ts";

test("each client, or IPv6 /64 network, has its own request limit per second", () => {
  const limits = new ClientLimits({ maxRequestsPerSecond: 2 });
  const requests: [address: string, atMs: number, isTaken: boolean][] = [
    ["10.0.0.1", 0, true],
    ["10.0.0.1", 1, true],
    ["10.0.0.1", 999, false],
    ["10.0.0.2", 999, true],
    ["10.0.0.1", 1000, true],
    ["2001:db8::1", 1000, true],
    ["2001:0DB8:0:0:5:6:7:8", 1000, true],
    ["2001:db8::2:3", 1000, false],
    ["2001:db8:0:1::1", 1000, true],
  ];
  assert.deepEqual(
    requests.map(([address, atMs]) => [address, atMs, limits.takeRequest(address, atMs)]),
    requests,
  );
});

test("by default only remote clients have a connection limit", () => {
  const limits = new ClientLimits({});
  assert.deepEqual([limits.maxConnectionsOf("127.0.0.1"), limits.maxConnectionsOf("10.0.0.1")], [Infinity, 1000]);
});
