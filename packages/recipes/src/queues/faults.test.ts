/** Checks the queues where two faults or features meet. */
import assert from "node:assert/strict";
import { acl, NoAuthError, RequestTimeoutError, text, worldACL, type ZooKeeper } from "@vivarium/client";
import { ObservedClient } from "../contract/observed-client.ts";
import { DelayQueue, Queue } from "../index.ts";
import { recipeTest, remainingEphemerals } from "../testing/recipe-test.ts";

const PATH = "/mail";
const codec = text;
const CREATOR = acl("auth", "", "cdrwa");
const auth = [{ scheme: "digest", auth: "owner:secret" }];

for (const format of ["curator", "kazoo"] as const) {
  recipeTest(`${format}: a consumer with a private defaultACL does not lock out the others`, async (context) => {
    const { zk, connect } = context;
    const options = { codec, format, maxAttempts: 1 };
    const queue = new Queue(zk, PATH, options);
    for (const value of ["a", "b"]) await queue.put(value);
    const privateClient = await connect({ auth, defaultACL: [CREATOR] });
    await (await new Queue(privateClient, PATH, options).take()).fail("no");
    await (await queue.take()).fail("no");
    assert.equal((await queue.deadLetters()).length, 2);
  });
}

recipeTest("the parents of locks and dead letters are as private as their queue", async ({ zk, connect }) => {
  const owner = await connect({ auth });
  await new Queue(owner, PATH, { codec, acl: [CREATOR] }).put("a");
  await (await new Queue(owner, PATH, { codec, maxAttempts: 1 }).take()).fail("no");
  await assert.rejects(zk.create(`${PATH}-locks/queue-0000000001`), NoAuthError);
  await assert.rejects(zk.delete(`${PATH}-dead/dead-0000000000`), NoAuthError);
});

recipeTest("a consumer that may not add entries can create and use the locks' parent", async ({ zk }) => {
  const queue = new Queue(zk, PATH, { codec });
  await queue.put("a");
  await zk.setACL(PATH, [worldACL("rd")]);
  await (await queue.take()).done();
});

for (const [name, defaultACL] of Object.entries({ read: [CREATOR], write: [CREATOR, worldACL("r")] })) {
  recipeTest(`a worker reports and skips an entry that it may not ${name}`, async ({ zk, connect, advance }) => {
    const errors: unknown[] = [];
    const queue = new Queue(zk, PATH, { codec, onError: (error) => errors.push(error) });
    await queue.put("a");
    await new Queue(await connect({ auth, defaultACL }), PATH, { codec }).put("private");
    await queue.put("b");
    const stop = new AbortController();
    const jobs: string[] = [];
    const running = queue.run((value) => jobs.push(value), { signal: stop.signal, concurrency: 2 });
    await advance(5000);
    stop.abort();
    await running;
    assert.deepEqual([jobs.sort(), errors.map((error) => error instanceof NoAuthError)], [["a", "b"], [true]]);
  });
}

/** Options for a client whose request queue `flood` fills. It then refuses requests, as an overloaded server does. */
const SMALL_QUEUE = { maxInFlight: 4, maxQueuedRequests: 4 };

function flood(zk: ZooKeeper): void {
  for (let count = 0; count < 10; count++) zk.exists("/").catch(() => undefined);
}

recipeTest("a release that is refused is sent again", async ({ server, connect }) => {
  const zk = await connect(SMALL_QUEUE);
  const queue = new Queue(zk, PATH, { codec });
  await queue.put("a");
  const item = await queue.take();
  flood(zk);
  await server.advanceUntil(item.release());
  assert.deepEqual(remainingEphemerals(server), []);
});

recipeTest("a worker survives a refusal of each of its requests in turn", async ({ server, zk, advance }) => {
  const options = { codec, retryDelayMs: 0, onError: () => undefined };
  for (let floodAt = 1; floodAt <= 25; floodAt++) {
    await new Queue(zk, PATH, options).put("a");
    const client = new ObservedClient(Number.POSITIVE_INFINITY);
    await client.connect(server, SMALL_QUEUE);
    client.onReply = () => {
      if (client.replies === floodAt) queueMicrotask(() => flood(client.zk));
      return undefined;
    };
    const stop = new AbortController();
    const attempts: number[] = [];
    const running = new Queue(client.zk, PATH, options).run((_, { attempt }) => assert.ok(attempts.push(attempt) > 1), {
      signal: stop.signal,
    });
    await advance(3000);
    stop.abort();
    await server.advanceUntil(running);
    assert.deepEqual([attempts, server.node(PATH)?.children], [[1, 2], []], `reply ${floodAt}`);
    await client.zk.close();
  }
});

