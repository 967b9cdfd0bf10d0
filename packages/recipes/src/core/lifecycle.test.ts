import assert from "node:assert/strict";
import { AbortError, RequestTimeoutError, type ZooKeeper } from "@vivarium/client";
import { recipeTest } from "../testing/recipe-test.ts";
import { RecipeClosedError } from "./errors.ts";
import { Lifecycle } from "./lifecycle.ts";

const FAILURE = new Error("failed");

/** One call of the background work, which the test controls. */
interface Run {
  readonly stop: AbortSignal;
  started(): void;
  finish(): void;
  fail(error: unknown): void;
}

function controlledLifecycle(zk: ZooKeeper) {
  const runs: Run[] = [];
  const reported: unknown[] = [];
  const lifecycle = new Lifecycle(
    { zk, recipe: "Group", path: "/group", onError: (error) => reported.push(error) },
    (stop, started) => new Promise((finish, fail) => runs.push({ stop, started, finish, fail })),
  );
  const latestRun = (): Run => runs.at(-1) ?? assert.fail("the work has not been called");
  return { lifecycle, runs, latestRun, reported };
}

recipeTest("start runs the work once, and resolves when the work is in effect", async ({ zk, assertPending }) => {
  const { lifecycle, runs, latestRun } = controlledLifecycle(zk);
  const starts = Promise.all([lifecycle.start({}, "a"), lifecycle.start({}, "b")]);
  await assertPending(starts);
  latestRun().started();
  assert.deepEqual(await starts, ["a", "b"]);
  assert.equal(await lifecycle.start({}, "c"), "c");
  assert.equal(runs.length, 1);
});

recipeTest("start with an aborted signal or invalid options does not run the work", async ({ zk, advance }) => {
  const { lifecycle, runs } = controlledLifecycle(zk);
  await assert.rejects(lifecycle.start({ signal: AbortSignal.abort() }, null), AbortError);
  await assert.rejects(lifecycle.start({ timeoutMs: -1 }, null), TypeError);
  await advance();
  assert.equal(runs.length, 0);
});

recipeTest("the work is stopped only when every pending start has given up", async ({ server, zk }) => {
  const { lifecycle, latestRun } = controlledLifecycle(zk);
  const [short, long] = [lifecycle.start({ timeoutMs: 100 }, null), lifecycle.start({ timeoutMs: 200 }, null)];
  await assert.rejects(server.advanceUntil(short), RequestTimeoutError);
  assert.equal(latestRun().stop.aborted, false);
  await assert.rejects(server.advanceUntil(long), RequestTimeoutError);
  assert.equal(latestRun().stop.aborted, true);
  assert.equal(lifecycle.hasEnded, false);
});

recipeTest("a new start waits for the clean-up of a cancelled one, even if that fails", async (context) => {
  const { lifecycle, runs, latestRun, reported } = controlledLifecycle(context.zk);
  await assert.rejects(context.server.advanceUntil(lifecycle.start({ timeoutMs: 100 }, null)), RequestTimeoutError);
  const restart = lifecycle.start({}, null);
  latestRun().started();
  await context.assertPending(restart);
  assert.equal(runs.length, 1);
  latestRun().fail(FAILURE);
  await context.assertPending(restart);
  latestRun().started();
  await restart;
  assert.deepEqual([runs.length, reported], [2, [FAILURE]]);
});

recipeTest("until resolves after notify, and its timeout does not stop started work", async (context) => {
  const { lifecycle, latestRun } = controlledLifecycle(context.zk);
  let isLeader = false;
  const limited = lifecycle.until({ timeoutMs: 100 }, "wait", () => isLeader);
  await context.advance();
  latestRun().started();
  await assert.rejects(context.server.advanceUntil(limited), RequestTimeoutError);
  assert.equal(latestRun().stop.aborted, false);
  const waiting = lifecycle.until({}, "wait", () => isLeader);
  isLeader = true;
  lifecycle.notify();
  await waiting;
});

recipeTest("an error of the work is reported once, and rejects start and ended", async ({ zk, advance }) => {
  const { lifecycle, latestRun, reported } = controlledLifecycle(zk);
  const ignoredStart = lifecycle.start({}, null);
  await advance();
  latestRun().fail(FAILURE);
  // The test fails here if ignoring either promise causes an unhandled rejection.
  await advance();
  for (const promise of [ignoredStart, lifecycle.ended, lifecycle.start({}, null)]) {
    await assert.rejects(promise, FAILURE);
  }
  await lifecycle.close({});
  assert.deepEqual([reported, latestRun().stop.aborted], [[FAILURE], true]);
});

recipeTest("close rejects a pending start, waits for the clean-up, and is final", async ({ zk, assertPending }) => {
  const { lifecycle, latestRun, reported } = controlledLifecycle(zk);
  const starting = lifecycle.start({}, null);
  await assertPending(starting);
  const closing = lifecycle.close({});
  await assert.rejects(starting, RecipeClosedError);
  assert.equal(latestRun().stop.aborted, true);
  await assertPending(Promise.race([closing, lifecycle.ended]));
  latestRun().finish();
  await Promise.all([closing, lifecycle.ended, lifecycle.close({})]);
  await assert.rejects(lifecycle.start({}, null), RecipeClosedError);
  assert.deepEqual(reported, []);
});

recipeTest("close directly after start never runs the work", async ({ zk }) => {
  const { lifecycle, runs } = controlledLifecycle(zk);
  void lifecycle.start({}, null);
  await Promise.all([lifecycle.close({}), lifecycle.ended]);
  assert.equal(runs.length, 0);
});

recipeTest("a failed clean-up rejects close, but not ended", async ({ zk, assertPending }) => {
  const { lifecycle, latestRun } = controlledLifecycle(zk);
  await assertPending(lifecycle.start({}, null));
  const closing = lifecycle.close({});
  latestRun().fail(FAILURE);
  await assert.rejects(closing, FAILURE);
  await lifecycle.ended;
});

recipeTest("during an outage, close and ended do not outlast the session", async (context) => {
  const { lifecycle } = controlledLifecycle(await context.connect({ renewSession: true }));
  await context.assertPending(lifecycle.start({}, null));
  await context.server.kill();
  await context.server.advanceUntil(Promise.all([lifecycle.close({}), lifecycle.ended]), { limitMs: 10_000 });
});
