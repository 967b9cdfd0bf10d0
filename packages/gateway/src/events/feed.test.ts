import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "@vivarium/core/runtime";
import { stepsPerAccept } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { nodeStateOf } from "./feed.ts";

test("large events let waiting connections be accepted first", { skip: process.platform !== "linux" }, async (t) => {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  const zk = await server.connect();
  await zk.create("/large", new Uint8Array(8192));
  const account = new MemoryBudget().open({ kind: "gateway", owner: "a", shed: () => {} });
  // One write has reached many feeds.
  const states = Array.from({ length: 400 }, () => nodeStateOf(zk, "/large", account));
  // Once their reads are answered, only the encoding remains. It ends in the order of the reads.
  await zk.exists("/large");
  const events = await stepsPerAccept(() => states.shift() ?? assert.fail("every event was encoded first"));
  await Promise.all(states);
  assert.ok(events < 0.75, `${events} events per connection`);
});
