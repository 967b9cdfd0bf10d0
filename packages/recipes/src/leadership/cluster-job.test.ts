import assert from "node:assert/strict";
import { AbortError, SessionExpiredError } from "@vivarium/client";
import { ClusterJob } from "../index.ts";
import { interruptedWriteTest, recipeTest } from "../testing/recipe-test.ts";

const PATH = "/jobs/report";

interruptedWriteTest("a job runs once per tick while processes come and go", async ({ server, connect, advance }) => {
  const clients = [await connect(), await connect(), await connect()];
  const ticks: number[] = [];
  const controllers = clients.map(() => new AbortController());
  const runs = clients.map((zk, at) =>
    new ClusterJob(zk, PATH, { everyMs: 60_000 }).run((tick) => void ticks.push(tick.getTime()), controllers[at]),
  );
  await advance(5 * 60_000);
  controllers[0]?.abort();
  server.dropNextReply("multi");
  await advance(5 * 60_000);
  for (const controller of controllers) controller.abort();
  await server.advanceUntil(Promise.all(runs));
  assert.deepEqual(
    ticks,
    Array.from({ length: 10 }, (_, at) => (ticks[0] ?? 0) + at * 60_000),
  );
  assert.equal((ticks[0] ?? 1) % 60_000, 0);
});

recipeTest(
  "a long job skips the ticks that it overlaps, and job errors are reported",
  async ({ server, zk, advance }) => {
    const controller = new AbortController();
    const ticks: number[] = [];
    const errors: unknown[] = [];
    const job = async (tick: Date): Promise<void> => {
      ticks.push(tick.getTime());
      await new Promise<void>((resolve) => void zk.environment.clock.setTimer(2500, resolve));
      throw new Error("no");
    };
    const next = (after: Date): Date => new Date((Math.floor(after.getTime() / 1000) + 1) * 1000);
    const run = new ClusterJob(zk, PATH, { next }).run(job, {
      signal: controller.signal,
      onError: (error) => errors.push(error),
    });
    await advance(9500);
    controller.abort();
    await server.advanceUntil(run);
    assert.deepEqual(
      ticks.map((tick) => tick - (ticks[0] ?? 0)),
      [0, 3000, 6000].concat(ticks.length > 3 ? [9000] : []),
    );
    assert.equal(errors.length, ticks.length);
    await assert.rejects(server.advanceUntil(new ClusterJob(zk, PATH, { next }).run(job)), /^Error: no$/);
    const stuck = new ClusterJob(zk, PATH, { next: () => new Date(0) }).run(job);
    await assert.rejects(server.advanceUntil(stuck), /the schedule returned/);
  },
);

recipeTest("a job reports the end of its session without waiting for the next tick", async ({ server, zk }) => {
  const run = new ClusterJob(zk, PATH, { everyMs: 86_400_000 }).run(() => undefined);
  const rejected = assert.rejects(run, SessionExpiredError);
  await server.advance(0);
  await server.expireSession(zk);
  await server.advanceUntil(rejected, { limitMs: 5000 });
});

recipeTest("another operation's AbortError is a failure of the job, even while it stops", async ({ server, zk }) => {
  const controller = new AbortController();
  const run = new ClusterJob(zk, PATH, { everyMs: 100 }).run(() => {
    controller.abort();
    return zk.exists("/", { signal: AbortSignal.abort() });
  }, controller);
  await assert.rejects(server.advanceUntil(run), AbortError);
});
