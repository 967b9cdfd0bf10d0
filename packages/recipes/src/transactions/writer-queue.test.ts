import assert from "node:assert/strict";
import {
  CreateMode,
  json,
  NodeExistsError,
  Perms,
  RequestTimeoutError,
  worldACL,
  type ZooKeeper,
} from "@vivarium/client";
import { ignoring } from "@vivarium/client/internal";
import type { TestServer } from "@vivarium/testkit";
import { pause } from "../core/abort.ts";
import { AtomicLong, IdBlocks, type OptimisticTransaction, RateLimiter, transact } from "../index.ts";
import { interceptRequests } from "../testing/intercept-requests.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";
import { writerQueuePath } from "./writer-queue.ts";

const PATH = "/app/value";
const codec = json<number>();
/** The virtual time within which a call must get past dead tickets, or past one callback that hangs. */
const SHORT_WAIT = { limitMs: 1500 };

const queueOf = (zk: ZooKeeper): string => writerQueuePath(zk, "/app", PATH);
const tickets = (server: TestServer): string[] =>
  Object.keys(server.dump()).filter((path) => path.includes(".waiters/"));
const never = (): Promise<never> => new Promise(() => undefined);

async function increment(tx: OptimisticTransaction): Promise<void> {
  tx.setData(PATH, ((await tx.get(PATH, { codec }))?.data ?? 0) + 1, { codec });
}

/** Returns a callback whose first attempt conflicts, and which runs `inTurn` once it is at the head of the queue. */
function afterConflict(zk: ZooKeeper, inTurn: (tx: OptimisticTransaction) => Promise<unknown>) {
  let attempts = 0;
  return async (tx: OptimisticTransaction): Promise<unknown> => {
    if (++attempts > 1) return inTurn(tx);
    await increment(tx);
    return zk.setData(PATH, "0");
  };
}

/** Adds tickets that are never renewed, each from another session. */
async function addDeadTickets({ zk, connect }: TestContext, count: number, acl = [worldACL(Perms.ALL)]): Promise<void> {
  await zk.create(PATH, null, { makeParents: true }).catch(ignoring(NodeExistsError));
  await zk.create(queueOf(zk), null, { mode: CreateMode.CONTAINER }).catch(ignoring(NodeExistsError));
  for (let index = 0; index < count; index++) {
    const owner = await connect();
    await owner.create(`${queueOf(zk)}/${index}-ab-30000-`, null, { mode: CreateMode.EPHEMERAL_SEQUENTIAL, acl });
  }
}

const writers: Record<string, (zk: ZooKeeper, options: { timeoutMs?: number }) => Promise<unknown>> = {
  transact: (zk, options) => transact(zk, (tx) => tx.setData(PATH, "1"), options),
  AtomicLong: (zk, options) => new AtomicLong(zk, PATH).increment(options),
  IdBlocks: (zk, options) => new IdBlocks(zk, PATH).next(options),
  RateLimiter: (zk, options) => new RateLimiter(zk, PATH, { limit: 1000 }).tryAcquire(1, options),
};

for (const [name, write] of Object.entries(writers)) {
  recipeTest(`${name}: the dead tickets of many sessions cost one short wait`, async (context) => {
    await addDeadTickets(context, 20);
    await context.server.advanceUntil(write(context.zk, {}), SHORT_WAIT);
  });

  recipeTest(`${name}: new clients with short timeouts do not restart the wait for dead tickets`, async (context) => {
    await addDeadTickets(context, 20);
    const writeUntilDone = async (): Promise<void> => {
      const options = { timeoutMs: 100 };
      while ((await write(await context.connect(), options).catch(ignoring(RequestTimeoutError))) === null);
    };
    await context.server.advanceUntil(writeUntilDone(), SHORT_WAIT);
  });
}

recipeTest("a dead ticket cannot ask for more than the longest lifetime", async (context) => {
  const { server, zk } = context;
  await addDeadTickets(context, 0);
  await zk.create(`${queueOf(zk)}/ab-999999ms-`, null, { mode: CreateMode.EPHEMERAL_SEQUENTIAL });
  await server.advanceUntil(new AtomicLong(zk, PATH).increment(), { limitMs: 10_500 });
});

