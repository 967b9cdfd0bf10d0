import assert from "node:assert/strict";
import { test } from "node:test";
import type { ServerView } from "@vivarium/client";
import { serverChecks } from "./server-findings.ts";

for (const { about, writeLimit, kinds } of [
  { about: "clients have borrowed the tree's memory", writeLimit: 920, kinds: [] },
  { about: "writes are about to fail", writeLimit: 660, kinds: ["memory"] },
]) {
  test(`memory is ${kinds.length > 0 ? "" : "not "}reported when ${about}`, () => {
    const metrics = { resident_memory_bytes: 640, memory_data_limit_bytes: 527, memory_write_limit_bytes: writeLimit };
    const view = { isServing: true, lag: 0, problem: null } as ServerView;
    const empty = { settings: new Map(), environment: new Map(), dump: "", clients: [], clock: undefined, refused: [] };
    const server = { ...empty, name: "server 1", view, metrics: new Map(Object.entries(metrics)) };
    assert.deepEqual(
      serverChecks.flatMap((check) => check([server])).map(({ kind }) => kind),
      kinds,
    );
  });
}
