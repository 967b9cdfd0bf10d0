import assert from "node:assert/strict";
import { test } from "node:test";
import { digestAlarmText } from "./digest-alarm-file.ts";

for (const [cause, alarm, expected] of [
  ["its own mismatch", { state: "mismatch" }, /^the tree did not match the digest/],
  ["another server's mismatch", { state: "mismatch", isInherited: true }, /^it has synced from a server/],
  ["a gap", { state: "gap" }, /gap in the log/],
  ["an invalid file", { state: "quarantined" }, /file is invalid/],
] as const) {
  test(`the text of a server's alarm names ${cause} as the cause`, () => {
    assert.match(digestAlarmText({ ...alarm, zxid: 1 }), expected);
  });
}
