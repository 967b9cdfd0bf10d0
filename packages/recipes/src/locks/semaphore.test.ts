import assert from "node:assert/strict";
import { AbortError, RequestTimeoutError } from "@vivarium/client";
import { LimitMismatchError, Mutex, NotHeldError, Semaphore } from "../index.ts";
import { interruptedWriteTest, recipeTest } from "../testing/recipe-test.ts";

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

for (const { clientCount, limit, expected } of [
  { clientCount: 1, limit: 100, expected: 10 },
  { clientCount: 5, limit: 10, expected: 10 },
  { clientCount: 1, limit: 4, expected: 4 },
  { clientCount: 5, limit: 4, expected: 4 },
]) {
  recipeTest(
    `ten concurrent tryAcquire calls from ${clientCount} clients get ${expected} of ${limit} leases`,
    async ({ connect }) => {
      const clients = await Promise.all(Array.from({ length: clientCount }, () => connect()));
      const pools = clients.map((client) => new Semaphore(client, PATH, { limit }));
      const leases = await Promise.all(Array.from({ length: 10 }, (_, at) => pools[at % clientCount]?.tryAcquire()));
      assert.equal(leases.filter((lease) => lease !== null).length, expected);
      for (const lease of leases) await lease?.release();
    },
  );
}

recipeTest("tryAcquire gets a free lease while another client holds the internal mutex", async ({ zk, connect }) => {
  const lock = await new Mutex(await connect(), `${PATH}/locks`).acquire();
  const lease = await new Semaphore(zk, PATH, { limit: 1 }).tryAcquire();
  assert.ok(lease);
  await Promise.all([lease.release(), lock.release()]);
});

recipeTest("tryAcquire neither waits behind a waiter nor overtakes it", async ({ zk, assertPending }) => {
  const pool = new Semaphore(zk, PATH, { limit: 2 });
  const first = await pool.acquire();
  const waiting = pool.acquire({ leases: 2 });
  await assertPending(waiting);
  assert.equal(await pool.tryAcquire(), null);
  await first.release();
  await (await waiting).release();
});

recipeTest("several leases are granted all at once or not at all", async ({ server, zk, advance, assertPending }) => {
  const pool = new Semaphore(zk, PATH, { limit: 3 });
  const two = await pool.acquire({ leases: 2 });
  assert.equal(await pool.tryAcquire({ leases: 2 }), null);
  await assert.rejects(server.advanceUntil(pool.acquire({ leases: 2, timeoutMs: 100 })), RequestTimeoutError);
  await advance();
  assert.equal(server.leaks().ephemerals.length, 2);

  const waiting = pool.acquire({ leases: 3 });
  await assertPending(waiting);
  const holderTokens = async (): Promise<number[]> => (await pool.holders()).map(({ token }) => token);
  assert.deepEqual(await holderTokens(), [two.token, two.token]);
  await two.release();
  const three = await waiting;
  assert.deepEqual(await holderTokens(), [three.token, three.token, three.token]);
  await three.release();
});

recipeTest("callers that each need most of the leases do not deadlock", async ({ server, zk, connect }) => {
  const pools = [new Semaphore(zk, PATH, { limit: 4 }), new Semaphore(await connect(), PATH, { limit: 4 })];
  let inUse = 0;
  const runs = [3, 3, 1, 4, 2, 2, 3].map((leases, at) => {
    const work = async (): Promise<void> => {
      inUse += leases;
      assert.ok(inUse <= 4, `${inUse} leases are in use`);
      await new Promise<void>((resolve) => server.clientOptions.clock.setTimer(100, resolve));
      inUse -= leases;
    };
    return pools[at % 2]?.run(work, { leases });
  });
  await server.advanceUntil(Promise.all(runs));
});

for (const fault of ["dropNextReply", "dropNextRequest"] as const) {
  interruptedWriteTest(`${fault}: several leases are created exactly once`, async ({ server, zk, advance }) => {
    const pool = new Semaphore(zk, PATH, { limit: 5 });
    await pool.run(() => undefined);
    server[fault]("multi");
    const leases = await server.advanceUntil(pool.acquire({ leases: 2 }));
    await advance();
    assert.equal(server.leaks().ephemerals.length, 2);
    await leases.release();
  });
}

recipeTest("a handle of several leases is lost when any of its nodes is deleted", async ({ zk, advance }) => {
  const pool = new Semaphore(zk, PATH, { limit: 2 });
  const leases = await pool.acquire({ leases: 2 });
  const [first] = await pool.holders();
  assert.ok(first !== undefined && first.path !== leases.path);
  await zk.delete(first.path);
  await assert.rejects(
    leases.guard((tx) => tx.create("/written")),
    NotHeldError,
  );
  const { signal } = leases;
  await advance();
  assert.equal(signal.aborted, true);
  await leases.release();
});

recipeTest("a waiter takes the internal mutex again in a renewed session", async ({ server, zk, connect, advance }) => {
  const pool = new Semaphore(zk, PATH, { limit: 1 });
  const lease = await pool.acquire();
  const renewing = await connect({ renewSession: true });
  const first = new Semaphore(renewing, PATH, { limit: 1 }).acquire();
  await advance();
  const second = pool.acquire();
  await advance();
  await server.expireSession(renewing);
  await advance(2000);
  // Curator's waiter counts all lease nodes, so there must never be two waiters among them.
  assert.equal((await zk.getChildren(`${PATH}/leases`)).children.length, 2);
  await lease.release();
  await (await second).release();
  await (await first).release();
});

recipeTest("only the leases node stores the limit, and tryAcquire checks it too", async ({ server, zk }) => {
  const lease = await new Semaphore(zk, PATH, { limit: 2 }).tryAcquire();
  assert.deepEqual([server.node(PATH)?.data, server.node(`${PATH}/leases`)?.data?.toString()], [null, "2"]);
  await assert.rejects(new Semaphore(zk, PATH, { limit: 3 }).tryAcquire(), LimitMismatchError);
  await lease?.release();
});

recipeTest("a tryAcquire that cannot succeed does not hold up a smaller one", async ({ zk }) => {
  const pool = new Semaphore(zk, PATH, { limit: 2 });
  const first = await pool.acquire();
  const [large, small] = await Promise.all([pool.tryAcquire({ leases: 2 }), pool.tryAcquire()]);
  assert.equal(large, null);
  assert.ok(small);
  await Promise.all([first.release(), small.release()]);
});

interruptedWriteTest(
  "a waiter whose session expires before it creates its lease takes the mutex again",
  async (context) => {
    const { server, zk, connect, advance } = context;
    const lease = await new Semaphore(zk, PATH, { limit: 1 }).acquire();
    const mutex = new Mutex(zk, `${PATH}/locks`);
    const first = await mutex.acquire();
    const renewing = await connect({ renewSession: true });
    const waiting = new Semaphore(renewing, PATH, { limit: 1 }).acquire();
    await advance();
    const next = mutex.acquire();
    await advance();
    server.dropNextRequest("create");
    const stopListening = renewing.onSessionEvent(() => {
      stopListening();
      void server.expireSession(renewing);
    });
    await first.release();
    await advance(2000);
    const second = await next;
    assert.equal((await zk.getChildren(`${PATH}/leases`)).children.length, 1);
    await Promise.all([second.release(), lease.release()]);
    await (await waiting).release();
  },
);
