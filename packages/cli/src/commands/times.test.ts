import assert from "node:assert/strict";
import { test } from "node:test";
import { readPoint } from "./times.ts";

test("a point in time is a zxid, a time or an age", () => {
  const nowMs = Date.parse("2026-12-19T03:00Z");
  for (const [text, expected] of [
    ["0x1d", { zxid: 0x1d }],
    ["2026-12-19T03:00Z", { wallMs: nowMs }],
    ["1h", { wallMs: Date.parse("2026-12-19T02:00Z") }],
    ["1.5d", { wallMs: Date.parse("2026-12-17T15:00Z") }],
  ] as const)
    assert.deepEqual(readPoint(text, nowMs), expected, text);
  for (const text of [
    "1",
    "-1h",
    "1M",
    "1h30m",
    "1constructor",
    "9999999999d",
    "10000001d",
    "2026-13-01",
    "0xffffffffffffffff",
  ])
    assert.throws(() => readPoint(text, nowMs), /invalid point in time/, text);
});
