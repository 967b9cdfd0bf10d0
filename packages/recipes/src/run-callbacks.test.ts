/** Checks that every `run` passes its signal in the same way. */
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { text, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { untilAborted } from "./core/abort.ts";
import * as recipes from "./index.ts";
import { recipeTest, remainingEphemerals } from "./testing/recipe-test.ts";

interface Runnable {
  run(task: (...args: unknown[]) => Promise<void>, options: WaitOptions): Promise<unknown>;
}

const PATH = "/run";
const onError = (): void => undefined;

const RECIPES: Record<string, (zk: ZooKeeper) => Runnable | Promise<Runnable>> = {
  Mutex: (zk) => new recipes.Mutex(zk, PATH),
  ReadWriteLock: (zk) => new recipes.ReadWriteLock(zk, PATH).read,
  Semaphore: (zk) => new recipes.Semaphore(zk, PATH, { limit: 1 }),
  MultiLock: (zk) => new recipes.MultiLock(zk, [PATH]),
  DoubleBarrier: (zk) => new recipes.DoubleBarrier(zk, PATH, { members: 1 }),
  LeaderSelector: (zk) => new recipes.LeaderSelector(zk, PATH),
  SetPartitioner: (zk) => new recipes.SetPartitioner(zk, PATH, ["a"]),
  ClusterJob: (zk) => new recipes.ClusterJob(zk, PATH, { everyMs: 100 }),
  async Queue(zk) {
    const queue = new recipes.Queue(zk, PATH, { codec: text, onError });
    await queue.put("a");
    return queue;
  },
  async ServiceProvider(zk) {
    const discovery = new recipes.ServiceDiscovery(zk, PATH);
    await discovery.register({ name: "api" });
    return discovery.service("api");
  },
};

for (const [name, create] of Object.entries(RECIPES)) {
  recipeTest(
    `${name}.run passes a signal as the last argument, and takes no onError`,
    async ({ server, zk, advance }) => {
      const recipe = await create(zk);
      let stop: unknown;
      const task = async (...args: unknown[]): Promise<void> => {
        stop = args.at(-1);
        if (stop instanceof AbortSignal) await untilAborted(stop);
      };
      await assert.rejects(server.advanceUntil(recipe.run(task, { onError } as WaitOptions)), TypeError);

      const controller = new AbortController();
      const ended = Promise.allSettled([recipe.run(task, { signal: controller.signal })]);
      await advance(1000);
      assert.ok(stop instanceof AbortSignal && !stop.aborted);
      controller.abort();
      await zk.close();
      await server.advanceUntil(ended);
      assert.ok(stop.aborted);
    },
  );
}

for (const name of ["Mutex", "ReadWriteLock", "Semaphore", "MultiLock", "DoubleBarrier"]) {
  const create = RECIPES[name] as (zk: ZooKeeper) => Runnable;

  recipeTest(`the signal of ${name}.run stops the task, and its timeout does not`, async ({ server, zk, advance }) => {
    const [controller, finish] = [new AbortController(), new AbortController()];
    let args: unknown[] = [];
    const task = (...taskArgs: unknown[]): Promise<void> => {
      args = taskArgs;
      return untilAborted(finish.signal);
    };
    const ended = Promise.allSettled([create(zk).run(task, { signal: controller.signal, timeoutMs: 100 })]);
    await advance(1000);
    const [handle, stop] = args as [{ signal: AbortSignal }, AbortSignal];
    assert.equal(stop.aborted, false);
    controller.abort("shutdown");
    await advance(1000);
    assert.deepEqual([stop.reason, handle.signal.aborted, remainingEphemerals(server).length], ["shutdown", false, 1]);
    finish.abort();
    const [outcome] = await server.advanceUntil(ended);
    // A barrier's signal also ends the wait for the others to leave.
    if (name !== "DoubleBarrier") assert.equal(outcome.status, "fulfilled");
  });

  recipeTest(`${name}.run with a signal does not abort stop when the task returns`, async ({ server, zk }) => {
    const { signal } = new AbortController();
    let stop: unknown;
    const task = async (...args: unknown[]): Promise<void> => {
      stop = args.at(-1);
    };
    await server.advanceUntil(create(zk).run(task, { signal }));
    assert.deepEqual([(stop as AbortSignal).aborted, getEventListeners(signal, "abort")], [false, []]);
  });
}
