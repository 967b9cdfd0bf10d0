import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { RequestTimeoutError } from "@vivarium/client";
import { MultiLock, Mutex, NotHeldError } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

recipeTest("callers that list the same locks in different orders do not deadlock", async ({ zk, connect }) => {
  const firstLock = new MultiLock(zk, ["/l/a", "/l/b", "/l/a"]);
  const secondLock = new MultiLock(await connect(), ["/l/b", "/l/a"]);
  let active = 0;
  const work = async (): Promise<void> => {
    assert.equal(++active, 1);
    await zk.exists("/");
    active--;
  };
  await Promise.all(Array.from({ length: 10 }, (_, at) => (at % 2 === 0 ? firstLock : secondLock).run(work)));
});

recipeTest("one timeout covers all locks, and a failed attempt holds none", async ({ server, zk, advance }) => {
  const blockingLock = await new Mutex(zk, "/l/b").acquire();
  const lock = new MultiLock(zk, ["/l/c", "/l/b", "/l/a"]);
  assert.equal(await lock.tryAcquire(), null);
  const startMs = server.clientOptions.clock.monotonicMs();
  await assert.rejects(server.advanceUntil(lock.acquire({ timeoutMs: 500 })), RequestTimeoutError);
  assert.equal(server.clientOptions.clock.monotonicMs() - startMs, 500);
  await advance();
  assert.deepEqual(server.leaks().ephemerals, [blockingLock.path]);
  await blockingLock.release();
});

recipeTest("guarded writes fail when any of the locks is lost", async ({ zk, connect, advance }) => {
  const multiHandle = await new MultiLock(zk, ["/l/a", "/l/b"]).acquire();
  assert.equal((await multiHandle.guard((tx) => tx.create("/x"))).length, 1);
  const [, second] = multiHandle.handles;
  assert.ok(second);
  const deleted = (await connect()).delete(second.path);
  await assert.rejects(
    deleted.then(() => multiHandle.guard((tx) => tx.delete("/x"))),
    (error) => error instanceof NotHeldError && error.path === second.path,
  );
  await advance();
  assert.deepEqual([multiHandle.isHeld, multiHandle.signal.aborted], [false, true]);
  await multiHandle.release();
});

for (const cause of ["a session renewal", "a deletion"]) {
  recipeTest(`a lock that is lost to ${cause} while waiting for the next one is acquired again`, async (context) => {
    const { server, zk, advance } = context;
    const blockingLock = await new Mutex(zk, "/l/b").acquire();
    const renewing = await context.connect({ renewSession: true });
    const acquiring = new MultiLock(renewing, ["/l/a", "/l/b"]).acquire();
    await advance();
    if (cause === "a deletion") await zk.deleteSubtree("/l/a");
    else await server.expireSession(renewing);
    await advance(2000);
    await blockingLock.release();
    const locks = await server.advanceUntil(acquiring);
    await locks.guard((tx) => tx.create("/written"));
    await locks.release();
  });
}

recipeTest("released locks leave no watch, and no listener on the caller's signal", async ({ server, zk, advance }) => {
  const { signal } = new AbortController();
  const locks = await new MultiLock(zk, ["/l/a", "/l/b"]).acquire({ signal });
  await advance();
  assert.equal(server.leaks().watches.length, 2);
  await locks.release({ signal });
  await advance();
  assert.deepEqual([server.leaks().watches, getEventListeners(signal, "abort"), locks.signal.aborted], [[], [], false]);
});
