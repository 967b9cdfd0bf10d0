import assert from "node:assert/strict";
import { CodecError, RequestTimeoutError, type ZooKeeper } from "@vivarium/client";
import {
  Barrier,
  type BarrierMembership,
  CountdownLatch,
  DoubleBarrier,
  EvictedError,
  LatchDeletedError,
} from "../index.ts";
import { recipeTest, remainingEphemerals } from "../testing/recipe-test.ts";

const PATH = "/barriers/import";

recipeTest("a barrier blocks waiters until it is removed", async ({ zk, connect, assertPending }) => {
  const barrier = new Barrier(zk, PATH);
  await barrier.wait();
  await barrier.set();
  await barrier.set();
  const other = new Barrier(await connect(), PATH);
  const waiting = [barrier.wait(), other.wait()];
  for (const waiter of waiting) await assertPending(waiter);
  await other.remove();
  await Promise.all(waiting);
  await barrier.remove();
});

recipeTest(
  "a barrier that is removed and immediately set again keeps blocking",
  async ({ server, zk, assertPending }) => {
    const barrier = new Barrier(zk, PATH);
    await barrier.set();
    const waiting = barrier.wait({ timeoutMs: 1000 });
    const recreation = Promise.all([zk.delete(PATH), zk.create(PATH)]);
    await assertPending(waiting);
    await recreation;
    await assert.rejects(server.advanceUntil(waiting), /wait \/barriers\/import: still waiting after 1000 ms/);
    await barrier.remove();
  },
);

recipeTest(
  "a wait survives session expiry if the client renews its session",
  async ({ server, zk, connect, assertPending }) => {
    const client = await connect({ renewSession: true });
    const barrier = new Barrier(client, PATH);
    await barrier.set();
    const waiting = barrier.wait();
    await assertPending(waiting);
    await server.expireSession(client);
    await assertPending(waiting);
    await zk.delete(PATH);
    await server.advanceUntil(waiting);
  },
);

// kazoo reports a connection loss to the waiter. Curator treated any wake-up as an open barrier (curator#1290).
recipeTest(
  "neither a connection loss nor an unrelated watch event opens a barrier",
  async ({ server, zk, connect, assertPending, advance }) => {
    const client = await connect();
    const barrier = new Barrier(client, PATH);
    const rounds = new DoubleBarrier(client, "/rounds", { members: 2 });
    await barrier.set();
    const waiting = barrier.wait();
    const entering = rounds.enter();
    for (const waiter of [waiting, entering]) await assertPending(waiter);
    server.disconnect(client);
    await advance(1000);
    await zk.setData(PATH, "something");
    await zk.setData("/rounds", "something");
    for (const waiter of [waiting, entering]) await assertPending(waiter);
    await barrier.remove();
    await waiting;
    const memberships = await server.advanceUntil(Promise.all([entering, rounds.enter()]));
    await server.advanceUntil(Promise.all(memberships.map((membership) => membership.leave())));
  },
);

recipeTest("all enter together and leave together, round after round", async ({ server, connect }) => {
  const clients = [await connect(), await connect(), await connect()];
  let entering = 0;
  let leaving = 0;
  const runMember = async (zk: ZooKeeper, at: number): Promise<void> => {
    const barrier = new DoubleBarrier(zk, PATH, { members: 3 });
    for (let round = 1; round <= 5; round++) {
      for (let left = (at * round) % 3; left > 0; left--) await zk.exists("/");
      entering++;
      const membership = await barrier.enter();
      assert.ok(entering >= 3 * round, `entered round ${round} after ${entering}`);
      leaving++;
      await membership.leave();
      assert.ok(leaving >= 3 * round, `left round ${round} after ${leaving}`);
    }
  };
  await server.advanceUntil(Promise.all(clients.map(runMember)));
  assert.deepEqual(remainingEphemerals(server), []);
});

