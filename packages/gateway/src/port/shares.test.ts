import assert from "node:assert/strict";
import { test } from "node:test";
import { Shares } from "./shares.ts";

test("each client, or IPv6 /64 network, has its own request limit per second", () => {
  const shares = new Shares({ maxRequestsPerSecond: 2 });
  const asked: [address: string, atMs: number, isTaken: boolean][] = [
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
    asked.map(([address, atMs]) => [address, atMs, shares.takeRequest(address, atMs)]),
    asked,
  );
});

test("by default only remote clients have a connection limit", () => {
  const shares = new Shares({});
  assert.deepEqual([shares.maxConnectionsOf("127.0.0.1"), shares.maxConnectionsOf("10.0.0.1")], [Infinity, 1000]);
});
