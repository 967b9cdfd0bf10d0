import assert from "node:assert/strict";
import { NodeExistsError, NotEmptyError, RequestTimeoutError, type ZooKeeper } from "@vivarium/client";
import { transact } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

const numberAt = async (zk: ZooKeeper, path: string): Promise<number> => Number((await zk.getData(path)).data);

/** Closes the clients, which deletes the ephemeral marker nodes of their transactions (see core/journal.ts). */
const closeClients = (...clients: ZooKeeper[]): Promise<unknown> => Promise.all(clients.map((zk) => zk.close()));

recipeTest("concurrent increments are each applied exactly once", async ({ server, zk, connect }) => {
  await zk.create("/n", "0");
  const clients = [await connect(), await connect()];
  const increment = (client: ZooKeeper): Promise<void> =>
    transact(client, async (tx) => tx.set("/n", String(Number((await tx.get("/n"))?.data) + 1)));
  const increments = Array.from({ length: 20 }, (_, at) => increment(clients[at % 2] as ZooKeeper));
  await server.advanceUntil(Promise.all(increments));
  assert.equal(await numberAt(zk, "/n"), 20);
  await closeClients(...clients);
});

for (const fault of ["dropNextReply", "dropNextRequest"] as const) {
  recipeTest(`${fault}: a transaction without a response is applied once`, async ({ server, zk, connect }) => {
    await zk.create("/n", "0");
    const client = await connect();
    for (let round = 1; round <= 3; round++) {
      server[fault]("multi");
      const work = transact(client, async (tx) => tx.set("/n", String(Number((await tx.get("/n"))?.data) + 1)));
      await server.advanceUntil(work);
      assert.equal(await numberAt(zk, "/n"), round);
    }
    await closeClients(client);
  });
}

recipeTest(
  "a transaction is retried if a node that it read has changed or been created",
  async ({ server, zk, connect }) => {
    await zk.create("/a", "1");
    const client = await connect();
    const runs: string[] = [];
    const work = transact(client, async (tx) => {
      const [a, b] = await Promise.all([tx.get("/a"), tx.get("/x/y/b")]);
      runs.push(`${a?.data} ${b?.data}`);
      if (runs.length === 1) await zk.setData("/a", "2");
      if (runs.length === 2) await zk.ensurePath("/x/y/b");
      tx.create("/seen", runs.at(-1) ?? "");
      return runs.length;
    });
    assert.equal(await server.advanceUntil(work), 3);
    assert.deepEqual(runs, ["1 undefined", "2 undefined", "2 null"]);
    assert.equal(String(server.node("/seen")?.data), "2 null");
    await closeClients(client);
  },
);

recipeTest("a re-created node is a conflict, even with the same version", async ({ server, zk, connect }) => {
  await zk.create("/a", "old");
  const client = await connect();
  const readValues: string[] = [];
  const work = transact(client, async (tx) => {
    readValues.push(String((await tx.get("/a"))?.data));
    if (readValues.length === 1) {
      await zk.delete("/a");
      await zk.create("/a", "new");
      await new Promise<void>((resolve) => server.clientOptions.clock.setTimer(50, resolve));
    }
    tx.set("/a", `after ${readValues.at(-1)}`);
  });
  await server.advanceUntil(work);
  assert.deepEqual([readValues, String(server.node("/a")?.data)], [["old", "new"], "after new"]);
  await closeClients(client);
});

recipeTest("a failing write aborts the transaction without a retry", async ({ server, zk, connect }) => {
  await zk.create("/a");
  await zk.create("/a/b");
  const client = await connect();
  let runs = 0;
  const failingTransaction = transact(client, async (tx) => {
    runs++;
    await tx.get("/a");
    tx.create("/c");
    tx.delete("/a");
  });
  await assert.rejects(server.advanceUntil(failingTransaction), NotEmptyError);
  await assert.rejects(
    transact(client, (tx) => tx.create("/a")),
    (error) => error instanceof NodeExistsError && error.path === "/a",
  );
  assert.deepEqual([runs, server.node("/c")], [1, undefined]);
  await closeClients(client);
});

recipeTest("a transaction that keeps conflicting times out", async ({ server, connect }) => {
  const client = await connect();
  await client.create("/a", "0");
  const conflictingTransaction = transact(
    client,
    async (tx) => {
      await tx.get("/a");
      await client.setData("/a", "changed again");
      tx.set("/a", "mine");
    },
    { timeoutMs: 1000 },
  );
  await assert.rejects(server.advanceUntil(conflictingTransaction), RequestTimeoutError);
  await closeClients(client);
});