/** Each prepares a call that has to create a parent first. */
const CALLS_THAT_CREATE_PARENTS: Readonly<
  Record<string, (queue: Queue<string>, zk: ZooKeeper) => Promise<(timeoutMs: number) => Promise<unknown>>>
> = {
  fail: async (queue) => {
    const item = await queue.take();
    return (timeoutMs) => item.fail("no", { timeoutMs });
  },
  redrive: async (queue, zk) => {
    await (await queue.take()).fail("no");
    await zk.delete(queue.path);
    return (timeoutMs) => queue.redrive("dead-0000000000", { timeoutMs });
  },
};

for (const [name, prepare] of Object.entries(CALLS_THAT_CREATE_PARENTS)) {
  recipeTest(`${name} honours its timeout if the connection falls silent after any reply`, async ({ server }) => {
    for (let silentAfter = 1, hasTimedOut = true; hasTimedOut; silentAfter++) {
      const client = new ObservedClient(Number.POSITIVE_INFINITY);
      await client.connect(server, { sessionTimeoutMs: 10_000 });
      const queue = new Queue(client.zk, `${PATH}-${silentAfter}`, { codec, maxAttempts: 1 });
      await queue.put("a");
      const call = await prepare(queue, client.zk);
      const lastReply = client.replies + silentAfter;
      client.onReply = () => (client.replies === lastReply ? void server.pause() : undefined);
      const outcome = call(100).catch((error) => error);
      hasTimedOut = (await server.advanceUntil(outcome, { limitMs: 200 })) instanceof RequestTimeoutError;
      client.onReply = () => undefined;
      server.resume();
      await server.advanceUntil(client.zk.close());
    }
  });
}

recipeTest("a batch does not grow after its size was checked", async ({ zk }) => {
  const queue = new Queue(zk, PATH, { codec });
  const large = "x".repeat(600_000);
  // The large puts arrive one microtask later in each round, so that one round meets the size check.
  for (let ticks = 0; ticks < 20; ticks++) {
    const putLarge = async (): Promise<unknown> => {
      await zk.exists("/");
      for (let tick = 0; tick < ticks; tick++) await null;
      return Promise.all([queue.put(large), queue.put(large)]);
    };
    await Promise.all([queue.put("small"), putLarge()]);
    await zk.deleteSubtree(PATH);
  }
});

recipeTest("requeue keeps the count of a crashed attempt", async ({ server, zk, connect }) => {
  const queue = new Queue(zk, PATH, { codec });
  await queue.put("a");
  const crashingClient = await connect();
  await new Queue(crashingClient, PATH, { codec }).take();
  await server.expireSession(crashingClient);
  await (await queue.take()).requeue();
  assert.equal((await queue.peek())?.attempt, 2);
});

recipeTest("DelayQueue: requeue moves an item behind the others that are due", async ({ zk, advance }) => {
  const queue = new DelayQueue(zk, PATH, { codec });
  await queue.put("a", { delayMs: 0 });
  await queue.put("b", { delayMs: 10 });
  await advance(100);
  await (await queue.take()).requeue();
  assert.equal((await queue.peek())?.value, "b");
});

recipeTest("peek needs only the READ permission, also if an item waits for a retry", async ({ zk, connect }) => {
  const readable = [CREATOR, worldACL("r")];
  const owner = await connect({ auth, defaultACL: readable });
  await owner.create("/app");
  const queue = new Queue(owner, "/app/mail", { codec });
  for (const value of ["a", "b"]) await queue.put(value);
  await (await queue.take()).fail("no");
  assert.equal((await new Queue(zk, queue.path, { codec }).peek())?.value, "b");
});

recipeTest("the NotHeldError of an earlier delivery counts as a failure of the job", async ({ zk, advance }) => {
  const queue = new Queue(zk, PATH, { codec, maxAttempts: 1, onError: () => undefined });
  await queue.put("a");
  const earlier = await queue.take();
  await earlier.release();
  const stop = new AbortController();
  const work = (): Promise<void> => {
    stop.abort();
    return earlier.done();
  };
  await queue.run(work, { signal: stop.signal });
  await advance();
  assert.equal((await queue.deadLetters()).length, 1);
});
