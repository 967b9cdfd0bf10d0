import assert from "node:assert/strict";
import { CodecError, RequestTimeoutError } from "@vivarium/client";
import { RateLimiter } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

const PATH = "/limits/api";

recipeTest("the rate limit applies across all processes", async ({ server, zk, connect }) => {
  const limiters = [zk, await connect()].map((client) => new RateLimiter(client, PATH, { limit: 10 })) as [
    RateLimiter,
    RateLimiter,
  ];
  const { clock } = server.clientOptions;
  await server.advanceUntil(limiters[0].tryAcquire());
  const startMs = clock.monotonicMs();
  const times: number[] = [];
  const acquisitions = Array.from({ length: 29 }, async (_, at) => {
    await (limiters[at % 2] as RateLimiter).acquire();
    times.push(clock.monotonicMs() - startMs);
  });
  await server.advanceUntil(Promise.all(acquisitions));
  const at = (count: number): number => times.sort((a, b) => a - b)[count - 1] ?? 0;
  assert.ok(at(9) < 50, `the burst after ${at(9)} ms`);
  assert.ok(at(19) > 900 && at(19) < 1100, `the 20th after ${at(19)} ms`);
  assert.ok(at(29) > 1900 && at(29) < 2100, `the 30th after ${at(29)} ms`);
});

recipeTest("a caller that cannot get permits in time consumes none", async ({ server, zk, advance }) => {
  const limiter = new RateLimiter(zk, PATH, { limit: 1, perMs: 1000 });
  const tryAcquire = (): Promise<boolean> => server.advanceUntil(limiter.tryAcquire());
  assert.deepEqual([await tryAcquire(), await tryAcquire(), await tryAcquire()], [true, false, false]);
  await assert.rejects(server.advanceUntil(limiter.acquire(3, { timeoutMs: 2000 })), RequestTimeoutError);
  await advance(1000);
  assert.deepEqual([await tryAcquire(), await tryAcquire()], [true, false]);
  assert.throws(() => new RateLimiter(zk, PATH, { limit: 0 }), /limit is 0; it must be more than 0/);
});

recipeTest("calls that waited for an outage to end share one burst with later calls", async (context) => {
  const { server, zk, advance } = context;
  const limiter = new RateLimiter(zk, PATH, { limit: 2 });
  await server.advanceUntil(limiter.tryAcquire());
  await advance(1000);
  server.pause();
  const early = [limiter.tryAcquire(), limiter.tryAcquire()];
  await advance(3000);
  server.resume();
  assert.deepEqual(await server.advanceUntil(Promise.all(early)), [true, true]);
  assert.equal(await server.advanceUntil(limiter.tryAcquire()), false);
});

recipeTest("a limiter does not overwrite a node that holds a single number", async ({ server, zk }) => {
  await zk.create(PATH, "17", { makeParents: true });
  await assert.rejects(server.advanceUntil(new RateLimiter(zk, PATH, { limit: 1 }).tryAcquire()), CodecError);
});
