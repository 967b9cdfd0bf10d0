import assert from "node:assert/strict";
import { RequestTimeoutError } from "@vivarium/client";
import { MultiLock, Mutex, NotHeldError } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

recipeTest("callers that list the same locks in different orders do not deadlock", async ({ zk, connect }) => {
  const one = new MultiLock(zk, ["/l/a", "/l/b", "/l/a"]);
  const two = new MultiLock(await connect(), ["/l/b", "/l/a"]);
  let active = 0;
  const work = async (): Promise<void> => {
    assert.equal(++active, 1);
    await zk.exists("/");
    active--;
  };
  await Promise.all(Array.from({ length: 10 }, (_, at) => (at % 2 === 0 ? one : two).run(work)));
});

recipeTest("one timeout covers all locks, and a failed attempt holds none", async ({ server, zk, advance }) => {
  const held = await new Mutex(zk, "/l/b").acquire();
  const lock = new MultiLock(zk, ["/l/c", "/l/b", "/l/a"]);
  assert.equal(await lock.tryAcquire(), null);
  const startMs = server.clientOptions.clock.monotonicMs();
  await assert.rejects(server.advanceUntil(lock.acquire({ timeoutMs: 500 })), RequestTimeoutError);
  assert.equal(server.clientOptions.clock.monotonicMs() - startMs, 500);
  await advance();
  assert.deepEqual(server.leaks().ephemerals, [held.path]);
  await held.release();
});

recipeTest("guarded writes fail when any of the locks is lost", async ({ zk, connect, advance }) => {
  const all = await new MultiLock(zk, ["/l/a", "/l/b"]).acquire();
  assert.equal((await all.guard((tx) => tx.create("/x"))).length, 1);
  const [, second] = all.handles;
  assert.ok(second);
  const deleted = (await connect()).delete(second.path);
  await assert.rejects(
    deleted.then(() => all.guard((tx) => tx.delete("/x"))),
    (error) => error instanceof NotHeldError && error.path === second.path,
  );
  await advance();
  assert.deepEqual([all.isHeld, all.signal.aborted], [false, true]);
  await all.release();
});
