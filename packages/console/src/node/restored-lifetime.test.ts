import assert from "node:assert/strict";
import { test } from "node:test";
import { restoredLifetime } from "./restored-lifetime.ts";

const changes = [
  { zxid: "0x1", what: "created" },
  { zxid: "0x2", what: "deleted", kind: "ttl", ttlMs: 5000 },
  { zxid: "0x3", what: "deleted", kind: "container" },
  { zxid: "0x4", what: "deleted", kind: "persistent" },
  { zxid: "0x5", what: "deleted" },
  { zxid: "0x6", what: "deleted", kind: "ephemeral" },
] as const;

test("a deleted node is restored with the lifetime that the chosen version had", () => {
  assert.deepEqual(
    changes.slice(0, -1).map((change) => restoredLifetime(changes, change)),
    [{ ttlMs: 5000 }, { ttlMs: 5000 }, "container", "persistent", undefined],
  );
});

test("an ephemeral node is not restored", () => {
  assert.throws(() => restoredLifetime(changes, changes[5]), /was ephemeral/);
});
