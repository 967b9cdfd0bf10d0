import assert from "node:assert/strict";
import { test } from "node:test";
import { makeZxid } from "@vivarium/core/protocol";
import { createTestEnvironment, startServer } from "./testing/memory-storage.ts";
import { createEntry } from "./testing/test-state.ts";

for (const { name, entry, found } of [
  { name: "another transaction", entry: createEntry(2), found: "its header says 0x2" },
  { name: "another epoch", entry: createEntry(makeZxid(1, 1)), found: "its header says 0x100000001" },
  { name: "no header", entry: createEntry(1).subarray(0, 20), found: "it has only 20 bytes" },
]) {
  test(`append refuses bytes that do not carry the given zxid: ${name}`, async () => {
    const { storage } = await startServer(createTestEnvironment());
    assert.throws(() => storage.append(entry, 1), {
      name: "InvariantError",
      message: `broken invariant: an entry appended to the log carries its zxid: expected 0x1, but ${found}`,
    });
    assert.equal(storage.lastAppended, -1);
  });
}
