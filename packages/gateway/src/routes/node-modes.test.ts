import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode } from "@vivarium/client";
import { modeOf } from "./node-modes.ts";

test("each valid combination of kind, sequence and TTL has its create mode", () => {
  const cases = [
    ["persistent", false, undefined, CreateMode.PERSISTENT],
    ["persistent", true, undefined, CreateMode.PERSISTENT_SEQUENTIAL],
    ["persistent", false, 5, CreateMode.PERSISTENT_WITH_TTL],
    ["persistent", true, 5, CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL],
    ["ephemeral", false, undefined, CreateMode.EPHEMERAL],
    ["ephemeral", true, undefined, CreateMode.EPHEMERAL_SEQUENTIAL],
    ["container", false, undefined, CreateMode.CONTAINER],
  ] as const;
  for (const [kind, isSequential, ttlMs, mode] of cases) {
    const result = modeOf(kind, { isSequential, ttlMs, inSession: true });
    assert.deepEqual([result.mode, result.ttlMs], [mode, ttlMs]);
  }
});

test("a sequential container, and a TTL on a node that is not persistent, are rejected", () => {
  assert.throws(() => modeOf("container", { isSequential: true, inSession: true }), { status: 422 });
  for (const kind of ["container", "ephemeral"] as const) {
    assert.throws(() => modeOf(kind, { ttlMs: 5, inSession: true }), { status: 422 });
  }
});
