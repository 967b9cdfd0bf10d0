import assert from "node:assert/strict";
import { recipeTest } from "../testing/recipe-test.ts";
import { serverClockOf } from "./server-clock.ts";

recipeTest("the server clock is accurate even if it is first read while disconnected", async (context) => {
  const { server, zk, advance } = context;
  const client = await context.connect({ renewSession: true });
  await zk.ensurePath("/vivarium/clock");
  server.disconnect(client);
  server.pause();
  const reading = serverClockOf(client).nowMs();
  await advance(3000);
  server.resume();
  const nowMs = await server.advanceUntil(reading);
  const { mtime } = await zk.setData("/vivarium/clock", null);
  assert.ok(Math.abs(nowMs - mtime) < 20, `${nowMs - mtime} ms`);
});

recipeTest(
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
