import assert from "node:assert/strict";
import { AbortError, RequestTimeoutError, type ZooKeeper } from "@vivarium/client";
import { recipeTest } from "../testing/recipe-test.ts";
import { awaitCleanUp, awaitCleanUpBriefly, cleanUpInBackground } from "./clean-up.ts";

const FAILURE = new Error("failed");

/** Returns a clean-up that is pending until `fail` is called, and a source that collects the reported errors. */
function pendingCleanUp(zk: ZooKeeper) {
  const reported: unknown[] = [];
  const source = { zk, recipe: "Mutex", path: "/lock", onError: (error: unknown) => reported.push(error) };
  let fail = (): void => undefined;
  const cleanUp = new Promise<void>((_, reject) => {
    fail = () => reject(FAILURE);
  });
  return { source, reported, cleanUp, fail };
}

recipeTest("a clean-up that fails while the caller waits is thrown and not reported", async ({ zk, advance }) => {
  const { source, reported, cleanUp, fail } = pendingCleanUp(zk);
  const waits = [awaitCleanUp(source, "release", {}, () => cleanUp), awaitCleanUpBriefly(source, cleanUp)];
  fail();
  await Promise.all(waits.map((waiting) => assert.rejects(waiting, FAILURE)));
  await advance();
  assert.deepEqual(reported, []);
});

recipeTest("a clean-up that fails in the background is reported", async ({ zk, advance }) => {
  const { source, reported, cleanUp, fail } = pendingCleanUp(zk);
  cleanUpInBackground(source, cleanUp);
  fail();
  await advance();
  assert.deepEqual(reported, [FAILURE]);
});

recipeTest("a clean-up that fails after the timeout is reported", async ({ server, zk, advance }) => {
  const { source, reported, cleanUp, fail } = pendingCleanUp(zk);
  const waiting = awaitCleanUp(source, "release", { timeoutMs: 100 }, () => cleanUp);
  await assert.rejects(server.advanceUntil(waiting, { limitMs: 100 }), RequestTimeoutError);
  fail();
  await advance();
  assert.deepEqual(reported, [FAILURE]);
});

recipeTest("an aborted signal still starts the clean-up, and its immediate failure is reported", async (context) => {
  const { source, reported } = pendingCleanUp(context.zk);
  const waiting = awaitCleanUp(source, "release", { signal: AbortSignal.abort() }, () => Promise.reject(FAILURE));
  await assert.rejects(waiting, AbortError);
  await context.advance();
  assert.deepEqual(reported, [FAILURE]);
});

recipeTest("invalid options do not start the clean-up", async ({ zk }) => {
  const waiting = awaitCleanUp(pendingCleanUp(zk).source, "release", { timeoutMs: -1 }, () => assert.fail("started"));
  await assert.rejects(waiting, TypeError);
});

recipeTest("during an outage, awaitCleanUp waits only until the session may have expired", async (context) => {
  const { server, connect, advance, assertPending } = context;
  const { source, cleanUp } = pendingCleanUp(await connect({ renewSession: true }));
  await server.kill();
  const waiting = awaitCleanUp(source, "release", {}, () => cleanUp);
  await advance(9000);
  await assertPending(waiting);
  await server.advanceUntil(waiting, { limitMs: 1000 });
  await server.advanceUntil(
    awaitCleanUp(source, "release", {}, () => cleanUp),
    { limitMs: 0 },
  );
});

recipeTest("awaitCleanUpBriefly waits for at most a second, and only while connected", async (context) => {
  const { server, zk, advance, assertPending } = context;
  const { source, cleanUp } = pendingCleanUp(zk);
  const whileConnected = awaitCleanUpBriefly(source, cleanUp);
  await advance(999);
  await assertPending(whileConnected);
  await server.advanceUntil(whileConnected, { limitMs: 1 });

  const beforeOutage = awaitCleanUpBriefly(source, cleanUp);
  await server.kill();
  await server.advanceUntil(beforeOutage, { limitMs: 0 });
  await server.advanceUntil(awaitCleanUpBriefly(source, cleanUp), { limitMs: 0 });
});
