import assert from "node:assert/strict";
import { CreateMode } from "@vivarium/client";
import { recipeTest } from "../testing/recipe-test.ts";
import { inspectNode } from "./inspect-node.ts";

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
