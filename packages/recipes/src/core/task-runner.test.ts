/** Checks that every long-running `run` follows the same rule. */
import assert from "node:assert/strict";
import { ClosedError, text, type ZooKeeper } from "@vivarium/client";
import type { TestServer } from "@vivarium/testkit";
import { ClusterJob, LeaderSelector, type LockHandle, Mutex, Queue, SetPartitioner } from "../index.ts";
import { interruptedWriteTest, recipeTest } from "../testing/recipe-test.ts";
import { untilAborted } from "./abort.ts";

interface RunOptions {
  readonly signal?: AbortSignal;
  readonly onError?: (error: unknown) => void;
}
type LockTask = (lock: LockHandle, stop: AbortSignal) => void | Promise<void>;

const LOCK_RUNS: Record<string, (zk: ZooKeeper, task: LockTask, options: RunOptions) => Promise<void>> = {
  LeaderSelector: (zk, task, { signal, onError }) => new LeaderSelector(zk, "/run", { onError }).run(task, { signal }),
  SetPartitioner: (zk, task, { signal, onError }) =>
    new SetPartitioner(zk, "/run", ["a"], { onError }).run((_, lock, stop) => task(lock, stop), { signal }),
};

const RUNS: Record<string, (zk: ZooKeeper, task: () => Promise<void>, options: RunOptions) => Promise<void>> = {
  ...LOCK_RUNS,
  ClusterJob: (zk, task, { signal, onError }) =>
    new ClusterJob(zk, "/run", { everyMs: 1000, onError }).run(task, { signal }),
  Queue: async (zk, task, { signal, onError }) => {
    const queue = new Queue(zk, "/run", { codec: text, maxAttempts: 100, onError });
    await queue.put("item");
    await queue.run(task, { signal });
  },
};

const FAILURES: Record<string, (closed: ZooKeeper) => Promise<unknown>> = {
  "an Error": () => Promise.reject(new Error("no")),
  "an object without a prototype": () => Promise.reject(Object.create(null)),
  "the ClosedError of another client": (closed) => closed.exists("/"),
};

for (const [recipe, run] of Object.entries(RUNS)) {
  for (const [failure, fail] of Object.entries(FAILURES)) {
    recipeTest(`${recipe} logs ${failure} from its task, and continues with backoff`, async (context) => {
      const { server, zk: closed, connect, advance, assertPending } = context;
      await closed.close();
      const warnings: string[] = [];
      const ignore = (): void => undefined;
      const warn = (message: string): void => void warnings.push(message);
      const zk = await connect({ logger: { debug: ignore, info: ignore, warn } });
      const controller = new AbortController();
      let calls = 0;
      const task = async (): Promise<void> => {
        calls++;
        await fail(closed);
      };
      const running = run(zk, task, { signal: controller.signal });
      await advance(10_000);
      await assertPending(running);
      assert.ok(calls >= 3 && calls <= 11, `the task ran ${calls} times in ten seconds`);
      assert.equal(warnings.length, calls);
      controller.abort();
      await server.advanceUntil(running, { limitMs: 10 });
    });
  }

  recipeTest(`${recipe} ends without a report when its task finds the client closing`, async ({ server, zk }) => {
    const errors: unknown[] = [];
    const task = async (): Promise<void> => {
      void zk.close();
      await zk.exists("/");
    };
    const running = run(zk, task, { onError: (error) => errors.push(error) });
    await assert.rejects(server.advanceUntil(running, { limitMs: 2000 }), ClosedError);
    assert.deepEqual(errors, []);
  });
}

const FAULTS: Record<string, (server: TestServer, zk: ZooKeeper) => Promise<void>> = {
  "a lost reply": async (server) => server.dropNextReply("multi"),
  "an outage longer than the session": async (server) => {
    await server.kill();
    await server.advance(20_000);
    await server.restart();
  },
  "an expiry": async (server, zk) => {
    server.pause();
    await server.advance(1500);
    await server.expireSession(zk);
    server.resume();
  },
};

for (const [recipe, run] of Object.entries(LOCK_RUNS)) {
  for (const [fault, inject] of Object.entries(FAULTS)) {
    interruptedWriteTest(`${recipe} resumes a busy task after ${fault}`, async ({ server, connect, advance }) => {
      await server.seed({ report: "" });
      const zk = await connect({ renewSession: true, onSessionEvent: () => undefined });
      const controller = new AbortController();
      let writes = 0;
      const task: LockTask = async (lock, stop) => {
        while (!stop.aborted) {
          await lock.guard((tx) => tx.setData("/report", "guarded"));
          await zk.setData("/report", "plain");
          writes++;
          await new Promise<void>((resolve) => void zk.environment.clock.setTimer(1000, resolve));
        }
      };
      const running = run(zk, task, { signal: controller.signal, onError: () => undefined });
      await advance(1500);
      await inject(server, zk);
      await advance(40_000);
      writes = 0;
      await advance(3000);
      assert.equal(writes, 3);
      controller.abort();
      await server.advanceUntil(running);
    });
  }
}

recipeTest("a leader whose task fails lets another process lead", async ({ server, zk, connect, advance }) => {
  const controller = new AbortController();
  const { signal } = controller;
  let hasOtherLed = false;
  const runs = [
    new LeaderSelector(zk, "/run", { onError: () => undefined }).run(() => assert.fail("no"), { signal }),
    new LeaderSelector(await connect(), "/run").run(
      (_, stop) => {
        hasOtherLed = true;
        return untilAborted(stop);
      },
      { signal },
    ),
  ];
  await advance(0);
  assert.ok(hasOtherLed);
  controller.abort();
  await server.advanceUntil(Promise.all(runs));
});

recipeTest("a one-shot run still rejects with the error of its task", async ({ zk }) => {
  await assert.rejects(
    new Mutex(zk, "/run").run(() => assert.fail("no")),
    { message: "no" },
  );
});
