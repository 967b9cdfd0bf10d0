import assert from "node:assert/strict";
import { test } from "node:test";
import { formatDateTime, formatRelativeTime, formatSize, formatTime } from "./format.ts";

test("sizes have at most three digits, and one decimal below ten", () => {
  assert.deepEqual([0, 999, 1000, 1536, 20_480, 1 << 20].map(formatSize), [
    "0 B",
    "999 B",
    "1.0 KB",
    "1.5 KB",
    "20 KB",
    "1.0 MB",
  ]);
});

test("relative times use the largest unit that fits", () => {
  assert.equal(formatRelativeTime(0, 4000), "just now");
  assert.match(formatRelativeTime(0, 30_000), /^30 ?s.* ago$/);
  assert.match(formatRelativeTime(0, 300_000), /^5 ?m.* ago$/);
  assert.match(formatRelativeTime(0, 7_200_000), /^2 ?h.* ago$/);
});

test("a time of day names its time zone", () => {
  for (const format of [formatDateTime, formatTime]) assert.match(format(0), /\d\d:\d\d:00 [A-Z]/);
});
