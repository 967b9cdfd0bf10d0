import assert from "node:assert/strict";
import type { ZooKeeper } from "@vivarium/client";
import { interruptedWriteTest, recipeTest } from "../testing/recipe-test.ts";
import { Journal } from "./journal.ts";
import { ServerClock } from "./server-clock.ts";

const serverClockOf = (zk: ZooKeeper): ServerClock =>
  new ServerClock(Journal.forRecipe({ zk, recipe: "RateLimiter", path: "/limit" }, {}));

recipeTest("the server clock is accurate even if it is first read while disconnected", async (context) => {
  const { server, zk, advance } = context;
  const client = await context.connect({ renewSession: true });
  await zk.ensurePath("/now");
  server.disconnect(client);
  server.pause();
  const reading = serverClockOf(client).nowMs();
  await advance(3000);
  server.resume();
  const nowMs = await server.advanceUntil(reading);
  const { mtime } = await zk.setData("/now", null);
  assert.ok(Math.abs(nowMs - mtime) < 20, `${nowMs - mtime} ms`);
});

interruptedWriteTest(
  "reading the server clock is retried in the new session after an expiry",
  async ({ server, connect, advance }) => {
    const client = await connect({ renewSession: true });
    server.dropNextRequest("setData");
    const reading = serverClockOf(client).nowMs();
    await advance();
    await server.expireSession(client);
    assert.ok((await server.advanceUntil(reading)) > 0);
  },
);
