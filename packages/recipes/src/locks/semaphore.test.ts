import assert from "node:assert/strict";
import { AbortError } from "@vivarium/client";
import { LimitMismatchError, Semaphore } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

const PATH = "/pool";

recipeTest(
  "leases never exceed the limit, and a released lease goes to the next waiter",
  async ({ server, zk, connect }) => {
    const pools = [new Semaphore(zk, PATH, { limit: 3 }), new Semaphore(await connect(), PATH, { limit: 3 })];
    let active = 0;
    let maxActive = 0;
    const work = async (): Promise<void> => {
      maxActive = Math.max(maxActive, ++active);
      await new Promise<void>((resolve) => server.clientOptions.clock.setTimer(100, resolve));
      active--;
    };
    await server.advanceUntil(Promise.all(Array.from({ length: 12 }, (_, at) => pools[at % 2]?.run(work))));
    assert.equal(maxActive, 3);
    assert.equal(server.clientOptions.clock.monotonicMs(), 400);
  },
);

recipeTest("a lease is freed when its holder's session expires", async ({ server, zk, connect, assertPending }) => {
  const other = await connect();
  const leases = [
    await new Semaphore(zk, PATH, { limit: 2 }).acquire(),
    await new Semaphore(other, PATH, { limit: 2 }).acquire(),
  ];
  const pool = new Semaphore(zk, PATH, { limit: 2, holder: "third" });
  assert.equal(await pool.tryAcquire(), null);
  const third = pool.acquire();
  await assertPending(third);
  await server.expireSession(other);
  const lease = await server.advanceUntil(third);
  assert.deepEqual(
    (await pool.holders()).map(({ path }) => path),
    [leases[0]?.path, lease.path],
  );
  await lease.release();
  await leases[0]?.release();
});

recipeTest("a cancelled acquire leaves no node, whenever it is cancelled", async ({ server, zk, advance }) => {
  const pool = new Semaphore(zk, PATH, { limit: 1 });
  const { clock } = server.clientOptions;
  const outcomes = new Set<string>();
  for (let steps = 0; steps < 45; steps++) {
    const controller = new AbortController();
    const acquiring = pool.acquire({ signal: controller.signal });
    for (let left = steps; left > 0; left--) await new Promise<void>((resolve) => clock.defer(resolve));
    controller.abort();
    const outcome = await acquiring.catch((error) => error);
    outcomes.add(outcome instanceof AbortError ? "cancelled" : "acquired");
    if (outcome instanceof Error) assert.ok(outcome instanceof AbortError, String(outcome));
    else await outcome.release();
    await advance();
    assert.deepEqual(server.leaks().ephemerals, [], `after ${steps} steps`);
  }
  assert.deepEqual([...outcomes].sort(), ["acquired", "cancelled"]);
});

recipeTest("a client with a different limit is rejected", async ({ zk }) => {
  const lease = await new Semaphore(zk, PATH, { limit: 2 }).acquire();
  await assert.rejects(
    new Semaphore(zk, PATH, { limit: 3 }).acquire(),
    (error) => error instanceof LimitMismatchError && /write "3" into \/pool\/leases/.test(error.message),
  );
  await lease.release();
  assert.throws(() => new Semaphore(zk, PATH, { limit: 0 }), /limit is 0/);
});
