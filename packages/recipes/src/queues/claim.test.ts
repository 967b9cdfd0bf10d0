/** Checks that ending a delivery can never affect a later delivery of the same entry. */
import assert from "node:assert/strict";
import {
  type ACL,
  acl,
  CreateMode,
  NoAuthError,
  type RequestError,
  text,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { NotHeldError, Queue, type QueueItem, ShardedQueue } from "../index.ts";
import { interruptedWriteTest, recipeTest, remainingEphemerals, type TestContext } from "../testing/recipe-test.ts";

const PATH = "/queues/mail";
const codec = text;

type AnyQueue = Queue<string> | ShardedQueue<string>;

const QUEUES: Readonly<Record<string, (zk: ZooKeeper, options?: { acl?: ACL[] }) => AnyQueue>> = {
  curator: (zk, options) => new Queue(zk, PATH, { codec, ...options }),
  kazoo: (zk, options) => new Queue(zk, PATH, { codec, format: "kazoo", ...options }),
  zookeeper: (zk, options) => new Queue(zk, PATH, { codec, format: "zookeeper", ...options }),
  sharded: (zk, options) => new ShardedQueue(zk, PATH, { codec, ...options }),
};

function lockPathOf({ path }: QueueItem<string>): string {
  return path.includes("/entries/") ? path.replace("/entries/", "/taken/") : path.replace(PATH, `${PATH}-locks`);
}

interface Takeover extends TestContext {
  readonly consumer: ZooKeeper;
  readonly item: QueueItem<string>;
  open(zk: ZooKeeper): AnyQueue;
}

/** The ways in which a successor gets the lock of a held item. Each returns a function that ends the successor's hold. */
const TAKEOVERS: Readonly<Record<string, (takeover: Takeover) => Promise<() => Promise<unknown>>>> = {
  "the session expired": async ({ server, zk, consumer, open }) => {
    await server.expireSession(consumer);
    const next = await open(zk).take();
    return () => next.done();
  },
  "an operator deleted the lock": async ({ zk, item, open }) => {
    await zk.delete(lockPathOf(item));
    const next = await open(zk).take();
    return () => next.done();
  },
  "the same client took the item again": async ({ zk, consumer, item, open }) => {
    await zk.delete(lockPathOf(item));
    const next = await open(consumer).take();
    return () => next.done();
  },
  "Curator or kazoo took the item": async ({ zk, item }) => {
    await zk.delete(lockPathOf(item));
    await zk.create(lockPathOf(item), "other", { mode: CreateMode.EPHEMERAL });
    return () => zk.multi().delete(item.path).delete(lockPathOf(item)).commit();
  },
  "the queue was deleted and filled again": async ({ zk, item, open }) => {
    await zk.deleteSubtree("/queues");
    await open(zk).put("b");
    const next = await open(zk).take();
    assert.equal(next.path, item.path);
    return () => next.done();
  },
};

const LATE_CALLS: Readonly<Record<string, (item: QueueItem<string>) => Promise<void>>> = {
  release: (item) => item.release(),
  done: (item) => assert.rejects(item.done(), NotHeldError),
  requeue: (item) => assert.rejects(item.requeue(), NotHeldError),
  fail: (item) => assert.rejects(item.fail(new Error("late")), NotHeldError),
};

for (const [format, open] of Object.entries(QUEUES)) {
  for (const [cause, takeOver] of Object.entries(TAKEOVERS)) {
    recipeTest(`${format}: a late call leaves the successor's lock alone after ${cause}`, async (context) => {
      const { server, zk, connect, advance } = context;
      const consumer = await connect({ renewSession: true });
      for (const [name, callLate] of Object.entries(LATE_CALLS)) {
        await zk.deleteSubtree("/queues").catch(() => undefined);
        await open(zk).put("a");
        const item = await server.advanceUntil(open(consumer).take());
        const finish = await server.advanceUntil(takeOver({ ...context, consumer, item, open }));
        await server.advanceUntil(callLate(item));
        await advance(2000);
        await server.advanceUntil(finish());
        assert.deepEqual([await open(zk).size(), remainingEphemerals(server)], [0, []], name);
      }
    });
  }

  interruptedWriteTest(`${format}: a release that is resent leaves the successor's lock alone`, async (context) => {
    const { server, zk, connect } = context;
    await open(zk).put("a");
    const item = await open(await connect()).take();
    const waiting = open(zk).take();
    await context.assertPending(waiting);
    server.dropNextReply("multi");
    const [next] = await server.advanceUntil(Promise.all([waiting, item.release()]));
    await context.advance(2000);
    assert.equal(next.attempt, 1);
    await next.done();
  });

  for (const hasOption of [true, false]) {
    const consumerKind = hasOption ? "with" : "without";
    recipeTest(`${format}: a consumer ${consumerKind} the acl option keeps a moved entry private`, async (context) => {
      const { server, zk, connect } = context;
      const owner = await connect({ auth: [{ scheme: "digest", auth: "owner:secret" }] });
      const options = { acl: [acl("auth", "", "cdrwa")] };
      await open(owner, options).put("secret");
      const queue = open(owner, hasOption ? options : {});
      await (await queue.take()).requeue();
      while ((await queue.size()) > 0) {
        const item = await server.advanceUntil(queue.take());
        await assert.rejects(zk.getData(item.path), NoAuthError);
        if (hasOption) await assert.rejects(zk.getData(lockPathOf(item)), NoAuthError);
        await item.fail(new Error("no"));
      }
      const deadLetterPath = format === "kazoo" || format === "sharded" ? `${PATH}/dead` : `${PATH}-dead`;
      await assert.rejects(zk.getData(`${deadLetterPath}/dead-0000000000`), NoAuthError);
      if (hasOption) await assert.rejects(zk.getChildren(deadLetterPath), NoAuthError);
      assert.equal(await queue.redrive("dead-0000000000"), true);
      await assert.rejects(zk.getData((await queue.peek())?.path ?? "/"), NoAuthError);
    });
  }
}

recipeTest("an item's signal is aborted when its lock is replaced in one step", async ({ zk, advance }) => {
  const queue = new Queue(zk, PATH, { codec });
  await queue.put("a");
  const item = await queue.take();
  const lockPath = lockPathOf(item);
  assert.equal(item.signal.aborted, false);
  await zk.multi().delete(lockPath).create(lockPath).commit();
  await advance();
  assert.ok(item.signal.reason instanceof NotHeldError);
  await item.release();
  assert.notEqual(await zk.exists(lockPath), null);
});

recipeTest("release deletes the lock of an entry that an operator has deleted", async ({ server, zk }) => {
  const queue = new Queue(zk, PATH, { codec });
  await queue.put("a");
  const item = await queue.take();
  await zk.delete(item.path);
  await item.release();
  assert.deepEqual(remainingEphemerals(server), []);
});

const ENDINGS: Readonly<Record<string, (item: QueueItem<string>, options?: WaitOptions) => Promise<void>>> = {
  done: (item, options) => item.done(options),
  fail: (item, options) => item.fail("no", options),
  requeue: (item, options) => item.requeue(options),
  release: (item, options) => item.release(options),
};

for (const [name, end] of Object.entries(ENDINGS)) {
  recipeTest(`an item is not held while its ${name} is in flight or has an unknown outcome`, async (context) => {
    const { server, zk, advance } = context;
    const queue = new Queue(zk, "/jobs", { codec: text });
    await queue.put("a");
    const item = await queue.take();
    server.delay(10);
    const ending = end(item);
    assert.equal(item.isHeld, false);
    await server.advanceUntil(ending);

    // The timeout passes after each request in turn.
    for (let timeoutMs = 1; timeoutMs < 100; timeoutMs += 10) {
      await server.advanceUntil(queue.put("b"));
      const next = await server.advanceUntil(queue.take());
      const error = await server.advanceUntil(end(next, { timeoutMs }).catch((reason: RequestError) => reason));
      assert.equal(next.isHeld, name !== "release" && error?.mayHaveHappened === false, `after ${timeoutMs} ms`);
      await server.advanceUntil(next.release());
    }
    await advance(1000);
  });
}