recipeTest(
  "a double barrier does not count members that timed out or whose session expired",
  async ({ server, zk, connect, assertPending }) => {
    const barrier = new DoubleBarrier(zk, PATH, { members: 2 });
    await assert.rejects(server.advanceUntil(barrier.enter({ timeoutMs: 100 })), RequestTimeoutError);
    const expiringClient = await connect();
    const failedEnter = new DoubleBarrier(expiringClient, PATH, { members: 2 }).enter().catch((error) => error.name);
    await assertPending(failedEnter);
    await server.expireSession(expiringClient);
    const first = barrier.enter();
    await assertPending(first);
    const memberships = await server.advanceUntil(Promise.all([first, barrier.enter()]));
    assert.equal(await server.advanceUntil(failedEnter), "SessionExpiredError");
    await Promise.all(memberships.map((membership) => membership.leave()));
  },
);

recipeTest("a surplus member waits for the next round", async ({ server, zk, assertPending }) => {
  const barrier = new DoubleBarrier(zk, PATH, { members: 2 });
  const membership = await server.advanceUntil(Promise.all([barrier.enter(), barrier.enter()]));
  const third = barrier.enter();
  await assertPending(third);
  const next = await server.advanceUntil(Promise.all([third, barrier.enter()]));
  await Promise.all([...membership, ...next].map((waiter: BarrierMembership) => waiter.leave()));
});

// Curator blocked forever here (CURATOR-536) and leaked its node (CURATOR-80).
recipeTest("a member that times out in leave() has still left", async ({ server, zk }) => {
  const barrier = new DoubleBarrier(zk, PATH, { members: 2 });
  const [firstMembership, secondMembership] = (await Promise.all([barrier.enter(), barrier.enter()])) as [
    BarrierMembership,
    BarrierMembership,
  ];
  await assert.rejects(server.advanceUntil(firstMembership.leave({ timeoutMs: 500 })), RequestTimeoutError);
  assert.equal(remainingEphemerals(server).length, 1);
  await server.advanceUntil(secondMembership.leave());
});

for (const fault of ["dropNextReply", "dropNextRequest"] as const) {
  recipeTest(`${fault}: a double barrier opens and closes despite a connection loss`, async ({ server, zk }) => {
    const barrier = new DoubleBarrier(zk, PATH, { members: 2 });
    server[fault]("multi");
    const memberships = await server.advanceUntil(Promise.all([barrier.enter(), barrier.enter()]));
    server[fault]("delete");
    await server.advanceUntil(Promise.all(memberships.map((membership) => membership.leave())));
  });
}

recipeTest("enter() fails with EvictedError if the member's node is deleted", async ({ server, zk, assertPending }) => {
  const entering = new DoubleBarrier(zk, PATH, { members: 2 }).enter().catch((error) => error);
  await assertPending(entering);
  const [path = ""] = remainingEphemerals(server);
  await zk.delete(path);
  const error = await entering;
  assert.ok(error instanceof EvictedError && error.path === path, String(error));
});

recipeTest(
  "a latch opens at zero, and each countDown() is applied exactly once",
  async ({ server, zk, connect, assertPending }) => {
    const latch = new CountdownLatch(zk, PATH, { count: 3 });
    const other = new CountdownLatch(await connect(), PATH, { count: 3 });
    const waiting = [latch.wait(), other.wait()];
    server.dropNextReply("multi");
    assert.equal(await server.advanceUntil(latch.countDown()), 2);
    assert.equal(await server.advanceUntil(other.countDown()), 1);
    for (const waiter of waiting) await assertPending(waiter);
    assert.deepEqual(await server.advanceUntil(Promise.all([latch.countDown(), latch.countDown()])), [0, 0]);
    await Promise.all(waiting);
    await latch.wait();
  },
);

recipeTest("wait() fails if the latch node is deleted or holds invalid data", async ({ server, zk, assertPending }) => {
  const latch = new CountdownLatch(zk, PATH, { count: 2 });
  await server.advanceUntil(latch.countDown());
  const waiting = latch.wait().catch((error) => error);
  await assertPending(waiting);
  await zk.delete(PATH);
  assert.ok((await waiting) instanceof LatchDeletedError);
  await zk.create(PATH, "soon");
  await assert.rejects(latch.wait(), (error) => error instanceof CodecError && error.path === PATH);
});
