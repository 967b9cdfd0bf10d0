/** Checks that a job that kills its process takes no other job to the dead letters, and what that costs the others. */
import assert from "node:assert/strict";
import { text, type ZooKeeper } from "@vivarium/client";
import { type BaseQueue, DelayQueue, PriorityQueue, Queue, ShardedQueue } from "../index.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";

const MINUTE_MS = 60_000;
const OPTIONS = { codec: text, onError: () => undefined };

type Options = typeof OPTIONS & { maxAttempts?: number };
type Open = (zk: ZooKeeper, path: string, options: Options) => [BaseQueue<string>, (value: string) => Promise<void>];

const withPut = <Q extends BaseQueue<string>>(queue: Q, put: (queue: Q, value: string) => Promise<void>) =>
  [queue, (value) => put(queue, value)] satisfies ReturnType<Open>;

const KINDS = {
  Queue: (...args) => withPut(new Queue(...args), (queue, value) => queue.put(value, { id: value })),
  PriorityQueue: (...args) => withPut(new PriorityQueue(...args), (queue, value) => queue.put(value, { priority: 1 })),
  DelayQueue: (...args) => withPut(new DelayQueue(...args), (queue, value) => queue.put(value, { delayMs: 0 })),
  ShardedQueue: (zk, path, options) =>
    withPut(new ShardedQueue(zk, path, { ...options, shardItems: 2 }), (queue, value) => queue.put(value)),
} satisfies Record<string, Open>;

interface Workload {
  readonly open?: Open;
  readonly maxAttempts?: number;
  readonly concurrency?: number;
  /** One `run` for each. Default: one for "/q". */
  readonly paths?: readonly string[];
  /** Default: 2 s for a poison job, which then kills its process, and 5 s for the others. */
  readonly durationMs?: (value: string) => number;
}

interface Job {
  readonly value: string;
  /** The other jobs that ran in its process at any time during this one. */
  readonly neighbours: Set<string>;
  hasFinished: boolean;
}