recipeTest("dead tickets between live ones cost one short wait", async (context) => {
  const calls: Promise<unknown>[] = [];
  for (let index = 0; index < 10; index++) {
    await addDeadTickets(context, 3);
    calls.push(new AtomicLong(await context.connect(), PATH).increment());
    await context.advance(1);
  }
  const values = await context.server.advanceUntil(Promise.all(calls), SHORT_WAIT);
  assert.deepEqual(values.map(Number), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
});

recipeTest("a caller that gives up while it joins the queue still deletes the dead tickets", async (context) => {
  const { server } = context;
  await addDeadTickets(context, 3);
  await server.advance(2000);
  const controller = new AbortController();
  const network = interceptRequests(server, (_op, frame) => {
    if (frame.includes(".waiters/")) controller.abort();
    return undefined;
  });
  const counter = new AtomicLong(await context.connect({ network }), PATH);
  await assert.rejects(server.advanceUntil(counter.increment({ signal: controller.signal })), { name: "AbortError" });
  await server.advance(0);
  assert.equal(server.node(queueOf(context.zk)), undefined);
});

recipeTest("a ticket that the client may not read does not block it", async (context) => {
  const { server, zk } = context;
  await addDeadTickets(context, 1, [worldACL(Perms.ADMIN)]);
  await server.advanceUntil(new AtomicLong(zk, PATH).increment(), SHORT_WAIT);
  for (const path of tickets(server)) await zk.delete(path);
});

recipeTest("a slow callback keeps its turn if the queue's ACL forbids heartbeats", async ({ server, zk, connect }) => {
  await zk.create(PATH, "0", { makeParents: true });
  await zk.create(queueOf(zk), null, { mode: CreateMode.CONTAINER, acl: [worldACL(Perms.ALL & ~Perms.WRITE)] });
  const work = afterConflict(zk, increment);
  const slow = transact(zk, (tx) => work(tx).then(() => pause(zk.environment.clock, 2000, undefined)), {
    maxAttempts: 2,
  });
  await server.advance(2010);
  assert.equal(tickets(server).length, 1);
  await server.advanceUntil(Promise.all([slow, transact(await connect(), increment)]));
});

recipeTest("concurrent calls of one client have one ticket at a time", async ({ server, connect, zk }) => {
  await zk.create(PATH, "0", { makeParents: true });
  let maxTickets = 0;
  const network = interceptRequests(server, (_op, frame) => {
    if (frame.includes(".waiters")) maxTickets = Math.max(maxTickets, tickets(server).length);
    return undefined;
  });
  const client = await connect({ network });
  await server.advanceUntil(Promise.all(Array.from({ length: 50 }, () => transact(client, increment))));
  assert.equal((await zk.getData(PATH, { codec })).data, 50);
  assert.equal(maxTickets, 1);
});

const blockers: Record<string, (zk: ZooKeeper) => Promise<unknown>> = {
  hangs: never,
  "is slow": (zk) => pause(zk.environment.clock, 5000, undefined),
  "waits for a nested call": (zk) => transact(zk, increment).then(never),
};

for (const [name, block] of Object.entries(blockers)) {
  recipeTest(`a callback that ${name} delays its client's calls only for its time limit`, async ({ server, zk }) => {
    await zk.create(PATH, "0", { makeParents: true });
    const controller = new AbortController();
    const work = afterConflict(zk, () => block(zk));
    const blocking = transact(zk, work, { signal: controller.signal });
    await server.advance(10);
    assert.equal(tickets(server).length, 1);
    await server.advanceUntil(Promise.all([transact(zk, increment), transact(zk, increment)]), SHORT_WAIT);
    await server.advance(0);
    assert.deepEqual(tickets(server), []);
    controller.abort();
    await assert.rejects(blocking, { name: "AbortError" });
  });
}

recipeTest("calls that time out behind another call of their client never take a ticket", async (context) => {
  const { server, zk } = context;
  await zk.create(PATH, "0", { makeParents: true });
  const slowIncrement = (tx: OptimisticTransaction) =>
    pause(zk.environment.clock, 500, undefined).then(() => increment(tx));
  const first = transact(zk, afterConflict(zk, slowIncrement));
  await server.advance(10);
  const impatient = Array.from({ length: 10 }, () => transact(zk, increment, { timeoutMs: 100 }));
  const last = transact(zk, increment);
  await server.advanceUntil(Promise.all(impatient.map((call) => assert.rejects(call, RequestTimeoutError))));
  assert.equal((await zk.exists(queueOf(zk)))?.cversion, 3, "only the first call has joined the queue");
  await server.advanceUntil(Promise.all([first, last]), { limitMs: 600 });
  assert.equal((await zk.getData(PATH, { codec })).data, 2);
});

recipeTest("calls whose callbacks outlast the longest time limit still commit", async ({ server, zk }) => {
  await zk.create(PATH, "0", { makeParents: true });
  const slowIncrement = (tx: OptimisticTransaction) =>
    increment(tx).then(() => pause(zk.environment.clock, 40_000, undefined));
  const calls = Array.from({ length: 3 }, () => transact(zk, slowIncrement, { maxAttempts: 3 }));
  await server.advanceUntil(Promise.all(calls), { limitMs: 200_000 });
});
