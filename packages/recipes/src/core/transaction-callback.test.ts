/** Checks that every method with a synchronous transaction callback follows the same rule. */
import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import { BadArgumentsError, type Transaction, text, type ZooKeeper } from "@vivarium/client";
import { MultiLock, Mutex, NotHeldError, Queue } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

type Build = (tx: Transaction) => unknown;

interface Holder {
  readonly handle: { readonly isHeld: boolean; release(): Promise<void> };
  commit(build: Build): Promise<unknown>;
}

const HOLDERS: Record<string, (zk: ZooKeeper) => Promise<Holder>> = {
  "guard of a lock": async (zk) => {
    const handle = await new Mutex(zk, "/lock").acquire();
    return { handle, commit: (build) => handle.guard(build) };
  },
  "guard of a MultiLock": async (zk) => {
    const handle = await new MultiLock(zk, ["/lock", "/other-lock"]).acquire();
    return { handle, commit: (build) => handle.guard(build) };
  },
  done: async (zk) => {
    const queue = new Queue(zk, "/queue", { codec: text });
    await queue.put("job");
    const handle = await queue.take();
    return { handle, commit: (build) => handle.done(build) };
  },
};

const ACCEPTED: [behaviour: string, build: Build, writes: boolean][] = [
  ["returns the transaction", (tx) => tx.create("/out"), true],
  ["returns nothing", (tx) => void tx.create("/out"), true],
  ["returns another value", (tx) => tx.create("/out").size, true],
  ["adds no operation", () => false, false],
];

function rejectingThenable(tx: Transaction): PromiseLike<unknown> {
  tx.create("/out");
  const promise = Promise.reject(new Error("late"));
  // biome-ignore lint/suspicious/noThenProperty: a thenable is the subject of the test
  return { then: (onValue, onError) => promise.then(onValue, onError) };
}

const REJECTED: Record<string, (tx: Transaction, zk: ZooKeeper) => unknown> = {
  "is async": async (tx) => tx.create("/out"),
  "rejects later": (tx) => Promise.resolve(tx.create("/out")).then(() => assert.fail("late")),
  "returns a thenable": rejectingThenable,
  "returns a promise of another realm": (tx) => runInNewContext('tx.create("/out"); Promise.reject(1)', { tx }),
  commits: (tx) => tx.create("/out").commit(),
  "commits later": (tx) => Promise.resolve().then(() => tx.create("/out").commit()),
  "returns another transaction": (_tx, zk) => zk.multi().create("/out"),
};

for (const [method, hold] of Object.entries(HOLDERS)) {
  for (const [behaviour, build, writes] of ACCEPTED) {
    recipeTest(`${method} accepts a callback that ${behaviour}`, async ({ server, zk }) => {
      const { handle, commit } = await server.advanceUntil(hold(zk));
      const results = await server.advanceUntil(commit(build));
      assert.equal(server.node("/out") !== undefined, writes);
      if (method !== "done") assert.equal((results as unknown[]).length, writes ? 1 : 0);
      await handle.release();
    });
  }

  for (const [behaviour, build] of Object.entries(REJECTED)) {
    recipeTest(`${method} writes nothing if its callback ${behaviour}`, async ({ server, zk, advance }) => {
      const { handle, commit } = await server.advanceUntil(hold(zk));
      await assert.rejects(server.advanceUntil(commit((tx) => build(tx, zk))), TypeError);
      await advance(100);
      assert.deepEqual([server.node("/out"), handle.isHeld], [undefined, true]);
      await handle.release();
    });
  }

  recipeTest(`${method} does not ignore a write that is added after its callback returned`, async ({ server, zk }) => {
    const { handle, commit } = await server.advanceUntil(hold(zk));
    let lateWrite: Promise<void> | undefined;
    const build: Build = (tx) => {
      const adding = Promise.resolve().then(() => tx.create("/out"));
      lateWrite = assert.rejects(adding, BadArgumentsError);
    };
    await server.advanceUntil(commit(build));
    await lateWrite;
    await handle.release();
  });
}

recipeTest("guard checks the lock even if its callback adds no operation", async ({ zk }) => {
  const lock = await new Mutex(zk, "/lock").acquire();
  await zk.delete(lock.path);
  await assert.rejects(
    lock.guard(() => undefined),
    NotHeldError,
  );
});
