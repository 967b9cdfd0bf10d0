/** Tests writer queues that are long enough for their waiters to rely on heartbeats. */
import assert from "node:assert/strict";
import { NoNodeError, type ZooKeeper } from "@vivarium/client";
import { ignoring } from "@vivarium/client/internal";
import { distantProcess } from "../contract/distant-network.ts";
import type { FaultyProcess } from "../contract/sweep/faulty-process.ts";
import { AtomicLong, type OptimisticTransaction, transact } from "../index.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";
import { writerQueuePath } from "./writer-queue.ts";

const PATH = "/app/value";
const WRITERS = 40;
const ROUND_TRIP_MS = 60;
/** The time after which all writers have a ticket, and have renewed it once. */
const JOINED_MS = 1200;

interface Writer {
  readonly zk: ZooKeeper;
  readonly process: FaultyProcess;
  /** Resolves with the counter's value after the writer's only increment. */
  readonly value: Promise<number>;
}

/** Starts one increment in each of several processes. */
async function startWriters({ server, zk, connect }: TestContext, roundTripMs = ROUND_TRIP_MS): Promise<Writer[]> {
  await new AtomicLong(zk, PATH).set(0);
  const connectWriter = async () => {
    const process = distantProcess(server.clientOptions, { delayMs: roundTripMs / 2 });
    const { clock, network } = process;
    return { process, zk: await connect({ clock, network, sessionTimeoutMs: 30_000 }) };
  };
  const writers = await server.advanceUntil(Promise.all(Array.from({ length: WRITERS }, connectWriter)));
  return writers.map((writer) => ({ ...writer, value: new AtomicLong(writer.zk, PATH).increment() }));
}

async function stopWriters({ server }: TestContext, writers: readonly Writer[]): Promise<void> {
  for (const { process } of writers) process.resume();
  await server.advanceUntil(Promise.all(writers.map(({ value }) => value)));
  await server.advanceUntil(Promise.all(writers.map(({ zk }) => zk.close())));
}

/** Returns the tickets with their owners, oldest first. */
function waitersOf({ server, zk }: TestContext, writers: readonly Writer[]): (Writer & { ticket: string })[] {
  const queue = writerQueuePath(zk, "/app", PATH);
  const names = (server.node(queue)?.children ?? []).toSorted((a, b) => a.slice(-10).localeCompare(b.slice(-10)));
  return names.flatMap((name) => {
    const ticket = `${queue}/${name}`;
    const owner = writers.find(({ zk }) => zk.session.id === server.node(ticket)?.stat.ephemeralOwner);
    return owner === undefined ? [] : [{ ...owner, ticket }];
  });
}

for (const roundTripMs of [60, 300, 500, 1000]) {
  recipeTest(`an increment costs at most 20 writes with a round trip of ${roundTripMs} ms`, async (context) => {
    const { server, zk } = context;
    const writers = await startWriters(context, roundTripMs);
    const before = await zk.setData("/app", null);
    await server.advanceUntil(Promise.all(writers.map(({ value }) => value)));
    const writes = (await zk.setData("/app", null)).mzxid - before.mzxid;
    await stopWriters(context, writers);
    assert.ok(writes <= 20 * WRITERS, `${WRITERS} increments took ${writes} writes`);
  });
}

recipeTest("no waiter loses its place while writers with round trips of up to 700 ms take turns", async (context) => {
  const { server, zk, connect } = context;
  await zk.create(PATH, null, { makeParents: true });
  const connecting = Array.from({ length: 24 }, (_, index) => {
    const { clock, network } = distantProcess(server.clientOptions, { delayMs: 5 + 15 * index });
    return connect({ clock, network, sessionTimeoutMs: 30_000 });
  });
  const clients = await server.advanceUntil(Promise.all(connecting));
  const rewrite = (tx: OptimisticTransaction) => tx.get(PATH).then(() => tx.setData(PATH, "1"));
  const loops = clients.map(async (client) => {
    // The first attempt finds the queue, and the second has its turn.
    for (let call = 0; call < 3; call++) await transact(client, rewrite, { maxAttempts: 2 });
  });
  await server.advanceUntil(Promise.allSettled(loops));
  await server.advanceUntil(Promise.all(clients.map((client) => client.close())));
  await Promise.all(loops);
});

/** Selects the waiters that are paused, by their position in a queue of `length` tickets. */
const victims: Record<string, (position: number, length: number) => boolean> = {
  "all but the last": (position, length) => position < length - 1,
  "all but every tenth": (position) => position % 10 !== 9,
  "all but the first and the last three": (position, length) => position >= 3 && position < length - 3,
};

for (const [name, isVictim] of Object.entries(victims)) {
  for (const offsetMs of [0, 70, 140]) {
    recipeTest(`waiters keep their order and wait once if ${name} stop after ${offsetMs} ms`, async (context) => {
      const writers = await startWriters(context);
      await context.advance(JOINED_MS + offsetMs);
      const waiters = waitersOf(context, writers);
      const survivors = waiters.filter((_, position) => !isVictim(position, waiters.length));
      for (const waiter of waiters) if (!survivors.includes(waiter)) waiter.process.pause();
      const limitMs = 1750 + 2 * ROUND_TRIP_MS * survivors.length;
      const values = await context.server.advanceUntil(Promise.all(survivors.map(({ value }) => value)), { limitMs });
      await stopWriters(context, writers);
      assert.deepEqual(
        values,
        values.toSorted((a, b) => a - b),
      );
    });
  }
}

/** Returns the number of renewals of the last ticket within the next second. */
async function renewalsOfLast(context: TestContext, writers: readonly Writer[]): Promise<number> {
  const { ticket } = waitersOf(context, writers).at(-1) ?? assert.fail("the queue is empty");
  const version = (): number => context.server.node(ticket)?.stat.version ?? Number.NaN;
  const before = version();
  await context.advance(1000);
  return version() - before;
}

recipeTest("a waiter far from the head does not renew its ticket while the queue moves", async (context) => {
  const writers = await startWriters(context);
  await context.advance(JOINED_MS);
  assert.equal(await renewalsOfLast(context, writers), 0);
  await stopWriters(context, writers);
});

recipeTest("a waiter whose tickets are deleted again and again starts to renew them", async (context) => {
  const { zk, advance } = context;
  const writers = await startWriters(context);
  await advance(JOINED_MS);
  for (let round = 0; round < 2; round++) {
    const deletions = waitersOf(context, writers).map(({ ticket }) => zk.delete(ticket).catch(ignoring(NoNodeError)));
    await Promise.all(deletions);
    await advance(JOINED_MS);
  }
  assert.equal(await renewalsOfLast(context, writers), 4);
  await stopWriters(context, writers);
});
