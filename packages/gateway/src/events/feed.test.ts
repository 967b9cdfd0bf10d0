import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { needsLinux, stepsPerAccept } from "@vivarium/test-support";
import { TestServer } from "@vivarium/testkit";
import { nodeStateOf } from "./feed.ts";

/** Returns the events of one large write that has reached many feeds, in the order in which they wait to be encoded. */
async function waitingEvents(t: TestContext) {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  const zk = await server.connect();
  await zk.create("/large", new Uint8Array(8192));
  const budget = new MemoryBudget();
  const events = Array.from({ length: 400 }, () => {
    const account = budget.open({ kind: "gateway" });
    return { account, state: nodeStateOf(zk, "/large", account) };
  });
  // This reply follows those to the events' reads.
  await zk.exists("/large");
  return events;
}

test(
  "large events let waiting connections be accepted first",
  needsLinux("connections that are queued before connect returns"),
  async (t) => {
    const states = (await waitingEvents(t)).map(({ state }) => state);
    const events = await stepsPerAccept(() => states.shift() ?? assert.fail("every event was encoded first"));
    await Promise.all(states);
    assert.ok(events < 0.75, `${events} events per connection`);
  },
);

test("the large event of a closed feed is dropped without waiting for those of other feeds", async (t) => {
  const [open, closed] = (await waitingEvents(t)).slice(-2);
  assert.ok(open !== undefined && closed !== undefined);
  closed.account.close();
  await assert.rejects(Promise.race([open.state, closed.state]), /no longer needed/);
  assert.ok("stat" in (await open.state));
});
