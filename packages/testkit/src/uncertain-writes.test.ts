/** If the first attempt of a retried write was applied and the retry fails, the error must set `mayHaveHappened`. */
import assert from "node:assert/strict";
import { CreateMode } from "@vivarium/client";
import { serverTest } from "./node-test.ts";

const test = serverTest({ time: "virtual" });

for (const name of ["RequestTimeoutError", "BadVersionError"]) {
  test(`an idempotent write that fails with ${name} sets mayHaveHappened`, async ({ server }) => {
    const [zk, other] = [await server.connect({ resolveWrites: false }), await server.connect()];
    await zk.create("/n", "0");
    server.dropNextReply("setData");
    const writing = zk.setData("/n", "1", { version: 0, idempotent: true, timeoutMs: 3000 });
    const rejection = assert.rejects(writing, { name, mayHaveHappened: true, message: /may still have been applied/ });
    await server.advance(0);
    if (name === "BadVersionError") await other.setData("/n", "2", { version: 1 });
    else server.pause();
    await server.advanceUntil(rejection);
    server.resume();
  });
}

test("a protected create that is aborted between its attempts leaves no node", async ({ server }) => {
  const zk = await server.connect({ resolveWrites: false });
  const controller = new AbortController();
  await zk.create("/lock");
  server.dropNextReply("create");
  const options = { mode: CreateMode.EPHEMERAL_SEQUENTIAL, protected: true, signal: controller.signal };
  const rejection = assert.rejects(zk.create("/lock/n-", "", options), { name: "AbortError", mayHaveHappened: true });
  await server.advance(0);
  controller.abort();
  await rejection;
  await server.advance(5000);
  const { children, stat } = await zk.getChildren("/lock");
  assert.deepEqual([children, stat.cversion], [[], 2]);
});
