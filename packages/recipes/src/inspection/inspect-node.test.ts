import assert from "node:assert/strict";
import { mock } from "node:test";
import { CreateMode } from "@vivarium/client";
import { recipeTest } from "../testing/recipe-test.ts";
import { inspectNode } from "./inspect-node.ts";
import { readIfExists } from "./inspection.ts";

const PATH = "/recipe";
const DELAY_MS = 10;
const PROTECTED = "_c_01234567-89ab-cdef-0123-456789abcdef";

for (const [type, name, mode] of [
  ["group", "member", CreateMode.EPHEMERAL],
  ["lock", `${PROTECTED}-lock-`, CreateMode.EPHEMERAL_SEQUENTIAL],
  ["semaphore", `${PROTECTED}-lease-`, CreateMode.EPHEMERAL_SEQUENTIAL],
  ["queue", "queue-", CreateMode.PERSISTENT_SEQUENTIAL],
] as const) {
  recipeTest(`a ${type} can be deleted between any two requests of its inspection`, async ({ server, zk, advance }) => {
    server.delay(DELAY_MS);
    let hasFinished = false;
    for (let afterMs = 0; !hasFinished; afterMs += DELAY_MS) {
      const { path } = await server.advanceUntil(zk.create(`${PATH}/${name}`, null, { mode, makeParents: true }));
      let isSettled = false;
      const inspection = Promise.allSettled([inspectNode({ zk, limit: 10, reserveMemory() {} }, PATH)]).finally(() => {
        isSettled = true;
      });
      await advance(afterMs);
      hasFinished = isSettled;
      await server.advanceUntil(zk.multi().delete(path).delete(PATH).commit());
      const [outcome] = await server.advanceUntil(inspection);
      if (outcome.status === "rejected") throw outcome.reason;
      if (hasFinished) assert.equal(outcome.value?.type, type);
    }
  });
}

const LONG = "x".repeat(10_000);
const CHILDREN = 20;

for (const [title, path, name, mode] of [
  ["the names in a queue", PATH, `queue-|${LONG}|`, CreateMode.PERSISTENT_SEQUENTIAL],
  ["the paths of a lock's contenders", `/${LONG}`, "lock-", CreateMode.EPHEMERAL_SEQUENTIAL],
] as const) {
  recipeTest(`an inspection reserves memory for ${title}, also beyond its limit`, async ({ zk }) => {
    for (let count = 0; count < CHILDREN; count++)
      await zk.create(`${path}/${name}`, null, { mode, makeParents: true });
    let reservedBytes = 0;
    await inspectNode({ zk, limit: 1, reserveMemory: (bytes) => (reservedBytes += bytes) }, path);
    assert.ok(reservedBytes >= CHILDREN * LONG.length, `${reservedBytes} bytes`);
    await zk.close();
  });
}

recipeTest("data that is too large for a view is not downloaded", async ({ zk }) => {
  await zk.create(PATH, LONG);
  const { mock: reads } = mock.method(zk, "getData");
  const node = await readIfExists(zk, PATH, LONG.length - 1);
  assert.deepEqual([node?.stat?.dataLength, node?.data, reads.callCount()], [LONG.length, undefined, 0]);
});
