import assert from "node:assert/strict";
import { type LockHandle, Mutex, NotHeldError, ReadWriteLock } from "../index.ts";
import { interruptedWriteTest, recipeTest } from "../testing/recipe-test.ts";

const PATH = "/locks/table";

for (const format of ["curator", "kazoo"] as const) {
  recipeTest(
    `${format}: many readers or one writer hold the lock, in FIFO order`,
    async ({ zk, connect, assertPending }) => {
      const lock = new ReadWriteLock(zk, PATH, { format });
      const other = new ReadWriteLock(await connect(), PATH, { format });
      const readers = [await lock.read.acquire(), await other.read.acquire()];
      const writing = other.write.acquire();
      await assertPending(writing);
      // This reader arrives after the writer and must not overtake it.
      const lateReader = lock.read.acquire();
      await assertPending(lateReader);
      assert.equal(await lock.read.tryAcquire(), null);
      await readers[0]?.release();
      await assertPending(writing);
      await readers[1]?.release();
      const writer = await writing;
      await assertPending(lateReader);
      await writer.release();
      await (await lateReader).release();
    },
  );
}

recipeTest("a downgrade lets no other writer in between", async ({ zk, connect, assertPending }) => {
  const lock = new ReadWriteLock(zk, PATH);
  const other = new ReadWriteLock(await connect(), PATH);
  const writer = await lock.write.acquire();
  const nextWriter = other.write.acquire();
  await assertPending(nextWriter);
  const reader = await lock.downgrade(writer);
  assert.deepEqual([writer.isHeld, reader.isHeld, reader.signal.aborted], [false, true, false]);
  assert.equal(reader.token, writer.token);
  await writer.release();
  await assertPending(nextWriter);
  await reader.guard((tx) => tx.create("/read"));
  await reader.release();
  const next = await nextWriter;
  assert.ok(next.token > reader.token);
  await next.release();
});

interruptedWriteTest("a downgrade whose response is lost is applied once", async ({ server, zk }) => {
  const lock = new ReadWriteLock(zk, PATH);
  const writer = await lock.write.acquire();
  server.dropNextReply("multi");
  const reader = await server.advanceUntil(lock.downgrade(writer));
  assert.deepEqual(server.leaks().ephemerals, [reader.path]);
  assert.equal(reader.isHeld, true);
  await reader.release();
});

recipeTest("a failed downgrade changes nothing", async ({ zk, connect, advance }) => {
  const lock = new ReadWriteLock(zk, PATH);
  const writer = await lock.write.acquire();
  const shared = await lock.write.acquire({ within: writer });
  await assert.rejects(lock.downgrade(writer), /2 handles share/);
  await shared.release();
  await assert.rejects(lock.read.acquire({ within: writer }), /not this lock/);
  const foreign = await new Mutex(zk, "/locks/mutex").acquire();
  await assert.rejects(lock.downgrade(foreign), /expected a "write" handle of/);
  assert.deepEqual([writer.isHeld, foreign.isHeld], [true, true]);
  await foreign.release();
  await (await connect()).delete(writer.path);
  await assert.rejects(lock.downgrade(writer), NotHeldError);
  await advance();
  await writer.release();
});

recipeTest("a waiting writer is woken only by the last reader ahead of it", async ({ zk, advance }) => {
  const lock = new ReadWriteLock(zk, PATH);
  const readers: LockHandle[] = [];
  for (let left = 10; left > 0; left--) readers.push(await lock.read.acquire());
  const writing = lock.write.acquire();
  await advance();
  const before = zk.counters.requests;
  for (const reader of readers.slice(0, 9)) await reader.release();
  await advance();
  assert.equal(zk.counters.requests - before, 9);
  await readers[9]?.release();
  await (await writing).release();
});

recipeTest("kazoo: the parent of an unused lock is kept", async ({ server, zk, advance }) => {
  await new ReadWriteLock(zk, PATH, { format: "kazoo" }).read.run(() => undefined);
  await advance(5 * 60_000);
  assert.ok(server.node(PATH));
});

recipeTest("a downgrade that times out before it is sent keeps the write lock", async ({ server, zk, advance }) => {
  const lock = new ReadWriteLock(zk, PATH);
  const writer = await lock.write.acquire();
  await server.kill();
  await advance();
  const downgrading = lock.downgrade(writer, { timeoutMs: 100 });
  await assert.rejects(server.advanceUntil(downgrading), { name: "RequestTimeoutError", mayHaveHappened: false });
  await server.restart();
  await advance(3000);
  assert.deepEqual([writer.isHeld, server.leaks().ephemerals], [true, [writer.path]]);
  await writer.release();
});

for (const fault of ["dropNextReply", "dropNextRequest"] as const) {
  interruptedWriteTest(
    `${fault}: a downgrade with an unknown outcome gives up both locks`,
    async ({ server, zk, advance }) => {
      const lock = new ReadWriteLock(zk, PATH);
      const writer = await lock.write.acquire();
      server[fault]("multi");
      server.delay(10);
      const downgrading = lock.downgrade(writer, { timeoutMs: 25 });
      await assert.rejects(server.advanceUntil(downgrading), { name: "RequestTimeoutError", mayHaveHappened: true });
      assert.deepEqual([writer.isHeld, writer.signal.aborted], [false, true]);
      await advance(5000);
      assert.deepEqual(server.leaks().ephemerals, []);
    },
  );
}

recipeTest("a downgrade rejects the write handle of another path", async ({ zk }) => {
  const writer = await new ReadWriteLock(zk, "/locks/other").write.acquire();
  await assert.rejects(new ReadWriteLock(zk, PATH).downgrade(writer), TypeError);
  await writer.release();
});
