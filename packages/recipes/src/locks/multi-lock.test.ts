import assert from "node:assert/strict";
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