const isPoison = (value: string): boolean => value.startsWith("poison");
const numbered = (name: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${name}${at}`);

/** Simulates a process with its own client. A crash ends its session, and its jobs never finish. */
async function startProcess({ server, connect }: TestContext, workload: Workload, jobs: Job[] = []) {
  const { open = KINDS.Queue, maxAttempts = 5, concurrency = 4, paths = ["/q"] } = workload;
  const { durationMs = (value) => (isPoison(value) ? 2000 : 5000) } = workload;
  const zk = await connect({ onSessionEvent: () => undefined });
  const { clock } = zk.environment;
  const shutdown = new AbortController();
  const running = new Set<Job>();
  const work = async (value: string): Promise<void> => {
    const neighbours = new Set(Array.from(running, (other) => other.value));
    const job = { value, neighbours, hasFinished: false };
    for (const other of running) other.neighbours.add(value);
    running.add(job);
    jobs.push(job);
    await new Promise<void>((resolve) => clock.setTimer(durationMs(value), resolve));
    if (isPoison(value)) process.isKilled = true;
    if (process.isKilled) await new Promise(() => undefined);
    running.delete(job);
    job.hasFinished = true;
  };
  const options = { concurrency, signal: shutdown.signal, drainTimeoutMs: 0 };
  const runs = paths.map((path) => open(zk, path, { ...OPTIONS, maxAttempts })[0].run(work, options));
  const ended = Promise.allSettled(runs);
  const process = {
    jobs,
    isKilled: false,
    async stop() {
      shutdown.abort();
      return server.advanceUntil(ended);
    },
    async crash() {
      process.isKilled = true;
      await server.expireSession(zk);
      await process.stop();
    },
  };
  return process;
}

async function fill({ zk, server }: TestContext, values: readonly string[], path = "/q", open: Open = KINDS.Queue) {
  const [queue, put] = open(zk, path, OPTIONS);
  for (const value of values) await server.advanceUntil(put(value));
  return queue;
}

/** Restarts each process that is killed, until the queues are empty. Returns all jobs and the dead letters. */
async function supervise(context: TestContext, queues: BaseQueue<string>[], workload: Workload, processCount = 1) {
  const jobs: Job[] = [];
  const start = () => startProcess(context, workload, jobs);
  const processes = await Promise.all(Array.from({ length: processCount }, start));
  for (let steps = 0; (await Promise.all(queues.map((queue) => queue.size()))).some(Boolean); steps++) {
    assert.ok(steps < 1000, "the queues do not drain");
    await context.advance(500);
    for (const [at, process] of processes.entries()) {
      if (!process.isKilled) continue;
      await process.crash();
      processes[at] = await start();
    }
  }
  for (const process of processes) await process.stop();
  const letters = await Promise.all(queues.map((queue) => queue.deadLetters()));
  return { jobs, dead: letters.flatMap((list) => list.map(({ value }) => value)).sort() };
}

/** Crashes a worker while it runs these values, and waits until they are due again. */
async function interrupt(context: TestContext, values: readonly string[], times: number, open: Open = KINDS.Queue) {
  const queue = await fill(context, values, "/q", open);
  const workload = { open, concurrency: values.length, durationMs: () => MINUTE_MS };
  for (let crashes = 0; crashes < times; crashes++) {
    const process = await startProcess(context, workload);
    await context.advance(2000);
    assert.equal(process.jobs.length, values.length);
    await process.crash();
  }
  // This worker records the last crash, and stops before the backoff has passed.
  const recorder = await startProcess(context, workload);
  await context.advance(100);
  await recorder.stop();
  return queue;
}

for (const [kind, open] of Object.entries(KINDS)) {
  for (const [maxAttempts, concurrency, poisonCount, processCount] of [
    [5, 4, 1, 1],
    [3, 4, 3, 1],
    [2, 4, 1, 1],
    [2, 12, 3, 1],
    [3, 3, 3, 3],
  ] as const) {
    const title = `${poisonCount} poison, ${processCount} processes of ${concurrency} jobs, ${maxAttempts} attempts`;
    recipeTest(`${kind}, ${title}: only the poison becomes a dead letter`, async (context) => {
      const poison = numbered("poison", poisonCount);
      const values = poison.flatMap((value, at) => [value, ...numbered(`job${at}-`, 3)]);
      const queue = await fill(context, values, "/q", open);
      const { jobs, dead } = await supervise(context, [queue], { open, maxAttempts, concurrency }, processCount);
      assert.deepEqual(dead, poison);
      assert.ok(jobs.filter(({ value }) => value === "poison0").length <= maxAttempts);
    });
  }
}

for (const paths of [
  ["/q", "/other"],
  ["/q", "/q", "/other"],
]) {
  recipeTest(
    `workers for ${paths.join(", ")} in one process: only the poison becomes a dead letter`,
    async (context) => {
      const poison = numbered("poison", 6);
      const queues = [await fill(context, poison), await fill(context, numbered("job", 3), "/other")];
      assert.deepEqual((await supervise(context, queues, { paths, concurrency: 1, maxAttempts: 3 })).dead, poison);
    },
  );
}

for (const [crashes, maxAttempts, neighbours] of [
  [1, 5, 3],
  [1, 3, 3],
  [1, 2, 0],
  [2, 5, 0],
  [2, Number.POSITIVE_INFINITY, 0],
] as const) {
  recipeTest(
    `after ${crashes} crashes of ${maxAttempts} attempts, a job has ${neighbours} neighbours`,
    async (context) => {
      const queue = await interrupt(context, numbered("job", 4), crashes);
      const { jobs } = await supervise(context, [queue], { maxAttempts });
      assert.deepEqual(
        jobs.map((job) => job.neighbours.size),
        Array(4).fill(neighbours),
      );
    },
  );
}

recipeTest("a job that throws instead of crashing again no longer runs alone", async (context) => {
  const queue = await interrupt(context, ["suspect"], 2);
  await (await context.server.advanceUntil(queue.take())).fail(new Error("no"));
  await context.advance(10_000);
  await fill(context, ["job"]);
  const { jobs } = await supervise(context, [queue], {});
  assert.deepEqual([...(jobs[0]?.neighbours ?? [])], ["job"]);
});

recipeTest(
  "the name of an entry has its failures, due time and crashes before the sequence number",
  async (context) => {
    const queue = await interrupt(context, ["suspect"], 2);
    const names = async () => (await context.zk.getChildren("/q")).children.join();
    assert.match(await names(), /^queue-\|suspect\|retry-2-\d{13}-2-\d{10}$/);
    await (await context.server.advanceUntil(queue.take())).fail(new Error("no"));
    assert.match(await names(), /^queue-\|suspect\|retry-3-\d{13}-1-\d{10}$/);
  },
);

/** Starts a process in which "suspect" waits to run alone, behind a job that takes an hour. */
async function blockSuspect(context: TestContext) {
  const queue = await interrupt(context, ["suspect"], 2);
  await fill(context, ["long"]);
  const process = await startProcess(context, { durationMs: (value) => (value === "long" ? 60 * MINUTE_MS : 1000) });
  await context.advance(5000);
  await fill(context, ["short"]);
  await context.advance(5000);
  const started = () => process.jobs.map(({ value }) => value);
  assert.deepEqual(started(), ["long"]);
  return { queue, process, started };
}

for (const end of ["crash", "stop"] as const) {
  recipeTest(`a ${end} costs an item that waits to run alone no attempt`, async (context) => {
    const { queue, process } = await blockSuspect(context);
    await process[end]();
    const item = await queue.peek();
    assert.deepEqual([item?.value, item?.attempt], ["suspect", 3]);
  });
}

recipeTest("a worker continues at once when another takes the item that it was waiting to run", async (context) => {
  const { queue, process, started } = await blockSuspect(context);
  const item = await queue.take();
  await context.advance(100);
  assert.deepEqual([item.value, started()], ["suspect", ["long", "short"]]);
  await item.done();
  await process.stop();
});

for (const [kind, open] of Object.entries(KINDS)) {
  for (const [title, suspects, others, paths] of [
    ["a hung job that runs alone", ["hung"], [], ["/q"]],
    ["three hung jobs that run alone", numbered("hung", 3), [], ["/q"]],
    ["a hung job before one that runs alone", ["suspect"], ["hung"], ["/q"]],
    ["hung jobs of both kinds", ["hung0"], ["hung1", "hung2"], ["/q"]],
    ["a hung job that runs alone in another queue", ["hung"], [], ["/q", "/other"]],
    ["a hung job in another queue before one that runs alone", ["suspect"], ["hung"], ["/q", "/other"]],
  ] as const) {
    recipeTest(`${kind}, ${title}: the worker stalls once, for 30 s at each turn`, async (context) => {
      const path = paths.at(-1);
      await interrupt(context, suspects, 2, open);
      await fill(context, others, path, open);
      const durationMs = (value: string) => (value.startsWith("hung") ? 1000 * MINUTE_MS : 100);
      const process = await startProcess(context, { open, paths, durationMs });
      await context.advance(5000);
      await fill(context, ["first"], path, open);
      await context.advance(30_000 * (suspects.length + Math.min(others.length, 1)) + 1000);
      const started = () => process.jobs.map(({ value }) => value);
      assert.deepEqual(started().sort(), [...suspects, ...others, "first"].sort());
      for (const value of numbered("later", 3)) {
        await fill(context, [value], path, open);
        await context.advance(200);
        assert.equal(started().at(-1), value);
      }
      await process.stop();
    });
  }
}

recipeTest("a job that crashes after 29 s takes no other job to the dead letters", async (context) => {
  const queue = await fill(context, ["poison", ...numbered("job", 3)]);
  const durationMs = (value: string) => (isPoison(value) ? 29_000 : 29_900);
  assert.deepEqual((await supervise(context, [queue], { maxAttempts: 3, durationMs })).dead, ["poison"]);
});

recipeTest("a job that runs alone and times out does not delay the next job", async (context) => {
  const queue = await interrupt(context, ["suspect"], 2);
  await context.advance(5000);
  const jobs: string[] = [];
  const hang = (value: string) => new Promise(() => jobs.push(value));
  const running = assert.rejects(queue.run(hang, { concurrency: 2, jobTimeoutMs: 1000, timeoutMs: 1500 }));
  await context.advance(100);
  await fill(context, ["job"]);
  await context.server.advanceUntil(running);
  assert.deepEqual(jobs, ["suspect", "job"]);
});

recipeTest("a worker that ends before its job does not block the next worker", async (context) => {
  const queue = await interrupt(context, ["suspect"], 2);
  const jobs: string[] = [];
  const hang = (value: string) => new Promise(() => jobs.push(value));
  for (let runs = 0; runs < 2; runs++) {
    await assert.rejects(context.server.advanceUntil(queue.run(hang, { timeoutMs: 5000 })), /still waiting/);
  }
  assert.deepEqual(jobs, ["suspect", "suspect"]);
});

for (const end of ["close", "expiry"] as const) {
  recipeTest(`a worker that waits for a job that runs alone ends at once on ${end}`, async (context) => {
    await interrupt(context, ["suspect"], 2);
    await context.advance(MINUTE_MS);
    const zk = await context.connect({ onSessionEvent: () => undefined });
    const shutdown = new AbortController();
    let outcome = "running";
    const running = new Queue(zk, "/q", OPTIONS)
      .run(() => new Promise(() => undefined), { concurrency: 2, signal: shutdown.signal, drainTimeoutMs: 0 })
      .catch((error: Error) => (outcome = error.name));
    await context.advance(1000);
    await fill(context, ["job"]);
    await context.advance(1000);
    await (end === "close" ? zk.close() : context.server.expireSession(zk));
    await context.advance(5000);
    const outcomeBeforeShutdown = outcome;
    shutdown.abort();
    await context.server.advanceUntil(running);
    assert.equal(outcomeBeforeShutdown, end === "close" ? "ClosedError" : "SessionExpiredError");
  });
}
