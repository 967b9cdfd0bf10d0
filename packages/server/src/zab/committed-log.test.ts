import assert from "node:assert/strict";
import { test } from "node:test";
import { CommittedLog, MAX_CATCH_UP_BYTES } from "./committed-log.ts";
import { testEntry } from "./testing/test-entry.ts";

test("limits large entries to the catch-up size, but keeps every entry that the tree has not applied", () => {
  const log = new CommittedLog(0);
  const memory = new Uint8Array(MAX_CATCH_UP_BYTES / 64);
  const entry = (zxid: number): Uint8Array => {
    memory.set(testEntry(zxid));
    return memory;
  };
  log.keepAfter = 0;
  for (let zxid = 1; zxid < 500; zxid++) log.add(zxid, entry(zxid));
  assert.equal(log.length, 499);
  log.keepAfter = 499;
  log.add(500, entry(500));
  assert.deepEqual([log.before, log.length], [437, 63]);
});
